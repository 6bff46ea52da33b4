/**
 * Runs bcrypt in a worker thread, one hash at a time. A hash takes a tenth of a second on purpose,
 * and would delay heartbeats in the main thread. The thread exists only while it is needed.
 */

import type { Worker } from 'node:worker_threads';
import { startThread } from '../../../core/storage/store/start-helper.ts';
import { bcryptSource } from './bcrypt-source.ts';

/** The default cost factor of bcrypt, the same as in etcd. */
export const bcryptCostDefault = 10;

/** A thread without work ends after this time, milliseconds. */
const idleMillis = 10_000;

const serve = `
  const { parentPort } = require('node:worker_threads');
  parentPort.on('message', ([password, salt]) => {
    parentPort.postMessage(module.exports.hashSync(password, salt));
  });`;

/** Computes one bcrypt hash at a time, in a worker thread that it starts when needed. */
export class BcryptThread {
  #worker: Worker | null = null;
  #idle: NodeJS.Timeout | undefined;
  #answer: (result: string | Error) => void = () => undefined;

  /**
   * Hashes a password. Do not call this again before `answer` was called.
   * @param salt an earlier hash, to use its salt and cost; or the cost for a new salt
   */
  hash(password: string, salt: string | number, answer: (result: string | Error) => void): void {
    clearTimeout(this.#idle);
    this.#answer = answer;
    this.#worker ??= this.#start();
    this.#worker.ref();
    this.#worker.postMessage([password, salt]);
  }

  #start(): Worker {
    const worker = startThread(bcryptSource() + serve);
    worker.on('message', (hash: string) => {
      worker.unref();
      this.#idle = setTimeout(() => {
        this.#worker = null;
        void worker.terminate();
      }, idleMillis).unref();
      this.#answer(hash);
    });
    worker.on('error', (error: Error) => {
      this.#worker = null;
      this.#answer(error);
    });
    return worker;
  }
}
