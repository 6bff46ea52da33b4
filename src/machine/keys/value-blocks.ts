/**
 * Stores values one after another in blocks outside the JavaScript heap, so that a million values
 * do not slow down garbage collection.
 *
 * Invariant: bytes that a reader may see are never overwritten, so a frozen state stays valid.
 * A new value may reuse the space of one of the same length that was deleted before all present
 * readers began. So a store does not grow if its values are only replaced. Other holes are closed
 * by moving the rest of their block elsewhere, a few values at a time. A block is freed when
 * nothing refers to it.
 */

/** Smallest and largest shared block, bytes. A small store has small blocks. */
const blockBytesMin = 4 * 1024;
const blockBytesMax = 1024 * 1024;

/** Holes up to this total are ignored, bytes. */
const holesMin = 4 * blockBytesMax;

/** Values that one call of `tidy` checks. It works when a fifth of all bytes are holes, so about
 * one in five checked values is deleted: three times as many as one write can leave behind. */
const tidiedAtOnce = 16;

/** Most slots that are checked for a new value. If free ones are rarer, reuse gains little. */
const lookedAtOnce = 32;

/** An object that has a value. These fields are updated when the value moves. */
export interface ValueOwner {
  block: ValueBlock;
  /** Number of the value in its block. */
  slot: number;
}

/** A block of memory that several values share. */
export class ValueBlock {
  readonly bytes: Uint8Array;
  /** The start of each value, and finally the start of the next new one. */
  readonly starts: number[] = [0];
  /** The owner of each value. For a deleted one, the number of the last reader that may see it. */
  readonly owners: (ValueOwner | number)[] = [];
  /** Bytes of the values that are not deleted. */
  live = 0;

  constructor(size: number) {
    this.bytes = new Uint8Array(size);
  }

  /** Bytes after the last value. */
  get space(): number {
    return this.bytes.length - (this.starts[this.owners.length] as number);
  }
}

/** The block of values without bytes. Every owner begins with it. */
export const noBlock = new ValueBlock(0);
noBlock.starts.push(0);

/** The blocks of one store. */
export class ValueBlocks {
  readonly #blocks = new Set<ValueBlock>();
  /** The block for new small values. */
  #open = noBlock;
  #heldBytes = 0;
  #liveBytes = 0;
  /** The block whose values are being moved, and the next slot to move. */
  #sparse: ValueBlock | null = null;
  #next = 0;
  /** The block whose holes are being reused, and the next slot to check. */
  #holed: ValueBlock | null = null;
  #nextSpace = 0;
  /** The numbers of the present readers, ascending, and that of the last one that began. */
  readonly #readers: number[] = [];
  #lastReader = 0;

  /** Bytes of all values that are not deleted. */
  get liveBytes(): number {
    return this.#liveBytes;
  }

  /** Bytes of all blocks that are in use. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** Reserves space for an owner's value.
   * @returns the space, which must be filled once, in one or more parts. */
  place(owner: ValueOwner, valueBytes: number): Uint8Array {
    // An empty value is in no real block, because it would keep the whole block in memory.
    if (valueBytes === 0) return noBlock.bytes;
    if (this.#findSpace(valueBytes)) {
      return this.#settle(owner, this.#holed as ValueBlock, this.#nextSpace - 1);
    }
    return this.#add(owner, valueBytes);
  }

  /** Begins to read the present values in more than one turn.
   * @returns a function that ends it. Until then their space is not reused. */
  read(): () => void {
    const reader = ++this.#lastReader;
    this.#readers.push(reader);
    return () => {
      const at = this.#readers.indexOf(reader);
      if (at >= 0) this.#readers.splice(at, 1);
    };
  }

  /** Deletes an owner's value. The owner itself can still read it. */
  release({ block, slot }: ValueOwner): void {
    if (block === noBlock) return;
    const bytes = valueBytesOf({ block, slot });
    block.owners[slot] = this.#lastReader;
    block.live -= bytes;
    this.#liveBytes -= bytes;
    this.#forgetIfEmpty(block);
  }

