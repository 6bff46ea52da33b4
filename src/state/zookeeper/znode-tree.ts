/**
 * Stores the znodes as rows (znode.ts), together with their totals and the ephemeral nodes of each
 * session. Recently used nodes and short lists of children are cached.
 *
 * Invariant: every change is written to the rows and to the caches at once, so no result depends on
 * what is cached.
 */

import { firstIndex } from '../../base/collections/search.js';
import type { LeaseId } from '../../base/lease-id.js';
import type { RowSpan } from '../../base/store.js';
import { type ByteText, fromUtf8Text, utf8Text } from '../../base/text/byte-text.js';
import type { KeySpan } from '../keys/key-span.js';
import { addToCounter, counterAt } from '../rows/counters.js';
import { RecentlyUsed } from '../rows/recently-used.js';
import { firstKeyIn, noValue, type Rows, rowsIn } from '../rows/rows.js';
import { numberKey, table, withPrefix } from '../rows/tables.js';
import {
  type Acl,
  changed,
  childrenSpan,
  decodeZnode,
  deeperSpan,
  encodeZnode,
  heapBytesOf,
  inlineBytesMax,
  keyOf,
  loadOf,
  stemOf,
  totalsOf,
  totalsOfRow,
  type Znode,
} from './znode.js';
import { parentOf, pathCharsMax } from './znode-path.js';
import { addTo, allNodes, noTotals, type Totals, ZnodeSections } from './znode-sections.js';

/** The memory for nodes, and for lists of children, bytes. */
const nodeCacheBytes = 16 * 1024 * 1024;
const listCacheBytes = 8 * 1024 * 1024;

/** A transaction may use nodes of this much memory, bytes: 55,000 plain ones, or 140 with the
 * longest ACL. A short request can name many nodes, which could take gigabytes. */
const transactionBytesMax = 32 * 1024 * 1024;

/** The longest list of children that `childrenOf` returns, by `listBytesOf`. That is about 10,000
 * short names, which take 10 to 30 ms to read. */
const listBytesMax = 1024 * 1024;

/** The names of a node's children, sorted. */
interface ChildList {
  /** Null: they are too long. A herd of waiting clients asks for that again and again. */
  readonly names: string[] | null;
  readonly bytes: number;
}

/** The children of a node at one moment, to be read in slices. */
export interface ChildListing {
  /** Sorted. They can be iterated once. */
  readonly names: IterableIterator<string>;
  /** Must be called soon: until then the store cannot reuse space. */
  release(): void;
}

/** What is needed to end a transaction. */
interface Transaction {
  /** Each change as the node before and after it; undefined: there was none. */
  readonly steps: (readonly [Znode | undefined, Znode | undefined])[];
  /** Changes of long data by key. They wait for the end, so that the old data need not be read. */
  readonly longData: Map<ByteText, Uint8Array | null>;
  /** The nodes that it has used and that still exist, by path. So none is read twice. */
  readonly nodes: Map<string, Znode>;
  /** The memory of all nodes that it has used, by `heapBytesOf`. It does not depend on the
   * cache. */
  bytes: number;
}

/** The nodes of a machine. It does not keep parents and children consistent: its owner does. */
export class ZnodeTree {
  /** Called before the size of a node changes. */
  beforeChange: ((path: string) => void) | null = null;
  readonly ephemerals: Ephemerals;
  readonly #rows: Rows;
  readonly #sections: ZnodeSections;
  readonly #nodes = new RecentlyUsed<string, Znode>(nodeCacheBytes);
  readonly #lists = new RecentlyUsed<string, ChildList>(listCacheBytes);
  #transaction: Transaction | null = null;

  /** Opens the tree in these rows, which may be empty. */
  constructor(rows: Rows) {
    this.#rows = rows;
    this.#sections = new ZnodeSections(rows, totalsOfRow);
    this.ephemerals = new Ephemerals(rows);
  }

  /** The totals of all nodes. */
  get totals(): Readonly<Totals> {
    return this.#sections.all;
  }

