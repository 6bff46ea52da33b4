/**
 * Limits the memory of an import, which holds all rows in memory. Values are outside the JavaScript
 * heap, and limited by the machine's memory. The rest is in the heap, whose limit V8 sets: when it
 * is full, V8 ends the process.
 */

import { QuorateError } from '../../base/errors.js';
import type { Weight } from '../../machine/state-part.js';
import { availableMemory } from '../memory-budget.js';

/** Shares of the machine's memory and of the heap. The rest is for garbage and the system. */
const memoryShare = 2 / 3;
const heapShare = 0.7;

/** The memory that an import may take on this machine, bytes. */
export function importBounds(): Weight {
  const { machine, container, heap } = availableMemory();
  const bytes = container > 0 ? Math.min(container, machine) : machine;
  return { total: bytes * memoryShare, heap: heap * heapShare };
}

/** @throws QuorateError when the memory in use exceeds the bounds. */
export function validateImportMemory(what: 'keys' | 'znodes', used: Weight, bounds: Weight): void {
  if (used.heap <= bounds.heap && used.total <= bounds.total) return;
  const advice =
    used.heap > bounds.heap
      ? "Node's heap: raise it with NODE_OPTIONS=--max-old-space-size=MEGABYTES"
      : 'the memory of this machine: import them on one with more memory';
  throw new QuorateError('BAD_REQUEST', `the ${what} do not fit into ${advice}`);
}
