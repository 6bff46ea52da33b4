/**
 * Frames on a stream: a length (length-prefixed.ts), one byte for the kind, and the payload. Data
 * frames carry the messages of the code that uses the transport. Signals are the transport's own
 * messages (peer.proto).
 *
 * Each received chunk passes through a pipeline: split, decode, deliver. It is synchronous, so no
 * frame waits in a buffer, and the end of a stream cannot overtake its last frames.
 */

import { pipe } from 'it-pipe';
import { type Payload, wholeOf } from '../../../base/encoding/byte-parts.ts';
import type { ByteWriter } from '../../../base/encoding/byte-writer.ts';
import { WireError } from '../../../base/encoding/wire-error.ts';
import { decodeSignal, type Signal } from '../../messages/signal-codec.ts';
import { type Chunk, LengthPrefixedReader } from './length-prefixed.ts';

/** The first byte of a frame: data of the transport's user, or a signal, which is a message of the
 * transport itself. */
export const frameKind = { data: 0, signal: 1 } as const;

/** A frame to send. */
export interface Frame {
  readonly kind: number;
  readonly payload: Payload;
}

/** An incomplete frame that does not grow for this long ends the stream, milliseconds. */
const partialMillisMax = 10_000;

/** Receives the frames of a `FrameReader`, in the order of the stream. */
export interface FrameSink {
  /** Gets consecutive data frames that ended in one received chunk. */
  frames(frames: readonly Uint8Array[]): void;
  signal(signal: Signal): void;
}

/** Writes a frame with its length. */
export function writeFrame(writer: ByteWriter, frame: Frame): void {
  writeHeader(writer, frame);
  writer.raw(wholeOf(frame.payload));
}

/** Writes the header of a frame: its length and its kind. */
export function writeHeader(writer: ByteWriter, { kind, payload }: Frame): void {
  writer.varint(1 + payload.length);
  writer.u8(kind);
}

/** Splits the bytes of one stream into frames. */
export class FrameReader {
  readonly #messages: LengthPrefixedReader;
  readonly #sink: FrameSink;
  /** How long the incomplete frame has received no bytes, milliseconds. */
  #stuckMillis = 0;

  /** @param frameBytesMax longest payload accepted, bytes. */
  constructor(frameBytesMax: number, sink: FrameSink) {
    this.#messages = new LengthPrefixedReader(1 + frameBytesMax);
    this.#sink = sink;
  }

  /** Checks for a stalled frame. Called by the transport's periodic timer.
   * @param pauseMillisMax how long the peer may pause, if that is longer than the usual limit
   * @returns false: a frame has begun, and its rest has not arrived in time */
  tick(elapsedMillis: number, pauseMillisMax = 0): boolean {
    if (this.#messages.isPartial) this.#stuckMillis += elapsedMillis;
    return this.#stuckMillis < Math.max(partialMillisMax, pauseMillisMax);
  }

  /**
   * Reads the next bytes of the stream, and passes complete frames to the sink. The frames are
   * views of `chunk`, so do not reuse its memory.
   * @returns null, or the error in one line; then the stream cannot be used any more.
   */
  read(chunk: Chunk): string | null {
    this.#stuckMillis = 0;
    try {
      pipe(this.#messages.read(chunk), decodeFrames, (frames) => deliver(frames, this.#sink));
      return null;
    } catch (error) {
      if (error instanceof WireError) return error.message;
      throw error;
    }
  }
}

function* decodeFrames(messages: Iterable<Uint8Array>): Generator<Uint8Array | Signal> {
  for (const message of messages) {
    if (message[0] === frameKind.data) yield message.subarray(1);
    else if (message[0] === frameKind.signal) yield decodeSignal(message.subarray(1));
    else throw new WireError(`a frame of unknown kind ${message[0]}`);
  }
}

/** Passes frames to the sink in order, with consecutive data frames in one call. Frames before an
 * invalid frame are still delivered. */
function deliver(frames: Iterable<Uint8Array | Signal>, sink: FrameSink): void {
  const batch: Uint8Array[] = [];
  try {
    for (const frame of frames) {
      if (ArrayBuffer.isView(frame)) {
        batch.push(frame);
        continue;
      }
      if (batch.length > 0) sink.frames(batch.splice(0));
      sink.signal(frame);
    }
  } finally {
    if (batch.length > 0) sink.frames(batch);
  }
}
