/**
 * The writer's thread, as the main thread sees it. It keeps the process alive only while it works.
 */

import type { Worker } from 'node:worker_threads';
import { writerSource } from './helper-sources.ts';
import { startThread } from './start-helper.ts';
import { toThrow } from './store-error.ts';
import type { StoreWriter } from './store-writer.ts';
import {
  buffersOf,
  type WriterResponse,
  type WriterSetup,
  writerState,
} from './writer-messages.ts';

/** A process that exits waits this long for a disk that hangs, milliseconds. */
const exitTimeoutMillis = 30_000;

/** The shared `writerState` of each running writer thread, which the exit handler waits on. */
const running = new Set<Int32Array>();

function stopAllWriters(): void {
  const { idle, busy, exiting } = writerState;
  for (const state of running) {
    while (Atomics.compareExchange(state, 0, idle, exiting) === busy) {
      if (Atomics.wait(state, 0, busy, exitTimeoutMillis) === 'timed-out') break;
    }
  }
}

/** Starts the thread that writes the store, and forwards calls to it. Only one call may be in
 * progress at a time. */
export class WriterThread {
  readonly #worker: Worker;
  #respond: (response: WriterResponse) => void = () => undefined;
  #end: WriterResponse | null = null;

  constructor(addon: string, directory: string) {
    const state = new Int32Array(new SharedArrayBuffer(4));
    this.#worker = startThread(writerSource(), {
      workerData: { addon, directory, state } satisfies WriterSetup,
      // The thread's objects live for microseconds, so a small young generation is enough. By
      // default V8 would use up to 48 MiB.
      resourceLimits: { maxYoungGenerationSizeMb: 3 },
    });
    if (running.add(state).size === 1) process.on('exit', stopAllWriters);
    const end = (reason: string): void => {
      const message = `${directory}: the store's writer has ended (${reason})`;
      this.#end ??= { error: { code: 'EIO', message } };
      this.#respond(this.#end);
    };
    this.#worker.on('message', (response: WriterResponse) => this.#respond(response));
    this.#worker.on('error', (error: Error) => end(error.message));
    this.#worker.on('exit', (code) => {
      running.delete(state);
      if (running.size === 0) process.off('exit', stopAllWriters);
      end(`code ${code}`);
    });
  }

  /** Calls the writer. Rejects with `StoreDamageError`, or with an error that has a `code`. */
  async call<Method extends keyof StoreWriter>(
    method: Method,
    ...parameters: Parameters<StoreWriter[Method]>
  ): Promise<ReturnType<StoreWriter[Method]>> {
    const request = { method, parameters };
    this.#worker.ref();
    const response = await new Promise<WriterResponse>((resolve) => {
      this.#respond = resolve;
      if (this.#end !== null) resolve(this.#end);
      else this.#worker.postMessage(request, buffersOf(request));
    });
    this.#worker.unref();
    if ('error' in response) throw toThrow(response.error);
    return response.result as ReturnType<StoreWriter[Method]>;
  }

  /** Ends the thread, which must be idle. */
  async stop(): Promise<void> {
    this.#worker.ref();
    await this.#worker.terminate();
  }
}
