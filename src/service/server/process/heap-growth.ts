/**
 * Sets how much garbage may gather before V8 does a full collection, and how large its young
 * generation becomes. V8 derives the first from the size of the heap, but also counts message
 * buffers, which are outside the heap. By default it stops a busy server with a small heap several
 * times a second to free 15 MB, and lets a large heap grow to four times its size. So every heap
 * may grow by a fixed number of bytes.
 *
 * Node.js fixes the sizes of the heap before it runs our code. So this uses the two flags that V8
 * reads again at each collection.
 */

import { PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';
import type { MemoryBudget } from '../settings/memory-budget.ts';

/** Even a large heap may grow by this many percent between full collections, or V8 would do little
 * else than collect. */
const percentMin = 25;

/** The percentage by which a heap may grow before the next full collection, so that about
 * `garbageBytes` of garbage gather. Exported for its test. */
export function growingPercent(heapBytes: number, garbageBytes: number): number {
  return Math.max(percentMin, Math.floor((garbageBytes / heapBytes) * 100));
}

/** Keeps V8's garbage and young generation within the budget, until the process ends. It affects
 * the whole process, which should run nothing but a server. */
export function limitHeapGrowth(budget: Pick<MemoryBudget, 'garbage' | 'youngGeneration'>): void {
  let applied = '';
  const check = (): void => {
    const percent = growingPercent(getHeapStatistics().used_heap_size, budget.garbage);
    const young = getHeapSpaceStatistics().find((space) => space.space_name === 'new_space');
    const factor = 2 * (young?.space_size ?? 0) > budget.youngGeneration ? 1 : 2;
    const flags = `--heap-growing-percent=${percent} --semi-space-growth-factor=${factor}`;
    if (flags !== applied) setFlagsFromString(flags);
    applied = flags;
  };
  check();
  // The flags are checked after each garbage collection, the only event that changes what they
  // should be. A timer would wake an idle server.
  new PerformanceObserver(check).observe({ entryTypes: ['gc'] });
}
