/**
 * The index of the key-value store: a B+tree with the newest version of each key. Each node
 * contains the number of live keys below it. So counting a range does not iterate over it, and
 * readers skip deleted keys that are not removed yet. A view of the tree is just its root: nodes
 * that a view may contain are copied before they change.
 */

import type { ByteText } from '../commands/byte-text.js';
import type { KeyVersion } from './key-version.js';

/** Most entries of a leaf and most children of a branch. */
const widthMax = 64;

/** Smaller nodes are merged with a neighbour, if possible. */
const widthMin = 16;

/** What the tree needs of its entries. It also stores znodes. */
type TreeEntry = Pick<KeyVersion, 'key' | 'isLive' | 'modRevision'>;

interface Leaf {
  readonly epoch: number;
  readonly entries: TreeEntry[];
  readonly children: null;
  live: number;
  /** The highest revision of all versions below the node. */
  newest: number;
}

interface Branch {
  readonly epoch: number;
  /** Child `i` contains the keys from `firstKeys[i]` on. The first element is not used. */
  readonly firstKeys: ByteText[];
  readonly children: Node[];
  live: number;
  newest: number;
}

type Node = Leaf | Branch;

/** Receives an entry. Returns false to stop. */
export type TakeVersion<Entry = KeyVersion> = (version: Entry) => boolean;

type Take = TakeVersion<TreeEntry>;

/** A state of the tree. If it comes from `freeze`, it never changes. */
export class TreeView<Entry extends TreeEntry = KeyVersion> {
  protected root: Node;

  constructor(root: Node) {
    this.root = root;
  }

  /** Number of live keys. */
  get live(): number {
    return this.root.live;
  }

  /** Returns the newest version of a key, which may be a deletion; undefined: not in the index. */
  find(key: ByteText): Entry | undefined {
    let node = this.root;
    while (node.children !== null) node = node.children[childFor(node, key)] as Node;
    const entry = node.entries[placeOf(node.entries, key)];
    return entry?.key === key ? (entry as Entry) : undefined;
  }

  /**
   * Passes entries to `take` by ascending key, beginning at `from`.
   * @param revision skips nodes whose keys were all deleted at this revision; 0: skips none.
   * @returns false when `take` stopped.
   */
  ascend(from: ByteText, take: TakeVersion<Entry>, revision = 0): boolean {
    return ascend(this.root, from, take as Take, revision);
  }

  /** Like `ascend`, but by descending key, beginning before `below` (null: at the last key). */
  descend(below: ByteText | null, take: TakeVersion<Entry>, revision = 0): boolean {
    return descend(this.root, below, take as Take, revision);
  }

  /** Yields all entries by ascending key, one array per leaf. Never write to them. */
  leaves(): Generator<readonly Entry[]> {
    return leavesOf(this.root) as Generator<readonly Entry[]>;
  }

  /** Number of live keys from `from` to `end`, without `end` (null: to the last key). */
  count(from: ByteText, end: ByteText | null): number {
    const below = end === null ? this.root.live : liveBelow(this.root, end);
    return Math.max(0, below - liveBelow(this.root, from));
  }
}

/** The tree that the store writes to. */
export class KeyTree<Entry extends TreeEntry = KeyVersion> extends TreeView<Entry> {
  /** Views may contain nodes of older epochs. */
  #epoch = 0;

  constructor() {
    super(emptyLeaf(0));
  }

  /** Returns the tree at this moment. Later changes do not affect it. */
  freeze(): TreeView<Entry> {
    this.#epoch += 1;
    return new TreeView(this.root);
  }

  /** Returns a tree with the same entries. Changes of one do not affect the other. */
  copy(): KeyTree<Entry> {
    const copy = new KeyTree<Entry>();
    copy.root = this.root;
    this.#epoch += 1;
    copy.#epoch = this.#epoch;
    return copy;
  }

