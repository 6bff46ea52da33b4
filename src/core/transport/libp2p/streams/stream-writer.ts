/**
 * The sending half of a channel: a limited queue of frames, and the rules for writing them to a
 * stream. Queued frames are sent in few large writes, because each write costs libp2p several
 * allocations, and the cipher one call per buffer (docs/dev/internals.md). While the stream
 * is full, frames wait here, where they are limited, and not inside libp2p, where they are not.
 *
 * Invariant: `#queuedBytes` is the size of all frames not yet passed to the stream.
 */

import type { Stream } from '@libp2p/interface';
import { Uint8ArrayList } from 'uint8arraylist';
import { assert } from '../../../base/assert.ts';
import type { Clock } from '../../../base/clock.ts';
import { Queue } from '../../../base/collections/queue.ts';
import { type Payload, partsOf } from '../../../base/encoding/byte-parts.ts';
import { ByteWriter } from '../../../base/encoding/byte-writer.ts';
import { lengthOf } from '../../../base/encoding/join-bytes.ts';
import { encodeSignal, type Signal } from '../../messages/signal-codec.ts';
import { type Frame, frameKind, writeFrame, writeHeader } from './framing.ts';
import type { Chunk } from './length-prefixed.ts';

/** Most bytes of frames that are joined for one write to the stream. */
const writeBytesMax = 256 * 1024;

/** A frame above this size is written alone, without being copied into a shared buffer, bytes. */
const copiedBytesMax = 32 * 1024;

/** Most bytes written in one turn of the event loop, so that other streams and timers are not
 * starved. */
const turnBytesMax = 1024 * 1024;

/** Most bytes before a payload: four for the length, and one for the kind. */
const headerBytes = 5;

const writer = new ByteWriter();

/** The limits of a channel's send queue, and what happens when it is full. */
export interface QueueRules {
  /** Longest payload, bytes. */
  readonly frameBytesMax: number;
  /** Most bytes that may wait in the queue. One push into an empty queue is always accepted. */
  readonly queuedBytesMax: number;
  /** What is lost when the queue is full: its oldest frames, or the new ones. */
  readonly overflow: 'dropOldest' | 'reject';
}

/** What a `StreamWriter` reports to its connection. */
export interface WriterEvents {
  /** Reports the number of frames that were dropped or rejected because the queue was full. */
  overflowed(frames: number): void;
  /** The stream failed; nothing more will be sent. */
  failed(reason: string): void;
}

export class StreamWriter {
  readonly #rules: QueueRules;
  readonly #clock: Clock;
  readonly #events: WriterEvents;
  readonly #queue = new Queue<Frame>();
  #stream: Stream | null = null;
  #queuedBytes = 0;
  #flushedAtMillis = Number.NEGATIVE_INFINITY;
  #scheduled = false;
  #blocked = false;
  #closed = false;

  constructor(rules: QueueRules, clock: Clock, events: WriterEvents) {
    this.#rules = rules;
    this.#clock = clock;
    this.#events = events;
  }

  /** The size of the frames that wait in the queue, bytes. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** When this writer last wrote to its stream or tried to, monotonic milliseconds. */
  get flushedAtMillis(): number {
    return this.#flushedAtMillis;
  }

  /** True if all frames were written, and libp2p holds none back. */
  get isIdle(): boolean {
    return this.#queue.length === 0 && !this.#blocked;
  }

