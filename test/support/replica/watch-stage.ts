/**
 * Watches of a server without the server: a machine, its changes as a plain list, and clients that
 * note what they are told.
 */

import * as assert from 'uvu/assert';
import type { ErrorInfo } from '../../../src/core/base/errors.ts';
import type { KeyValue } from '../../../src/service/model/data.ts';
import {
  type WatchRequest,
  type WatchRow,
  watchedBytes,
} from '../../../src/service/proto/client/client-messages.ts';
import type { ClientWatches, WatchListener } from '../../../src/service/serving/api.ts';
import { ReadHolds } from '../../../src/service/serving/reads/read-holds.ts';
import { KeyWatches } from '../../../src/service/serving/watches/key-watches.ts';
import type { WriteOp } from '../../../src/service/state/commands/key-commands.ts';
import { liveOf } from '../../../src/service/state/keys/key-index.ts';
import type { Machine } from '../../../src/service/state/machine.ts';
import { FakeClock } from '../fake-clock.ts';
import { Bench, text } from '../state/fixtures.ts';

/** A change as the tests compare it: what happened, and what was there before (null: nothing, or
 * not asked for). */
export interface PlainChange {
  readonly revision: number;
  readonly type: 'put' | 'delete';
  readonly key: string;
  readonly value: string;
  readonly before: string | null;
}

/** Bytes as text of one character each. */
function latin(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('latin1');
}

/** A clock that goes on whenever it is looked at: work that looks is cut soon. */
class RestlessClock extends FakeClock {
  stepMillis = 0;

  override monotonicMillis(): number {
    if (this.stepMillis > 0) this.pass(this.stepMillis);
    return super.monotonicMillis();
  }
}

/** What a watch was told. */
export class Reported {
  readonly request: WatchRequest;
  readonly changes: PlainChange[] = [];
  readonly parts: number[] = [];
  error: ErrorInfo | null = null;
  /** Bytes that it takes before it pauses. The last message may exceed them. */
  credit = 0;
  /** The last revision that came whole. */
  #last = 0;
  /** The one that has not come to its end. */
  #open: { readonly revision: number; readonly rows: WatchRow[] } | null = null;

  constructor(request: WatchRequest) {
    this.request = request;
  }

