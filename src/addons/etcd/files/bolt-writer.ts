/**
 * Makes a bbolt file (bolt-format.ts): the meta pages, then the pages of each bucket, each branch
 * after its children. The meta pages point to the end, so a first pass only counts pages, from
 * the lengths of the entries. Memory: one page for each level of the tree.
 */

import { assert } from '../../../core/base/assert.ts';
import {
  type BoltEntry,
  formatVersion,
  headBytes,
  magic,
  metaAt,
  pageAt,
  pageKind,
} from './bolt-format.ts';

const pageBytes = 4096;

/** The length up to which a leaf is filled, bytes. Leaves of one page would stay a quarter empty
 * with values of 1 KB. bbolt splits a long leaf when it first changes it. */
const leafBytes = 8 * pageBytes;

/** The id of the page that lists the free pages. This page follows the two meta pages, and its list
 * is empty. */
const freeListPage = 2;

/** The maximum number of children of a branch page. With keys as short as etcd's, so many fit into
 * one page. */
const childrenMax = 100;

/** The entries of each bucket by the bucket's name, sorted by key. A null item is no entry, but a
 * point at which the caller may pause. */
export type Buckets<Entry = BoltEntry> = Readonly<Record<string, Iterable<Entry | null>>>;

/** The lengths of an entry's key and value. */
export type SizedEntry = Readonly<Record<keyof BoltEntry, { readonly length: number }>>;

/** A part of a file, and the number of bytes that follow the part. */
export interface FilePart {
  readonly bytes: Uint8Array;
  readonly remaining: number;
}

/** Yields the pages of a bbolt file with these buckets. A null item is no page, but a point at
 * which the caller may pause.
 * @param sizes the same buckets, of whose entries only the lengths are read */
export function* boltPages(
  buckets: Buckets,
  sizes: Buckets<SizedEntry>,
): Generator<FilePart | null> {
  const counted = new Pages('counting');
  for (const _ of counted.ofBuckets(sizes as Buckets)) yield null;
  let remaining = counted.count * pageBytes;
  const first = [
    counted.meta(0),
    counted.meta(1),
    page(freeListPage, pageKind.freeList, headBytes),
  ];
  for (const pages of [first, new Pages('writing').ofBuckets(buckets)]) {
    for (const bytes of pages) {
      remaining -= bytes?.length ?? 0;
      yield bytes && { bytes, remaining };
    }
  }
  assert(remaining === 0, 'both passes have the same entries');
}

/** A child page, as its parent branch refers to it: by the child's first key and its page id. */
interface Child {
  readonly key: Uint8Array;
  readonly id: number;
}

class Pages {
  /** The number of pages so far, which is also the id of the next page. */
  count = freeListPage + 1;
  #root = 0;
  /** If true, no page is filled, and nothing of an entry is read but its lengths. */
  readonly #isCounting: boolean;

  constructor(pass: 'counting' | 'writing') {
    this.#isCounting = pass === 'counting';
  }

