/**
 * The sending half of a channel: a limited queue of frames, and the rules for writing them to a
 * stream. Queued frames are sent in few large writes, because each write costs libp2p several
 * allocations, and the cipher one call per buffer (docs/dev/libp2p.md, measured). While the stream
 * is full, frames wait here, where they are limited, and not inside libp2p, where they are not.
 *
 * Invariant: `#queuedBytes` is the size of all frames not yet passed to the stream. It uses the
 * `drain` event, because `stream.onDrain()` waits only once (docs/dev/libp2p.md).
 */

import type { Stream } from '@libp2p/interface';
import { Uint8ArrayList } from 'uint8arraylist';
import { assert } from '../../../base/assert.js';
import type { Clock } from '../../../base/clock.js';
import { Queue } from '../../../base/collections/queue.js';
import { ByteWriter } from '../../../base/encoding/byte-writer.js';
import { lengthOf } from '../../../base/encoding/join-bytes.js';
import { encodeSignal, type Signal } from '../../messages/signal-codec.js';
import { type Frame, frameKind, writeFrame, writeHeader } from './framing.js';
import type { Chunk } from './length-prefixed.js';

/** Most bytes of frames that are joined for one write to the stream. */
const writeBytesMax = 256 * 1024;

/** A larger frame is written alone, and without a copy, bytes. */
const copiedBytesMax = 32 * 1024;

/** Most bytes written in one turn, so that other streams and timers get their turn. */
const turnBytesMax = 1024 * 1024;

/** Most bytes before a payload: four for the length, and one for the kind. */
const headerBytes = 5;

/** A flush this soon after another waits for the end of the turn, milliseconds. It is longer than
 * the work for one request, so that the requests of many clients share a write. */
const gatherMillis = 0.5;

const writer = new ByteWriter();

/** How a queue is bounded. */
export interface QueueRules {
  /** Longest payload, bytes. */
  readonly frameBytesMax: number;
  /** Bytes that may wait. One push into an empty queue is always accepted. */
  readonly queuedBytesMax: number;
  /** What is lost when it is full: the oldest frames, or the new ones. */
  readonly overflow: 'dropOldest' | 'reject';
}

/** What a writer reports to its owner. */
export interface WriterEvents {
  /** So many frames were dropped or rejected because the queue was full. */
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

  /** Bytes that wait here. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** When it last wrote or tried to, monotonic milliseconds. */
  get flushedAtMillis(): number {
    return this.#flushedAtMillis;
  }

  /** All frames were written, and libp2p holds none back. */
  get isIdle(): boolean {
    return this.#queue.length === 0 && !this.#blocked;
  }

  /** Sets the stream, and sends what was queued meanwhile. @param first sent before the queue */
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

  /** Queues data frames, all or none. False: rejected by the overflow rule. */
  push(frames: readonly Uint8Array[]): boolean {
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

  /** Queues a signal, without a limit: they are few and small. */
  signal(signal: Signal): void {
    if (!this.#closed) this.#add({ kind: frameKind.signal, payload: encodeSignal(signal) });
  }

  /** Writes what the stream accepts now. */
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

  /**
   * A single frame is written at once, in a microtask, so that all frames of one callback go
   * together. If the last flush was only a moment ago, the process is busy. Then frames wait for
   * the end of this turn of the event loop, and are written together.
   *
   * Measured (256 bytes, two processes on two cores in shared use): a round trip takes about 75 µs
   * if everything is written at once, and about 98 µs if everything waits for the end of the turn.
   */
  #add(frame: Frame): void {
    this.#queue.push(frame);
    this.#queuedBytes += sizeOf(frame);
    if (this.#scheduled || this.#blocked) return;
    this.#scheduled = true;
    const isBusy = this.#clock.monotonicMillis() - this.#flushedAtMillis < gatherMillis;
    if (isBusy) this.#clock.afterTurn(this.flush);
    else queueMicrotask(this.flush);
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
      return new Uint8ArrayList(writer.finish(), frame.payload);
    }
    const frames: Frame[] = [];
    let bytes = 0;
    for (let next = this.#queue.at(0); next !== undefined; next = this.#queue.at(0)) {
      if (sizeOf(next) > copiedBytesMax || bytes + sizeOf(next) > writeBytesMax) break;
      bytes += sizeOf(next);
      frames.push(this.#shift());
    }
    // `varint` needs space for its longest form.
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
      // Not synchronously: the owner may be the caller.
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
