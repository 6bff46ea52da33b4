/**
 * Measures the memory of this process.
 */

import { setTimeout } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

/** The memory that is not garbage. */
export async function liveBytes(): Promise<number> {
  // Buffers are freed in the background, and some only by a second collection.
  for (const _ of [1, 2]) {
    collect();
    await setTimeout(20);
  }
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

/** The same for the heap only, within one turn of the event loop. */
export function heapBytes(): number {
  collect();
  return process.memoryUsage().heapUsed;
}
