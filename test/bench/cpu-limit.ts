/**
 * Limits the CPU time of running processes, as a container does. It needs Linux and root. Both
 * versions of control groups work.
 */

import * as fs from 'node:fs';

/** The kernel gives out CPU time for periods of this length, microseconds. With the usual 100 ms, a
 * process with a small share would stand still for most of each. */
const periodMicros = 10_000;

const root = '/sys/fs/cgroup';

/** Whether this process may make a control group that limits CPU time. */
export function canLimitCpu(): boolean {
  try {
    const isOfVersion1 = fs.existsSync(`${root}/cpu/cpu.cfs_quota_us`);
    fs.accessSync(isOfVersion1 ? `${root}/cpu` : root, fs.constants.W_OK);
    return (
      isOfVersion1 || /\bcpu\b/.test(fs.readFileSync(`${root}/cgroup.subtree_control`, 'utf8'))
    );
  } catch {
    return false;
  }
}

/** Gives a process this share of a core. @returns a function that ends the limit */
export function limitCpu(pid: number, share: number): () => void {
  const own = /^\d+:(?:\w+,)*cpu(?:,\w+)*:(.*)$/m.exec(
    fs.readFileSync('/proc/self/cgroup', 'utf8'),
  );
  const parent = own === null ? root : `${root}/cpu${own[1]}`;
  const group = `${parent}/quorate-bench-${pid}`;
  const quotaMicros = Math.round(share * periodMicros);
  const files =
    own === null
      ? { 'cpu.max': `${quotaMicros} ${periodMicros}` }
      : { 'cpu.cfs_period_us': `${periodMicros}`, 'cpu.cfs_quota_us': `${quotaMicros}` };
  fs.mkdirSync(group);
  for (const [name, text] of Object.entries(files)) fs.writeFileSync(`${group}/${name}`, text);
  fs.writeFileSync(`${group}/cgroup.procs`, `${pid}`);
  return () => {
    if (!fs.existsSync(group)) return;
    if (fs.existsSync(`/proc/${pid}`)) fs.writeFileSync(`${parent}/cgroup.procs`, `${pid}`);
    fs.rmdirSync(group);
  };
}
