/**
 * Counts what each function does while some work runs: its calls, by V8's precise coverage, and the
 * bytes that it allocates on the heap, by V8's heap profiler.
 *
 * Only functions of `src` and of its packages count. The functions of Node.js do not, because each
 * of its releases may change them.
 */

import './steady-heap.ts';
import type { HeapProfiler } from 'node:inspector';
import { Session } from 'node:inspector/promises';

/** Calls of functions, and bytes of heap. */
export interface Cost {
  calls: number;
  bytes: number;
}

/** The cost of each function, by file and then by name. Functions without a name share one. */
export type Profile = Map<string, Map<string, Cost>>;

const root = new URL('../../', import.meta.url).href;

const sampling = {
  // With an interval of one byte, the profiler sees every object.
  samplingInterval: 1,
  // Enough to get from nested built-in functions, such as `map`, to their caller.
  stackDepth: 4,
  includeObjectsCollectedByMajorGC: true,
  includeObjectsCollectedByMinorGC: true,
};

const session = new Session();
session.connect();
await session.post('Profiler.enable');
await session.post('Profiler.startPreciseCoverage', { callCount: true });

/** The path of a script from the root, or the name of its package; null: it does not count. */
function fileOf(url: string): string | null {
  const name = /.*\/node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(url)?.[1];
  if (name !== undefined) return name === 'uvu' ? null : name;
  return url.startsWith(`${root}src/`) ? url.slice(root.length) : null;
}

function add(profile: Profile, url: string, name: string, unit: keyof Cost, count: number): void {
  const file = fileOf(url);
  if (file === null || count === 0) return;
  const functions = profile.getOrInsertComputed(file, () => new Map());
  functions.getOrInsert(name, { calls: 0, bytes: 0 })[unit] += count;
}

/** Adds the allocations below a node. Those of V8's built-in functions count for their caller. */
function addBytes(profile: Profile, node: HeapProfiler.SamplingHeapProfileNode, caller = node) {
  const owner = node.callFrame.url === '' ? caller : node;
  add(profile, owner.callFrame.url, owner.callFrame.functionName, 'bytes', node.selfSize);
  for (const child of node.children) addBytes(profile, child, owner);
}

/** The sum of some costs. */
export function sumOf(costs: Iterable<Cost>): Cost {
  const sum = { calls: 0, bytes: 0 };
  for (const { calls, bytes } of costs) {
    sum.calls += calls;
    sum.bytes += bytes;
  }
  return sum;
}

/** The cost of all functions together. */
export function totalOf(profile: Profile): Cost {
  return sumOf(profile.values().flatMap((functions) => functions.values()));
}

/** Runs `work`, and counts all that this thread does meanwhile. */
export async function profileOf(work: () => Promise<void>): Promise<Profile> {
  await session.post('Profiler.takePreciseCoverage');
  await session.post('HeapProfiler.startSampling', sampling);
  await work();
  const { profile: heap } = await session.post('HeapProfiler.stopSampling');
  const { result: scripts } = await session.post('Profiler.takePreciseCoverage');
  const profile: Profile = new Map();
  addBytes(profile, heap.head);
  for (const { url, functions } of scripts) {
    for (const { functionName, ranges } of functions) {
      add(profile, url, functionName, 'calls', ranges[0]?.count ?? 0);
    }
  }
  return profile;
}
