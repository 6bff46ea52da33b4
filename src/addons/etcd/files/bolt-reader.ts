/**
 * Reads the buckets of a bbolt file (bolt-format.ts), one page at a time.
 *
 * Invariant: whatever the file contains, the reader reads at most twice as many bytes as the file
 * has, and throws only WireError or an error of the disk.
 */

import { readSync } from 'node:fs';
import { WireError } from '../../../core/base/encoding/wire-error.ts';
import {
  type BoltEntry,
  formatVersion,
  headBytes,
  magic,
  metaAt,
  pageAt,
  pageKind,
} from './bolt-format.ts';

/** The longest page that the reader accepts, bytes. A long leaf has about four values, so this is
 * far above what Quorate's size limit for values needs. */
const pageBytesMax = 256 * 1024 * 1024;

/** The greatest depth of a B+ tree that the reader accepts. A branch has at least two children, so
 * no real file comes near this depth. */
const depthMax = 64;

/** Whether the file with this descriptor begins with bbolt's magic number. */
export function isBoltFile(file: number): boolean {
  const start = Buffer.alloc(metaAt.version);
  readSync(file, start, 0, start.length, 0);
  return start.readUInt32LE(metaAt.magic) === magic;
}

/** Reads a bbolt file that may be damaged. Each bucket may be read once. */
export class BoltReader {
  readonly #file: number;
  readonly #fileBytes: number;
  readonly #pageBytes: number;
  readonly #buckets = new Map<string, Buffer>();
  #readBytes = 0;

  /** Reads the meta pages and the root bucket of a file.
   * @param names the buckets that will be read */
  constructor(file: number, fileBytes: number, names: readonly string[]) {
    this.#file = file;
    this.#fileBytes = fileBytes;
    const first = this.#read(0, metaAt.checksum);
    const version = first.readUInt32LE(metaAt.version);
    if (version !== formatVersion) throw new WireError(`unknown version ${version} of bbolt`);
    this.#pageBytes = first.readUInt32LE(metaAt.pageBytes);
    if (this.#pageBytes < metaAt.checksum) throw new WireError('pages that are too short');
    if (this.#pageBytes > pageBytesMax) throw new WireError('pages that are too long');
    const second = this.#read(this.#pageBytes, metaAt.checksum);
    const isNewer = u64At(second, metaAt.transaction) > u64At(first, metaAt.transaction);
    for (const { key, value } of this.#tree(u64At(isNewer ? second : first, metaAt.root))) {
      const name = names.find((each) => Buffer.from(each).equals(key));
      if (name !== undefined) this.#buckets.set(name, Buffer.from(value));
    }
  }

  /** Bytes that were read so far. */
  get readBytes(): number {
    return this.#readBytes;
  }

  has(name: string): boolean {
    return this.#buckets.has(name);
  }

  /** The entries of a bucket in the order of the file; none if the bucket does not exist. */
  entries(name: string): Iterable<BoltEntry> {
    const bucket = this.#buckets.get(name);
    if (bucket === undefined) return [];
    if (bucket.length < headBytes) throw new WireError(`"${name}" is not a bucket`);
    const root = u64At(bucket, 0);
    return root === 0 ? leafEntries(bucket.subarray(headBytes)) : this.#tree(root);
  }

  *#tree(root: number): Generator<BoltEntry> {
    for (const page of this.#leaves(root, 0)) yield* leafEntries(page);
  }

  *#leaves(id: number, depth: number): Generator<Buffer> {
    if (depth > depthMax) throw new WireError('a tree that is too high');
    const page = this.#page(id);
    if (page.readUInt16LE(pageAt.kind) !== pageKind.branch) return yield page;
    const elementsEnd = elementsEndOf(page);
    for (let at = headBytes; at < elementsEnd; at += headBytes) {
      yield* this.#leaves(u64At(page, at + 8), depth + 1);
    }
  }

  /** Reads a page, with its further pages. Most pages have none, and take one read. */
  #page(id: number): Buffer {
    const position = id * this.#pageBytes;
    const first = this.#read(position, this.#pageBytes);
    if (u64At(first, 0) !== id) throw new WireError(`page ${id} has another id`);
    const length = (first.readUInt32LE(pageAt.overflow) + 1) * this.#pageBytes;
    if (length === first.length) return first;
    if (length > pageBytesMax) throw new WireError(`page ${id} has ${length} bytes`);
    this.#readBytes -= first.length;
    return this.#read(position, length);
  }

  #read(position: number, length: number): Buffer {
    if (position + length > this.#fileBytes) throw new WireError('a page behind the end');
    this.#readBytes += length;
    if (this.#readBytes > this.#fileBytes) throw new WireError('pages that are used twice');
    const bytes = Buffer.allocUnsafe(length);
    if (readSync(this.#file, bytes, 0, length, position) < length) {
      throw new WireError('the file has become shorter');
    }
    return bytes;
  }
}

function* leafEntries(page: Buffer): Generator<BoltEntry> {
  if (page.length < headBytes || page.readUInt16LE(pageAt.kind) !== pageKind.leaf) {
    throw new WireError('a page of the wrong kind');
  }
  const elementsEnd = elementsEndOf(page);
  let end = elementsEnd;
  for (let at = headBytes; at < elementsEnd; at += headBytes) {
    const keyAt = at + page.readUInt32LE(at + 4);
    const valueAt = keyAt + page.readUInt32LE(at + 8);
    if (keyAt < end) throw new WireError('entries that overlap');
    end = valueAt + page.readUInt32LE(at + 12);
    if (end > page.length) throw new WireError('an entry outside its page');
    yield { key: page.subarray(keyAt, valueAt), value: page.subarray(valueAt, end) };
  }
}

/** The offset in a branch or a leaf at which its elements end. */
function elementsEndOf(page: Buffer): number {
  const end = (1 + page.readUInt16LE(pageAt.count)) * headBytes;
  if (end > page.length) throw new WireError('more entries than fit into their page');
  return end;
}

/** Reads an unsigned 64-bit number. Rounding above 2^53 does no harm: such a page id lies beyond
 * the end of every file. */
function u64At(bytes: Buffer, at: number): number {
  return Number(bytes.readBigUInt64LE(at));
}
