/**
 * What the main thread and the writer's thread say to each other. Each request has one response.
 */

import type { StoreError } from '../../base/store.js';
import type { Tally } from './record-totals.js';

/** What the thread is started with. */
export interface WriterSetup {
  readonly addon: string;
  readonly directory: string;
  /** One shared number: a `writerState`. */
  readonly state: Int32Array;
}

/** The addon hangs for ever if its thread is ended inside a transaction. So a process that exits
 * waits until the thread is idle, and then forbids it to go on. */
export const writerState = { idle: 0, busy: 1, exiting: 2 } as const;

/** The methods of `StoreWriter`. */
export type WriterRequest =
  | { readonly kind: 'open' | 'copySlice' | 'switchToCopy' | 'close' }
  | { readonly kind: 'write'; readonly chunks: ArrayBuffer[]; readonly tallyTo: string }
  | { readonly kind: 'removeReplaced'; readonly path: string };

/** What each request returns. */
export interface WriterResults {
  /** The path of the current file. */
  readonly open: string;
  readonly switchToCopy: string;
  readonly write: Tally;
  /** Whether the copy is complete. */
  readonly copySlice: boolean;
  readonly removeReplaced: undefined;
  readonly close: undefined;
}

/** The result of a request, or why it failed. */
export type WriterResponse = { readonly result: unknown } | { readonly error: StoreError };
