/**
 * Finds the watches of a changed key, in a time that does not depend on the number of other
 * watches. Most watches are for single keys, which are in a map; ranges are in a tree. Made for
 * 100,000 watches: the only watch of a key costs no more than its map entry.
 */

import { assert } from '../../../core/base/assert.ts';
import { Rng } from '../../../core/base/rng.ts';
import { type ByteText, hashedCharsMax } from '../../../core/base/text/byte-text.ts';

/** The key or range of keys that one watch covers. */
export interface Watcher {
  readonly from: ByteText;
  /** The exclusive end of the watched range; null if only the key `from` is watched. */
  readonly end: ByteText | null;
}

/** Watches by their keys. */
export class WatchIndex<Who extends Watcher> {
  readonly #keys = new Map<ByteText, Some<Who>>();
  /** The root of an interval tree for the watches of ranges: a treap ordered by the start of the
   * range. Equal ranges share a node. */
  #root: Node<Who> | null = null;
  readonly #weights = new Rng(1);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /** Adds a watch that is not in the index. */
  add(who: Who): void {
    this.#size += 1;
    this.#update(who, (some) => withItem(some, who));
  }

  /** Removes a watch that is in the index. */
  remove(who: Who): void {
    this.#size -= 1;
    this.#update(who, (some) => withoutItem(some, who));
  }

  /** Calls `take` with each watch of the key. */
  find(key: ByteText, take: (who: Who) => void): void {
    const some = this.#keys.get(key);
    if (some !== undefined) eachItem(some, take);
    find(this.#root, key, take);
  }

  /** All watches. */
  all(): Who[] {
    const all: Who[] = [];
    const take = (who: Who): void => void all.push(who);
    for (const some of this.#keys.values()) eachItem(some, take);
    each(this.#root, take);
    return all;
  }

  /** Applies `change` to the set of watches that cover the same key or range as `watcher`. */
  #update(watcher: Watcher, change: Change<Who>): void {
    const { from } = watcher;
    const end = watcher.end ?? (from.length > hashedCharsMax ? `${from}\0` : null);
    if (end !== null) {
      this.#root = this.#updated(this.#root, { from, end }, change);
      return;
    }
    const some = change(this.#keys.get(from));
    if (some === undefined) this.#keys.delete(from);
    else this.#keys.set(from, some);
  }

  /** Applies `change` to the watches of `span` in a subtree, adding or removing the span's node as
   * needed.
   * @returns the new root of the subtree */
  #updated(node: Node<Who> | null, span: Span, change: Change<Who>): Node<Who> | null {
    if (node === null) {
      const [{ from, end }, items] = [span, change(undefined)];
      if (items === undefined) return null;
      const weight = this.#weights.uint32();
      return { from, end, weight, reach: end, items, left: null, right: null };
    }
    if (span.from === node.from && span.end === node.end) {
      const items = change(node.items);
      if (items === undefined) return joined(node.left, node.right);
      node.items = items;
      return node;
    }
    const isBefore = span.from === node.from ? span.end < node.end : span.from < node.from;
    const side = isBefore ? 'left' : 'right';
    const child = this.#updated(node[side], span, change);
    node[side] = child;
    if (child === null || child.weight <= node.weight) return measured(node);
    // The child outweighs its parent, so a rotation lifts the child. Without rotations the tree
    // would become unbalanced.
    const other = isBefore ? 'right' : 'left';
    node[side] = child[other];
    child[other] = measured(node);
    return measured(child);
  }
}

/** Greater than every key, because the characters of keys end at U+00FF. */
export const behindAllKeys: ByteText = '\u0100';

/** One item, or a set of several. */
export type Some<Item> = Item | Set<Item>;

/** A function that adds an item to a set or removes it. Undefined stands for the empty set. */
type Change<Item> = (some: Some<Item> | undefined) => Some<Item> | undefined;

/** Adds an item to one item or a set. @param some undefined if there is no item yet */
function withItem<Item extends object>(some: Some<Item> | undefined, item: Item): Some<Item> {
  if (some === undefined) return item;
  return some instanceof Set ? some.add(item) : new Set([some, item]);
}

/** Removes an item. @returns undefined when none is left. */
function withoutItem<Item>(some: Some<Item> | undefined, item: Item): Some<Item> | undefined {
  const wasThere = some instanceof Set ? some.delete(item) : some === item;
  // Removing an absent watch would make the index's `size` too low. A group of watches could then
  // take itself for empty, and skip the changes of its watches.
  assert(wasThere, 'only a watch that is in the index is removed');
  return some instanceof Set && some.size > 0 ? some : undefined;
}

/** Calls `take` with each item. */
function eachItem<Item extends object>(some: Some<Item>, take: (item: Item) => void): void {
  if (some instanceof Set) for (const item of some) take(item);
  else take(some);
}

/** The keys from `from` to `end`, exclusive. */
interface Span {
  readonly from: ByteText;
  readonly end: ByteText;
}

interface Node<Item> extends Span {
  /** The node's random treap priority. No node below has a higher weight, which keeps the tree
   * balanced. */
  readonly weight: number;
  /** The greatest `end` in this subtree. */
  reach: ByteText;
  items: Some<Item>;
  left: Node<Item> | null;
  right: Node<Item> | null;
}

/** Updates the `reach` of a node from its children. @returns the node. */
function measured<Item>(node: Node<Item>): Node<Item> {
  const { left, right } = node;
  let reach = node.end;
  if (left !== null && left.reach > reach) reach = left.reach;
  if (right !== null && right.reach > reach) reach = right.reach;
  node.reach = reach;
  return node;
}

/** Joins two trees; all spans of the first are before those of the second. */
function joined<Item>(left: Node<Item> | null, right: Node<Item> | null): Node<Item> | null {
  if (left === null) return right;
  if (right === null) return left;
  if (left.weight > right.weight) {
    left.right = joined(left.right, right);
    return measured(left);
  }
  right.left = joined(left, right.left);
  return measured(right);
}

function find<Item extends object>(
  node: Node<Item> | null,
  key: ByteText,
  take: (item: Item) => void,
): void {
  if (node === null || node.reach <= key) return;
  find(node.left, key, take);
  if (node.from > key) return;
  if (key < node.end) eachItem(node.items, take);
  find(node.right, key, take);
}

function each<Item extends object>(node: Node<Item> | null, take: (item: Item) => void): void {
  if (node === null) return;
  each(node.left, take);
  eachItem(node.items, take);
  each(node.right, take);
}
