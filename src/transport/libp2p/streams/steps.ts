/**
 * Runs asynchronous steps one after the other, and only for a part of each turn of the event loop.
 * Promises alone would run a whole flood before the next timer.
 */

import type { Clock } from '../../../base/clock.ts';
import { Queue } from '../../../base/collections/queue.ts';
import { MessageLane } from '../../../base/message-lane.ts';

/** With more bytes waiting, steps do not pause, so that a peer that ignores its window cannot fill
 * the memory here. The windows of all senders together are half as large. */
const waitingBytesMax = 8 * 1024 * 1024;

export class Steps {
  readonly #queue = new Queue<{ readonly bytes: number; readonly run: () => unknown }>();
  readonly #lane: MessageLane;
  #bytes = 0;
  #isRunning = false;

  constructor(clock: Clock) {
    this.#lane = new MessageLane(clock, () => void this.#run());
  }

  get isIdle(): boolean {
    return !this.#isRunning && this.#queue.length === 0;
  }

  /** Adds a step, which may begin within this call. @param bytes the memory that it holds */
  push(bytes: number, run: () => unknown): void {
    this.#queue.push({ bytes, run });
    this.#bytes += bytes;
    void this.#run();
  }

  async #run(): Promise<void> {
    if (this.#isRunning) return;
    this.#isRunning = true;
    for (let step = this.#queue.at(0); step !== undefined; step = this.#queue.at(0)) {
      if (!this.#lane.take(0) && this.#bytes <= waitingBytesMax) break;
      this.#queue.shift();
      this.#bytes -= step.bytes;
      await step.run();
    }
    this.#isRunning = false;
  }
}
