/**
 * Frames on a stream: a header of four bytes, then the payload. The first byte of the header is the
 * frame's kind, the other three are its length (big-endian), so every limit is below 2²⁴. `data`
 * frames belong to the owner; the transport handles all other kinds itself.
 *
 * The reader accepts chunks of any size. A payload inside one chunk is a view of it. Memory for a
 * payload that spans chunks grows with the bytes received, so a false length wastes none.
 */

import type { Uint8ArrayList } from 'uint8arraylist';

/** Bytes before each payload. */
export const frameHeaderBytes = 4;

/** What a frame is for. */
export const frameKind = {
  /** Data of the owner. */
  data: 0,
  /** A handshake (wire/peer/handshake-codec); first on `control`, and again when it changed. */
  handshake: 1,
  /** The handshake was accepted; no payload. */
  accepted: 2,
  /** The handshake was rejected; the reason in UTF-8. The link closes. */
  rejected: 3,
  /** One byte: 1 if the sender keeps the link, 0 if it does not need it. */
  keeping: 4,
  /** The sender stops sending on this connection because another to the same peer is open. */
  retiring: 5,
  /** A keepalive. On `control` its payload measures the round trip (round-trip.ts). */
  alive: 6,
  /** A question whose answer shows that the receiver is alive; four bytes, its number. This and the
   * next two are sent only to peers whose handshake contains a run. */
  ask: 7,
  /** The answer: the payload of the question. */
  answer: 8,
  /** Two processes use the receiver's data directory (copy-detector.ts). One byte: 1 if the other
   * one was rejected, 0 if the receiver is, and the link closes. Then the reason in UTF-8. */
  copy: 9,
  /** On `control`: the sender opens a second connection, for large frames; the payload is a random
   * token. On that connection: the first frame of each stream of the sender, with the same
   * token. */
  bulk: 10,
} as const;

/** The largest number in `frameKind`. */
const frameKindMax = frameKind.bulk;

/** Up to this size, memory for a payload that spans chunks is allocated at once, bytes. */
const eagerBytesMax = 64 * 1024;

/** An incomplete frame that does not grow for this long ends the stream, milliseconds. */
const partialMillisMax = 10_000;

/** Receives the frames of a `FrameReader`, in the order of the stream. */
export interface FrameSink {
  /** Data frames of one chunk. */
  frames(frames: readonly Uint8Array[]): void;
  /** A frame of another kind. */
  signal(kind: number, payload: Uint8Array): void;
}

/** Writes the header of a frame at `at`. */
export function writeFrameHeader(
  target: Uint8Array,
  at: number,
  kind: number,
  length: number,
): void {
  target[at] = kind;
  target[at + 1] = length >>> 16;
  target[at + 2] = length >>> 8;
  target[at + 3] = length;
}

/** Makes a complete frame. */
export function frameOf(kind: number, payload: Uint8Array): Uint8Array {
  const frame = new Uint8Array(frameHeaderBytes + payload.length);
  writeFrameHeader(frame, 0, kind, payload.length);
  frame.set(payload, frameHeaderBytes);
  return frame;
}

/** Splits the bytes of one stream into frames. */
export class FrameReader {
  readonly #frameBytesMax: number;
  readonly #sink: FrameSink;
  /** Header bytes gathered so far, and how many. */
  #header = 0;
  #headerCount = 0;
  /** A payload that spans chunks: its bytes so far, their number, and how many there will be. */
  #body: Uint8Array | null = null;
  #bodyCount = 0;
  #bodyLength = 0;
  /** Data frames of the current chunk; null: none yet. */
  #batch: Uint8Array[] | null = null;
  /** How long the incomplete frame has not grown, milliseconds. */
  #stuckMillis = 0;

  /** @param frameBytesMax longest payload accepted, bytes. */
  constructor(frameBytesMax: number, sink: FrameSink) {
    this.#frameBytesMax = frameBytesMax;
    this.#sink = sink;
  }