  take(revision: number, rows: readonly WatchRow[], more: boolean): void {
    assert.is(this.error, null, 'nothing comes behind the end');
    assert.ok(rows.length > 0, 'a message without anything in it');
    assert.is.not(rows[0]?.kind, 'previous', 'a previous value without its change');
    this.#open ??= { revision, rows: [] };
    assert.is(this.#open.revision, revision, 'a revision begins before the last one has ended');
    assert.ok(revision > this.#last, 'a revision comes in two');
    this.#open.rows.push(...rows);
    this.parts.push(rows.length);
    for (const row of rows) this.credit -= watchedBytes(row);
    if (more) return;
    for (const { kind, pair } of this.#open.rows) this.#add(revision, kind, pair);
    this.#open = null;
    this.#last = revision;
  }

  get isWhole(): boolean {
    return this.#open === null;
  }

  #add(revision: number, kind: WatchRow['kind'], pair: KeyValue): void {
    const key = latin(pair.key);
    const value = latin(pair.value);
    if (kind !== 'previous') {
      assert.is(pair.modRevision, revision);
      this.changes.push({ revision, type: kind, key, value, before: null });
      return;
    }
    const last = this.changes.pop();
    assert.ok(last !== undefined && last.key === key && last.before === null);
    this.changes.push({ ...last, before: value });
  }
}

/** A client, and what its watches were told, by id. */
export class WatchingClient implements WatchListener {
  readonly notes = new Map<number, Reported>();
  readonly watches: ClientWatches;
  isBlocked = false;
  /** Runs inside each notification. The waiter for a lock, for example, ends its watches there. */
  onNotified = (): void => {};

  constructor(all: KeyWatches) {
    this.watches = all.of(this);
  }

  mayReport(id: number): boolean {
    return !this.isBlocked && (this.notes.get(id)?.credit ?? 0) > 0;
  }

  reported(id: number, { revision, rows, more }: Parameters<WatchListener['reported']>[1]): void {
    this.#noteOf(id).take(revision, rows, more);
    this.onNotified();
  }

  lost(id: number, error: ErrorInfo): void {
    const note = this.#noteOf(id);
    assert.is(note.error, null);
    note.error = error;
    this.onNotified();
  }

  #noteOf(id: number): Reported {
    const note = this.notes.get(id);
    assert.ok(note, `watch ${id} was notified after it was cancelled`);
    return note;
  }

  /** Cancels all watches. */
  stop(): void {
    this.notes.clear();
    this.watches.stop();
  }

  /** Begins a watch of `from`, or what `request` says. */
  watch(
    id: number,
    from: string,
    given: Partial<WatchRequest> & { credit?: number } = {},
  ): Reported {
    const { credit = 1_000_000_000, ...request } = given;
    const usual = { end: null, revision: 1, only: null, previous: false };
    const reported = new Reported({ key: Buffer.from(from, 'latin1'), ...usual, ...request });
    reported.credit = credit;
    this.notes.set(id, reported);
    assert.is(this.watches.watch(id, reported.request), null);
    return reported;
  }

  /** Lets a watch take this many more bytes. */
  grant(id: number, bytes: number): void {
    const note = this.notes.get(id);
    if (note) note.credit += bytes;
    this.watches.resume(id);
  }

  block(): void {
    this.isBlocked = true;
  }

  unblock(): void {
    this.isBlocked = false;
    this.watches.drained();
  }
}

export class WatchStage {
  readonly clock = new RestlessClock();
  readonly bench = new Bench();
  /** Every change there ever was, each with what was there before. */
  readonly changes: PlainChange[] = [];
  /** Revisions at which there was a compaction. */
  readonly compactions = new Set<number>();
  /** What the watches read. */
  machine: Machine = this.bench.machine;
  readonly holds = new ReadHolds(this.machine.keyChanges, {
    clock: this.clock,
    rows: { endViews: () => {} },
  });
  readonly watches = new KeyWatches({
    renewHold: (revision) => this.holds.renew(revision),
    clock: this.clock,
    store: () => this.machine.keyChanges,
    error: () => null,
  });

  client(): WatchingClient {
    return new WatchingClient(this.watches);
  }

  /** Applies commands as one slice: the watches learn of them together. */
  apply(...ops: readonly WriteOp[]): void {
    for (const op of ops) {
      const before = this.bench.machine.revision;
      this.bench.apply({ ...op, tag: null });
      this.#note(before);
      while (this.bench.machine.sweep());
    }
    this.watches.applied();
  }

  compact(revision: number): void {
    this.compactions.add(revision);
    this.bench.apply({ op: 'compactKeys', revision, tag: null });
    this.watches.applied();
  }

  put(key: string, value = ''): void {
    this.apply({ op: 'put', key: text(key), value: text(value), lease: 0, prevKv: false });
  }

  /** What a watch of this request is to be told, all in all. */
  expected({ key, end, revision, only, previous }: WatchRequest): PlainChange[] {
    const from = latin(key);
    const to = end && latin(end);
    const has = (one: string): boolean =>
      to === null ? one === from : one >= from && (to === '' || one < to);
    return this.changes
      .filter((change) => change.revision >= revision && has(change.key))
      .filter(({ type }) => only === null || only === type)
      .map((change) => (previous ? change : { ...change, before: null }));
  }

  #note(before: number): void {
    const { history, reader } = this.bench.machine.keyChanges;
    for (let at = history.positionOf(before + 1); at < history.end; at++) {
      const { now, previous } = reader.changeAt(at);
      const old = liveOf(previous);
      this.changes.push({
        revision: now.modRevision,
        type: now.version > 0 ? 'put' : 'delete',
        key: now.key,
        value: latin(reader.valueOf(now)),
        before: old && latin(reader.valueOf(old)),
      });
    }
  }
}
