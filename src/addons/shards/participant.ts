/**
 * Takes part in a set of shards under one lease: joins, claims free shards up to its share, and
 * gives up those beyond it. The table decides nothing about ownership: a participant with an old
 * table only makes claims that fail.
 *
 * A newcomer joins only when the youngest participant has shown that it lives, by deleting the
 * newcomer's key. Otherwise each life of a program in a crash loop would take another share, and
 * keep it until its lease ends.
 *
 * Invariants: the key of a shard is created only if it does not exist, and its owner deletes it
 * only after the run of its handler has ended. Source: docs/adr/0021.
 */

import { hasCode, QuorateError } from '../../core/base/errors.ts';
import { isTemporary } from '../../service/client/calls/holding-loop.ts';
import type { KeyCalls } from '../../service/client/calls/key-calls.ts';
import type { Lease } from '../../service/client/calls/lease.ts';
import { AbortWatch, FirstAbort, until } from '../../service/client/support/abort.ts';
import type { Changes } from '../../service/client/support/changes.ts';
import type { KeyAction } from '../../service/client/types/key-shapes.ts';
import { parseShardKey, type shardKeysOf } from '../../service/proto/client/shard-keys.ts';
import { type RunDeps, ShardRun } from './shard-run.ts';
import type { ShardTable } from './shard-table.ts';

/** Most shards in one transaction. With the longest name, so many take a third of its 4 MiB. */
const batchShardsMax = 2048;

/** The pause after a write that failed, milliseconds. */
const retryMillis = 100;

/** After this time without an answer, a newcomer no longer delays `ready`, milliseconds. A program
 * that restarts after a crash must not wait for the end of its former lease. */
const answerMillis = 1000;

/** What the participants of one `Shards` share, one after another. */
export interface ParticipantDeps extends RunDeps {
  readonly store: Pick<KeyCalls, 'txn'>;
  readonly keys: ReturnType<typeof shardKeysOf>;
  readonly count: number;
  readonly value: string;
  readonly ttlMillis: number;
  readonly table: ShardTable;
  readonly changes: Changes;
  readonly totals: { acquiredTotal: number; lostTotal: number };
}

/** The error for a participant whose `count` is not that of the others. */
export function otherCount(own: number, other: number): QuorateError {
  const message = `other participants have ${other} shards, not ${own}: use that, or a new name`;
  return new QuorateError('CONFLICT', message, { expected: other });
}

/** One stay in a set of shards, from the join to the end of the lease. */
export class Participant {
  readonly lease: Lease;
  /** The shards whose keys have this lease, according to the table. */
  readonly runs = new Map<number, ShardRun>();
  /** Whether this newcomer has got no answer in time, and so joins later. */
  isHeldBack = false;
  readonly #deps: ParticipantDeps;
  /** The runs that have ended, and whose keys are still to be deleted. */
  readonly #releasable = new Set<ShardRun>();
  /** Aborted when this participant has nothing more to write: revoking its lease does the rest. */
  readonly #done: FirstAbort;
  /** The revision of the join. Older tables do not know this participant. */
  #joinedAt = Number.POSITIVE_INFINITY;
  /** Why this participant leaves; null: it stays. */
  #leaving: { readonly reason: unknown; isAnnounced: boolean } | null = null;

  constructor(lease: Lease, deps: ParticipantDeps) {
    this.lease = lease;
    this.#deps = deps;
    this.#done = new FirstAbort([lease.signal]);
  }

  get hasJoined(): boolean {
    return this.#deps.table.revision >= this.#joinedAt && !this.#done.signal.aborted;
  }

