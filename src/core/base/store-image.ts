/**
 * The interface to a store's file, which a server sends to another in place of its rows. Only LMDB
 * has such a file; the engine of the simulator has none.
 */

import type { StoreError } from './store.ts';

/** The store's file at one moment. Like a view, it keeps the store from reusing space. */
export interface StoreImage {
  /** The length of the file without its reserve of zeros, bytes. */
  readonly bytes: number;
  /** Reads whole pages, and packs them (encoding/packed-pages.ts). @throws StoreDamageError */
  read(offset: number, length: number): Uint8Array;
  /** Verifies all pages and rows. The error DAMAGED means damage; any other, that it is unknown. */
  verify(done: (error: StoreError | null) => void): void;
  /** Closes the image. Further calls have no effect. */
  release(): void;
}

/** A store that keeps its rows in one file. */
export interface StoreInFile {
  /** The layout of the file, in one line. Stores with the same format can use each other's
   * files. */
  readonly format: string;
  /** The longest file that this process can use, bytes. */
  readonly fileBytesMax: number;
  /** The file as readers see it now; null: it cannot be opened. @throws StoreDamageError */
  image(): StoreImage | null;
}
