/**
 * A queue in an array: add at the end, remove from the front, read at any position, without moving
 * the rest. Invariant: `#head` never passes the end. The removed front is cut off once it is at
 * least half of the array, so that removal takes constant time on average.
 */

/** First in, first out. */
export class Queue<T> {
  /** The slots before `#head` belong to removed items. They are set to undefined, so that those
   * items can be garbage-collected. */
  #items: (T | undefined)[] = [];
  #head = 0;

  /** The number of items in the queue. */
  get length(): number {
    return this.#items.length - this.#head;
  }

  push(item: T): void {
    this.#items.push(item);
  }

  /** The item at `position`, counted from the front; undefined beyond the end. */
  at(position: number): T | undefined {
    return this.#items[this.#head + position];
  }

  /** The last item, or undefined. */
  last(): T | undefined {
    return this.length === 0 ? undefined : this.#items[this.#items.length - 1];
  }

  /** Removes and returns the first item; undefined if there is none. */
  shift(): T | undefined {
    if (this.length === 0) return undefined;
    const item = this.#items[this.#head] as T;
    this.#items[this.#head] = undefined;
    this.#head += 1;
    if (this.#head >= 64 && this.#head * 2 >= this.#items.length) {
      this.#items = this.#items.slice(this.#head);
      this.#head = 0;
    }
    return item;
  }

  /** Keeps the items for which `keep` returns true, in order. */
  filter(keep: (item: T) => boolean): void {
    this.#items = (this.#items.slice(this.#head) as T[]).filter(keep);
    this.#head = 0;
  }

  /** Removes and returns all items, in order. */
  drain(): T[] {
    const items = this.#items.slice(this.#head) as T[];
    this.#items = [];
    this.#head = 0;
    return items;
  }

  /** Iterates over a copy of the items, front first, so the queue may change meanwhile. */
  [Symbol.iterator](): Iterator<T> {
    return (this.#items.slice(this.#head) as T[]).values();
  }
}