  /** Closes some holes if they take too much memory. One call per write is enough. */
  tidy(): void {
    // A reader keeps the old blocks in memory, so moving their values would only copy them.
    const share = this.#readers.length === 0 ? 1 / 5 : 1 / 3;
    if (this.#heldBytes - this.#liveBytes <= Math.max(holesMin, this.#heldBytes * share)) return;
    for (let left = tidiedAtOnce; left > 0; left--) {
      if (this.#sparse === null || this.#next >= this.#sparse.owners.length) this.#findSparse();
      if (this.#sparse === null) return;
      const owner = this.#sparse.owners[this.#next];
      this.#next += 1;
      if (typeof owner !== 'object') continue;
      const value = storedValue(owner);
      this.release(owner);
      this.#add(owner, value.length).set(value);
    }
  }

  /** Adds a value after all others. */
  #add(owner: ValueOwner, valueBytes: number): Uint8Array {
    const block = this.#blockFor(valueBytes);
    const slot = block.owners.length;
    block.starts.push((block.starts[slot] as number) + valueBytes);
    return this.#settle(owner, block, slot);
  }

  #settle(owner: ValueOwner, block: ValueBlock, slot: number): Uint8Array {
    block.owners[slot] = owner;
    owner.block = block;
    owner.slot = slot;
    const value = storedValue(owner);
    block.live += value.length;
    this.#liveBytes += value.length;
    return value;
  }

  /** Searches for free space of exactly this length.
   * @returns true: it is the slot before `#nextSpace`. */
  #findSpace(valueBytes: number): boolean {
    if (this.#heldBytes - this.#liveBytes <= holesMin) return false;
    for (let left = lookedAtOnce; left > 0; left--) {
      if (this.#holed === null || this.#nextSpace >= this.#holed.owners.length) {
        this.#holed = this.#mostHoles();
        this.#nextSpace = 0;
      }
      const block = this.#holed;
      if (block === null) return false;
      const slot = this.#nextSpace;
      this.#nextSpace += 1;
      const seenBy = block.owners[slot];
      const isFree = typeof seenBy === 'number' && seenBy < (this.#readers[0] ?? seenBy + 1);
      if (isFree && valueBytesOf({ block, slot }) === valueBytes) return true;
    }
    return false;
  }

  #findSparse(): void {
    this.#sparse = this.#mostHoles();
    this.#next = 0;
    // Do not reuse space in a block that is to become empty.
    if (this.#holed === this.#sparse) this.#holed = null;
  }

  /** Returns the block with the most free bytes, except those that are being filled or emptied. */
  #mostHoles(): ValueBlock | null {
    let most = 0;
    let found: ValueBlock | null = null;
    for (const block of this.#blocks) {
      const holes = block.bytes.length - block.live;
      if (holes <= most || block === this.#open || block === this.#sparse) continue;
      most = holes;
      found = block;
    }
    return found;
  }

  #blockFor(valueBytes: number): ValueBlock {
    if (valueBytes <= this.#open.space && this.#open !== noBlock) return this.#open;
    const grown = Math.min(Math.max(blockBytesMin, this.#heldBytes), blockBytesMax);
    // A large value gets its own block. Otherwise it would waste the rest of the open one.
    const isLarge = valueBytes * 8 > grown;
    const block = new ValueBlock(isLarge ? valueBytes : grown);
    this.#blocks.add(block);
    this.#heldBytes += block.bytes.length;
    if (isLarge) return block;
    const closed = this.#open;
    this.#open = block;
    this.#forgetIfEmpty(closed);
    return block;
  }

  #forgetIfEmpty(block: ValueBlock): void {
    if (block.live > 0 || block === this.#open) return;
    if (this.#blocks.delete(block)) this.#heldBytes -= block.bytes.length;
    if (block === this.#holed) this.#holed = null;
  }
}

/** Length of an owner's value, bytes. */
export function valueBytesOf({ block, slot }: ValueOwner): number {
  return (block.starts[slot + 1] as number) - (block.starts[slot] as number);
}

/** Returns a view of an owner's value. Never write to it. */
export function storedValue({ block, slot }: ValueOwner): Uint8Array {
  return block.bytes.subarray(block.starts[slot], block.starts[slot + 1]);
}
