/**
 * A store in memory for the tests that let each read fail in turn.
 */

import { StoreDamageError, type StoreView } from '../../../src/core/base/store.ts';
import { MemoryStore } from '../../sim/env/memory-store.ts';

/** A store that finds damage after some reads. */
export class FailingStore extends MemoryStore {
  readsLeft: number;
  isOpen = true;

  constructor(reads: number) {
    super();
    this.readsLeft = reads;
  }

  override get(key: string): Uint8Array | null {
    return this.#read(() => super.get(key));
  }

  override scan(...scan: Parameters<MemoryStore['scan']>): void {
    this.#read(() => super.scan(...scan));
  }

  override view(): StoreView {
    const view = super.view();
    return {
      get: (key) => this.#read(() => view.get(key)),
      scan: (...scan) => this.#read(() => view.scan(...scan)),
      release: () => view.release(),
    };
  }

  override close(done: () => void): void {
    this.isOpen = false;
    super.close(done);
  }

  #read<T>(read: () => T): T {
    if (this.readsLeft-- <= 0) throw new StoreDamageError('a page is unreadable');
    return read();
  }
}