  /** Takes part until `signal` is aborted and the handlers have ended, or until the lease is lost.
   * The caller then revokes the lease. */
  async run(signal: AbortSignal): Promise<void> {
    const done = this.#done.signal;
    const watches = [
      new AbortWatch(done, () => this.#loseAll(done.reason)),
      new AbortWatch(signal, () => void this.#leave(signal.reason)),
    ];
    try {
      await this.#join();
      await this.#write();
    } catch (error) {
      if (!done.aborted) await this.#leave(error);
    }
    for (const watch of watches) watch.stop();
    this.#done.stop();
    throw done.reason;
  }

  /** Starts and stops handlers after a change of the table. */
  adjust(): void {
    if (!this.hasJoined) return;
    const { table, keys, totals } = this.#deps;
    if (!table.participants.has(this.lease.id)) return this.#done.abort(deleted('participant'));
    for (const [shard, run] of this.runs) {
      if (table.owners.get(shard)?.token === run.lock.token) continue;
      this.runs.delete(shard);
      this.#releasable.delete(run);
      if (run.lock.signal.aborted) continue;
      totals.lostTotal += 1;
      run.lose(deleted('shard'));
    }
    for (const shard of table.shardsOf(this.lease.id)) {
      if (this.runs.has(shard)) continue;
      const fence = { key: keys.shard(shard), token: table.owners.get(shard)?.token ?? 0 };
      const run = new ShardRun(shard, fence, this.lease, this.#deps);
      this.runs.set(shard, run);
      totals.acquiredTotal += 1;
      void run.ended.then(() => this.#ended(run));
    }
    const share = this.#leaving === null ? (table.shares.get(this.lease.id) ?? 0) : 0;
    const surplus = [...this.runs.values()].filter((run) => !run.isStopping).slice(share);
    if (surplus.length === 0) return;
    const reason = new QuorateError('STOPPING', 'the shard moves to another participant');
    for (const run of surplus) run.stop(reason);
  }

  async #join(): Promise<void> {
    const { keys, count, value, table, changes, ttlMillis } = this.#deps;
    const { lease } = this;
    const waiting = keys.waiting(lease.id);
    const askedAt = await this.#withSameCount([{ put: waiting, value, lease }]);
    await changes.until(() => table.revision >= askedAt, { signal: this.#done.signal });
    // After a leave, the newcomer only takes the leaver's place.
    const staying = Math.max(1, table.shares.size);
    const mayJoin = () => !table.waiting.has(waiting) || table.shares.size < staying;
    for (const timeoutMillis of [answerMillis, ttlMillis]) {
      await changes.until(mayJoin, { signal: this.#done.signal, timeoutMillis }).catch((error) => {
        if (!hasCode(error, 'TIMEOUT')) throw error;
        this.isHeldBack = true;
        changes.notify();
      });
    }
    const key = keys.participant(count, lease.id);
    this.#joinedAt = await this.#withSameCount([{ delete: waiting }, { put: key, value, lease }]);
    this.adjust();
    changes.notify();
  }

  /** Writes, unless a participant has another count. @returns the revision */
  async #withSameCount(actions: readonly KeyAction[]): Promise<number> {
    const { store, keys, count } = this.#deps;
    const others = keys.otherCounts(count);
    const write = {
      if: others.map((range) => ({ keys: range, version: 0 })),
      do: actions,
      else: others.map((range) => ({ range, limit: 1, keysOnly: true })),
    };
    const { succeeded, results, revision } = await store.txn(write, { signal: this.#done.signal });
    if (succeeded) return revision;
    const [found] = results.flatMap((result) => (result.kind === 'range' ? result.keys : []));
    const other = parseShardKey(new TextDecoder().decode(found?.key));
    throw otherCount(count, other !== null && 'count' in other ? other.count : 0);
  }

  /** Writes one transaction at a time, until `#done` is aborted. */
  async #write(): Promise<never> {
    const { table, changes, clock, report } = this.#deps;
    const { signal } = this.#done;
    let awaited = this.#joinedAt;
    let hasFailed = false;
    for (;;) {
      await changes.until(() => table.revision >= awaited && this.#hasWork, { signal });
      try {
        awaited = await (this.#claims.length > 0 ? this.#claim() : this.#release());
        hasFailed = false;
      } catch (error) {
        if (signal.aborted || !isTemporary(error)) throw error;
        if (!hasFailed) report(error);
        hasFailed = true;
        await until(signal, (done) => clock.after(retryMillis, done));
      }
    }
  }

  get #claims(): readonly number[] {
    return this.#leaving === null ? this.#deps.table.claimsOf(this.lease.id) : [];
  }

  /** The keys of the newcomers that wait for this participant. */
  get #newcomers(): readonly string[] {
    const { waiting, youngest } = this.#deps.table;
    return youngest === this.lease.id ? [...waiting].slice(0, batchShardsMax) : [];
  }

  get #hasWork(): boolean {
    const mustAnnounce = this.#leaving?.isAnnounced === false;
    const mustDelete = this.#releasable.size > 0 || this.#newcomers.length > 0;
    return mustAnnounce || mustDelete || this.#claims.length > 0;
  }

  /** Claims free shards. @returns the revision that the table needs for the next decision */
  async #claim(): Promise<number> {
    const { store, keys, table } = this.#deps;
    const { lease } = this;
    const next = table.revision + 1;
    const claims = this.#claims.slice(0, batchShardsMax).map((shard): KeyAction => {
      const key = keys.shard(shard);
      return { txn: { if: [{ keys: key, version: 0 }], do: [{ put: key, value: '', lease }] } };
    });
    // After a join that the table lacks, these shards could exceed the share, and move twice.
    const noJoin = { keys: { prefix: keys.participants }, modRevision: { below: next } };
    const limits = { signal: this.#done.signal };
    const { results, revision } = await store.txn({ if: [noJoin], do: claims }, limits);
    // Without a write, the revision of the reply may be that of another key, which no event has.
    return results.some((result) => result.kind === 'txn' && result.succeeded) ? revision : next;
  }

  /** Deletes the keys of the runs that have ended, and those of newcomers. The others learn of a
   * leave in the same revision, so they take these shards at once. */
  async #release(): Promise<number> {
    const { store, keys, count, table } = this.#deps;
    const newcomers = this.#newcomers;
    const [runs, leaving] = [[...this.#releasable].slice(0, batchShardsMax), this.#leaving];
    const actions = runs.map(({ lock: { key, token } }): KeyAction => {
      return { txn: { if: [{ keys: key, createRevision: token }], do: [{ delete: key }] } };
    });
    actions.push(...newcomers.map((key) => ({ delete: key })));
    if (leaving?.isAnnounced === false) {
      actions.push({ put: keys.leaving(count, this.lease.id), value: '', lease: this.lease });
    }
    await store.txn({ do: actions }, { signal: this.#done.signal });
    for (const run of runs) this.#releasable.delete(run);
    for (const key of newcomers) table.waiting.delete(key);
    if (leaving !== null) leaving.isAnnounced = true;
    return 0;
  }

  #ended(run: ShardRun): void {
    if (this.runs.get(run.shard) === run) this.#releasable.add(run);
    this.#deps.changes.notify();
  }

  async #leave(reason: unknown): Promise<void> {
    this.#leaving ??= { reason, isAnnounced: false };
    const runs = [...this.runs.values()];
    for (const run of runs) run.stop(reason);
    this.#deps.changes.notify();
    await Promise.all(runs.map((run) => run.ended));
    this.#done.abort(this.#leaving.reason);
  }

  #loseAll(reason: unknown): void {
    for (const run of this.runs.values()) {
      if (!run.lock.signal.aborted) this.#deps.totals.lostTotal += 1;
      run.lose(reason);
    }
    this.runs.clear();
    this.#deps.changes.notify();
  }
}

function deleted(what: string): QuorateError {
  const message = `the key of this ${what} is gone: its lease has ended, or someone has deleted it`;
  return new QuorateError('LEASE_NOT_FOUND', message);
}
