/**
 * A queue in which hosts take turns. The items of one host stay in order. However many items a host
 * has, another host waits for only one of them. When the queue is full, the newest item of the host
 * with the most items is dropped.
 */

export class FairQueue<Item> {
  readonly #sizeMax: number;
  /** The items of each host, oldest first. The map's first host is served next. */
  readonly #hosts = new Map<string, Item[]>();
  #size = 0;

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  get size(): number {
    return this.#size;
  }

  /** Adds an item. @returns the item that was dropped, possibly this one; null: none was */
  add(host: string, item: Item): Item | null {
    this.#hosts.getOrInsert(host, []).push(item);
    this.#size += 1;
    return this.#size > this.#sizeMax ? this.drop() : null;
  }

  /** Removes and returns the next item; null: the queue is empty. */
  next(): Item | null {
    for (const [host, items] of this.#hosts) {
      this.#hosts.delete(host);
      // Inserting the host again moves it to the end of the map, so that all other hosts are served
      // before its next item.
      if (items.length > 1) this.#hosts.set(host, items);
      this.#size -= 1;
      return items.shift() as Item;
    }
    return null;
  }

  /** Removes and returns the newest item of the host that has the most items; null: the queue is
   * empty. */
  drop(): Item | null {
    if (this.#size === 0) return null;
    const [host, items] = [...this.#hosts].reduce((most, each) =>
      each[1].length > most[1].length ? each : most,
    );
    if (items.length === 1) this.#hosts.delete(host);
    this.#size -= 1;
    return items.pop() as Item;
  }
}
