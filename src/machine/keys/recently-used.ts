/**
 * A small cache by number, which drops the least recently used item.
 */

/** Keeps the items that were used last. */
export class RecentlyUsed<Item> {
  /** In the order of their last use, the least recent first. */
  readonly #items = new Map<number, Item>();
  readonly #sizeMax: number;
  #newest = Number.NaN;

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  get(id: number): Item | undefined {
    const item = this.#items.get(id);
    return item === undefined || id === this.#newest ? item : this.add(id, item);
  }

  /** Adds or replaces an item, and returns it. */
  add(id: number, item: Item): Item {
    this.#items.delete(id);
    this.#items.set(id, item);
    this.#newest = id;
    if (this.#items.size > this.#sizeMax) this.#items.delete(this.#items.keys().next().value ?? id);
    return item;
  }
}
