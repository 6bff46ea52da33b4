/**
 * Starts all threads and processes of Node that Quorate needs.
 *
 * Invariants: under `node --permission`, a helper may do no more than its parent, except the thread
 * that syncs files. Each message of a helper comes from our code. Under `node --watch`, a variable
 * in the environment makes Node report each module that it loads, over the same channel. A parent
 * would take that report for an answer.
 */

import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { Worker, type WorkerOptions } from 'node:worker_threads';
import { permissionFlags, withPermissions } from './permissions.ts';

/** Runs a CommonJS script in a thread. The thread gets neither the environment nor the options of
 * this process, such as loaders and profilers, but only its permissions. */
export function startThread(script: string, options: WorkerOptions = {}): Worker {
  return new Worker(script, { ...options, eval: true, execArgv: permissionFlags(), env: {} });
}

/** Like `startThread`, but outside of the permission model. Only disk/syncs.ts may use this. */
export function startUnrestrictedThread(script: string, options: WorkerOptions): Worker {
  return new Worker(script, { ...options, eval: true, execArgv: [], env: {} });
}

/** Runs this process's Node, or the single executable, with these arguments. */
export function startNode(
  args: readonly string[],
  options: SpawnOptions & { readonly env: NodeJS.ProcessEnv },
): ChildProcess {
  const NODE_OPTIONS = withPermissions(options.env['NODE_OPTIONS']);
  const env = { ...options.env, NODE_OPTIONS, WATCH_REPORT_DEPENDENCIES: undefined };
  return spawn(process.execPath, args, { ...options, env });
}
