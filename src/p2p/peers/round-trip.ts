/**
 * Measures the round trip of a connection without a frame of its own. Both ends send keepalives
 * several times a second anyway. Each keepalive contains the time at which it was sent, the last
 * such time that came from the other end, and how long ago that one arrived.
 *
 * The result is the median of the last few measurements: one answer that came late, because a
 * process or the network was paused for a moment, does not change it.
 */

/** Number of measurements used. */
const samplesMax = 5;

/** Payload of a keepalive, bytes: three 32-bit numbers, in milliseconds. */
const payloadBytes = 12;

/** The third number before anything was received. */
const unheard = 0xffff_ffff;

export class RoundTrip {
  readonly #samples: number[] = [];
  #heard: { readonly stamp: number; readonly atMillis: number } | null = null;
  #millis = 0;

  /** Milliseconds; 0 before the first measurement. */
  get millis(): number {
    return this.#millis;
  }

  /** The payload of a keepalive that is sent now. */
  stamp(nowMillis: number): Uint8Array {
    const payload = new Uint8Array(payloadBytes);
    const view = new DataView(payload.buffer);
    view.setUint32(0, stampOf(nowMillis));
    view.setUint32(4, this.#heard?.stamp ?? 0);
    view.setUint32(8, this.#heard === null ? unheard : nowMillis - this.#heard.atMillis);
    return payload;
  }

  /** Takes the payload of the other end's keepalive. @returns whether it was its first one. */
  heard(payload: Uint8Array, nowMillis: number): boolean {
    if (payload.length !== payloadBytes) return false;
    const isFirst = this.#heard === null;
    const view = new DataView(payload.buffer, payload.byteOffset);
    this.#heard = { stamp: view.getUint32(0), atMillis: nowMillis };
    const heldMillis = view.getUint32(8);
    if (heldMillis !== unheard) {
      this.#measured((stampOf(nowMillis) - view.getUint32(4) - heldMillis) | 0);
    }
    return isFirst;
  }

  #measured(millis: number): void {
    this.#samples.push(Math.max(0, millis));
    if (this.#samples.length > samplesMax) this.#samples.shift();
    const sorted = [...this.#samples].sort((a, b) => a - b);
    this.#millis = sorted[sorted.length >> 1] as number;
  }
}

function stampOf(millis: number): number {
  return Math.floor(millis) >>> 0;
}