  /** Estimated memory that grows with the nodes, bytes. The caches have limits of their own. */
  get heapBytes(): number {
    return this.#sections.heapBytes;
  }

  /** Whether the present transaction has used so many nodes that it must end. */
  get isTransactionFull(): boolean {
    return (this.#transaction?.bytes ?? 0) > transactionBytesMax;
  }

  find(path: string): Znode | undefined {
    const used = this.#transaction?.nodes.get(path);
    if (used !== undefined) return used;
    const node = this.#nodes.get(path) ?? this.#read(path);
    if (node !== undefined) this.#use(path, undefined, node);
    return node;
  }

  /** The data of a node that has not been replaced. */
  dataOf({ loadedData, key }: Znode): Uint8Array | null {
    return loadedData === undefined ? this.#readLong(table.znodeData, key) : loadedData;
  }

  /** The names of a node's children, sorted, and valid until the next write. Null: they are too
   * many to read at once, and need `listChildren`. */
  childrenOf({ path, children }: Znode): readonly string[] | null {
    if (children === 0) return [];
    const cached = this.#lists.get(path);
    if (cached !== undefined) return cached.names;
    if (children * listBytesOf(path, '') > listBytesMax) return null;
    const span = childrenSpan(stemOf(path));
    const names: string[] = [];
    let bytes = 0;
    this.#rows.scan(span, 'ascending', (key) => {
      const name = nameOf(key, span);
      bytes += listBytesOf(path, name);
      return names.push(name) < children && bytes <= listBytesMax;
    });
    const list =
      bytes > listBytesMax ? { names: null, bytes: listBytesOf(path, path) } : { names, bytes };
    this.#lists.add(path, list, list.bytes);
    return list.names;
  }

  /** Begins to read the children of a node, however many they are. */
  listChildren({ path }: Znode): ChildListing {
    const span = childrenSpan(stemOf(path));
    const view = this.#rows.view();
    function* names(): Generator<string> {
      for (const [key] of rowsIn(view, span)) yield nameOf(key, span);
    }
    return { names: names(), release: () => view.release() };
  }

  /** The length of the names of a node's children in UTF-8. */
  nameBytesBelow({ path, children }: Znode): number {
    const stem = stemOf(path);
    return this.#sections.measure(childrenSpan(stem)).pathBytes - children * (stem.length + 1);
  }

  /** The totals of a node's descendants. It scans at most 2,000 rows. */
  totalsBelow({ path, children }: Znode): Totals {
    if (children === 0) return noTotals();
    const stem = stemOf(path);
    return addTo(
      this.#sections.measure(childrenSpan(stem)),
      this.#sections.measure(deeperSpan(stem)),
    );
  }

  /** The stored bytes of the nodes whose paths in UTF-8 are in a span. */
  bytesIn({ from, end }: KeySpan): number {
    return (end === null ? this.totals.bytes : this.#bytesBefore(end)) - this.#bytesBefore(from);
  }

  /** The node at this share of the bytes of all paths and data, from 0 to below 1. It reads one
   * section. */
  nodeAt(share: number): Znode | undefined {
    const bytesOf = ({ pathBytes, dataBytes }: Totals): number => pathBytes + dataBytes;
    const found = this.#sections.seek(share * bytesOf(this.totals), bytesOf);
    if (found === undefined) return undefined;
    let { rest } = found;
    let last: Znode | undefined;
    this.ascend(found.section.from, (node) => {
      last = node;
      rest -= bytesOf(totalsOf(node));
      return rest >= 0;
    });
    return last;
  }

  /** Passes the nodes to `take` in the order of their keys, until it returns false. */
  ascend(fromKey: ByteText, take: (node: Znode) => boolean): void {
    const span = { ...allNodes, from: fromKey > allNodes.from ? fromKey : allNodes.from };
    this.#rows.scan(span, 'ascending', (key, row) => take(decodeZnode(key, row, this.#readLong)));
  }

  /** All nodes in that order. The caller may take its time, if nothing is written meanwhile. */
  *all(): Generator<Znode> {
    for (const [key, row] of rowsIn(this.#rows, allNodes)) {
      yield decodeZnode(key, row, this.#readLong);
    }
  }

  /**
   * Adds a node, or replaces one.
   * @param before the node that has this path now
   * @param data its new data, which is copied. @default it stays
   * @returns the node as it is stored
   */
  put(before: Znode | undefined, node: Znode, data?: Uint8Array | null): Znode {
    if (data === undefined) return this.#replace(before, node);
    const dataBytes = data?.length ?? 0;
    const copy = data && new Uint8Array(data);
    const loadedData = dataBytes > inlineBytesMax ? undefined : copy;
    const after = this.#replace(before, changed(node, { dataBytes, loadedData }));
    if (dataBytes > inlineBytesMax) this.#setLongData(node.key, copy);
    else if ((before?.dataBytes ?? 0) > inlineBytesMax) this.#setLongData(node.key, null);
    return after;
  }

  remove(node: Znode): void {
    this.#replace(node, undefined);
    if (node.dataBytes > inlineBytesMax) this.#setLongData(node.key, null);
  }

  /** Runs `work`, and takes back its changes if it returns false. */
  transact(work: () => boolean): void {
    const transaction: Transaction = { steps: [], longData: new Map(), nodes: new Map(), bytes: 0 };
    this.#transaction = transaction;
    const isKept = work();
    this.#transaction = null;
    if (isKept) for (const [key, data] of transaction.longData) this.#setLongData(key, data);
    else for (const [before, after] of transaction.steps.reverse()) this.#replace(after, before);
  }

  /** See `StatePart.flush`. */
  flush(): void {
    this.#sections.flush();
  }

  #read(path: string): Znode | undefined {
    if (path[0] !== '/' || path.length > pathCharsMax) return undefined;
    const key = keyOf(path);
    const row = this.#rows.get(key);
    if (row === null) return undefined;
    const node = decodeZnode(key, row, this.#readLong);
    return this.#nodes.add(path, node, heapBytesOf(node));
  }

  /** Tells the transaction, if there is one, of a node that it has found or replaced. */
  #use(path: string, before: Znode | undefined, after: Znode | undefined): void {
    const transaction = this.#transaction;
    if (transaction === null) return;
    if (after === undefined) return void transaction.nodes.delete(path);
    transaction.nodes.set(path, after);
    transaction.bytes += Math.max(0, heapBytesOf(after) - (before ? heapBytesOf(before) : 0));
  }

  readonly #readLong = (letter: string, key: ByteText): Uint8Array => {
    const waiting = letter === table.znodeData ? this.#transaction?.longData.get(key) : null;
    return waiting ?? (this.#rows.get(letter + key) as Uint8Array);
  };

  #setLongData(key: ByteText, data: Uint8Array | null): void {
    if (this.#transaction !== null) this.#transaction.longData.set(key, data);
    else if (data === null) this.#rows.delete(table.znodeData + key);
    else this.#rows.put(table.znodeData + key, data);
  }

  #replace<After extends Znode | undefined>(before: Znode | undefined, after: After): After {
    const { path, key, owner } = (after ?? before) as Znode;
    const hasOtherAcl = before?.acl !== after?.acl;
    const isResized = hasOtherAcl || before?.dataBytes !== after?.dataBytes;
    if (isResized) this.beforeChange?.(path);
    this.#transaction?.steps.push([before, after]);
    this.#use(path, before, after);
    if (after === undefined) {
      this.#rows.delete(key);
      this.#nodes.delete(path);
    } else {
      this.#rows.put(key, encodeZnode(after));
      this.#nodes.add(path, after, heapBytesOf(after));
    }
    if (!isResized) return after;
    const change = after === undefined ? noTotals() : totalsOf(after);
    this.#sections.add(key, before === undefined ? change : addTo(change, totalsOf(before), -1));
    if (hasOtherAcl) this.#replaceLongAcl(key, before?.acl, after?.acl);
    if (owner !== 0) this.ephemerals.replace(before, after);
    if (before === undefined || after === undefined) this.#changeList(path, after !== undefined);
    return after;
  }

  #replaceLongAcl(key: ByteText, before?: Acl, after?: Acl): void {
    // Watchers of a deleted node are checked against it, and a transaction may put it back.
    before?.load();
    if (after && after.length > inlineBytesMax) this.#rows.put(table.znodeAcls + key, after.load());
    else if (before && before.length > inlineBytesMax) this.#rows.delete(table.znodeAcls + key);
  }

  /** Updates the cached children of a node's parent. The recipe for locks lists after each
   * change. */
  #changeList(child: string, isAdded: boolean): void {
    const path = parentOf(child);
    const list = this.#lists.get(path);
    if (list === undefined) return;
    const { names } = list;
    if (names === null) {
      if (!isAdded) this.#lists.delete(path);
      return;
    }
    const name = child.slice(child.lastIndexOf('/') + 1);
    const bytes = list.bytes + (isAdded ? 1 : -1) * listBytesOf(path, name);
    const position = firstIndex(names.length, (at) => (names[at] as string) >= name);
    if (isAdded) names.splice(position, 0, name);
    else names.splice(position, 1);
    if (bytes > listBytesMax || names.length === 0) this.#lists.delete(path);
    else this.#lists.add(path, { names, bytes }, bytes);
  }

  /** The stored bytes of the nodes whose paths are before a text. */
  #bytesBefore(text: ByteText): number {
    if (text <= '/') return 0;
    const end = table.znodes + text;
    let { bytes } = this.#sections.measure({ from: table.znodes, end });
    // A key is in another order than its path only if the text begins with the path of its parent.
    for (let at = 0; at < text.length; at++) {
      const next = text[at] as string;
      if (next === '\0' || next > '/') continue;
      const children = childrenSpan(text.slice(0, at));
      const from = next === '/' ? children.from + text.slice(at + 1) : children.from;
      bytes -= this.#sections.measure({ from, end: next === '\u0001' ? end : children.end }).bytes;
    }
    return bytes;
  }
}

