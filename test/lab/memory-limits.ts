/**
 * Limits of memory that the kernel enforces, as a container has them. They include the cache of
 * files. Both versions of control groups work, and neither needs systemd.
 */

import * as fs from 'node:fs';
import { mebibyte } from '../../src/core/base/text/units.ts';
import { type Requirement, succeeds } from '../requirements.ts';

/** Where the lab creates its groups, and the names of their files. */
interface Hierarchy {
  readonly parent: string;
  readonly limit: string;
  /** The value 0 in this file turns swapping off. */
  readonly swap: string;
}

/** In version 1, the parent is this process's group. In version 2 it is the root, because no other
 * group may have both processes and limited children. */
function hierarchy(): Hierarchy {
  const own = /^\d+:memory:(.*)$/m.exec(fs.readFileSync('/proc/self/cgroup', 'utf8'))?.[1];
  if (own === undefined) {
    return { parent: '/sys/fs/cgroup', limit: 'memory.max', swap: 'memory.swap.max' };
  }
  const parent = `/sys/fs/cgroup/memory${own}`;
  return { parent, limit: 'memory.limit_in_bytes', swap: 'memory.swappiness' };
}

/** Creates a limit. @returns the words before a command that run it within the limit */
export function limitMemory(name: string, limitMiB: number): readonly string[] {
  const { parent, limit, swap } = hierarchy();
  const group = `${parent}/${name}`;
  fs.mkdirSync(group);
  fs.writeFileSync(`${group}/${limit}`, `${limitMiB * mebibyte}`);
  // A kernel without swapping lacks this file.
  if (fs.existsSync(`${group}/${swap}`)) fs.writeFileSync(`${group}/${swap}`, '0');
  return ['sh', '-c', 'echo $$ >"$0/cgroup.procs" && exec "$@"', group];
}

/** Removes the limits whose names begin so. Their processes must have ended. */
export function removeMemoryLimits(prefix: string): void {
  const { parent } = hierarchy();
  if (!fs.existsSync(parent)) return;
  for (const name of fs.readdirSync(parent)) {
    if (name.startsWith(prefix)) fs.rmdirSync(`${parent}/${name}`);
  }
}

/** Met only if Node.js sees such a limit. */
export const memoryLimits: Requirement = {
  name: 'control groups for memory',
  advice: 'use Linux, or a container with --privileged --cgroupns=host',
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
