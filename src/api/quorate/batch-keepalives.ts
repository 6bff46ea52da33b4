/**
 * Shows the client of a batch that its server is slow, not dead, with as few messages as possible.
 * The other end is client/connection/progress.ts. Source: docs/adr/0039.
 *
 * An overloaded server announces in each message how long it may now be silent. Otherwise it would
 * spend its time on keepalives for the thousands of clients in its queue.
 */

import { progressBytes } from '../../base/limits.js';
import type { BatchResponse } from '../../proto/generated/quorate/v1/quorate.js';

/** What the client waits for: a result, only what it follows or watches, or nothing. */
export type Expectation = 'result' | 'event' | 'nothing';

/** The longest silence, unless a longer one was announced; milliseconds. */
const silenceMillisMax = { result: 200, event: 1000, nothing: Number.POSITIVE_INFINITY };

/** The longest silence that is announced, milliseconds. It delays the notice of a failure. */
const quietMillisMax = 10_000;

/** The keepalives of one stream. All times are monotonic milliseconds. */
export class BatchKeepalives {
  /** The last message, or the end of the silence that it has announced. */
  #sentAtMillis = 0;
  /** When no result was last seen to be awaited. The client counts silence from its request. */
  #idleAtMillis: number;
  #acknowledgedBytes = 0;

  constructor(nowMillis: number) {
    this.#idleAtMillis = nowMillis;
  }

  /** Call it regularly. @param receivedBytes all that has arrived on the stream */
  isDue(expectation: Expectation, receivedBytes: number, nowMillis: number): boolean {
    const expected = this.#hasGrown(receivedBytes) ? 'result' : expectation;
    const sinceMillis = Math.max(
      this.#sentAtMillis,
      expected === 'result' ? this.#idleAtMillis : 0,
    );
    if (expected !== 'result') this.#idleAtMillis = nowMillis;
    return nowMillis - sinceMillis >= silenceMillisMax[expected];
  }

  /** A message is about to be sent. @param overloadMillis see `Account`
   * @returns the fields to add to it; null: none */
  sending(
    overloadMillis: number,
    receivedBytes: number,
    nowMillis: number,
  ): Pick<BatchResponse, 'quietMillis' | 'receivedBytes'> | null {
    const quietMillis = Math.min(Math.round(2 * overloadMillis), quietMillisMax);
    this.#sentAtMillis = nowMillis + quietMillis;
    if (quietMillis === 0 && !this.#hasGrown(receivedBytes)) return null;
    this.#acknowledgedBytes = receivedBytes;
    return { quietMillis, receivedBytes };
  }

  #hasGrown(receivedBytes: number): boolean {
    return receivedBytes - this.#acknowledgedBytes >= progressBytes;
  }
}
