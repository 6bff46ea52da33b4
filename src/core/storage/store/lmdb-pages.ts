/**
 * Walks over the pages of LMDB's file, and checks the two header pages, the headers of all other
 * pages, and the list of free pages. LMDB trusts them when it writes, and then crashes or
 * overwrites rows. A visitor checks the keys and values on the way (record-check.ts). The layout
 * follows mdb.c in lmdb 3.5.9, on a little-endian system of 64 bits.
 */

import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { type Gap, pageBytes } from '../../base/encoding/packed-pages.ts';
import { StoreDamageError } from '../../base/store.ts';

/** The version of LMDB's file format (MDB_DATA_VERSION). */
export const fileVersion = 2;

/** Offsets in any page (MDB_page), in a header page (MDB_meta), and in a tree's entry there
 * (MDB_db). */
const inPage = { number: 0, transaction: 8, kind: 18, lower: 20, upper: 22, pages: 20, body: 24 };
const inHeader = {
  magic: 24,
  version: 28,
  freeTree: 48,
  rowTree: 96,
  lastPage: 144,
  transaction: 152,
};
const inTree = {
  pageBytes: 0,
  flags: 4,
  depth: 6,
  branches: 8,
  leaves: 16,
  overflow: 24,
  root: 40,
};

const pageKind = { branch: 1, leaf: 2, overflow: 4, header: 8 };
const magic = 0xbeef_c0de;
const integerKeys = 8;
const nodeHeaderBytes = 8;
/** A node with this flag holds a reference of 24 bytes to its value (MDB_ovpage). */
const hasOverflow = 1;
const overflowReferenceBytes = 24;

/** Where a page was found: nowhere so far, in a tree, or in the list of free pages. */
const owners = { none: 0, tree: 1, free: 2 };

/** Gets the keys and values of the tree of rows in their order. A key is the bytes of `page` from
 * `from` to `end`. No bytes may be kept. */
export interface RowVisitor {
  /** Gets a key of an inner page, between the leaves that it separates.
   * @returns whether it is in order */
  separator(page: Buffer, from: number, end: number): boolean;
  /** Gets a key of a leaf. @returns what is wrong, or null */
  entry(page: Buffer, from: number, end: number, value: Uint8Array): string | null;
  /** Gets the file's last transaction, after all keys. @returns what is wrong, or null */
  end(transaction: number): string | null;
}

/** The error for damage in a file. */
export function damageIn(path: string, reason: string): StoreDamageError {
  return new StoreDamageError(`${path}: damaged (${reason})`);
}

function numberAt(bytes: Buffer, offset: number): number {
  return bytes.readUInt32LE(offset) + bytes.readInt32LE(offset + 4) * 2 ** 32;
}

/** Returns the newer of the two header pages. @throws StoreDamageError */
export function readHeader(path: string): Buffer {
  using closing = new DisposableStack();
  const descriptor = closing.adopt(openSync(path, 'r'), closeSync);
  return newerHeader(path, descriptor, readPages(descriptor, 0, 2));
}

/** Makes the two header pages of a file as it was after this transaction. The file's other header
 * page may be being written, so both describe that transaction. @throws StoreDamageError */
export function headersAt(path: string, descriptor: number, transaction: number): Buffer {
  const own = readPages(descriptor, transaction % 2, 1);
  if (numberAt(own, inHeader.transaction) !== transaction) {
    throw damageIn(path, 'the header is wrong');
  }
  const older = Buffer.from(own);
  older.writeBigUInt64LE(BigInt((transaction + 1) % 2), inPage.number);
  older.writeBigUInt64LE(BigInt(transaction - 1), inHeader.transaction);
  return Buffer.concat(transaction % 2 === 0 ? [own, older] : [older, own]);
}

