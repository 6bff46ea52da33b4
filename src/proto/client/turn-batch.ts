/**
 * Collects the steps or the events of a call of Join, so that those of one turn of the event loop
 * share one protobuf message. A message for each would take a fifth of a small call's time.
 */

import type { Clock } from '../../base/clock.ts';

/** A batch leaves early when it has this many bytes. Flow control sees only what has left. */
const batchBytes = 64 * 1024;

/** The estimated size of an item without its data, bytes. */
const itemBytes = 128;

export class TurnBatch<Item> {
  readonly #clock: Clock;
  readonly #send: (items: readonly Item[]) => void;
  #items: Item[] = [];
  #bytes = 0;

  constructor(clock: Clock, send: (items: readonly Item[]) => void) {
    this.#clock = clock;
    this.#send = send;
  }

  /** @param dataBytes the size of the item's data; Infinity if it may be large */
  add(item: Item, dataBytes: number): void {
    this.#bytes += itemBytes + dataBytes;
    if (this.#items.push(item) === 1) this.#clock.afterTurn(() => this.flush());
    if (this.#bytes >= batchBytes) this.flush();
  }

  flush(): void {
    const items = this.#items;
    [this.#items, this.#bytes] = [[], 0];
    if (items.length > 0) this.#send(items);
  }
}
