/**
 * Reduces a failure: removes each kind of fault that is not needed, then shortens the run. Any
 * failure counts, not only the original one, because the result only needs to be easy to analyse.
 */

import { inMacroTask } from './env/scheduler.ts';
import type { BatchOptions, SeedRun } from './replay.ts';
import type { FaultClass } from './swarm.ts';
import { type RunResult, runSeed } from './world.ts';

/** The smallest failing run found. */
export interface Shrunk extends SeedRun {
  readonly result: RunResult;
}

/** Number of trace lines shown. */
const traceLines = 60;

/** Shrinks the failure of `seed`. Null: it does not fail here, which is a bug of the simulator. */
export async function shrink(seed: number, options: BatchOptions): Promise<Shrunk | null> {
  let best = await attempt(seed, options);
  if (best === null) return null;
  for (const fault of best.result.faults) {
    const without: readonly FaultClass[] = [...best.without, fault];
    best = (await attempt(seed, { ...best, without })) ?? best;
  }
  for (let seconds = best.seconds; seconds > 1;) {
    seconds = Math.floor(seconds / 2);
    const shorter = await attempt(seed, { ...best, seconds });
    if (shorter === null) break;
    best = shorter;
  }
  return best;
}

async function attempt(seed: number, options: BatchOptions): Promise<Shrunk | null> {
  const { seconds, servers, without } = options;
  const given = { seed, seconds, servers, without: new Set(without), traceLines };
  const result = await inMacroTask(() => runSeed(given));
  return result.failure === null ? null : { seed, seconds, servers, without, result };
}
