/**
 * A small cache by number, which drops the least recently used items.
 */

/** An item counts once more for each time that it has this many bytes. Keys can be very long. */
const itemBytes = 256 * 1024;

/** Keeps the items that were used last, and always the very last one. */
export class RecentlyUsed<Item> {
  /** In the order of their last use, the least recent first. */
  readonly #items = new Map<number, { readonly item: Item; readonly size: number }>();
  readonly #sizeMax: number;
  #size = 0;
  #newest = Number.NaN;

  /** @param sizeMax the number of items of usual size */
  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  get(id: number): Item | undefined {
    const kept = this.#items.get(id);
    if (kept !== undefined && id !== this.#newest) {
      this.#items.delete(id);
      this.#items.set(id, kept);
      this.#newest = id;
    }
    return kept?.item;
  }

  /** Adds or replaces an item, and returns it. */
  add(id: number, item: Item, bytes = 0): Item {
    const size = 1 + Math.floor(bytes / itemBytes);
    this.#delete(id);
    for (const oldest of this.#items.keys()) {
      if (this.#size + size <= this.#sizeMax) break;
      this.#delete(oldest);
    }
    this.#items.set(id, { item, size });
    this.#size += size;
    this.#newest = id;
    return item;
  }

  #delete(id: number): void {
    this.#size -= this.#items.get(id)?.size ?? 0;
    this.#items.delete(id);
  }
}