function newerHeader(path: string, descriptor: number, headers: Buffer): Buffer {
  const [first, second] = [headers.subarray(0, pageBytes), headers.subarray(pageBytes)];
  const lead = numberAt(first, inHeader.transaction) - numberAt(second, inHeader.transaction);
  const newer = lead > 0 ? first : second;
  // LMDB writes the two header pages alternately, even transactions to the first page. If a
  // transaction number were damaged, LMDB would silently go back by one transaction.
  const isInTurn = Math.abs(lead) === 1 && numberAt(first, inHeader.transaction) % 2 === 0;
  // The last page may lie beyond the end of the file, because pages that a transaction allocated
  // and freed again are never written. Such pages are few, so a far larger number is damage.
  const pagesMax = 2 * (fstatSync(descriptor).size / pageBytes) + 2 ** 17;
  const lastPage = numberAt(newer, inHeader.lastPage);
  const isInRange = lastPage > 1 && lastPage < pagesMax;
  if (isHeader(first) && isHeader(second) && isInTurn && isInRange) return newer;
  throw damageIn(path, 'the header is wrong');
}

function isHeader(page: Buffer): boolean {
  return (
    page.readUInt16LE(inPage.kind) === pageKind.header &&
    page.readUInt32LE(inHeader.magic) === magic &&
    page.readUInt16LE(inHeader.version) === fileVersion &&
    page.readUInt32LE(inHeader.freeTree + inTree.pageBytes) === pageBytes &&
    (page.readUInt16LE(inHeader.freeTree + inTree.flags) & 0xff) === integerKeys &&
    page.readUInt16LE(inHeader.rowTree + inTree.flags) === 0
  );
}

/** Reads whole pages. Any part beyond the end of the file reads as zeros. */
function readPages(descriptor: number, first: number, count: number): Buffer {
  const bytes = Buffer.alloc(count * pageBytes);
  readSync(descriptor, bytes, 0, bytes.length, first * pageBytes);
  return bytes;
}

/** The unused bytes of page `number`, which begins at `at`: the space before its nodes, or else the
 * zeros at its end. Damage is passed on as it is, or changes only what is damaged anyway. */
export function gapInPage(bytes: Buffer, at: number, number: number): Gap {
  const kind = bytes.readUInt16LE(at + inPage.kind);
  const hasNodes = kind === pageKind.branch || kind === pageKind.leaf;
  // The later pages of a long value have no header, and might look like any kind.
  if (hasNodes && numberAt(bytes, at + inPage.number) === number) {
    const from = inPage.body + bytes.readUInt16LE(at + inPage.lower);
    const end = inPage.body + bytes.readUInt16LE(at + inPage.upper);
    if (from <= end && end <= pageBytes) return [from, end];
  }
  let from = pageBytes;
  while (from > 0 && bytes.readInt32LE(at + from - 4) === 0) from -= 4;
  return [from, pageBytes];
}

/**
 * Checks all pages of a file. The generator yields after each page, so that the caller can pause.
 * @param headers those of `headersAt`, if the file is written while that transaction stays open
 * @throws StoreDamageError
 */
export function checkPages(path: string, visitor?: RowVisitor, headers?: Buffer): Generator<void> {
  return checking(path, (check) => check.run(visitor), headers);
}

/** Reads the number of a file's pages, and which of them are free. @throws StoreDamageError */
export function readFreePages(
  path: string,
  descriptor: number,
  headers: Buffer,
): { pages: number; isFree: (page: number) => boolean } {
  const found = new PageCheck(path, descriptor, headers).findFree();
  return { pages: found.length, isFree: (page) => found[page] === owners.free };
}

/** Checks the header, and that the file is not cut short: reading a mapped page beyond its end
 * kills the process with SIGBUS. Call it before LMDB opens the file. @throws StoreDamageError */
export function checkBeforeOpening(path: string): void {
  for (const _ of checking(path, (check) => check.runOnEnd()));
}

function* checking(
  path: string,
  run: (check: PageCheck) => Generator<void>,
  headers?: Buffer,
): Generator<void> {
  using closing = new DisposableStack();
  const descriptor = closing.adopt(openSync(path, 'r'), closeSync);
  yield* run(new PageCheck(path, descriptor, headers ?? readPages(descriptor, 0, 2)));
}

