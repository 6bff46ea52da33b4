/**
 * Makes V8 allocate the same objects in each run. Some of the flags for that work only at the start
 * of a process. So a process without them runs its script again in a child process, and ends with
 * that child.
 */

import { spawnSync } from 'node:child_process';

const flags = [
  // An optimising compiler removes allocations, and when it does so depends on the machine.
  '--max-opt=0',
  // A full collection empties V8's caches, and code allocates more until they are filled again. So
  // the heap is collected only when a profile ends, and not at times that depend on the machine.
  '--no-incremental-marking',
  '--initial-old-space-size=1024',
  // Buffers can still cause a collection. It must drop nothing that would then be made again.
  '--no-flush-bytecode',
  '--retain-maps-for-n-gc=1000000',
  '--no-allocation-site-pretenuring',
  // The heap profiler keeps its interval exactly.
  '--sampling-heap-profiler-suppress-randomness',
];

if (!flags.every((flag) => process.execArgv.includes(flag))) {
  const args = [...process.execArgv, ...flags, ...process.argv.slice(1)];
  process.exit(spawnSync(process.execPath, args, { stdio: 'inherit' }).status ?? 1);
}

// For the same reason, a weak reference keeps its target.
globalThis.WeakRef = class<Target extends WeakKey> extends WeakRef<Target> {
  readonly kept = this.deref();
};
