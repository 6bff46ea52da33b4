/**
 * When something last arrived on the two libp2p connections to a peer (peer-connection.ts), and
 * what their silence means. A peer that is paused or cut off is silent on both. If only one is
 * silent, the network has lost its packets, and the connection has stalled.
 *
 * Times are sums of the transport's ticks, so they leave out long pauses of this process. An
 * arrival is rounded up to the next tick.
 */

import { tickMillis } from '../transport-options.ts';

/** A connection is never closed for a silence shorter than this, milliseconds, however short the
 * election timeout is. */
const silenceMillisMin = 1000;

/** The second connection (for large frames) may be silent for this many times as long as the first.
 * With many bytes in flight, TCP may need seconds to resend a lost packet. */
const bulkTimeoutFactor = 5;

/** Round trips that are added to the time for which a connection may be silent. Resending a lost
 * packet takes one round trip, and the packet may be lost again. */
const roundTripsLost = 3;

/** A running peer sends on the first connection at each tick, so it is silent after two. */
const quietMillis = 2 * tickMillis;

/** The second connection has stalled if it alone is silent for this long, milliseconds: a second
 * less than the shortest timeout that can end it. */
const stallMillis = 4000;

/** A connection is new for this long, milliseconds. */
const newMillis = 3000;

/** For how long the first and the second connection may be silent, milliseconds. */
export function silenceLimits(electionTimeoutMillis: number, roundTripMillis: number) {
  const first =
    Math.max(silenceMillisMin, electionTimeoutMillis) + roundTripsLost * roundTripMillis;
  return { first, second: bulkTimeoutFactor * first };
}

export class Silence {
  #ageMillis = 0;
  #firstAt = tickMillis;
  /** Null: the second connection is not open yet. */
  #secondAt: number | null = null;
  #secondBytes = 0;
  #secondKeepaliveAt = 0;

  /** The age of the first connection, milliseconds. */
  get ageMillis(): number {
    return this.#ageMillis;
  }

  /** True if nothing has arrived on the first connection for two ticks. */
  get isFirstSilent(): boolean {
    return this.#ageMillis - this.#firstAt >= quietMillis;
  }

  /** Whether one connection is silent although the other shows that the peer runs. */
  get isOneSided(): boolean {
    if (!this.isFirstSilent) {
      return this.#ageMillis - (this.#secondAt ?? 0) >= stallMillis;
    }
    // Each keepalive on the second connection has a twin on the first. The first has large packets
    // only at its beginning, with the members' records. Later, a second of silence is mere loss.
    return this.#firstAt <= newMillis && this.#secondKeepaliveAt - this.#firstAt >= quietMillis;
  }

  /** Whether either connection has been silent for longer than its limit. */
  exceeds({ first, second }: ReturnType<typeof silenceLimits>): boolean {
    const age = this.#ageMillis;
    return age - this.#firstAt >= first || age - (this.#secondAt ?? age) >= second;
  }

  /** @param secondBytes the bytes that the socket of the second connection has read; null: it is
   * not open. Messages would not do: on a thin link, one encrypted record takes many seconds. */
  tick(elapsedMillis: number, secondBytes: number | null): void {
    if (secondBytes !== null && secondBytes !== this.#secondBytes) {
      this.#secondBytes = secondBytes;
      this.#secondAt = this.#ageMillis + tickMillis;
    }
    this.#ageMillis += elapsedMillis;
  }

  receivedOnFirst(): void {
    this.#firstAt = this.#ageMillis + tickMillis;
  }

  keepaliveOnSecond(): void {
    this.#secondKeepaliveAt = this.#ageMillis + tickMillis;
  }
}