  *ofBuckets(buckets: Buckets): Generator<Buffer | null> {
    const entries: BoltEntry[] = [];
    for (const name of Object.keys(buckets).sort()) {
      const value = Buffer.alloc(headBytes);
      value.writeBigUInt64LE(BigInt(yield* this.#tree(buckets[name] ?? [])));
      entries.push({ key: Buffer.from(name), value });
    }
    this.#root = (yield* this.#leaf(entries, 1)).id;
  }

  meta(id: number): Buffer {
    const bytes = page(id, pageKind.meta, pageBytes);
    bytes.writeUInt32LE(magic, metaAt.magic);
    bytes.writeUInt32LE(formatVersion, metaAt.version);
    bytes.writeUInt32LE(pageBytes, metaAt.pageBytes);
    bytes.writeBigUInt64LE(BigInt(this.#root), metaAt.root);
    bytes.writeBigUInt64LE(BigInt(freeListPage), metaAt.freeList);
    bytes.writeBigUInt64LE(BigInt(this.count), metaAt.pages);
    bytes.writeBigUInt64LE(BigInt(id), metaAt.transaction);
    bytes.writeBigUInt64LE(fnv1a(bytes.subarray(metaAt.magic, metaAt.checksum)), metaAt.checksum);
    return bytes;
  }

  /** Yields the pages of a B+ tree with these entries. @returns the id of the root page */
  *#tree(entries: Iterable<BoltEntry | null>): Generator<Buffer | null, number> {
    /** For each level of the tree, the pages that have no parent yet. */
    const levels: Child[][] = [];
    let leaf: BoltEntry[] = [];
    let length = headBytes;
    for (const entry of entries) {
      if (entry === null) {
        yield null;
        continue;
      }
      if (leaf.length > 0 && length + bytesOf(entry) > leafBytes) {
        yield* this.#add(levels, 0, yield* this.#leaf(leaf, 0));
        leaf = [];
        length = headBytes;
      }
      leaf.push(entry);
      length += bytesOf(entry);
    }
    yield* this.#add(levels, 0, yield* this.#leaf(leaf, 0));
    for (let level = 0; ; level++) {
      const children = levels[level] as Child[];
      if (children.length === 1) return (children[0] as Child).id;
      yield* this.#add(levels, level + 1, yield* this.#branch(children));
    }
  }

  /** Adds a page to a level of the tree. When the level is full, a branch is written for all but
   * the last two pages: bbolt requires at least two children in each branch. */
  *#add(levels: Child[][], level: number, child: Child): Generator<Buffer | null> {
    levels[level] ??= [];
    const children = levels[level];
    if (children.push(child) <= childrenMax) return;
    yield* this.#add(levels, level + 1, yield* this.#branch(children.splice(0, childrenMax - 1)));
  }

  #leaf(entries: readonly BoltEntry[], flags: number): Generator<Buffer | null, Child> {
    return this.#node(pageKind.leaf, entries, (bytes, at, distance, { key, value }) => {
      bytes.writeUInt32LE(flags, at);
      bytes.writeUInt32LE(distance, at + 4);
      bytes.writeUInt32LE(key.length, at + 8);
      bytes.writeUInt32LE(value.length, at + 12);
    });
  }

  #branch(children: readonly Child[]): Generator<Buffer | null, Child> {
    const entries = children.map((child) => ({ ...child, value: new Uint8Array(0) }));
    return this.#node(pageKind.branch, entries, (bytes, at, distance, { key, id }) => {
      bytes.writeUInt32LE(distance, at);
      bytes.writeUInt32LE(key.length, at + 4);
      bytes.writeBigUInt64LE(BigInt(id), at + 8);
    });
  }

  /** @param describe writes the element of an entry into the page, at this offset */
  *#node<Entry extends BoltEntry>(
    kind: number,
    entries: readonly Entry[],
    describe: (bytes: Buffer, at: number, distance: number, entry: Entry) => void,
  ): Generator<Buffer | null, Child> {
    const id = this.count;
    const length = entries.reduce((sum, entry) => sum + bytesOf(entry), headBytes);
    const key = entries[0]?.key ?? new Uint8Array(0);
    this.count += Math.ceil(length / pageBytes);
    if (this.#isCounting) {
      yield null;
      return { id, key };
    }
    const bytes = page(id, kind, length);
    bytes.writeUInt16LE(entries.length, pageAt.count);
    let at = (1 + entries.length) * headBytes;
    let elementAt = 0;
    for (const entry of entries) {
      elementAt += headBytes;
      describe(bytes, elementAt, at - elementAt, entry);
      bytes.set(entry.key, at);
      bytes.set(entry.value, at + entry.key.length);
      at += entry.key.length + entry.value.length;
    }
    yield bytes;
    // The key is copied, because it may be a view that would keep a much larger buffer in memory.
    return { id, key: Uint8Array.from(key) };
  }
}

function bytesOf({ key, value }: BoltEntry): number {
  return headBytes + key.length + value.length;
}

/** An empty page of at least `length` bytes. */
function page(id: number, kind: number, length: number): Buffer {
  const pages = Math.ceil(length / pageBytes);
  const bytes = Buffer.alloc(pages * pageBytes);
  bytes.writeBigUInt64LE(BigInt(id));
  bytes.writeUInt16LE(kind, pageAt.kind);
  bytes.writeUInt32LE(pages - 1, pageAt.overflow);
  return bytes;
}

/** The hash FNV-1a of 64 bits. Source: draft-eastlake-fnv. */
function fnv1a(bytes: Uint8Array): bigint {
  let hash = 0xcbf2_9ce4_8422_2325n;
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100_0000_01b3n);
  return hash;
}
