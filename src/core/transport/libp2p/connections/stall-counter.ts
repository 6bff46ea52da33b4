/**
 * Decides whether the link to a peer stalls again and again. A stall is a connection that carries
 * nothing any more although the peer runs, as when a wrong MTU makes large packets vanish. The link
 * comes back at once, and passes heartbeats, so only its history shows the fault.
 *
 * Invariant: a link that is only slow does not count, because it delivers large messages in the
 * end, and each of them clears the history.
 */

/** A message of this size needs full packets even with jumbo frames of 9,000 bytes. */
const largeBytesMin = 16 * 1024;

/** How many stalls in a row make a link count as stalling. One can be a lost state in a NAT. */
const stallsMin = 2;

/** For how long a link counts as stalling after its last stall, in units of the time that it takes
 * to notice a stall: by default a minute. Without large messages, nothing else shows a repair. */
const shownTimeouts = 12;

/** For how long a stall is remembered, in the same unit: by default five minutes. So rare large
 * writes reveal the fault too. */
const rememberedTimeouts = 60;

export class StallCounter {
  #count = 0;
  /** Until when the link counts as stalling, and until when `#count` holds, monotonic
   * milliseconds. */
  #shownUntil = Number.NEGATIVE_INFINITY;
  #rememberedUntil = Number.NEGATIVE_INFINITY;

  isStalling(nowMillis: number): boolean {
    return this.#count >= stallsMin && nowMillis < this.#shownUntil;
  }

  /** Counts a stall. @param timeoutMillis how long it can take to notice one on this link */
  stalled(nowMillis: number, timeoutMillis: number): void {
    this.#count = nowMillis < this.#rememberedUntil ? this.#count + 1 : 1;
    this.#shownUntil = nowMillis + shownTimeouts * timeoutMillis;
    this.#rememberedUntil = nowMillis + rememberedTimeouts * timeoutMillis;
  }

  /** Notes that bytes which the peer has written in one piece have arrived. */
  received(bytes: number): void {
    if (bytes >= largeBytesMin) this.#count = 0;
  }
}
