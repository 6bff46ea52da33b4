/**
 * Each test file runs in a process group of its own. This sets a group's priority, and ends
 * what is left of it.
 */

import type { ChildProcess } from 'node:child_process';
import { readdirSync, readFileSync, writeFile } from 'node:fs';
import { setPriority } from 'node:os';

/** How long a file's own children may take to go once it has ended, before they count as left. */
export const leftoverGraceMillis = 1000;

/** Leaves a group about a fifth of a core that another group wants too. */
const backgroundNice = 7;

/** Gives the group of a new child a low priority. */
export function runInBackground({ pid }: ChildProcess): void {
  if (pid === undefined) return;
  setPriority(pid, backgroundNice);
  // Linux may first divide the time among sessions, and then ignores the priority of a process.
  // Without that feature the file is missing.
  writeFile(`/proc/${pid}/autogroup`, `${backgroundNice}`, () => {});
}

/** Sends a signal to all that is left of a child's process group; false when nothing is. */
export function signalGroup(child: ChildProcess, signal: NodeJS.Signals | 0): boolean {
  if (child.pid === undefined) return false;
  try {
    return process.kill(-child.pid, signal);
  } catch {
    return false;
  }
}

/**
 * Whether anything of a child's group still runs, besides the child. Where nobody collects orphans
 * (a container without an init), dead ones stay in the group as zombies: they do not count.
 */
export function groupRuns(child: ChildProcess): boolean {
  if (!signalGroup(child, 0)) return false;
  // Without /proc, a shared process that waits for a file hides the rest of its group.
  if (process.platform !== 'linux') return (child.exitCode ?? child.signalCode) !== null;
  return readdirSync('/proc').some((pid) => {
    if (!/^\d+$/.test(pid) || Number(pid) === child.pid) return false;
    try {
      const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
      // The command's name, in brackets, may hold anything; state, parent and group follow it.
      const [state, , group] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
      return Number(group) === child.pid && state !== 'Z' && state !== 'X';
    } catch {
      return false; // It ended while we looked.
    }
  });
}

/** Waits for the group to empty; kills what is left. True when something had to be killed. */
export async function clearGroup(child: ChildProcess): Promise<boolean> {
  const end = performance.now() + leftoverGraceMillis;
  while (groupRuns(child)) {
    if (performance.now() > end) {
      signalGroup(child, 'SIGKILL');
      return true;
    }
    await new Promise((wake) => setTimeout(wake, 20));
  }
  return false;
}
