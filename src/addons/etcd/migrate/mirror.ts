/**
 * `quorate mirror`: copies the keys and leases of a running etcd at one revision, and then applies
 * etcd's changes in rounds. After an error of etcd, the mirror connects again and continues. If
 * etcd has compacted the changes by then, the mirror copies all keys again.
 *
 * Invariant: the mirror reports `ready` only if the cluster has all keys and leases of etcd's
 * newest revision, as a majority of etcd's members has just confirmed it.
 */

import { setTimeout as pause } from 'node:timers/promises';
import { CommandError } from '../../../core/base/errors.ts';
import type { Client } from '../../../service/client/client.ts';
import {
  EtcdSource,
  firstKey,
  type SourceAddress,
  SourceError,
  type SourceKey,
} from './etcd-source.ts';
import { MirrorTarget } from './mirror-target.ts';

/** The pause between two rounds of applying etcd's changes, or between two attempts to connect,
 * milliseconds. */
const roundMillis = 250;

/** The number of keys in one read of the initial copy: at first, and at most. etcd counts all
 * remaining keys for each read, so pages grow until they have about `pageBytes`. */
const pageKeysFirst = 32;
const pageKeysMax = 8192;
const pageBytes = 4 * 1024 * 1024;

/** What the mirror is doing. The revisions are etcd's. */
export type MirrorState =
  | { readonly state: 'copying'; readonly keys: number; readonly total: number }
  | { readonly state: 'following'; readonly revision: number; readonly behind: number }
  | { readonly state: 'ready'; readonly revision: number }
  | { readonly state: 'waiting'; readonly reason: string };

/** Parameters of a mirror. */
export interface MirrorPlan {
  readonly from: SourceAddress;
  /** True if the target cluster may already have keys or leases, which the mirror then replaces. */
  readonly mayOverwrite: boolean;
  /** The mirror reports `ready` when etcd has had no write for this time, milliseconds. */
  readonly idleMillis: number;
  /** Receives the mirror's state several times a second.
   * @returns whether the mirror should continue. */
  readonly report: (state: MirrorState) => boolean;
}

/** Mirrors etcd until `report` returns false. @throws CommandError, QuorateError */
export async function mirror(client: Client, plan: MirrorPlan): Promise<void> {
  const ending = new AbortController();
  try {
    await new Mirror(new MirrorTarget(client, ending.signal), plan, ending).run();
  } catch (error) {
    if (!ending.signal.aborted) throw error;
  } finally {
    ending.abort();
  }
}

class Mirror {
  readonly #target: MirrorTarget;
  readonly #plan: MirrorPlan;
  readonly #ending: AbortController;
  #source: EtcdSource;
  #cluster: unknown;
  /** The revision of the target cluster when the mirror began. A source that reaches this revision
   * must be the target cluster itself. */
  #firstRevision = 0;
  /** The revision of etcd up to which the target has all changes; 0 while the initial copy is not
   * complete. */
  #applied = 0;