/** Estimated bytes of a name in a list. V8 may keep the whole path for it. */
function listBytesOf(parent: string, name: string): number {
  return 70 + parent.length + name.length;
}

function nameOf(key: ByteText, children: RowSpan): string {
  return fromUtf8Text(key.slice(children.from.length));
}

/**
 * The ephemeral nodes of each session, as rows:
 *
 *     table · session         → the sum of their `loadOf`
 *     table · session · path  → nothing
 */
class Ephemerals {
  readonly #rows: Rows;

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  /** The work to delete a session's nodes: the sum of their `loadOf`. */
  loadOf(session: LeaseId): number {
    return counterAt(this.#rows, prefixOf(session));
  }

  /** The paths of a session's nodes, sorted. The caller may delete those that it has received. */
  *pathsOf(session: LeaseId): Generator<string> {
    const prefix = prefixOf(session);
    for (const [key] of rowsIn(this.#rows, { ...withPrefix(prefix), from: `${prefix}/` })) {
      yield fromUtf8Text(key.slice(prefix.length));
    }
  }

  /** The first path of a session that is not before `from`, both in UTF-8; null: there is none. */
  firstFrom(session: LeaseId, from: ByteText): ByteText | null {
    const prefix = prefixOf(session);
    const key = firstKeyIn(this.#rows, { ...withPrefix(prefix), from: prefix + from });
    return key?.slice(prefix.length) ?? null;
  }

  /** Follows the change of an ephemeral node. Undefined: it did not, or does not exist. */
  replace(before: Znode | undefined, after: Znode | undefined): void {
    const { owner, path } = (after ?? before) as Znode;
    const growth = (after ? loadOf(path, after.acl) : 0) - (before ? loadOf(path, before.acl) : 0);
    if (growth === 0) return;
    const prefix = prefixOf(owner);
    addToCounter(this.#rows, prefix, growth);
    if (before === undefined) this.#rows.put(prefix + utf8Text(path), noValue);
    else if (after === undefined) this.#rows.delete(prefix + utf8Text(path));
  }
}

function prefixOf(session: LeaseId): ByteText {
  return table.ephemerals + numberKey(session);
}