  /** A frame has begun and not ended. */
  get isPartial(): boolean {
    return this.#headerCount > 0 || this.#body !== null;
  }

  /** Called at each tick of the transport. @returns false: a frame has begun and does not end. */
  tick(elapsedMillis: number): boolean {
    if (this.isPartial) this.#stuckMillis += elapsedMillis;
    return this.#stuckMillis < partialMillisMax;
  }

  /**
   * Reads the next bytes. The frames are views of them, so do not reuse their memory.
   * @returns null, or the error in one line; then the stream cannot be used any more.
   */
  read(chunk: Uint8Array | Uint8ArrayList): string | null {
    this.#stuckMillis = 0;
    let error: string | null = null;
    if (chunk instanceof Uint8Array) {
      error = this.#readBuffer(chunk);
    } else {
      for (const buffer of chunk) {
        error = this.#readBuffer(buffer);
        if (error !== null) break;
      }
    }
    this.#handOver();
    return error;
  }

  #readBuffer(buffer: Uint8Array): string | null {
    const end = buffer.length;
    let at = 0;
    while (at < end) {
      if (this.#body !== null) {
        at = this.#fillBody(buffer, at);
        continue;
      }
      if (this.#headerCount === 0 && end - at >= frameHeaderBytes) {
        this.#header =
          ((buffer[at] as number) << 24) |
          ((buffer[at + 1] as number) << 16) |
          ((buffer[at + 2] as number) << 8) |
          (buffer[at + 3] as number);
        at += frameHeaderBytes;
      } else {
        this.#header = (this.#header << 8) | (buffer[at] as number);
        at += 1;
        this.#headerCount += 1;
        if (this.#headerCount < frameHeaderBytes) continue;
      }
      this.#headerCount = 0;
      const length = this.#header & 0xff_ffff;
      if (length > this.#frameBytesMax) {
        return `a frame of ${length} bytes, the limit is ${this.#frameBytesMax}`;
      }
      if (this.#header >>> 24 > frameKindMax) {
        return `a frame of unknown kind ${this.#header >>> 24}`;
      }
      if (end - at >= length) {
        this.#complete(buffer.subarray(at, at + length));
        at += length;
      } else {
        this.#beginBody(length, end - at);
      }
    }
    return null;
  }

  /** @param here bytes of it in this chunk; memory is allocated for up to twice as many. */
  #beginBody(length: number, here: number): void {
    // A Buffer, like the frames that arrive in one piece: programs must not see a difference.
    this.#body = Buffer.alloc(Math.min(length, Math.max(eagerBytesMax, here * 2)));
    this.#bodyCount = 0;
    this.#bodyLength = length;
  }

  /** Copies bytes of the current payload. @returns where the rest of the buffer begins */
  #fillBody(buffer: Uint8Array, at: number): number {
    let body = this.#body as Uint8Array;
    const taken = Math.min(buffer.length - at, this.#bodyLength - this.#bodyCount);
    const filled = this.#bodyCount + taken;
    if (filled > body.length) {
      // Doubling: at most twice the bytes received are held, and each is copied at most twice.
      const grown = Buffer.alloc(Math.min(this.#bodyLength, Math.max(filled, body.length * 2)));
      grown.set(body.subarray(0, this.#bodyCount));
      body = grown;
      this.#body = grown;
    }
    body.set(buffer.subarray(at, at + taken), this.#bodyCount);
    this.#bodyCount = filled;
    if (filled === this.#bodyLength) {
      this.#body = null;
      this.#complete(body);
    }
    return at + taken;
  }

  #complete(payload: Uint8Array): void {
    const kind = this.#header >>> 24;
    if (kind === frameKind.data) {
      if (this.#batch === null) this.#batch = [payload];
      else this.#batch.push(payload);
      return;
    }
    this.#handOver();
    this.#sink.signal(kind, payload);
  }

  #handOver(): void {
    const batch = this.#batch;
    if (batch === null) return;
    this.#batch = null;
    this.#sink.frames(batch);
  }
}
