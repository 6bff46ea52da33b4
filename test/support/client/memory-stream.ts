/**
 * A client's stream as two queues in memory, whose ends a test can fill up, break and count.
 */

import type { Clock } from '../../../src/core/base/clock.ts';
import { type Payload, wholeOf } from '../../../src/core/base/encoding/byte-parts.ts';
import type { ClientStream } from '../../../src/core/transport/transport.ts';

/** One end of a stream in memory. */
export class MemoryStream implements ClientStream {
  readonly clientId = 'client';
  other: MemoryStream | null = null;
  /** How many more sends are taken before the queue counts as full; null: it never does. */
  space: number | null = null;
  sends = 0;
  receivedBytes = 0;
  /** How long what it sends takes to arrive, milliseconds. */
  delayMillis = 0;
  /** Whether the other end is heard although it has nothing to say. */
  showsRun = (): boolean => false;
  readonly #clock: Clock;
  #heardMillis: number;
  #onFrames: ((frames: readonly Uint8Array[]) => void) | null = null;
  /** What came before someone listened. */
  #early: Uint8Array[] = [];
  #onDrain: () => void = () => {};
  #onClose: (reason: string) => void = () => {};
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#heardMillis = clock.monotonicMillis();
  }

  get silentMillis(): number {
    if (this.showsRun()) return 0;
    return this.#clock.monotonicMillis() - this.#heardMillis;
  }

  send(payloads: readonly Payload[]): boolean {
    const frames = payloads.map(wholeOf);
    if (this.space === 0) return false;
    if (this.space !== null) this.space -= 1;
    this.sends += 1;
    const { other } = this;
    if (this.#isClosed) return true;
    if (this.delayMillis > 0) this.#clock.after(this.delayMillis, () => other?.deliver(frames));
    else this.#clock.afterTurn(() => other?.deliver(frames));
    return true;
  }

  deliver(frames: readonly Uint8Array[]): void {
    // Tests decide with `showsRun` whether a server shows that it is alive.
    if (frames.every(({ length }) => length === 0)) return;
    this.#heardMillis = this.#clock.monotonicMillis();
    for (const { length } of frames) this.receivedBytes += length;
    if (this.#isClosed) return;
    if (this.#onFrames === null || this.#early.length > 0) this.#early.push(...frames);
    else this.#onFrames(frames);
  }

  drain(): void {
    this.space = null;
    this.#clock.afterTurn(() => this.#onDrain());
  }

  onFrames(handler: (frames: readonly Uint8Array[]) => void): void {
    this.#onFrames = handler;
    if (this.#early.length === 0) return;
    this.#clock.afterTurn(() => {
      const early = this.#early;
      this.#early = [];
      if (!this.#isClosed) handler(early);
    });
  }

  onDrain(handler: () => void): void {
    this.#onDrain = handler;
  }

  onClose(handler: (reason: string) => void): void {
    this.#onClose = handler;
  }

  close(): void {
    this.#clock.afterTurn(() => {
      this.end('closed');
      this.other?.end('the other side closed the stream');
    });
  }

  /** Ends this side at once; nothing more comes in or goes out. */
  end(reason: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#clock.afterTurn(() => this.#onClose(reason));
  }
}

/** Two ends of one stream. */
export function streamPair(clock: Clock): [MemoryStream, MemoryStream] {
  const pair: [MemoryStream, MemoryStream] = [new MemoryStream(clock), new MemoryStream(clock)];
  pair[0].other = pair[1];
  pair[1].other = pair[0];
  return pair;
}
