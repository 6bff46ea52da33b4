/**
 * Collects what arrives in one turn of the event loop, so that it can share a log entry. Most of
 * the cost of a small write is that of its entry: forwarding it, replicating it and storing its
 * reply. Source: docs/adr/0017.
 *
 * Invariant: each item is passed on once, in the order of the calls.
 */

import type { Clock } from './clock.ts';

/** Collects the items of one turn of the event loop into batches of a limited total weight. */
export class TurnBatcher<Item> {
  readonly #schedule: (flush: () => void) => void;
  readonly #weightMax: number;
  readonly #send: (items: readonly Item[], weight: number) => void;
  #items: Item[] = [];
  #weight = 0;

  /** @param weightMax the most weight in a batch. A heavier item gets a batch of its own
   * @param schedule called for the first item of each batch, to decide when the batch is sent;
   * by default at the end of the turn */
  constructor(
    clock: Clock,
    weightMax: number,
    send: (items: readonly Item[], weight: number) => void,
    schedule = (flush: () => void): void => clock.afterTurn(flush),
  ) {
    this.#schedule = schedule;
    this.#weightMax = weightMax;
    this.#send = send;
  }

  get isEmpty(): boolean {
    return this.#items.length === 0;
  }

  add(item: Item, weight = 1): void {
    if (this.#weight + weight > this.#weightMax) this.flush();
    if (this.isEmpty) this.#schedule(this.flush);
    this.#items.push(item);
    this.#weight += weight;
  }

  /** Sends the collected items now, without waiting for the end of the event loop's turn. */
  readonly flush = (): void => {
    if (this.isEmpty) return;
    const [items, weight] = [this.#items, this.#weight];
    this.#items = [];
    this.#weight = 0;
    this.#send(items, weight);
  };
}
