/**
 * A read-only Map that applies the items of a watch with initial values. Invariant: the map has the
 * keys as of one revision, because each item is applied synchronously.
 */

import { QuorateError } from '../../../core/base/errors.ts';
import { decodeUtf8 } from '../../../core/base/text/utf8.ts';
import type { LiveMap, Watch, WatchedRevision } from '../types/key-shapes.ts';

/** Creates a live map from a watch with initial values. Resolves when the map has these values. */
export async function liveMapOf(watch: Watch): Promise<LiveMap> {
  const { value: first } = await watch.next();
  if (first === undefined) throw closed();
  return new WatchedMap(watch, first);
}

class WatchedMap extends Map<string, Uint8Array> implements LiveMap {
  readonly #watch: Watch;
  readonly #failed = new AbortController();
  #revision = 0;
  #isEnded = false;
  /** Wakes the calls that wait for the next change of the map, or for its end. */
  readonly #waiting: (() => void)[] = [];

  constructor(watch: Watch, first: WatchedRevision) {
    super();
    this.#watch = watch;
    this.#apply(first);
    void this.#follow();
  }

  get revision(): number {
    return this.#revision;
  }

  get signal(): AbortSignal {
    return this.#failed.signal;
  }

  async reached(revision: number): Promise<void> {
    if (!(await this.#reaches(revision))) throw closed();
  }

  async *changes(): AsyncGenerator<this, void, undefined> {
    let next = 0;
    while ((await this.#reaches(next)) && !this.#isEnded) {
      next = this.#revision + 1;
      yield this;
    }
    this.signal.throwIfAborted();
  }

  close(): void {
    this.#watch.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#watch.return();
  }

  override set(): never {
    throw readOnly();
  }

  override delete(): never {
    throw readOnly();
  }

  override clear(): never {
    throw readOnly();
  }

  /** Waits until the map has reached a revision. @returns false if the map was closed before. */
  async #reaches(revision: number): Promise<boolean> {
    while (this.#revision < revision) {
      this.signal.throwIfAborted();
      if (this.#isEnded) return false;
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
    return true;
  }

  async #follow(): Promise<void> {
    try {
      for await (const item of this.#watch) this.#apply(item);
    } catch (error) {
      this.#failed.abort(error);
    }
    this.#isEnded = true;
    this.#wake();
  }

  #apply({ revision, events }: WatchedRevision): void {
    for (const { type, key, value } of events) {
      const name = decodeUtf8(key, 0, key.length);
      // Keys that are not UTF-8 are left out. Decoded with replacement characters, two keys could
      // get the same name.
      if (name === null) continue;
      if (type === 'put') super.set(name, value);
      else super.delete(name);
    }
    this.#revision = revision;
    this.#wake();
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}

function closed(): QuorateError {
  return new QuorateError('STOPPING', 'the live map or its client was closed');
}

function readOnly(): TypeError {
  return new TypeError('a live map is read-only: write with client.put and client.delete');
}
