/**
 * The calls that make files durable. Use these instead of Node's own and its option `flush`: under
 * `node --permission`, Node refuses those for every file, and has no flag that allows them. A
 * thread outside of the permission model then makes the calls, for descriptors that the restricted
 * thread was allowed to open.
 *
 * Invariant: that thread gets only numbers of descriptors. It opens, reads and writes nothing.
 */

import * as fs from 'node:fs';
import { MessageChannel, receiveMessageOnPort, type Worker } from 'node:worker_threads';
import { startUnrestrictedThread } from '../store/start-helper.ts';

type Call = 'fsync' | 'fdatasync';

/** The fields of a system error, which a copy of the error itself would lose; null: success. */
type Failure = { readonly message: string; readonly code: string } | null;

/** How long the thread may take to start, milliseconds. A caller that blocks would not learn of a
 * failed start otherwise. */
const startMillisMax = 60_000;

/** The thread's program. A request without an id is from a caller that blocks, and is not queued
 * behind the work in libuv's pool. */
const program = `
  const fs = require('node:fs');
  const { parentPort, workerData: { answers, answered } } = require('node:worker_threads');
  const failureOf = (error) => error && { ...error, message: error.message };
  const wake = (failure) => {
    answers.postMessage(failure);
    Atomics.store(answered, 0, 1);
    Atomics.notify(answered, 0);
  };
  parentPort.on('message', ({ id, call, descriptor }) => {
    if (id !== undefined) {
      const sync = call === 'fsync' ? fs.fsync : fs.fdatasync;
      return sync(descriptor, (error) => parentPort.postMessage([id, failureOf(error)]));
    }
    try {
      fs.fsyncSync(descriptor);
      wake(null);
    } catch (error) {
      wake(failureOf(error));
    }
  });
  wake(null);`;

let thread: SyncThread | undefined;

/** Syncs an open file or directory in the background. */
export function sync(call: Call, descriptor: number, done: fs.NoParamCallback): void {
  if (process.permission === undefined) {
    return call === 'fsync' ? fs.fsync(descriptor, done) : fs.fdatasync(descriptor, done);
  }
  thread ??= new SyncThread();
  thread.sync(call, descriptor, done);
}

/** Syncs an open file or directory, and blocks meanwhile. */
export function syncNow(descriptor: number): void {
  if (process.permission === undefined) return fs.fsyncSync(descriptor);
  thread ??= new SyncThread();
  thread.syncNow(descriptor);
}

/** Writes a file and syncs it, but not its directory. By default, only its owner can read a new
 * file. */
export function writeSynced(path: string, text: string, { flag = 'w', mode = 0o600 } = {}): void {
  using closing = new DisposableStack();
  const descriptor = closing.adopt(fs.openSync(path, flag, mode), fs.closeSync);
  fs.writeFileSync(descriptor, text);
  syncNow(descriptor);
}

class SyncThread {
  readonly #worker: Worker;
  /** Carries the answers for which the caller blocks. `#answered` is 1 while one is there. */
  readonly #answers = new MessageChannel();
  readonly #answered = new Int32Array(new SharedArrayBuffer(4));
  readonly #waiting = new Map<number, fs.NoParamCallback>();
  #lastId = 0;

  constructor() {
    const answers = this.#answers.port2;
    const workerData = { answers, answered: this.#answered };
    this.#worker = startUnrestrictedThread(program, { workerData, transferList: [answers] });
    this.#worker.on('message', ([id, failure]: [number, Failure]) => this.#ended(id, failure));
    this.#worker.unref();
    this.#awaitAnswer(startMillisMax);
  }

  sync(call: Call, descriptor: number, done: fs.NoParamCallback): void {
    const id = ++this.#lastId;
    this.#waiting.set(id, done);
    this.#worker.ref();
    this.#worker.postMessage({ id, call, descriptor });
  }

  syncNow(descriptor: number): void {
    this.#worker.postMessage({ descriptor });
    this.#awaitAnswer(Number.POSITIVE_INFINITY);
  }

  #ended(id: number, failure: Failure): void {
    const done = this.#waiting.get(id);
    this.#waiting.delete(id);
    if (this.#waiting.size === 0) this.#worker.unref();
    done?.(errorOf(failure));
  }

  #awaitAnswer(millisMax: number): void {
    // The wake-up for an earlier answer may come late, so only the flag shows an answer.
    while (Atomics.exchange(this.#answered, 0, 0) === 0) {
      if (Atomics.wait(this.#answered, 0, 0, millisMax) !== 'timed-out') continue;
      throw new Error('the thread that syncs files has not started');
    }
    const error = errorOf(receiveMessageOnPort(this.#answers.port1)?.message);
    if (error !== null) throw error;
  }
}

function errorOf(failure: Failure): Error | null {
  return failure === null ? null : Object.assign(new Error(failure.message), failure);
}
