/**
 * What the main thread and the writer's thread say to each other. Each request has one response.
 */

import type { StoreError } from '../../base/store.js';
import type { StoreWriter } from './store-writer.js';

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

/** A call of a method of `StoreWriter`. The first one opens the store. */
export interface WriterRequest {
  readonly method: keyof StoreWriter;
  readonly parameters: readonly unknown[];
}

/** The buffers that move to the thread with a request: the chunks of a batch. */
export function buffersOf({ method, parameters }: WriterRequest): ArrayBuffer[] {
  return method === 'write' ? (parameters[0] as ArrayBuffer[]) : [];
}

/** The result of a request, or why it failed. */
export type WriterResponse = { readonly result: unknown } | { readonly error: StoreError };
