/**
 * Limits of memory that the kernel enforces, as a container has them. They include the cache of
 * files. With version 1 of control groups, the lab creates groups below its own. With version 2
 * that is not possible, so it asks systemd.
 */

import * as fs from 'node:fs';
import { mebibyte } from '../../src/base/units.js';
import { type Requirement, succeeds } from '../requirements.js';

/** The directory of this process's group in version 1; null: the machine has version 2. */
function ownGroup(): string | null {
  const path = /^\d+:memory:(.*)$/m.exec(fs.readFileSync('/proc/self/cgroup', 'utf8'))?.[1];
  return path === undefined ? null : `/sys/fs/cgroup/memory${path}`;
}

/** Creates a limit. @returns the words before a command that run it within the limit */
export function limitMemory(name: string, limitMiB: number): readonly string[] {
  const [parent, bytes] = [ownGroup(), limitMiB * mebibyte];
  if (parent === null) {
    const limits = ['-p', `MemoryMax=${bytes}`, '-p', 'MemorySwapMax=0'];
    return ['systemd-run', '--quiet', '--scope', '--collect', ...limits];
  }
  const group = `${parent}/${name}`;
  fs.mkdirSync(group);
  fs.writeFileSync(`${group}/memory.limit_in_bytes`, `${bytes}`);
  fs.writeFileSync(`${group}/memory.swappiness`, '0');
  return ['sh', '-c', 'echo $$ >"$0/cgroup.procs" && exec "$@"', group];
}

/** Removes the limits whose names begin so. Their processes must have ended. */
export function removeMemoryLimits(prefix: string): void {
  const parent = ownGroup();
  if (parent === null || !fs.existsSync(parent)) return;
  for (const name of fs.readdirSync(parent)) {
    if (name.startsWith(prefix)) fs.rmdirSync(`${parent}/${name}`);
  }
}

/** Met only if Node.js sees such a limit. */
export const memoryLimits: Requirement = {
  name: 'control groups for memory',
  advice: 'use a machine with systemd, or with version 1 of control groups',
  isMet: () => {
    const name = `quorate-probe-${process.pid}-`;
    const check = `process.exitCode = Number(process.constrainedMemory() !== ${256 * mebibyte})`;
    try {
      const [file = '', ...words] = limitMemory(name, 256);
      return succeeds(file, ...words, process.execPath, '-e', check);
    } catch {
      return false; // The groups are read-only, as in most containers.
    } finally {
      removeMemoryLimits(name);
    }
  },
};
