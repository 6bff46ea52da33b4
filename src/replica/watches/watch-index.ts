/**
 * Finds the watches of a changed key, in a time that does not depend on the number of other
 * watches. Most watches are for single keys, which are in a map; ranges are in a tree. Made for
 * 100,000 watches: the only watch of a key costs no more than its map entry.
 */

import { Rng } from '../../base/rng.js';
import { type ByteText, hashedCharsMax } from '../../machine/commands/byte-text.js';

/** The keys of one watch. */
export interface Watcher {
  readonly from: ByteText;
  /** Null: only the key `from`. Else the end of the range, exclusive. */
  readonly end: ByteText | null;
}

/** Watches by their keys. */
export class WatchIndex<Who extends Watcher> {
  readonly #keys = new Map<ByteText, Some<Who>>();
  readonly #spans = new SpanTree<Who>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /** Adds a watch that is not in the index. */
  add(who: Who): void {
    this.#size += 1;
    const [{ from }, end] = [who, spanEndOf(who)];
    if (end === null) this.#keys.set(from, withItem(this.#keys.get(from), who));
    else this.#spans.add({ from, end }, who);
  }

  /** Removes a watch that is in the index. */
  remove(who: Who): void {
    this.#size -= 1;
    const [{ from }, end] = [who, spanEndOf(who)];
    if (end !== null) return this.#spans.remove({ from, end }, who);
    const rest = withoutItem(this.#keys.get(from) as Some<Who>, who);
    if (rest === undefined) this.#keys.delete(from);
    else this.#keys.set(from, rest);
  }

  /** Calls `take` with each watch of the key. */
  find(key: ByteText, take: (who: Who) => void): void {
    const some = this.#keys.get(key);
    if (some !== undefined) eachItem(some, take);
    this.#spans.find(key, take);
  }

  /** All watches. */
  all(): Who[] {
    const all: Who[] = [];
    const take = (who: Who): void => void all.push(who);
    for (const some of this.#keys.values()) eachItem(some, take);
    this.#spans.each(take);
    return all;
  }
}

/** The end of a watch's span in the tree; null: it belongs into the map. */
function spanEndOf({ from, end }: Watcher): ByteText | null {
  return end ?? (from.length > hashedCharsMax ? `${from}\0` : null);
}

/** Greater than every key, because the characters of keys end at U+00FF. */
export const behindAllKeys: ByteText = '\u0100';

/** One item, or a set of several. */
export type Some<Item> = Item | Set<Item>;

/** Adds an item. @param some undefined: there is none yet. */
function withItem<Item extends object>(some: Some<Item> | undefined, item: Item): Some<Item> {
  if (some === undefined) return item;
  return some instanceof Set ? some.add(item) : new Set([some, item]);
}

/** Removes an item. @returns undefined when none is left. */
function withoutItem<Item extends object>(some: Some<Item>, item: Item): Some<Item> | undefined {
  if (!(some instanceof Set)) return some === item ? undefined : some;
  some.delete(item);
  return some.size === 0 ? undefined : some;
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
  /** Random. No node below has a higher weight, which keeps the tree balanced. */
  readonly weight: number;
  /** The greatest `end` in this subtree. */
  reach: ByteText;
  items: Some<Item>;
  left: Node<Item> | null;
  right: Node<Item> | null;
}

/** Key ranges in a treap ordered by start; `reach` skips subtrees. Equal ranges share a node. */
class SpanTree<Item extends object> {
  readonly #weights = new Rng(1);
  #root: Node<Item> | null = null;

  add(span: Span, item: Item): void {
    this.#root = this.#add(this.#root, span, item);
  }

  /** Removes an item that was added with exactly this span. */
  remove(span: Span, item: Item): void {
    this.#root = this.#remove(this.#root, span, item);
  }

  /** Calls `take` with each item whose span contains the key. */
  find(key: ByteText, take: (item: Item) => void): void {
    find(this.#root, key, take);
  }

  /** Calls `take` with each item. */
  each(take: (item: Item) => void): void {
    each(this.#root, take);
  }

  #add(node: Node<Item> | null, span: Span, item: Item): Node<Item> {
    if (node === null) {
      const { from, end } = span;
      const weight = this.#weights.uint32();
      return { from, end, weight, reach: end, items: item, left: null, right: null };
    }
    const order = compare(span, node);
    if (order === 0) {
      node.items = withItem(node.items, item);
      return node;
    }
    if (order < 0) {
      const left = this.#add(node.left, span, item);
      node.left = left;
      if (left.weight > node.weight) {
        node.left = left.right;
        left.right = measured(node);
        return measured(left);
      }
    } else {
      const right = this.#add(node.right, span, item);
      node.right = right;
      if (right.weight > node.weight) {
        node.right = right.left;
        right.left = measured(node);
        return measured(right);
      }
    }
    return measured(node);
  }

  #remove(node: Node<Item> | null, span: Span, item: Item): Node<Item> | null {
    if (node === null) return null;
    const order = compare(span, node);
    if (order === 0) {
      const rest = withoutItem(node.items, item);
      if (rest === undefined) return joined(node.left, node.right);
      node.items = rest;
      return node;
    }
    if (order < 0) node.left = this.#remove(node.left, span, item);
    else node.right = this.#remove(node.right, span, item);
    return measured(node);
  }
}

function compare(a: Span, b: Span): number {
  if (a.from !== b.from) return a.from < b.from ? -1 : 1;
  if (a.end === b.end) return 0;
  return a.end < b.end ? -1 : 1;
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
