/**
 * Shows the client of a Batch stream that its server is slow, not dead, with as few messages as
 * possible. The other end is client/connection/progress.ts. Source: docs/adr/0039.
 *
 * An overloaded server announces in each message how long it may now be silent. Otherwise the
 * server would spend its time on keepalives for the thousands of clients in its queue.
 */

import type { BatchResponse } from '../../../../proto/generated/quorate/v1/quorate.ts';
import { progressBytes } from '../../../model/limits.ts';

/** What the client of a Batch stream waits for: the result of a request, only the events of its
 * follows and watches, or nothing. */
export type Expectation = 'result' | 'event' | 'nothing';

/** The longest time without a message to the client, by what the client waits for, milliseconds. It
 * applies unless the server has announced a longer silence. */
const silenceMillisMax = { result: 200, event: 1000, nothing: Number.POSITIVE_INFINITY };

/** The longest silence that an overloaded server announces, milliseconds. A client notices a
 * failure of the server that much later. */
const quietMillisMax = 10_000;

/** Decides when one Batch stream needs a keepalive. All times are monotonic milliseconds. */
export class BatchKeepalives {
  /** When the last message was sent, plus the silence that it has announced. */
  #sentAtMillis = 0;
  /** The last time at which the client awaited no result. The client measures silence from its
   * request, so the time before that does not count. */
  #idleAtMillis: number;
  #acknowledgedBytes = 0;

  constructor(nowMillis: number) {
    this.#idleAtMillis = nowMillis;
  }

  /** Whether a keepalive must be sent now. Call this regularly.
   * @param receivedBytes all bytes that have arrived on the stream */
  isDue(expectation: Expectation, receivedBytes: number, nowMillis: number): boolean {
    const expected = this.#hasGrown(receivedBytes) ? 'result' : expectation;
    const sinceMillis = Math.max(
      this.#sentAtMillis,
      expected === 'result' ? this.#idleAtMillis : 0,
    );
    if (expected !== 'result') this.#idleAtMillis = nowMillis;
    return nowMillis - sinceMillis >= silenceMillisMax[expected];
  }

  /** Records that a message is about to be sent.
   * @param overloadMillis how long calls wait to begin at this server; 0: it is not overloaded
   * @returns the fields to add to the message; null: none */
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