  /** Adds a version, or replaces the key's previous one. */
  set(version: Entry): void {
    const left = this.#own(this.root);
    const right = this.#set(left, version);
    if (right === null) {
      this.root = left;
      return;
    }
    const firstKeys = ['', firstKeyOf(right)];
    const live = left.live + right.live;
    const { newest } = left;
    this.root = { epoch: this.#epoch, firstKeys, children: [left, right], live, newest };
  }

  /** Removes a key from the index. */
  remove(key: ByteText): void {
    const root = this.#own(this.root);
    this.#remove(root, key);
    if (root.children === null || root.children.length > 1) this.root = root;
    else this.root = root.children[0] ?? emptyLeaf(this.#epoch);
  }

  /** Returns the node, or a copy if a view may contain it. */
  #own(node: Node): Node {
    const epoch = this.#epoch;
    if (node.epoch === epoch) return node;
    const { live, newest, children } = node;
    if (children === null) return { epoch, entries: node.entries.slice(), children, live, newest };
    return { epoch, firstKeys: node.firstKeys.slice(), children: children.slice(), live, newest };
  }

  /** @returns the new right neighbour if the node was split, or null. */
  #set(node: Node, version: TreeEntry): Node | null {
    node.newest = Math.max(node.newest, version.modRevision);
    if (node.children === null) return this.#setInLeaf(node, version);
    const at = childFor(node, version.key);
    const child = this.#own(node.children[at] as Node);
    const before = child.live;
    const split = this.#set(child, version);
    node.children[at] = child;
    node.live += child.live - before;
    if (split === null) return null;
    node.live += split.live;
    node.children.splice(at + 1, 0, split);
    node.firstKeys.splice(at + 1, 0, firstKeyOf(split));
    if (node.children.length <= widthMax) return null;
    const half = splitPlace(node.children.length, at + 1);
    const children = node.children.splice(half);
    const firstKeys = node.firstKeys.splice(half);
    const { newest } = node;
    const right = { epoch: this.#epoch, firstKeys, children, live: liveOfAll(children), newest };
    node.live -= right.live;
    return right;
  }

  #setInLeaf(leaf: Leaf, version: TreeEntry): Node | null {
    const { entries, newest } = leaf;
    const at = placeOf(entries, version.key);
    const old = entries[at];
    if (old?.key === version.key) {
      entries[at] = version;
      leaf.live += Number(version.isLive) - Number(old.isLive);
      return null;
    }
    entries.splice(at, 0, version);
    leaf.live += Number(version.isLive);
    if (entries.length <= widthMax) return null;
    const split = entries.splice(splitPlace(entries.length, at));
    const live = countLive(split);
    leaf.live -= live;
    return { epoch: this.#epoch, entries: split, children: null, live, newest };
  }

  #remove(node: Node, key: ByteText): void {
    if (node.children === null) {
      const at = placeOf(node.entries, key);
      if (node.entries[at]?.key !== key) return;
      const [gone] = node.entries.splice(at, 1);
      node.live -= Number(gone?.isLive);
      return;
    }
    const at = childFor(node, key);
    const child = this.#own(node.children[at] as Node);
    const before = child.live;
    this.#remove(child, key);
    node.children[at] = child;
    node.live += child.live - before;
    if (widthOf(child) >= widthMin) return;
    if (widthOf(child) === 0) {
      node.children.splice(at, 1);
      node.firstKeys.splice(at, 1);
    } else if (node.children.length > 1) this.#join(node, at === 0 ? 0 : at - 1);
  }

  /** Merges child `at` with the next one, if the result is small enough. */
  #join(branch: Branch, at: number): void {
    const left = this.#own(branch.children[at] as Node);
    const right = branch.children[at + 1] as Node;
    // Leave some space. Otherwise the next entry would split the node again.
    if (widthOf(left) + widthOf(right) > widthMax - widthMin) return;
    if (left.children === null || right.children === null) {
      (left as Leaf).entries.push(...(right as Leaf).entries);
    } else {
      left.children.push(...right.children);
      const [, ...firstKeys] = right.firstKeys;
      left.firstKeys.push(branch.firstKeys[at + 1] as ByteText, ...firstKeys);
    }
    left.live += right.live;
    left.newest = Math.max(left.newest, right.newest);
    branch.children[at] = left;
    branch.children.splice(at + 1, 1);
    branch.firstKeys.splice(at + 1, 1);
  }
}

