/**
 * Stores the znodes as rows (znode.ts), together with their totals and the ephemeral nodes of each
 * session. Recently used nodes and short lists of children are cached.
 *
 * Invariant: every change is written to the rows and to the caches at once, so no result depends on
 * what is cached.
 */

import { firstIndex } from '../../../core/base/collections/search.ts';
import type { RowSpan } from '../../../core/base/store.ts';
import { numberKey, rowsIn, withPrefix } from '../../../core/base/store-keys.ts';
import { type ByteText, fromUtf8Text, utf8Text } from '../../../core/base/text/byte-text.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import type { KeySpan } from '../keys/key-span.ts';
import { addToCounter, counterAt } from '../rows/counters.ts';
import { RecentlyUsed } from '../rows/recently-used.ts';
import { firstKeyIn, noValue, type Rows } from '../rows/rows.ts';
import { table } from '../rows/tables.ts';
import { type ChildListing, ChildListings } from './child-listings.ts';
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
} from './znode.ts';
import { parentOf, pathCharsMax } from './znode-path.ts';
import { addTo, allNodes, noTotals, type Totals, ZnodeSections } from './znode-sections.ts';

/** The sizes of the cache of nodes and of the cache of lists of children, in bytes. */
const nodeCacheBytes = 16 * 1024 * 1024;
const listCacheBytes = 8 * 1024 * 1024;

/** The most memory of the nodes that one transaction may use: 55,000 plain nodes, or 140 with the
 * longest ACL. Without a limit, a short request could name nodes that take gigabytes. */
const transactionBytesMax = 32 * 1024 * 1024;

/** The largest list of children that `childrenOf` returns at once, in estimated bytes. That is
 * about 10,000 short names, which take 10 to 30 ms to read. */
const listBytesMax = 1024 * 1024;

/** The names of a node's children, sorted. */
interface ChildList {
  /** The names; null: the list is too large to return at once. That fact is cached too, because a
   * herd of waiting clients asks for the list again and again. */
  readonly names: string[] | null;
  readonly bytes: number;
}

/** What is needed to commit or roll back a transaction on the znode tree. */
interface Transaction {
  /** The undo log: for each change, the node before and after it; undefined: the node did not
   * exist. */
  readonly steps: (readonly [Znode | undefined, Znode | undefined])[];
  /** New long data by row key; null: deleted. These changes are written only on commit, so that a
   * rollback does not need the old data. */
  readonly longData: Map<ByteText, Uint8Array | null>;
  /** The existing nodes that the transaction has used, by path, so that no node is read twice. */
  readonly nodes: Map<string, Znode>;
  /** The estimated memory of all nodes that the transaction has used. The number does not depend on
   * what is cached, so all replicas reach the limit at the same operation. */
  bytes: number;
}

/** Stores and caches the znodes. The caller must keep parents and children consistent. */
export class ZnodeTree {
  /** Called before the size of a node changes. */
  beforeChange: ((path: string) => void) | null = null;
  readonly ephemerals: Ephemerals;
  readonly #rows: Rows;
  readonly #sections: ZnodeSections;
  readonly #listings: ChildListings;
  readonly #nodes = new RecentlyUsed<string, Znode>(nodeCacheBytes);
  readonly #lists = new RecentlyUsed<string, ChildList>(listCacheBytes);
  #transaction: Transaction | null = null;

  /** Opens the tree in these rows, which may be empty. */
  constructor(rows: Rows) {
    this.#rows = rows;
    this.#sections = new ZnodeSections(rows, totalsOfRow);
    this.#listings = new ChildListings(rows, this.#sections);
    this.ephemerals = new Ephemerals(rows);
  }

  /** The totals of all nodes. */
  get totals(): Readonly<Totals> {
    return this.#sections.all;
  }

  /** Estimated heap bytes that grow with the number of nodes. The caches are not included: they
   * have limits of their own. */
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

  /** Returns a node's data, reading long data from the store. `node` must be the current
   * version. */
  dataOf({ loadedData, key }: Znode): Uint8Array | null {
    return loadedData === undefined ? this.#readLong(table.znodeData, key) : loadedData;
  }

