/**
 * A watch that begins with the current values. It reads the keys at one revision and watches from
 * the next. If that history is gone, after a compaction or a restore, it reads the keys again and
 * reports the difference. To find the difference it compares mod revisions, which are never reused,
 * even after a restore.
 *
 * Invariant: a program that applies the events of each item has the keys as of its revision.
 */

import { hasCode, QuorateError } from '../../../core/base/errors.ts';
import { byteText } from '../../../core/base/text/byte-text.ts';
import type { KeyValue } from '../../model/data.ts';
import { untilClosed } from '../readers/reader.ts';
import type { WatchPlan } from '../readers/watch.ts';
import { FirstAbort } from '../support/abort.ts';
import type { CallOptions } from '../types/calls.ts';
import type { KeyEvent, Watch, WatchedRevision } from '../types/key-shapes.ts';
import type { Caller } from './caller.ts';

/** The keys of a watch, and how to get them. */
export interface WatchedKeys {
  readonly caller: Caller;
  /** The plain watch of the same keys. Its revision is not used. */
  readonly plan: WatchPlan;
  /**
   * Time limit and signal of the first read of the keys, which may fail. Null: the first read is
   * repeated until a server answers.
   */
  readonly first: CallOptions | null;
  /** Reads the store's current revision, and the watched keys as of that revision. */
  read(limits: CallOptions): Promise<{ revision: number; pairs: AsyncIterable<KeyValue> }>;
}

interface State {
  readonly revision: number;
  readonly pairs: readonly KeyValue[];
}

type Result = IteratorResult<WatchedRevision, undefined>;

const nothing = new Uint8Array(0);

/**
 * A watch that yields the current values as one item, and then every change. It sends its first
 * request at the first call of `next`.
 */
export class InitialWatch implements Watch {
  readonly #keys: WatchedKeys;
  readonly #closing = new AbortController();
  /**
   * The keys that the program was told about, by `byteText`. Their values are kept only if events
   * need the previous value.
   */
  readonly #known = new Map<string, KeyValue>();
  readonly #items: AsyncGenerator<WatchedRevision, undefined, undefined>;

  constructor(keys: WatchedKeys) {
    this.#keys = keys;
    this.#items = untilClosed(this, this.#all());
  }

  /** Whether the watch or its client was closed. */
  get isEnded(): boolean {
    return this.#closing.signal.aborted || this.#keys.caller.core.isEnded;
  }

  next(): Promise<Result> {
    return this.#items.next();
  }

  return(): Promise<Result> {
    // A generator returns only after its pending `next` has settled. The abort makes `next` settle.
    this.#closing.abort();
    return this.#items.return(undefined);
  }

  close(): void {
    void this.return();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  async *#all(): AsyncGenerator<WatchedRevision, void, undefined> {
    const { plan, first } = this.#keys;
    const either = new FirstAbort([this.#closing.signal, plan.signal]);
    const { signal } = either;
    try {
      for (let limits = first; ; limits = null) {
        try {
          yield* this.#from(await this.#read(limits, signal), signal);
          return;
        } catch (error) {
          if (!hasCode(error, 'COMPACTED')) throw error;
        }
      }
    } finally {
      either.stop();
    }
  }

  async #read(limits: CallOptions | null, signal: AbortSignal): Promise<State> {
    for (;;) {
      try {
        const found = await this.#keys.read({ ...limits, signal });
        return { revision: found.revision, pairs: await Array.fromAsync(found.pairs) };
      } catch (error) {
        const isClosed = limits !== null || signal.aborted || this.isEnded;
        if (isClosed || !(error instanceof QuorateError) || error.retry === 'never') throw error;
        await this.#keys.caller.core.refusals.pause(this, 'the read for a watch', error, signal);
      }
    }
  }

  async *#from(state: State, signal: AbortSignal): AsyncGenerator<WatchedRevision> {
    const { revision } = state;
    const { caller, plan } = this.#keys;
    caller.begin();
    // The watch starts before the program gets the values. Otherwise the history could be compacted
    // while the program works on them.
    const changes = caller.core.watches.start({ ...plan, revision: revision + 1, signal });
    try {
      yield this.#noted({ revision, events: this.#difference(state) });
      for await (const item of changes) yield this.#noted(item);
    } finally {
      changes.close();
    }
  }

  /** The events that turn the keys that the program was told about into the keys of this state. */
  #difference({ revision, pairs }: State): readonly KeyEvent[] {
    const gone = new Map(this.#known);
    const before = (previous: KeyValue | undefined) =>
      previous && this.#keys.plan.request.previous ? { previous } : {};
    const events: KeyEvent[] = [];
    for (const pair of pairs) {
      const name = byteText(pair.key);
      const old = gone.get(name);
      gone.delete(name);
      if (old?.modRevision !== pair.modRevision)
        events.push({ type: 'put', ...pair, ...before(old) });
    }
    const deleted = {
      value: nothing,
      createRevision: 0,
      modRevision: revision,
      version: 0,
      lease: 0,
    };
    for (const old of gone.values()) {
      events.push({ type: 'delete', key: old.key, ...deleted, ...before(old) });
    }
    return events;
  }

  #noted(item: WatchedRevision): WatchedRevision {
    for (const { type, previous: _, ...pair } of item.events) {
      const name = byteText(pair.key);
      if (type === 'delete') this.#known.delete(name);
      else {
        // Key and value are copied, because the program may change the arrays that it gets.
        const value = this.#keys.plan.request.previous ? new Uint8Array(pair.value) : nothing;
        this.#known.set(name, { ...pair, key: new Uint8Array(pair.key), value });
      }
    }
    return item;
  }
}
