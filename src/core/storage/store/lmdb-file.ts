/**
 * One file of LMDB: transactions and cursors over raw keys and values, without any checks. This is
 * the only module that knows the addon's interface, as of the package lmdb 3.5.9. The package's own
 * JavaScript is not used (docs/adr/0013).
 *
 * Keys are strings with one character per byte. The addon passes keys and values through two
 * buffers for each thread, so a result must be taken before the next call.
 */

import { closeSync, openSync, writeSync } from 'node:fs';
import { createRequire } from 'node:module';
import { constants } from 'node:os';
import { pageBytes } from '../../base/encoding/packed-pages.ts';
import type { StoreDamageError } from '../../base/store.ts';
import { damageIn } from './lmdb-pages.ts';
import { toThrow } from './store-error.ts';

/** Most read transactions that may be open at once. All views that are opened between the same two
 * writes share one transaction. */
const readersMax = 4094;

/** Size of the lock file: 64 bytes for each reader, and a header. */
export const lockFileBytes = 65 * pageBytes;

/** Identifies the error for a failed page write. With this error, LMDB also prints a text without a
 * line end to standard error (mdb.c). */
const failedPageWrite = 'Attempting to write page';

/** Flags of LMDB (lmdb.h). */
const flag = { noDirectory: 0x4000, noSync: 0x1_0000, readOnly: 0x2_0000, noLock: 0x40_0000 };

/** Flags of the addon's cursors (cursor.cpp), and its instructions (writer.cpp). */
const position = { withValue: 0x100, reverse: 0x400, exclusive: 0x1_0000 };
const instruction = { put: 15, append: 0x2_000f, remove: 13, failed: 0x400_0000 };

/** LMDB's error codes that do not indicate damage, with the system error that each is reported as.
 * All other codes of LMDB are treated as damage. */
const lmdbErrors = new Map([
  [-30_795, 'EIO'],
  [-30_792, 'ENOMEM'],
  [-30_790, 'EMFILE'],
  [-30_788, 'ENOMEM'],
]);
const notFound = -30_798;

/** A native object of the addon. The addon's functions refer to such an object by its memory
 * address. */
interface Native {
  readonly address: number;
}

interface Environment extends Native {
  open(options: object, flags: number, addonFlags: number): void;
  close(): void;
  sync(): void;
  beginTxn(flags: number): void;
  commitTxn(): void;
  abortTxn(): void;
  getWriteTxnId(): number;
  info(): { lastPageNumber: number; lastTxnId: number };
  stat(): { treeBranchPageCount: number; treeLeafPageCount: number; overflowPages: number };
}

interface Addon {
  readonly Env: new () => Environment;
  readonly Txn: new (environment: Environment, flags: number) => Native & { abort(): void };
  readonly Dbi: new (
    ...parameters: [Environment, number, null, number]
  ) => Native & { dbi: number };
  readonly Cursor: new (tree: Native, transaction: number) => Native & { close(): void };
  readonly globalBuffer: Buffer;
  position(...parameters: [number, number, number, number, number]): number;
  iterate(cursor: number): number;
  getByBinary(tree: number, keyBytes: number, unused: 0, transaction: number): number;
  write(environment: number, instruction: number): void;
  getBufferAddress(bytes: Uint8Array): number;
  getEnvsPointer(): number;
  detachBuffer(buffer: ArrayBuffer): void;
  lmdbError(code: number): never;
}

let addon: Addon;
/** The buffer into which the addon copies each value that is read. It is a Uint8Array, because
 * `slice` of a Buffer would not make a copy. */
let valueBytes: Uint8Array;
/** The buffer through which keys pass to and from the addon. It is this large because a damaged
 * page may claim a key of 65,535 bytes, and the addon copies a key without checking its length. */
const keyBytes = Buffer.from(new ArrayBuffer(0x1_0040));
const keyWords = new Uint32Array(keyBytes.buffer);
const keyDoubles = new Float64Array(keyBytes.buffer);
/** Where the addon leaves the key of a cursor in `keyBytes`. */
const foundKeyOffset = 32;

/** Loads the addon into this thread, once. */
export function loadAddon(path: string): void {
  if (addon !== undefined) return;
  const module = { exports: {} as Addon };
  // `require` shares the addon with its other users in this thread. Loading it a second time with
  // `dlopen` would move its buffer. The single executable has no other users, and needs `dlopen`
  // because `require` rejects the name of its unpacked file.
  if (path.endsWith('.node')) module.exports = createRequire(path)(path);
  else process.dlopen(module, path);
  addon = module.exports;
  // This call is needed for its side effect: it initializes the addon's state for this thread.
  addon.getEnvsPointer();
  const { buffer, byteOffset, length } = addon.globalBuffer;
  valueBytes = new Uint8Array(buffer, byteOffset, length);
}