  /** Sets the stream to write to, and sends the frames that were queued before.
   * @param first a signal to send ahead of the queue */
  attach(stream: Stream, first: Signal | null = null): void {
    this.#stream = stream;
    // libp2p handles its own `drain` event in a microtask queued before this one. Only then does
    // the stream show whether it is still full.
    stream.addEventListener('drain', () => queueMicrotask(() => this.#resume(stream)));
    if (first !== null) {
      writeFrame(writer, { kind: frameKind.signal, payload: encodeSignal(first) });
      this.#write(stream, writer.finish());
    }
    this.flush();
  }

  /** Queues data frames, all or none.
   * @returns false: the queue is full and rejects new frames, or the writer is closed */
  push(frames: readonly Payload[]): boolean {
    if (this.#closed) return false;
    const { frameBytesMax, queuedBytesMax, overflow } = this.#rules;
    const bytes = lengthOf(frames) + frames.length * headerBytes;
    while (this.#queuedBytes > 0 && this.#queuedBytes + bytes > queuedBytesMax) {
      this.#events.overflowed(overflow === 'reject' ? frames.length : 1);
      if (overflow === 'reject') return false;
      this.#shift();
    }
    for (const payload of frames) {
      assert(payload.length <= frameBytesMax, 'a frame over the limit of its channel');
      this.#add({ kind: frameKind.data, payload });
    }
    return true;
  }

  /** Queues a signal, which is a message of the transport itself. The limit of the queue does not
   * apply, because signals are few and small. */
  signal(signal: Signal): void {
    if (!this.#closed) this.#add({ kind: frameKind.signal, payload: encodeSignal(signal) });
  }

  /** Writes queued frames until the queue is empty or the stream is full. After `turnBytesMax`, it
   * continues in the next turn of the event loop. */
  readonly flush = (): void => {
    this.#scheduled = false;
    const stream = this.#stream;
    let turnBytes = 0;
    while (stream !== null && !this.#blocked && this.#queue.length > 0) {
      if (turnBytes >= turnBytesMax) {
        this.#scheduled = true;
        this.#clock.afterTurn(this.flush);
        break;
      }
      const data = this.#take();
      turnBytes += data.length;
      this.#write(stream, data);
    }
    this.#flushedAtMillis = this.#clock.monotonicMillis();
  };

  /** Drops all queued frames. Later pushes are rejected. */
  close(): void {
    this.#closed = true;
    this.#queue.drain();
    this.#queuedBytes = 0;
    this.#blocked = false;
  }

  /** Queues a frame, which is written with the others at the end of this turn of the event loop. */
  #add(frame: Frame): void {
    this.#queue.push(frame);
    this.#queuedBytes += sizeOf(frame);
    if (this.#scheduled || this.#blocked) return;
    this.#scheduled = true;
    this.#clock.atTurnEnd(this.flush, true);
  }

  #shift(): Frame {
    const frame = this.#queue.shift() as Frame;
    this.#queuedBytes -= sizeOf(frame);
    return frame;
  }

  /** Removes up to `writeBytesMax` from the queue, as one buffer, or else one large frame. */
  #take(): Chunk {
    if (sizeOf(this.#queue.at(0) as Frame) > copiedBytesMax) {
      const frame = this.#shift();
      writeHeader(writer, frame);
      return new Uint8ArrayList(writer.finish(), ...partsOf(frame.payload));
    }
    const frames: Frame[] = [];
    let bytes = 0;
    for (let next = this.#queue.at(0); next !== undefined; next = this.#queue.at(0)) {
      if (sizeOf(next) > copiedBytesMax || bytes + sizeOf(next) > writeBytesMax) break;
      bytes += sizeOf(next);
      frames.push(this.#shift());
    }
    // The 8 extra bytes avoid growing the buffer: `varint` demands space for its longest form, even
    // for a short length.
    writer.ensure(bytes + 8);
    for (const frame of frames) writeFrame(writer, frame);
    return writer.finish();
  }

  #write(stream: Stream, data: Chunk): void {
    try {
      this.#blocked = !stream.send(data);
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      this.close();
      // The event is deferred, because the transport's user may be the caller, and its handlers
      // must never run within its own call.
      queueMicrotask(() => this.#events.failed(reason));
    }
  }

  #resume(stream: Stream): void {
    if (!this.#blocked || stream.writableNeedsDrain || stream.writeBufferLength > 0) return;
    this.#blocked = false;
    this.flush();
  }
}

function sizeOf({ payload }: Frame): number {
  return headerBytes + payload.length;
}
