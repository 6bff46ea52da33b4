/**
 * The port to the store: an ordered map from bytes to bytes on this server's disk. The state
 * machine keeps its data there as rows, so that its memory does not grow with the data. Servers use
 * LMDB. The simulator and the unit tests use an engine in memory.
 *
 * Reads are synchronous. A key is a string with one character per byte (U+0000 to U+00FF). It is
 * never empty, and may have any length. Keys are ordered as such strings are. A read may name any
 * other string too.
 */

import { QuorateError } from './errors.js';

/** The keys from `from` to `end`, without `end`; null: to the last key. */
export interface RowSpan {
  readonly from: string;
  readonly end: string | null;
}

/** Receives a row. It may read, but not write. Returns false to stop. */
export type TakeRow = (key: string, value: Uint8Array) => boolean;

/** `borrowed`: the receiver neither keeps a value nor reads the store. That saves a copy of each
 * value, and the work of the garbage collector for it. */
export type ValueUse = 'kept' | 'borrowed';

/** The parameters of a scan. `use` is `kept` by default. */
export type Scan = [
  span: RowSpan,
  direction: 'ascending' | 'descending',
  take: TakeRow,
  use?: ValueUse | undefined,
];

/** Reads rows. Values must never be changed. Each method may throw `StoreDamageError`. */
export interface RowReader {
  /** The value of a row; null: it does not exist. */
  get(key: string): Uint8Array | null;
  /** Passes the rows of a span to `take` in the order of their keys, until it returns false. */
  scan(...scan: Scan): void;
}

/** The rows at one moment. While it is open, the store cannot reuse the space of changed rows.
 * So a server ends a view that endangers its disk, and reads then throw `ViewEndedError`. */
export interface StoreView extends RowReader {
  /** Closes the view. Further calls have no effect. */
  release(): void;
}

/** A change of a row. A value of null deletes it. */
export type RowChange = readonly [key: string, value: Uint8Array | null];

/** Changes of rows by ascending key, each key once. They may be iterated more than once. */
export type RowChanges = Iterable<RowChange>;

/** Why a write failed. `code` is the system's, such as ENOSPC or EIO, or DAMAGED. */
export interface StoreError {
  readonly code: string;
  /** One line. */
  readonly message: string;
}

/** The side of a store that the state machine uses. */
export interface ReadableStore extends RowReader {
  view(): StoreView;
}

/** An open store. */
export interface Store extends ReadableStore {
  /** The space in its files that holds no current row, bytes. Open views make it grow. */
  readonly spareBytes: number;
  /**
   * Writes a batch, completely or not at all. One at a time. Readers may see it before `done`, and
   * do see it afterwards. After `done` without an error it survives a power cut. After an error
   * for lack of space nothing has changed, and the batch may be written again.
   */
  write(changes: RowChanges, done: (error: StoreError | null) => void): void;
  /** Closes the store, after the write in progress. It releases all views. */
  close(done: () => void): void;
}

/** A read has outlived its member, which has stopped or installs a snapshot. */
export class StoreClosedError extends QuorateError {
  constructor() {
    super('STOPPING', 'this server has closed its store: ask again, or ask another one');
  }
}

/** A view was ended before its reader had finished, because the disk needed its space. */
export class ViewEndedError extends Error {
  override readonly name = 'ViewEndedError';
}

/** A row differs from what was written. The server must not use its store any more. Only the store
 * may throw it: whoever catches it relies on the repair that the store has begun. */
export class StoreDamageError extends Error {
  override readonly name = 'StoreDamageError';
}