/** Frees the memory of a buffer now, without waiting for the garbage collector. */
export function freeBuffer(buffer: ArrayBuffer): void {
  addon.detachBuffer(buffer);
}

/** How to open a file. */
export interface FileOptions {
  /** How the file is used. `unlocked` reads without LMDB's lock file, so nobody may write the file
   * meanwhile. */
  readonly mode: 'write' | 'read' | 'unlocked';
  /** Address space to reserve. LMDB takes more when the file outgrows it. */
  readonly mapBytes: number;
  /** A symbolic link through which to open the file. LMDB then keeps its lock file beside the link
   * (store-files.ts). */
  readonly link?: string | undefined;
}

/** An open file. The threads of one process may open the same file, and then share its map. */
export class LmdbFile implements Disposable {
  readonly path: string;
  /** The symbolic link through which the file was opened; undefined: it was opened by `path`. */
  readonly link: string | undefined;
  readonly #environment = new addon.Env();
  readonly #tree: InstanceType<Addon['Dbi']>;

  constructor(path: string, { mode, mapBytes, link }: FileOptions) {
    // Node checks no permission for an addon. This call fails if `node --permission` has none.
    if (process.permission) closeSync(openSync(path, mode === 'write' ? 'r+' : 'r'));
    this.path = path;
    this.link = link;
    const flags = { write: 0, read: flag.readOnly, unlocked: flag.readOnly | flag.noLock }[mode];
    const options = {
      path: link ?? path,
      keyBytes,
      mapSize: mapBytes,
      pageSize: pageBytes,
      maxReaders: readersMax,
      permissionsMode: 0o600,
    };
    this.call(() => this.#environment.open(options, flags | flag.noDirectory, 0));
    const transaction = this.call(() => new addon.Txn(this.#environment, flag.readOnly));
    const binaryKeys = 3;
    this.#tree = new addon.Dbi(this.#environment, 0, null, binaryKeys);
    transaction.abort();
  }

  /** Bytes of the file, and of its pages that hold the newest data. */
  sizes(): { fileBytes: number; usedBytes: number } {
    const { treeBranchPageCount, treeLeafPageCount, overflowPages } = this.#environment.stat();
    return {
      fileBytes: (this.#environment.info().lastPageNumber + 1) * pageBytes,
      usedBytes: (treeBranchPageCount + treeLeafPageCount + overflowPages) * pageBytes,
    };
  }

  /** The number of the last committed transaction. */
  get lastTransaction(): number {
    return this.#environment.info().lastTxnId;
  }

  /** Begins a read transaction on the newest data. Close all its cursors before calling `end`. */
  beginRead(): { cursor(): RawCursor; end(): void } {
    const transaction = this.call(() => new addon.Txn(this.#environment, flag.readOnly));
    return {
      cursor: () => new RawCursor(this, this.#tree, transaction.address),
      end: () => transaction.abort(),
    };
  }

  /** Begins a read transaction with one cursor. Both end when `closing` is disposed. */
  readUntil(closing: DisposableStack): RawCursor {
    const transaction = closing.adopt(this.beginRead(), (own) => own.end());
    return closing.adopt(transaction.cursor(), (own) => own.close());
  }

  /** Runs `change` in a write transaction, and commits it unless it throws. */
  transact(durability: 'sync' | 'no-sync', change: (transaction: RawWriter) => void): void {
    const environment = this.#environment;
    const writeWith = (code: number, key: string, value: Uint8Array | null): void => {
      encodeInstruction(code, this.#tree.dbi, key, value);
      this.call(() => addon.write(environment.address, addon.getBufferAddress(keyBytes)));
      if ((keyWords[0] ?? 0) & instruction.failed) throw this.damage('a record cannot be found');
    };
    environment.beginTxn(durability === 'sync' ? 0 : flag.noSync);
    let cursor: RawCursor | undefined;
    try {
      cursor = new RawCursor(this, this.#tree, 0);
      change({
        number: environment.getWriteTxnId(),
        cursor,
        put: (key, value) => writeWith(instruction.put, key, value),
        append: (key, value) => writeWith(instruction.append, key, value),
        remove: (key) => writeWith(instruction.remove, key, null),
      });
    } catch (error) {
      cursor?.close();
      environment.abortTxn();
      throw error;
    }
    cursor.close();
    this.call(() => environment.commitTxn());
  }

  /** Syncs the file to the disk. */
  sync(): void {
    this.call(() => this.#environment.sync());
  }

  close(): void {
    this.#environment.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /** The error for damage in this file. */
  damage(reason: string): StoreDamageError {
    return damageIn(this.path, reason);
  }

  /** Calls the addon. Its errors become `StoreDamageError`, or get a `code` such as ENOSPC. */
  call<T>(action: () => T): T {
    try {
      return action();
    } catch (error) {
      const { code, message } = error as { code?: unknown; message: string };
      if (typeof code !== 'number') throw error;
      if (code < 0 && !lmdbErrors.has(code)) throw this.damage(message);
      if (message.includes(failedPageWrite)) endLineOnStandardError();
      const name = lmdbErrors.get(code) ?? systemErrorName(code);
      throw toThrow({ code: name, message: `${this.path}: ${message}` });
    }
  }
}

/** A write transaction. Its cursor sees its changes. */
export interface RawWriter {
  readonly number: number;
  readonly cursor: RawCursor;
  put(key: string, value: Uint8Array): void;
  /** Adds a key that sorts after all existing keys. Unlike `put`, this fills each page completely
   * (MDB_APPEND). */
  append(key: string, value: Uint8Array): void;
  /** Removes a key, which must exist. */
  remove(key: string): void;
}

/** A cursor of LMDB. Each move returns the key at the new position, or null past the first or last
 * key. */
export class RawCursor {
  readonly file: LmdbFile;
  readonly #native: InstanceType<Addon['Cursor']>;
  readonly #address: number;
  readonly #tree: number;
  readonly #transaction: number;

  /** @param transaction the address of a read transaction; 0: use the current write transaction */
  constructor(file: LmdbFile, tree: Native, transaction: number) {
    this.file = file;
    this.#native = file.call(() => new addon.Cursor(tree, transaction));
    this.#address = this.#native.address;
    this.#tree = tree.address;
    this.#transaction = transaction;
  }

  /** The addon's shared buffer. After a move, it holds the current key's value from byte 0 on. */
  get buffer(): Uint8Array {
    return valueBytes;
  }

  /** The length of the value at the cursor, bytes. It exceeds the length of `buffer` only if the
   * file is damaged. */
  get valueLength(): number {
    return keyWords[0] ?? 0;
  }

  /** Moves to the first key from `key` on. */
  seek(key: string): string | null {
    return this.#position(key, position.withValue);
  }

  /** Moves to the last key below `key`. */
  seekBelow(key: string): string | null {
    return this.#position(key, position.withValue | position.reverse | position.exclusive);
  }

  /** Returns the last key below `key`, without reading its value. `step` must not follow this
   * call. */
  keyBelow(key: string): string | null {
    return this.#position(key, position.reverse | position.exclusive);
  }

  /** Moves to the next higher key after `seek`, and to the next lower key after `seekBelow`. */
  step(): string | null {
    return this.#found(addon.iterate(this.#address));
  }

  /** Whether a search from the root finds a key. The cursor does not move. */
  has(key: string): boolean {
    return addon.getByBinary(this.#tree, writeKey(key, 0), 0, this.#transaction) >= 0;
  }

  /** Returns a value as a view of `buffer`, without moving; null: the key does not exist. */
  get(key: string): Uint8Array | null {
    const length = addon.getByBinary(this.#tree, writeKey(key, 0), 0, this.#transaction);
    if (length === notFound) return null;
    if (length < 0) this.file.call(() => addon.lmdbError(length));
    return valueBytes.subarray(0, length);
  }

  close(): void {
    this.#native.close();
  }

  #position(key: string, flags: number): string | null {
    return this.#found(addon.position(this.#address, flags, 0, writeKey(key, 0), 0));
  }

  #found(length: number): string | null {
    if (length < 0) this.file.call(() => addon.lmdbError(length));
    if (length === 0) return null;
    return keyBytes.toString('latin1', foundKeyOffset, foundKeyOffset + length);
  }
}

/** Copies a key to `keyBytes`, and returns its length. A loop is faster than `Buffer.write` for
 * short keys. */
function writeKey(key: string, offset: number): number {
  if (key.length > 64) return keyBytes.write(key, offset, 'latin1');
  for (let i = 0; i < key.length; i++) keyBytes[offset + i] = key.charCodeAt(i);
  return key.length;
}

/** Writes an instruction for the addon's `write` into `keyBytes`. Layout: three 32-bit words (code,
 * tree, length of the key), the key, and then, aligned to 8 bytes, the address of the value, with
 * the value's length in the word before the address. */
function encodeInstruction(
  code: number,
  tree: number,
  key: string,
  value: Uint8Array | null,
): void {
  const keyOffset = 12;
  keyWords[0] = code;
  keyWords[1] = tree;
  keyWords[2] = writeKey(key, keyOffset);
  if (value === null) return;
  const slot = (keyOffset + key.length + 16) >> 3;
  keyWords[2 * slot - 1] = value.length;
  keyDoubles[slot] = addon.getBufferAddress(value);
}

function systemErrorName(code: number): string {
  return Object.entries(constants.errno).find(([, number]) => number === code)?.[0] ?? 'EIO';
}

/** Ends the line that LMDB has left unfinished on standard error. Otherwise the next log line,
 * which says that the disk is full, would not be valid JSON. */
function endLineOnStandardError(): void {
  try {
    writeSync(2, '\n');
  } catch {
    // If standard error cannot be written, LMDB has printed nothing either.
  }
}