  /** The names of a node's children, sorted, and valid until the next write. Null: there are too
   * many to read at once, so use `listChildren`. */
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
    return this.#listings.begin(childrenSpan(stemOf(path)));
  }

  /** The total length of the names of a node's children, in UTF-8 bytes. */
  nameBytesBelow({ path, children }: Znode): number {
    const stem = stemOf(path);
    return this.#sections.measure(childrenSpan(stem)).pathBytes - children * (stem.length + 1);
  }

  /** The totals of a node's descendants. At most 2,000 rows are scanned. */
  totalsBelow({ path, children }: Znode): Totals {
    if (children === 0) return noTotals();
    const stem = stemOf(path);
    return addTo(
      this.#sections.measure(childrenSpan(stem)),
      this.#sections.measure(deeperSpan(stem)),
    );
  }

  /** The stored bytes of the nodes whose paths in UTF-8 are in a range. */
  bytesIn({ from, end }: KeySpan): number {
    return (end === null ? this.totals.bytes : this.#bytesBefore(end)) - this.#bytesBefore(from);
  }

  /** The node at the fraction `share` (0 to below 1) of the bytes of all paths and data, taken in
   * row order. Used to sample nodes by size; only a few hundred rows are read. */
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

  /** Passes the nodes from the row key `fromKey` on to `take`, in row order, until `take` returns
   * false. */
  ascend(fromKey: ByteText, take: (node: Znode) => boolean): void {
    const span = { ...allNodes, from: fromKey > allNodes.from ? fromKey : allNodes.from };
    this.#rows.scan(span, 'ascending', (key, row) => take(decodeZnode(key, row, this.#readLong)));
  }

  /** Yields all nodes, parents before children. The caller may pause, if nothing is written
   * meanwhile. */
  *all(): Generator<Znode> {
    for (const [key, row] of rowsIn(this.#rows, allNodes)) {
      yield decodeZnode(key, row, this.#readLong);
    }
  }

  /**
   * Adds a node, or replaces one.
   * @param before the node that has this path now
   * @param data the node's new data, which is copied. @default the data stays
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

  /** Writes the buffered totals to their rows, before a checkpoint or snapshot reads the rows. */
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

  /** Records in the current transaction, if any, a node that was read or replaced, and counts its
   * memory. */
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
    if (before !== undefined && after !== undefined) return after;
    this.#changeList(path, after !== undefined);
    this.#listings.changed(key);
    return after;
  }

  #replaceLongAcl(key: ByteText, before?: Acl, after?: Acl): void {
    // A long ACL is read lazily, so the old ACL must be loaded before its row changes: watchers of
    // a deleted node are checked against that ACL, and a rollback must put it back.
    before?.load();
    if (after && after.length > inlineBytesMax) this.#rows.put(table.znodeAcls + key, after.load());
    else if (before && before.length > inlineBytesMax) this.#rows.delete(table.znodeAcls + key);
  }

  /** Updates the cached list of children of a node's parent, instead of dropping the list:
   * ZooKeeper's lock recipe lists the children after each change. */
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

  /** The stored bytes of all nodes whose paths in UTF-8 sort before `text`. */
  #bytesBefore(text: ByteText): number {
    if (text <= '/') return 0;
    const end = table.znodes + text;
    let { bytes } = this.#sections.measure({ from: table.znodes, end });
    // Row keys replace a path's last slash, so they sort differently from paths. That only matters
    // for children of a node whose path is a prefix of `text`. The loop subtracts the children
    // counted wrongly.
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

/** Estimated heap bytes of a name in a list of children. V8 may keep the whole path for the
 * name. */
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

  /** The work to delete all ephemeral nodes of a session, where 1 is a node with a short path and
   * ACL. */
  loadOf(session: LeaseId): number {
    return counterAt(this.#rows, prefixOf(session));
  }

  /** Yields the paths of a session's ephemeral nodes, sorted. The caller may delete the nodes that
   * it has received. */
  *pathsOf(session: LeaseId): Generator<string> {
    const prefix = prefixOf(session);
    for (const [key] of rowsIn(this.#rows, { ...withPrefix(prefix), from: `${prefix}/` })) {
      yield fromUtf8Text(key.slice(prefix.length));
    }
  }

  /** The first path of a session's ephemeral nodes at or after `from`, both in UTF-8; null:
   * none. */
  firstFrom(session: LeaseId, from: ByteText): ByteText | null {
    const prefix = prefixOf(session);
    const key = firstKeyIn(this.#rows, { ...withPrefix(prefix), from: prefix + from });
    return key?.slice(prefix.length) ?? null;
  }

  /** Updates the index after an ephemeral node has changed. `before` is undefined for a new node,
   * and `after` for a deleted node. */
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
