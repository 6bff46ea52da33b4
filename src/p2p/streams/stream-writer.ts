/**
 * The sending half of a channel: a limited queue of frames, and the rules for writing them to a
 * stream. Queued frames are sent in few large writes, because each write costs libp2p several
 * allocations, and the cipher one call per buffer (docs/libp2p.md, measured). While the stream is
 * full, frames wait here, where they are limited, and not inside libp2p, where they are not.
 *
 * Invariant: `#queuedBytes` is the size of all frames not yet passed to the stream. It uses the
 * `drain` event, because `stream.onDrain()` waits only once (docs/libp2p.md).
 */

import { Uint8ArrayList } from 'uint8arraylist';
import { assert } from '../../base/assert.js';
import type { Clock } from '../../base/clock.js';
import { frameHeaderBytes, frameKind, writeFrameHeader } from './framing.js';

/** Most bytes in one write to the stream. A larger frame is written alone. */
const writeBytesMax = 256 * 1024;

/** Most bytes written in one turn, so that other streams and timers get their turn. */
const turnBytesMax = 1024 * 1024;

/** Larger frames are not copied into a common buffer: the copy would cost more than a buffer. */
const copyBytesMax = 4 * 1024;

/** Where a writer writes: a stream of libp2p. */
export interface Sink {
  readonly writableNeedsDrain: boolean;
  readonly writeBufferLength: number;
  /** False: send nothing more until `drain`. */
  send(data: Uint8Array | Uint8ArrayList): boolean;
  addEventListener(event: 'drain', listener: () => void): void;
  removeEventListener(event: 'drain', listener: () => void): void;
}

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
  /** Frames were written to the stream. */
  sent(): void;
  /** After a rejection: at least half of the queue is free again. */
  drained(): void;
  /** The stream failed; nothing more will be sent. */
  failed(reason: string): void;
}

export class StreamWriter {
  readonly #rules: QueueRules;
  readonly #flusher: TurnFlusher;
  readonly #events: WriterEvents;
  #stream: Sink | null = null;
  #frames: Uint8Array[] = [];
  #kinds: number[] = [];
  /** Index of the oldest frame that waits. */
  #head = 0;
  #queuedBytes = 0;
  #scheduled = false;
  #blocked = false;
  #rejected = false;
  #closed = false;
  #overflows = 0;

  constructor(rules: QueueRules, flusher: TurnFlusher, events: WriterEvents) {
    this.#rules = rules;
    this.#flusher = flusher;
    this.#events = events;
  }

  /** Frames dropped or rejected because the queue was full. */
  get overflows(): number {
    return this.#overflows;
  }

  /** Bytes that wait here. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** All frames were written, and libp2p holds none back. */
  get isIdle(): boolean {
    return this.#head === this.#frames.length && !this.#blocked;
  }

