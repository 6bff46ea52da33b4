/**
 * Checks the parts of LMDB's file that reading the rows does not verify: the two header pages, the
 * headers of all other pages, and the list of free pages. LMDB trusts them when it writes, and then
 * crashes or overwrites rows. The layout follows mdb.c in lmdb 3.5.9, on a little-endian system of
 * 64 bits.
 */

import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { StoreDamageError } from '../../base/store.js';

/** The size of a page of LMDB, bytes. It is fixed instead of taken from the system, so that a file
 * can move between systems. */
export const pageBytes = 4096;

/** Offsets in any page (MDB_page), in a header page (MDB_meta), and in a tree's entry there
 * (MDB_db). */
const inPage = { number: 0, transaction: 8, kind: 18, lower: 20, upper: 22, pages: 20, body: 24 };
const inHeader = { magic: 24, freeTree: 48, rowTree: 96, lastPage: 144, transaction: 152 };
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

/** The value in `PageCheck.#owners` for a page that was found neither in a tree nor in the list of
 * free pages so far. */
const unowned = 0;

/** The error for damage in a file. */
export function damageIn(path: string, reason: string): StoreDamageError {
  return new StoreDamageError(`${path}: damaged (${reason})`);
}

function numberAt(bytes: Buffer, offset: number): number {
  return bytes.readUInt32LE(offset) + bytes.readInt32LE(offset + 4) * 2 ** 32;
}

/** Returns the newer of the two header pages. @throws StoreDamageError */
export function readHeader(path: string): Buffer {
  const descriptor = openSync(path, 'r');
  try {
    const first = readPages(descriptor, 0, 1);
    const second = readPages(descriptor, 1, 1);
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
  } finally {
    closeSync(descriptor);
  }
}

function isHeader(page: Buffer): boolean {
  return (
    page.readUInt16LE(inPage.kind) === pageKind.header &&
    page.readUInt32LE(inHeader.magic) === magic &&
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

/** Checks all pages of a file that nobody writes. The generator yields after each page, so that the
 * caller can pause. @throws StoreDamageError */
export function checkPages(path: string): Generator<void> {
  return checking(path, (check) => check.run());
}

/** Checks the header, and that the file is not cut short: reading a mapped page beyond its end
 * kills the process with SIGBUS. Call it before LMDB opens the file. @throws StoreDamageError */
export function checkBeforeOpening(path: string): void {
  for (const _ of checking(path, (check) => check.runOnEnd()));
}

function* checking(path: string, run: (check: PageCheck) => Generator<void>): Generator<void> {
  const header = readHeader(path);
  const descriptor = openSync(path, 'r');
  try {
    yield* run(new PageCheck(path, descriptor, header));
  } finally {
    closeSync(descriptor);
  }
}

class PageCheck {
  readonly #path: string;
  readonly #descriptor: number;
  readonly #header: Buffer;
  readonly #filePages: number;
  /** For each page number, where the page was found: nowhere yet (0), in a tree (1), or in the list
   * of free pages (2). */
  readonly #owners: Uint8Array;
  /** The number of pages counted so far in the B-tree that is being visited. */
  #pages = 0;

  constructor(path: string, descriptor: number, header: Buffer) {
    this.#path = path;
    this.#descriptor = descriptor;
    this.#header = header;
    this.#filePages = Math.floor(fstatSync(descriptor).size / pageBytes);
    this.#owners = new Uint8Array(numberAt(header, inHeader.lastPage) + 1);
  }

  *run(): Generator<void> {
    yield* this.#visitTree(inHeader.rowTree);
    yield* this.#visitTree(inHeader.freeTree);
  }

  /** Checks that no page in use lies beyond the end of the file. An intact file may lack its last
   * pages if they are free. The large tree of rows is read only if the free list does not account
   * for all missing pages. */
  *runOnEnd(): Generator<void> {
    const missing = this.#owners.subarray(this.#filePages);
    if (missing.length > 0) yield* this.#visitTree(inHeader.freeTree);
    if (missing.includes(unowned)) yield* this.#visitTree(inHeader.rowTree);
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
    const page = this.#read(number, 1, depth > 1 ? pageKind.branch : pageKind.leaf);
    const [lower, upper] = [page.readUInt16LE(inPage.lower), page.readUInt16LE(inPage.upper)];
    this.#expect(lower > 0 && lower % 2 === 0 && lower <= upper && upper < pageBytes, number);
    // The nodes fill the page from `upper` to its end.
    let free = pageBytes - inPage.body;
    for (let pointer = inPage.body; pointer < inPage.body + lower; pointer += 2) {
      const node = inPage.body + page.readUInt16LE(pointer);
      this.#expect(node >= inPage.body + upper && node + nodeHeaderBytes <= pageBytes, number);
      const keyEnd = node + nodeHeaderBytes + page.readUInt16LE(node + 6);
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
    let value = page.subarray(keyEnd, end);
    if (flags === hasOverflow) {
      const [first, count] = [numberAt(value, 0), numberAt(value, 16)];
      this.#expect(this.#isCommitted(numberAt(value, 8)), number);
      this.#expect(inPage.body + length <= count * pageBytes, number);
      const head = this.#read(first, count, pageKind.overflow);
      this.#expect(head.readUInt32LE(inPage.pages) === count, first);
      if (isFreeTree) value = readPages(this.#descriptor, first, count).subarray(inPage.body);
    }
    if (isFreeTree) {
      const isKeyed = keyEnd === node + nodeHeaderBytes + 8;
      const transaction = isKeyed ? numberAt(page, node + nodeHeaderBytes) : 0;
      this.#expect(transaction > 0 && this.#isCommitted(transaction), number);
      this.#visitFreePages(value.subarray(0, length), number);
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
      if (entry > 0) this.#claim(entry, run, 'free');
      run = entry < 0 ? -entry : 1;
    }
  }

  /** Checks `count` consecutive pages of a tree, records them as used, and returns the first
   * page. */
  #read(number: number, count: number, kind: number): Buffer {
    this.#claim(number, count, 'tree');
    if (number + count > this.#filePages) throw damageIn(this.#path, 'the file is cut short');
    this.#pages += count;
    const page = readPages(this.#descriptor, number, 1);
    this.#expect(numberAt(page, inPage.number) === number, number);
    this.#expect(page.readUInt16LE(inPage.kind) === kind, number);
    this.#expect(this.#isCommitted(numberAt(page, inPage.transaction)), number);
    return page;
  }

  /** Records the owner of some pages, and fails if a page already has an owner. Only a page that is
   * listed as free twice is accepted, because LMDB tolerates that. */
  #claim(first: number, count: number, owner: 'tree' | 'free'): void {
    const [tree, free] = [1, 2];
    this.#expect(first > 1 && count > 0 && first + count <= this.#owners.length, first);
    for (let number = first; number < first + count; number++) {
      const before = this.#owners[number];
      this.#expect(before === unowned || (before === free && owner === 'free'), number);
      this.#owners[number] = owner === 'tree' ? tree : free;
    }
  }

  #isCommitted(transaction: number): boolean {
    return transaction >= 0 && transaction <= numberAt(this.#header, inHeader.transaction);
  }

  #expect(isRight: boolean, page: number): void {
    if (!isRight) throw damageIn(this.#path, `the structure is wrong at page ${page}`);
  }
}
