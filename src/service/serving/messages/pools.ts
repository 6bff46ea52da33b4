/**
 * The memory of the messages that wait in this server, on their way from and to its programs.
 *
 * Invariant: each program may use as much of a pool as it leaves free, so no program takes
 * another's room.
 */

import type { Meters } from '../../../core/base/metrics/meters.ts';

/** The limits of memory: for broadcasts that wait for a program (`in`), for other messages that do
 * (`direct`), for its broadcasts and calls that have not left (`out`), and for its answers. In one
 * pool, a flood of one kind would stop the other. */
export type Pool = 'in' | 'direct' | 'out' | 'answers';

/** A number for each pool. */
export type PerPool = Record<Pool, number>;

/** Makes a zero for each pool. */
export function zeros(): PerPool {
  return { in: 0, direct: 0, out: 0, answers: 0 };
}

/** The pools of one server. */
export class Pools {
  /** What all programs use, and how often a message has found no room. */
  readonly bytes = zeros();
  readonly overflows = zeros();
  /** The limit of each pool. */
  readonly bytesMax: number;
  readonly #counts: Meters['messages'];

  constructor(bytesMax: number, counts: Meters['messages']) {
    this.bytesMax = bytesMax;
    this.#counts = counts;
  }

  /** Counts memory that a program takes from a pool, or gives back. @param used by that program */
  count(used: PerPool, pool: Pool, bytes: number): void {
    used[pool] += bytes;
    this.bytes[pool] += bytes;
  }

  /** Whether a program may queue one more message. @param used by that program */
  hasRoom(used: PerPool, pool: Pool): boolean {
    if (used[pool] === 0 || used[pool] < this.bytesMax - this.bytes[pool]) return true;
    this.overflows[pool] += 1;
    if (pool !== 'out') this.#counts.dropped += 1;
    return false;
  }
}
