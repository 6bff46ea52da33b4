/**
 * Determines how much memory the replicated state may use on this machine. Values of keys are
 * outside the JavaScript heap and limited by the machine's memory. The rest of the state is in the
 * heap, whose limit V8 sets: when it is full, V8 ends the process.
 */

import { totalmem } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import type { Weight as StateBounds } from '../machine/state-part.js';

/** Default share of the machine's memory. The rest is for messages, garbage, new snapshots and the
 * system. */
const memoryShare = 2 / 3;

/** Share of the heap. The rest is for stored replies of sessions, new entries, and garbage. */
const heapShare = 0.7;

/** Available memory, bytes. */
export interface Memory {
  readonly machine: number;
  /** Limit of the container. Without a limit it is 0, or more than the machine has. */
  readonly container: number;
  readonly heap: number;
}

function memoryHere(): Memory {
  const { heap_size_limit: heap } = getHeapStatistics();
  return { machine: totalmem(), container: process.constrainedMemory(), heap };
}

/** @param wanted `state-bytes-max`; 0: no limits; null: a share of the memory. */
export function stateBounds(wanted: number | null, memory = memoryHere()): StateBounds | null {
  if (wanted === 0) return null;
  const { machine, container, heap } = memory;
  const bytes = container > 0 ? Math.min(container, machine) : machine;
  return { total: wanted ?? Math.floor(bytes * memoryShare), heap: Math.floor(heap * heapShare) };
}