function emptyLeaf(epoch: number): Leaf {
  return { epoch, entries: [], children: null, live: 0, newest: 0 };
}

/** Where to split a full node. After growth at its end (ascending keys), the left stays full. */
function splitPlace(width: number, grownAt: number): number {
  return grownAt === width - 1 ? width - 1 : width >>> 1;
}

function widthOf(node: Node): number {
  return node.children === null ? node.entries.length : node.children.length;
}

/** The first key below a node, which must not be empty. */
function firstKeyOf(node: Node): ByteText {
  let at = node;
  while (at.children !== null) at = at.children[0] as Node;
  return (at.entries[0] as TreeEntry).key;
}

function liveOfAll(nodes: readonly Node[]): number {
  let live = 0;
  for (const node of nodes) live += node.live;
  return live;
}

function countLive(entries: readonly TreeEntry[]): number {
  let live = 0;
  for (const entry of entries) if (entry.isLive) live += 1;
  return live;
}

/** Returns the position of the first entry whose key is at or after `key`. */
function placeOf(entries: readonly TreeEntry[], key: ByteText): number {
  const last = entries[entries.length - 1];
  // Ascending keys, such as those of a snapshot, need no search.
  if (last === undefined || last.key < key) return entries.length;
  let low = 0;
  let high = entries.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((entries[middle] as TreeEntry).key < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns the position of the child that contains `key`, if any does. */
function childFor({ firstKeys }: Branch, key: ByteText): number {
  const last = firstKeys.length - 1;
  if ((firstKeys[last] as ByteText) <= key) return last;
  let low = 1;
  let high = firstKeys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((firstKeys[middle] as ByteText) <= key) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

function* leavesOf(node: Node): Generator<readonly TreeEntry[]> {
  if (node.children === null) yield node.entries;
  else for (const child of node.children) yield* leavesOf(child);
}

/** Whether no key below a node existed at a revision, because all had been deleted. */
function isBare({ live, newest }: Node, revision: number): boolean {
  return live === 0 && newest <= revision;
}

function ascend(node: Node, from: ByteText, take: Take, revision: number): boolean {
  if (isBare(node, revision)) return true;
  if (node.children === null) {
    const { entries } = node;
    for (let at = placeOf(entries, from); at < entries.length; at++) {
      if (!take(entries[at] as TreeEntry)) return false;
    }
    return true;
  }
  for (let at = childFor(node, from); at < node.children.length; at++) {
    if (!ascend(node.children[at] as Node, from, take, revision)) return false;
  }
  return true;
}

function descend(node: Node, below: ByteText | null, take: Take, revision: number): boolean {
  if (isBare(node, revision)) return true;
  if (node.children === null) {
    const { entries } = node;
    const end = below === null ? entries.length : placeOf(entries, below);
    for (let at = end - 1; at >= 0; at--) {
      if (!take(entries[at] as TreeEntry)) return false;
    }
    return true;
  }
  const last = below === null ? node.children.length - 1 : childFor(node, below);
  for (let at = last; at >= 0; at--) {
    if (!descend(node.children[at] as Node, below, take, revision)) return false;
  }
  return true;
}

function liveBelow(node: Node, key: ByteText): number {
  if (node.children === null) {
    let live = 0;
    for (let at = placeOf(node.entries, key) - 1; at >= 0; at--) {
      if ((node.entries[at] as TreeEntry).isLive) live += 1;
    }
    return live;
  }
  const child = childFor(node, key);
  let live = liveBelow(node.children[child] as Node, key);
  for (let at = 0; at < child; at++) live += (node.children[at] as Node).live;
  return live;
}
