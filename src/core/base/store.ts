/**
 * The interface to the store: an ordered map from bytes to bytes on this server's disk. The state
 * machine keeps its data there as rows (key-value pairs), so that its memory does not grow with the
 * data. Servers use LMDB. The simulator and the unit tests use an engine in memory.
 *
 * Reads are synchronous. A key is a string with one character per byte (U+0000 to U+00FF). It is
 * never empty, and may have any length. Keys are ordered as such strings are. Reads also accept
 * strings that are not valid keys.
 */

import { QuorateError } from './errors.ts';

/** The keys from `from` to `end`, without `end`; null: to the last key. */
export interface RowSpan {
  readonly from: string;
  readonly end: string | null;
}

/** Receives each row of a scan, and returns false to stop the scan. It may read the store, but must
 * not write it. */
export type TakeRow = (key: string, value: Uint8Array) => boolean;

/** How a scan's callback uses the values. A `borrowed` value is valid only until the callback
 * returns or reads the store. That saves a copy of each value, and its garbage collection. */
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

/** A read-only snapshot of the store's rows. While a view is open, the store cannot reuse the space
 * of changed rows. So a server ends a view that could fill its disk, and reads of that view then
 * throw `ViewEndedError`. */
export interface StoreView extends RowReader {
  /** Closes the view. Further calls have no effect. */
  release(): void;
}

/** A change of a row. A value of null deletes it. */
export type RowChange = readonly [key: string, value: Uint8Array | null];

/** Changes of rows, by ascending key, with each key at most once. The store may iterate over them
 * more than once. */
export type RowChanges = Iterable<RowChange>;

/** Why a write failed. `code` is the system's, such as ENOSPC or EIO, or DAMAGED. */
export interface StoreError {
  readonly code: string;
  /** What failed and why, in one line. */
  readonly message: string;
}

/** The read-only part of a store's interface, which the state machine uses. */
export interface ReadableStore extends RowReader {
  view(): StoreView;
}

/** The space that a store has taken from the disk, and can write to when the disk is full. */
export interface StoreRoom {
  /** The space that the current rows take, bytes. */
  readonly usedBytes: number;
  /** The space that the store can fill without more of the disk, bytes. */
  readonly freeBytes: number;
  /** Takes disk space or gives some back, to bring `freeBytes` as near to `bytes` as possible.
   * After an error, the store keeps the part that it has got. */
  resize(bytes: number, done: (error: StoreError | null) => void): void;
}

/** An open store. */
export interface Store extends ReadableStore {
  /** The space in the store's files that holds no current row, bytes. This space grows while views
   * are open. */
  readonly spareBytes: number;
  readonly room: StoreRoom;
  /**
   * Writes all changes atomically. Only one write may be in progress. Readers may see the changes
   * before `done`, and always see them afterwards. After `done` without an error, they survive a
   * power cut. After an error for lack of space nothing has changed, and the write may be repeated.
   */
  write(changes: RowChanges, done: (error: StoreError | null) => void): void;
  /** Closes the store, after the write in progress. It releases all views. */
  close(done: () => void): void;
}

/** A read came after the store was closed, because the server is stopping or is installing a
 * snapshot. */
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
 * may throw this error, because the code that catches it assumes that the store has already started
 * the repair. */
export class StoreDamageError extends Error {
  override readonly name = 'StoreDamageError';
}
