/**
 * The program of the writer's thread. It waits for the disk there, and not in libuv's pool, which
 * the write-ahead log needs.
 */

import { parentPort, workerData } from 'node:worker_threads';
import { freeBuffer, loadAddon } from './lmdb-file.js';
import { storeError } from './store-error.js';
import { StoreWriter } from './store-writer.js';
import { type WriterRequest, type WriterSetup, writerState } from './writer-messages.js';

const { addon, directory, state } = workerData as WriterSetup;
let writer: StoreWriter;

parentPort?.on('message', (request: WriterRequest) => {
  const { idle, busy } = writerState;
  if (Atomics.compareExchange(state, 0, idle, busy) !== idle) return;
  try {
    parentPort?.postMessage({ result: serve(request) });
  } catch (error) {
    parentPort?.postMessage({ error: storeError(error) });
  } finally {
    if (request.kind === 'write') request.chunks.forEach(freeBuffer);
    Atomics.store(state, 0, idle);
    Atomics.notify(state, 0);
  }
});

function serve(request: WriterRequest): unknown {
  switch (request.kind) {
    case 'open':
      loadAddon(addon);
      writer = new StoreWriter(directory);
      return writer.path;
    case 'write':
      return writer.write(request.chunks, request.tallyTo);
    case 'switchToCopy':
      writer.switchToCopy();
      return writer.path;
    case 'removeReplaced':
      return writer.removeReplaced(request.path);
    default:
      return writer[request.kind]();
  }
}
