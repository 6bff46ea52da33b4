/**
 * The messages between the main thread and the thread that writes the store. Each request has one
 * response.
 */

import type { StoreError } from '../../base/store.ts';
import type { StoreWriter } from './store-writer.ts';

/** What the thread is started with. */
export interface WriterSetup {
  readonly addon: string;
  readonly directory: string;
  /** Memory that both threads share. Its only element is a value of `writerState`. */
  readonly state: Int32Array;
}

/** The states of the writer's thread. LMDB's addon hangs for ever if its thread is ended inside a
 * transaction. So a process that exits waits until the thread is idle, and then forbids it to go
 * on. */
export const writerState = { idle: 0, busy: 1, exiting: 2 } as const;

/** A call of a method of `StoreWriter`. The first request opens the store. */
export interface WriterRequest {
  readonly method: keyof StoreWriter;
  readonly parameters: readonly unknown[];
}

/** The buffers that are transferred to the writer's thread with a request, instead of being copied:
 * the chunks of a write. */
export function buffersOf({ method, parameters }: WriterRequest): ArrayBuffer[] {
  return method === 'write' ? (parameters[0] as ArrayBuffer[]) : [];
}

/** The result of a request, or why it failed. */
export type WriterResponse = { readonly result: unknown } | { readonly error: StoreError };
