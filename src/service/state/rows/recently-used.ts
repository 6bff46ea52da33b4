/**
 * A cache with a limit for its bytes. It has two generations: when the young generation is full,
 * the old generation is dropped. So a hit costs one lookup, and what was used recently stays.
 */

/** A cache of recently used items. It holds at most about `bytesMax` bytes, but always the item
 * that was added last. */
export class RecentlyUsed<Key, Item> {
  readonly #generationBytesMax: number;
  #young = new Map<Key, { readonly item: Item; readonly bytes: number }>();
  #old = new Map<Key, { readonly item: Item; readonly bytes: number }>();
  #youngBytes = 0;

  constructor(bytesMax: number) {
    this.#generationBytesMax = bytesMax / 2;
  }

  get(key: Key): Item | undefined {
    const young = this.#young.get(key);
    if (young !== undefined) return young.item;
    const old = this.#old.get(key);
    return old && this.add(key, old.item, old.bytes);
  }

  /** Adds or replaces an item, and returns the item. @param bytes the memory of item and key */
  add(key: Key, item: Item, bytes: number): Item {
    this.#youngBytes += bytes - (this.#young.get(key)?.bytes ?? 0);
    this.#young.set(key, { item, bytes });
    if (this.#youngBytes >= this.#generationBytesMax) {
      this.#old = this.#young;
      this.#young = new Map();
      this.#youngBytes = 0;
    }
    return item;
  }

  delete(key: Key): void {
    this.#youngBytes -= this.#young.get(key)?.bytes ?? 0;
    this.#young.delete(key);
    this.#old.delete(key);
  }
}