  constructor(target: MirrorTarget, plan: MirrorPlan, ending: AbortController) {
    this.#target = target;
    this.#plan = plan;
    this.#ending = ending;
    this.#source = new EtcdSource(plan.from);
    ending.signal.addEventListener('abort', () => this.#source.close());
  }

  async run(): Promise<void> {
    const { from, mayOverwrite } = this.#plan;
    try {
      await this.#logIn();
      const { cluster, revision } = await this.#source.head();
      // This read fails early, before the target is changed, if the user may not read all keys.
      await this.#source.page(firstKey, 0, 1);
      this.#cluster = cluster;
      this.#firstRevision = await this.#target.begin(revision, mayOverwrite);
    } catch (error) {
      if (!(error instanceof SourceError)) throw error;
      const advice = 'check the address, the certificates and ETCDCTL_USER';
      throw new CommandError(`cannot read etcd at ${from.url}: ${error.message}; ${advice}`);
    }
    await Promise.race([this.#target.keepAlive(), this.#runWithRetries()]);
  }

  async #runWithRetries(): Promise<never> {
    for (;;) {
      try {
        await this.#logIn();
        if (this.#applied === 0) await this.#copy();
        await this.#follow();
      } catch (error) {
        if (!(error instanceof SourceError)) throw error;
        if (error.isCompacted) this.#applied = 0;
        this.#report({ state: 'waiting', reason: error.message });
      }
      this.#source.close();
      await this.#pause();
      await this.#target.check();
      this.#source = new EtcdSource(this.#plan.from);
    }
  }

  async #copy(): Promise<void> {
    const revision = await this.#revision();
    let from: Uint8Array = firstKey;
    let limit = pageKeysFirst;
    for (let keys = 0, isDone = false; !isDone;) {
      const { kvs, more, count } = await this.#source.page(from, revision, limit);
      // The last key of a page is left for the next page: it is the exclusive end of this range,
      // and the start of the next.
      const pairs = more ? kvs.slice(0, -1) : kvs;
      const to = more ? (kvs.at(-1) as SourceKey).key : null;
      await this.#target.replace(to === null ? { from } : { from, to }, pairs, this.#seconds);
      this.#report({ state: 'copying', keys: keys + pairs.length, total: keys + count });
      keys += pairs.length;
      isDone = to === null;
      from = to ?? from;
      const bytes = kvs.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
      limit = bytes > pageBytes ? Math.max(2, limit / 2) : Math.min(pageKeysMax, limit * 2);
    }
    this.#applied = revision;
  }

  /** Applies etcd's changes. It returns only if all keys must be copied again. */
  async #follow(): Promise<void> {
    const target = this.#target;
    await this.#revision();
    // The watch begins one revision early, because old versions of etcd omit the deletions at the
    // revision of a compaction.
    const changes = this.#source.watch(this.#applied);
    let changedAt = performance.now();
    // The durations of all leases cost a call each, so they are compared once after each change.
    let comparedAt = 0;
    for (;;) {
      // The leases must be listed before the revision is read. Only then were all keys of an
      // unlisted lease deleted up to that revision, so that the lease can be revoked.
      const leases = await this.#source.leases();
      const revision = await this.#revision();
      const ended = new Set(target.leases);
      for (const lease of leases) ended.delete(lease);
      while (this.#applied < revision) {
        this.#report({
          state: 'following',
          revision: this.#applied,
          behind: revision - this.#applied,
        });
        const fresh = (await changes()).filter((pair) => pair.mod_revision > this.#applied);
        for (const { lease } of fresh) ended.delete(lease);
        await target.apply(fresh, this.#seconds);
        this.#applied = fresh.at(-1)?.mod_revision ?? this.#applied;
        changedAt = performance.now();
      }
      await target.grant(leases, this.#seconds);
      await target.check();
      await target.revoke(ended);
      const isIdle = performance.now() - changedAt >= this.#plan.idleMillis;
      if (isIdle && comparedAt !== this.#applied) {
        comparedAt = this.#applied;
        if (await target.revokeOutdated(this.#seconds)) {
          this.#applied = 0;
          return;
        }
      }
      if (isIdle && (await this.#revision()) === this.#applied) {
        this.#report({ state: 'ready', revision: this.#applied });
      } else this.#report({ state: 'following', revision: this.#applied, behind: 0 });
      await this.#pause();
    }
  }

  /** The newest revision of etcd.
   * @throws CommandError if etcd was replaced or restored, or is the target cluster itself. */
  async #revision(): Promise<number> {
    const { cluster, revision } = await this.#source.head();
    const { url } = this.#plan.from;
    if (revision >= this.#firstRevision) {
      throw new CommandError(`${url} seems to be this cluster itself: give the address of etcd`);
    }
    if (cluster === this.#cluster && revision >= this.#applied) return revision;
    throw new CommandError(
      `etcd at ${url} was replaced or restored, so the mirror has stopped: to copy what it has ` +
        'now, repeat the command with --overwrite',
    );
  }

  readonly #seconds = (lease: SourceKey['lease']): Promise<number> =>
    this.#source.leaseSeconds(lease);

  async #logIn(): Promise<void> {
    const { user } = this.#plan.from;
    if (user !== undefined) await this.#source.logIn(user);
  }

  #pause(): Promise<void> {
    return pause(roundMillis, undefined, { signal: this.#ending.signal });
  }

  #report(state: MirrorState): void {
    this.#ending.signal.throwIfAborted();
    if (!this.#plan.report(state)) this.#ending.abort();
  }
}
