/**
 * The events of members, for the program of an embedded server and for a client. It keeps only
 * the present members, and what its program was told.
 *
 * Invariant: the memory of a watch does not grow while its program does not read.
 */

import {
  type MemberChanges,
  type MemberEvent,
  ToldMembers,
} from '../../proto/client/member-events.ts';
import { AbortWatch, abortReason } from '../support/abort.ts';
import type { MemberWatch } from '../types/member-shapes.ts';

type Result = IteratorResult<MemberEvent, undefined>;

/** Gives a program the events that lead to the newest list of members. */
export class MemberEvents implements MemberWatch {
  readonly #told = new ToldMembers();
  readonly #ended: () => void;
  readonly #abort: AbortWatch | null = null;
  /** Wake the calls of `next` that wait for a change. */
  readonly #waiting: (() => void)[] = [];
  #isOpen = true;
  #error: unknown = null;

  /** @param ended called once, when the watch has ended for any reason */
  constructor(signal: AbortSignal | undefined, ended: () => void) {
    this.#ended = ended;
    if (signal?.aborted) queueMicrotask(() => this.close(abortReason(signal)));
    else if (signal) this.#abort = new AbortWatch(signal, () => this.close(abortReason(signal)));
  }

  update(changes: MemberChanges): void {
    this.#told.update(changes);
    this.#wake();
  }

  /** Reports that the program with this name, which reads the events, may have missed some
   * broadcasts. */
  missed(name: string): void {
    this.#told.missed(name);
    this.#wake();
  }

  async next(): Promise<Result> {
    // The first wait lets a signal that was aborted from the start end the watch.
    await Promise.resolve();
    while (this.#isOpen) {
      const event = this.#told.next();
      // The program gets a copy, because it may change what it gets.
      if (event !== null) return { done: false, value: structuredClone(event) };
      await new Promise<void>((wake) => this.#waiting.push(wake));
    }
    const error = this.#error;
    this.#error = null;
    if (error !== null) throw error;
    return { done: true, value: undefined };
  }

  /** Ends the watch. @param error what its loop throws; null: the loop just ends */
  close(error: unknown = null): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#error = error;
    this.#abort?.stop();
    this.#wake();
    this.#ended();
  }

  async return(): Promise<Result> {
    this.close();
    return { done: true, value: undefined };
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  #wake(): void {
    for (const wake of this.#waiting.splice(0)) wake();
  }
}
