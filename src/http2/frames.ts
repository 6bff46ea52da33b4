/**
 * Frames of HTTP/2, and a writer that combines many of them into few chunks. Source: RFC 9113.
 */

/** Types of frames, section 6. */
export const frameType = {
  data: 0,
  headers: 1,
  priority: 2,
  rstStream: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

/** Flags of frames. */
export const frameFlag = {
  ack: 0x1,
  endStream: 0x1,
  endHeaders: 0x4,
  padded: 0x8,
  priority: 0x20,
} as const;

/** Size of a frame's header: length, type, flags and stream, bytes. */
export const frameHeaderBytes = 9;

/** Largest payload that both sides accept by default, and that we use, bytes. */
export const payloadBytesMax = 16_384;

/** Largest flow-control window. */
export const windowMax = 0x7fff_ffff;

const slabBytes = 16_384;

/** Payloads of this size or more are not copied, bytes. */
const largeBytes = 1024;

/** Writes frames one after the other. */
export class FrameWriter {
  #chunks: Uint8Array[] = [];
  #slab = new Uint8Array(256);
  /** Start of the part of the slab that is not in `#chunks` yet. */
  #start = 0;
  #at = 0;
  /** Bytes that `take` returns. */
  length = 0;

  /** Writes a whole frame. */
  frame(type: number, flags: number, streamId: number, payload: ArrayLike<number>): void {
    const { length } = payload;
    this.#reserve(frameHeaderBytes);
    this.#number(length >> 8, 2);
    this.#number(length, 1);
    this.#number(type, 1);
    this.#number(flags, 1);
    this.#number(streamId, 4);
    this.length += frameHeaderBytes + length;
    if (payload instanceof Uint8Array && length >= largeBytes) {
      this.#cut();
      this.#chunks.push(payload);
      return;
    }
    this.#reserve(length);
    this.#slab.set(payload, this.#at);
    this.#at += length;
  }

  /** Returns everything written since the last call. It does not change afterwards. */
  take(): readonly Uint8Array[] {
    this.#cut();
    const chunks = this.#chunks;
    this.#chunks = [];
    this.length = 0;
    return chunks;
  }

  #number(value: number, bytes: number): void {
    for (let shift = (bytes - 1) * 8; shift >= 0; shift -= 8) {
      this.#slab[this.#at++] = (value >>> shift) & 0xff;
    }
  }

  #reserve(bytes: number): void {
    if (this.#at + bytes <= this.#slab.length) return;
    this.#cut();
    // Slabs begin small, so that an idle connection takes little memory.
    this.#slab = new Uint8Array(Math.max(Math.min(4 * this.#slab.length, slabBytes), bytes));
    this.#start = 0;
    this.#at = 0;
  }

  #cut(): void {
    if (this.#at > this.#start) this.#chunks.push(this.#slab.subarray(this.#start, this.#at));
    this.#start = this.#at;
  }
}

/** The bytes of a 32-bit number. */
export function u32(value: number): readonly number[] {
  return [(value >>> 24) & 0xff, (value >>> 16) & 0xff, (value >>> 8) & 0xff, value & 0xff];
}

/** Reads a 32-bit number. */
export function u32At(bytes: Uint8Array, at: number): number {
  const high = ((bytes[at] as number) << 8) | (bytes[at + 1] as number);
  const low = ((bytes[at + 2] as number) << 8) | (bytes[at + 3] as number);
  return high * 0x1_0000 + low;
}
