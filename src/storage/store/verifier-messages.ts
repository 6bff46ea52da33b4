/**
 * What a process and its verifier say to each other. Each request has one response.
 */

import type { StoreError } from '../../base/store.js';
import type { Tally } from './record-totals.js';

/** Asks to check about `bytesMax` of a file. Nobody may write it until the response. */
export interface SliceRequest {
  readonly addon: string;
  readonly path: string;
  readonly bytesMax: number;
  /** Check the records after this key. null: go on with the check of the pages. */
  readonly after: string | null;
}

/** An intact slice. */
export interface Slice {
  readonly bytes: number;
  readonly isLast: boolean;
  /** For records: their tally, the key of the last one, and the totals of the file. */
  readonly records?: { readonly tally: Tally; readonly last: string; readonly totals: Tally };
}

/** A slice, or why it could not be checked. */
export type SliceResponse = Slice | { readonly error: StoreError };