class PageCheck {
  readonly #path: string;
  readonly #descriptor: number;
  readonly #header: Buffer;
  readonly #filePages: number;
  /** For each page number, one of `owners`. */
  readonly #owners: Uint8Array;
  /** The number of pages counted so far in the B-tree that is being visited. */
  #pages = 0;
  /** The page that is being visited at each height of the tree; 0 is for the page of a value. */
  readonly #buffers: Buffer[] = [];
  #visitor: RowVisitor | undefined;

  constructor(path: string, descriptor: number, headers: Buffer) {
    const header = newerHeader(path, descriptor, headers);
    this.#path = path;
    this.#descriptor = descriptor;
    this.#header = header;
    this.#filePages = Math.floor(fstatSync(descriptor).size / pageBytes);
    this.#owners = new Uint8Array(numberAt(header, inHeader.lastPage) + 1);
  }

  *run(visitor: RowVisitor | undefined): Generator<void> {
    this.#visitor = visitor;
    yield* this.#visitTree(inHeader.rowTree);
    this.#expectNo(visitor?.end(numberAt(this.#header, inHeader.transaction)));
    this.#visitor = undefined;
    yield* this.#visitTree(inHeader.freeTree);
  }

  /** Checks the list of free pages. @returns the owner of each page, as far as that list shows */
  findFree(): Uint8Array {
    for (const _ of this.#visitTree(inHeader.freeTree));
    return this.#owners;
  }

  /** Checks that no page in use lies beyond the end of the file. An intact file may lack its last
   * pages if they are free. The large tree of rows is read only if the free list does not account
   * for all missing pages. */
  *runOnEnd(): Generator<void> {
    const missing = this.#owners.subarray(this.#filePages);
    if (missing.length > 0) yield* this.#visitTree(inHeader.freeTree);
    if (missing.includes(owners.none)) yield* this.#visitTree(inHeader.rowTree);
  }

  *#visitTree(tree: number): Generator<void> {
    const field = (offset: number): number => numberAt(this.#header, tree + offset);
    const depth = this.#header.readUInt16LE(tree + inTree.depth);
    const root = field(inTree.root);
    this.#pages = 0;
    if (root !== -1 || depth > 0) yield* this.#visit(root, depth, tree === inHeader.freeTree);
    const pages = field(inTree.branches) + field(inTree.leaves) + field(inTree.overflow);
    this.#expect(this.#pages === pages, 0);
  }

  *#visit(number: number, depth: number, isFreeTree: boolean): Generator<void> {
    const page = this.#read(number, 1, depth > 1 ? pageKind.branch : pageKind.leaf, depth);
    const [lower, upper] = [page.readUInt16LE(inPage.lower), page.readUInt16LE(inPage.upper)];
    this.#expect(lower > 0 && lower % 2 === 0 && lower <= upper && upper < pageBytes, number);
    // The nodes fill the page from `upper` to its end.
    let free = pageBytes - inPage.body;
    for (let pointer = inPage.body; pointer < inPage.body + lower; pointer += 2) {
      const node = inPage.body + page.readUInt16LE(pointer);
      this.#expect(node >= inPage.body + upper && node + nodeHeaderBytes <= pageBytes, number);
      const keyEnd = node + nodeHeaderBytes + page.readUInt16LE(node + 6);
      this.#expect(keyEnd <= pageBytes, number);
      // LMDB ignores the first key of an inner page.
      if (depth > 1 && pointer > inPage.body) {
        this.#expect(
          this.#visitor?.separator(page, node + nodeHeaderBytes, keyEnd) ?? true,
          number,
        );
      }
      if (depth > 1) yield* this.#visit(page.readUIntLE(node, 6), depth - 1, isFreeTree);
      const end = depth > 1 ? keyEnd : this.#visitValue(page, node, keyEnd, isFreeTree);
      free -= end - node + (end % 2);
    }
    this.#expect(free === upper, number);
    yield;
  }

  /** Checks the value of a leaf node, including its overflow pages. Returns the offset in the page
   * at which the node ends. */
  #visitValue(page: Buffer, node: number, keyEnd: number, isFreeTree: boolean): number {
    const number = numberAt(page, inPage.number);
    const [length, flags] = [page.readUInt32LE(node), page.readUInt16LE(node + 4)];
    const end = keyEnd + (flags === hasOverflow ? overflowReferenceBytes : length);
    this.#expect(flags <= hasOverflow && end <= pageBytes, number);
    let [holder, at] = [page, keyEnd];
    if (flags === hasOverflow) {
      const [first, count] = [numberAt(page, keyEnd), numberAt(page, keyEnd + 16)];
      this.#expect(this.#isCommitted(numberAt(page, keyEnd + 8)), number);
      this.#expect(inPage.body + length <= count * pageBytes, number);
      const head = this.#read(first, count, pageKind.overflow, 0);
      this.#expect(head.readUInt32LE(inPage.pages) === count, first);
      const isWanted = count > 1 && (isFreeTree || this.#visitor !== undefined);
      [holder, at] = [isWanted ? readPages(this.#descriptor, first, count) : head, inPage.body];
    }
    if (this.#visitor !== undefined) {
      const value = new Uint8Array(holder.buffer, holder.byteOffset + at, length);
      this.#expectNo(this.#visitor.entry(page, node + nodeHeaderBytes, keyEnd, value));
    }
    if (isFreeTree) {
      const isKeyed = keyEnd === node + nodeHeaderBytes + 8;
      const transaction = isKeyed ? numberAt(page, node + nodeHeaderBytes) : 0;
      this.#expect(transaction > 0 && this.#isCommitted(transaction), number);
      this.#visitFreePages(holder.subarray(at, at + length), number);
    }
    return end;
  }

  /** Checks one list of free pages. The list is a count, then page numbers. A negative number is
   * the length of a run that begins at the next number, and 0 is an empty slot. */
  #visitFreePages(list: Buffer, number: number): void {
    const count = list.length >= 8 ? numberAt(list, 0) : -1;
    this.#expect(count >= 0 && 8 * (count + 1) <= list.length, number);
    let run = 1;
    for (let i = 1; i <= count; i++) {
      const entry = numberAt(list, 8 * i);
      if (entry > 0) this.#claim(entry, run, owners.free);
      run = entry < 0 ? -entry : 1;
    }
  }

  /** Checks `count` consecutive pages of a tree, records them as used, and returns the first page.
   * The next read at the same height of the tree overwrites it. */
  #read(number: number, count: number, kind: number, height: number): Buffer {
    this.#claim(number, count, owners.tree);
    if (number + count > this.#filePages) throw damageIn(this.#path, 'the file is cut short');
    this.#pages += count;
    this.#buffers[height] ??= Buffer.alloc(pageBytes);
    const page = this.#buffers[height];
    readSync(this.#descriptor, page, 0, pageBytes, number * pageBytes);
    this.#expect(numberAt(page, inPage.number) === number, number);
    this.#expect(page.readUInt16LE(inPage.kind) === kind, number);
    this.#expect(this.#isCommitted(numberAt(page, inPage.transaction)), number);
    return page;
  }

  /** Records the owner of some pages, and fails if a page already has an owner. Only a page that is
   * listed as free twice is accepted, because LMDB tolerates that. */
  #claim(first: number, count: number, owner: number): void {
    this.#expect(first > 1 && count > 0 && first + count <= this.#owners.length, first);
    for (let number = first; number < first + count; number++) {
      const before = this.#owners[number];
      this.#expect(before === owners.none || (before === owner && owner === owners.free), number);
      this.#owners[number] = owner;
    }
  }

  #isCommitted(transaction: number): boolean {
    return transaction >= 0 && transaction <= numberAt(this.#header, inHeader.transaction);
  }

  #expectNo(problem: string | null | undefined): void {
    if (typeof problem === 'string') throw damageIn(this.#path, problem);
  }

  #expect(isRight: boolean, page: number): void {
    if (!isRight) throw damageIn(this.#path, `the structure is wrong at page ${page}`);
  }
}
