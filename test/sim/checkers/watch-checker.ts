/**
 * Checks the events of one watch against every change in the model. Each item must be the next
 * revision that concerns the watch, complete, or a progress report that skips none. For a watch
 * from "now" the exact start is unknown until the first item: only a lower bound is checked.
 */

import { isDeepStrictEqual } from 'node:util';
import type { KeyEvent, WatchedRevision } from '../../../src/service/client/types/key-shapes.ts';
import type { WatchRequest } from '../../../src/service/proto/client/client-messages.ts';
import { type KeyModel, type ModelChange, modelPair } from '../../support/state/key-model.ts';
import { textOf } from '../models/machine-model.ts';
import { demand } from './violation.ts';

/** The request of a watch; `revision` 0: from now on. */
export type Watched = Omit<WatchRequest, 'credit'>;

/** Checks the events of one watch. */
export class WatchChecker {
  readonly #store: KeyModel;
  readonly #request: Watched;
  readonly #from: string;
  readonly #end: string | null;
  /** The lowest revision that may be delivered next. */
  #next: number;
  /** Whether all revisions from there on must be delivered. */
  #isPlaced: boolean;
  /** All changes before this place in the model's list are done. */
  #at = 0;

  /** @param known a revision that the store certainly had when the watch began. */
  constructor(store: KeyModel, request: Watched, known: number) {
    this.#store = store;
    this.#request = request;
    this.#from = textOf(request.key);
    this.#end = request.end && textOf(request.end);
    this.#isPlaced = request.revision > 0;
    this.#next = this.#isPlaced ? request.revision : known + 1;
  }

  /** The next revision that the watch must deliver; null: none. */
  get owed(): number | null {
    return this.#isPlaced ? (this.#first()?.revision ?? null) : null;
  }

  reported({ revision, events }: WatchedRevision): void {
    const say = (what: string) => () =>
      `a watch of ${this.#name()} was notified of ${revision}${what}`;
    // Progress may be reported repeatedly without a new revision.
    const least = events.length === 0 ? this.#next - 1 : this.#next;
    demand(revision >= least, say(`, it had come to ${this.#next}`));
    demand(revision <= this.#store.revision, say(', which is not committed'));
    if (!this.#isPlaced && events.length > 0) this.#next = revision;
    const first = this.#first();
    const next = first?.revision ?? Number.POSITIVE_INFINITY;
    if (events.length === 0) demand(!this.#isPlaced || next > revision, say(` without ${next}`));
    else {
      demand(next === revision, say(`, the next is ${next}`));
      const changes = this.#changesOf(revision);
      const isWhole =
        changes.length === events.length &&
        changes.every(isSame(events, this.#request, this.#store));
      demand(isWhole, say(` as ${events.map(({ type, key }) => `${type} ${textOf(key)}`)}`));
    }
    this.#isPlaced = true;
    this.#next = revision + 1;
  }

  /** Checks the end of the watch by a compaction. */
  compacted(expected: number | undefined): void {
    const { compacted } = this.#store;
    const isSo = expected !== undefined && expected <= compacted && this.#next < expected;
    demand(isSo, () => `a watch at ${this.#next} was called compacted below ${expected}`);
  }

  #first(): ModelChange | undefined {
    const { changes } = this.#store;
    for (; this.#at < changes.length; this.#at++) {
      const change = changes[this.#at] as ModelChange;
      if (change.revision >= this.#next && this.#concerns(change)) return change;
    }
    return undefined;
  }

  #changesOf(revision: number): readonly ModelChange[] {
    const { changes } = this.#store;
    const found: ModelChange[] = [];
    // If a transaction changes a key twice, both events have the value before the transaction.
    const before = new Map<string, ModelChange['before']>();
    let at = this.#at;
    while (changes[at - 1]?.revision === revision) at -= 1;
    for (; changes[at]?.revision === revision; at++) {
      const change = changes[at] as ModelChange;
      if (!before.has(change.key)) before.set(change.key, change.before);
      if (this.#concerns(change)) found.push({ ...change, before: before.get(change.key) ?? null });
    }
    return found;
  }

  #concerns({ key, now }: ModelChange): boolean {
    const { only } = this.#request;
    if (only !== null && (only === 'put') !== (now !== null)) return false;
    if (this.#end === null) return key === this.#from;
    return key >= this.#from && (this.#end === '' || key < this.#end);
  }

  #name(): string {
    return JSON.stringify([this.#from, this.#end, this.#request.only]);
  }
}

/** Whether the change at a place is the event delivered there. */
function isSame(events: readonly KeyEvent[], { previous }: Watched, { compacted }: KeyModel) {
  return ({ revision, key, now, before }: ModelChange, at: number): boolean => {
    const { type, previous: reported, ...pair } = events[at] as KeyEvent;
    if (type !== (now === null ? 'delete' : 'put') || textOf(pair.key) !== key) return false;
    if (now !== null && !isDeepStrictEqual(modelPair(pair), now)) return false;
    // The previous value may be missing after a compaction.
    if (reported === undefined) return !previous || before === null || revision <= compacted;
    return previous && before !== null && textOf(reported.value) === before.value;
  };
}
