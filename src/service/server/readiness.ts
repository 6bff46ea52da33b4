/**
 * Waits until a server can serve its program: it is a member, has a leader, has applied everything
 * that was committed when the wait began, and is not about to activate a newer version.
 */

import * as v from 'valibot';
import { having, optionsOf } from '../../core/base/arguments.ts';
import { QuorateError } from '../../core/base/errors.ts';
import { nodeClock } from '../../core/base/node-clock.ts';
import { abortReason, until } from '../client/support/abort.ts';
import type { ReplicaApi } from '../serving/api.ts';
import { noKeys } from '../state/commands/built-commands.ts';
import { machineVersions } from '../state/versions.ts';
import type { Supervisor } from './supervisor.ts';

/** The pause between two checks of a server that is not ready, milliseconds. A join takes several
 * times as long. */
const pauseMillis = 20;

/** Options of `server.ready()`. */
export interface ReadyOptions {
  /** Ends the wait; the server keeps running. @default it waits without a limit */
  readonly signal?: AbortSignal | undefined;
}

const anySignal = having<AbortSignal>('an AbortSignal', { aborted: 'boolean' });

/** Checks options that have only a signal. @internal */
export const signalOption = optionsOf<ReadyOptions>()({ signal: v.optional(anySignal) });

/** Checks once whether a replica is ready. A linearizable read proves both the leader and the
 * state, whereas the status may still name a leader that has died. @internal */
export async function isReady(replica: ReplicaApi): Promise<boolean> {
  const isCurrent = await new Promise<boolean>((answer) => {
    replica.readKeys(noKeys, 'linearizable', ({ ok }) => answer(ok));
  });
  if (!isCurrent || replica.isBehindJoin || replica.status().leader === null) return false;
  return !replica.awaitsVersion(machineVersions.newest);
}

/** Resolves when the server is ready, also if it restarts within its process on the way.
 * @throws QuorateError STOPPING if the server ends first; the signal's reason if it is aborted
 * @internal */
export async function whenReady(server: Supervisor, options: ReadyOptions = {}): Promise<void> {
  const { signal = new AbortController().signal } = signalOption(options);
  for (;;) {
    let wasReady = false;
    await until(signal, async (done) => {
      wasReady = await server.run.isReady();
      if (wasReady || server.isStopping) done();
      else nodeClock.after(pauseMillis, done);
    });
    if (signal.aborted) throw abortReason(signal);
    if (server.isStopping) throw hasEndedError();
    if (wasReady) return;
  }
}

/** The error for a call of a server that has ended. @internal */
export function hasEndedError(): QuorateError {
  return new QuorateError('STOPPING', 'the server has stopped, or was removed from its cluster');
}