  /** Sets the stream, and sends what was queued meanwhile.
   * @param first a complete frame to send before the queue */
  attach(stream: Sink, first: Uint8Array | null = null): void {
    this.#stream = stream;
    stream.addEventListener('drain', this.#onDrain);
    if (first !== null) this.#give(stream, first);
    if (this.#head < this.#frames.length) this.flush();
  }

  /** Queues data frames, all or none. False: rejected by the overflow rule. */
  push(frames: readonly Uint8Array[]): boolean {
    if (this.#closed) return false;
    let bytes = 0;
    for (const frame of frames) {
      assert(frame.length <= this.#rules.frameBytesMax, 'a frame over the limit of its channel');
      bytes += frame.length + frameHeaderBytes;
    }
    if (this.#queuedBytes > 0 && this.#queuedBytes + bytes > this.#rules.queuedBytesMax) {
      if (this.#rules.overflow === 'reject') {
        this.#rejected = true;
        this.#overflows += frames.length;
        return false;
      }
      this.#dropOldest(bytes);
    }
    for (const frame of frames) {
      this.#frames.push(frame);
      this.#kinds.push(frameKind.data);
    }
    this.#queuedBytes += bytes;
    this.#schedule();
    return true;
  }

  /** Queues one of the transport's own frames, without a limit: they are few and small. */
  signal(kind: number, payload: Uint8Array): void {
    if (this.#closed) return;
    this.#frames.push(payload);
    this.#kinds.push(kind);
    this.#queuedBytes += payload.length + frameHeaderBytes;
    this.#schedule();
  }

  /** Writes what the stream accepts now. */
  flush(): void {
    this.#scheduled = false;
    const stream = this.#stream;
    if (stream === null || this.#blocked || this.#closed) return;
    let turnBytes = 0;
    while (this.#head < this.#frames.length) {
      if (turnBytes >= turnBytesMax) {
        this.#scheduled = true;
        this.#flusher.scheduleLater(this);
        break;
      }
      const data = this.#take();
      turnBytes += data.byteLength;
      if (!this.#give(stream, data)) break;
    }
    if (turnBytes > 0 && !this.#closed) this.#afterSent();
  }

  /** Drops all queued frames. Later pushes are rejected. */
  close(): void {
    this.#closed = true;
    this.#frames = [];
    this.#kinds = [];
    this.#head = 0;
    this.#queuedBytes = 0;
    this.#blocked = false;
    this.#stream?.removeEventListener('drain', this.#onDrain);
    this.#stream = null;
  }

  #schedule(): void {
    if (this.#scheduled || this.#blocked || this.#stream === null) return;
    this.#scheduled = true;
    this.#flusher.schedule(this);
  }

  /** Removes up to `writeBytesMax` from the queue, as one buffer if all frames are small. */
  #take(): Uint8Array | Uint8ArrayList {
    const first = this.#head;
    let next = first;
    let bytes = 0;
    let copied = 0;
    while (next < this.#frames.length) {
      const length = (this.#frames[next] as Uint8Array).length;
      if (next > first && bytes + length + frameHeaderBytes > writeBytesMax) break;
      bytes += length + frameHeaderBytes;
      copied += frameHeaderBytes + (length <= copyBytesMax ? length : 0);
      next += 1;
    }
    const target = Buffer.allocUnsafe(copied);
    const data = copied === bytes ? this.#join(target, next) : this.#list(target, next);
    this.#queuedBytes -= bytes;
    this.#head = next;
    if (next === this.#frames.length) {
      this.#frames = [];
      this.#kinds = [];
      this.#head = 0;
    }
    return data;
  }

  #join(target: Uint8Array, next: number): Uint8Array {
    let at = 0;
    for (let i = this.#head; i < next; i++) {
      const frame = this.#frames[i] as Uint8Array;
      writeFrameHeader(target, at, this.#kinds[i] as number, frame.length);
      target.set(frame, at + frameHeaderBytes);
      at += frameHeaderBytes + frame.length;
    }
    return target;
  }

  #list(target: Uint8Array, next: number): Uint8ArrayList {
    const list = new Uint8ArrayList();
    let at = 0;
    let begin = 0;
    for (let i = this.#head; i < next; i++) {
      const frame = this.#frames[i] as Uint8Array;
      writeFrameHeader(target, at, this.#kinds[i] as number, frame.length);
      at += frameHeaderBytes;
      if (frame.length <= copyBytesMax) {
        target.set(frame, at);
        at += frame.length;
        continue;
      }
      list.append(target.subarray(begin, at), frame);
      begin = at;
    }
    if (begin < at) list.append(target.subarray(begin, at));
    return list;
  }

  /** False: the stream is full or failed. */
  #give(stream: Sink, data: Uint8Array | Uint8ArrayList): boolean {
    try {
      if (stream.send(data)) return true;
      this.#blocked = true;
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      this.close();
      // Not synchronously: the owner may be the caller.
      queueMicrotask(() => this.#events.failed(reason));
    }
    return false;
  }

  #afterSent(): void {
    this.#events.sent();
    if (!this.#rejected || this.#queuedBytes * 2 > this.#rules.queuedBytesMax) return;
    this.#rejected = false;
    this.#events.drained();
  }

  #dropOldest(bytes: number): void {
    while (
      this.#head < this.#frames.length &&
      this.#queuedBytes + bytes > this.#rules.queuedBytesMax
    ) {
      const length = (this.#frames[this.#head] as Uint8Array).length;
      this.#queuedBytes -= length + frameHeaderBytes;
      this.#head += 1;
      this.#overflows += 1;
    }
    // Compact when half of the entries are unused: each is moved once on average.
    if (this.#head * 2 < this.#frames.length) return;
    this.#frames = this.#frames.slice(this.#head);
    this.#kinds = this.#kinds.slice(this.#head);
    this.#head = 0;
  }

  // libp2p handles its own `drain` event in a microtask queued before this one. Only then does the
  // stream show whether it is still full.
  readonly #onDrain = (): void => queueMicrotask(this.#resume);

  readonly #resume = (): void => {
    const stream = this.#stream;
    if (stream === null || !this.#blocked) return;
    if (stream.writableNeedsDrain || stream.writeBufferLength > 0) return;
    this.#blocked = false;
    if (this.#head < this.#frames.length) this.flush();
    else this.#afterSent();
  };
}

/** A flush this soon after another waits for the end of the turn, milliseconds: slightly less than
 * the shortest round trip, so that a request and its answer never wait. */
const gatherMillis = 0.05;

/**
 * Decides when queued frames are written. A single message is written at once, in a microtask, so
 * that all messages of one callback go together. If the last flush was only a moment ago, the
 * process is busy. Then messages wait for the end of this turn of the event loop, and are written
 * together. All streams of a transport share one flusher.
 *
 * Measured (256 bytes, two processes on two cores in shared use): a round trip takes about 75 µs if
 * everything is written at once, and about 98 µs if everything waits for the end of the turn. This
 * rule keeps the 75 µs. Its cost in throughput of single frames was not measured.
 */
export class TurnFlusher {
  readonly #clock: Clock;
  #pending: StreamWriter[] = [];
  #armed = false;
  #flushedAtMillis = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Requests one call of `flush`, soon. Do not call this again before it. */
  schedule(writer: StreamWriter): void {
    this.#pending.push(writer);
    if (this.#armed) return;
    this.#armed = true;
    const isBusy = this.#clock.monotonicMillis() - this.#flushedAtMillis < gatherMillis;
    if (isBusy) this.#clock.afterTurn(this.#run);
    else queueMicrotask(this.#run);
  }

  /** The same, but not before the end of this turn: for data beyond the limit of one turn. */
  scheduleLater(writer: StreamWriter): void {
    this.#clock.afterTurn(() => this.schedule(writer));
  }

  readonly #run = (): void => {
    this.#armed = false;
    const pending = this.#pending;
    this.#pending = [];
    for (const writer of pending) writer.flush();
    this.#flushedAtMillis = this.#clock.monotonicMillis();
  };
}
