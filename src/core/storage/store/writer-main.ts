/**
 * The program of the writer's thread. Writes to the store block this thread instead of a thread of
 * libuv's pool, which the write-ahead log needs.
 */

import { parentPort, workerData } from 'node:worker_threads';
import { freeBuffer, loadAddon } from './lmdb-file.ts';
import { storeError } from './store-error.ts';
import { StoreWriter } from './store-writer.ts';
import { buffersOf, type WriterRequest, type WriterSetup, writerState } from './writer-messages.ts';

const { addon, directory, state } = workerData as WriterSetup;
let writer: StoreWriter | undefined;

parentPort?.on('message', (request: WriterRequest) => {
  const { idle, busy } = writerState;
  if (Atomics.compareExchange(state, 0, idle, busy) !== idle) return;
  try {
    loadAddon(addon);
    writer ??= new StoreWriter(directory);
    const result: unknown = Reflect.apply(writer[request.method], writer, request.parameters);
    parentPort?.postMessage({ result });
  } catch (error) {
    parentPort?.postMessage({ error: storeError(error) });
  } finally {
    buffersOf(request).forEach(freeBuffer);
    Atomics.store(state, 0, idle);
    Atomics.notify(state, 0);
  }
});
