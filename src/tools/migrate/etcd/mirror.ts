/**
 * `quorate mirror`: copies the keys and leases of a running etcd at one revision, and then applies
 * its changes in rounds. After an error of etcd it connects again and continues. If etcd has
 * compacted the changes by then, it copies again.
 *
 * Invariant: it reports `ready` only if the cluster has all keys and leases of etcd's newest
 * revision, as a majority of etcd's members has just confirmed it.
 */

import { setTimeout as pause } from 'node:timers/promises';
import { CommandError } from '../../../base/errors.js';
import type { Client } from '../../../client/client.js';
import {
  EtcdSource,
  firstKey,
  type SourceAddress,
  SourceError,
  type SourceKey,
} from './etcd-source.js';
import { MirrorTarget } from './mirror-target.js';

/** Time between two rounds, or two attempts to connect. */
const roundMillis = 250;

/** Keys in a page: at first, and at most. etcd counts all remaining keys for each page, so pages
 * grow until they have about `pageBytes`. */
const pageKeysFirst = 32;
const pageKeysMax = 8192;
const pageBytes = 4 * 1024 * 1024;

/** What the mirror is doing. Revisions are those of etcd. */
export type MirrorState =
  | { readonly state: 'copying'; readonly keys: number; readonly total: number }
  | { readonly state: 'following'; readonly revision: number; readonly behind: number }
  | { readonly state: 'ready'; readonly revision: number }
  | { readonly state: 'waiting'; readonly reason: string };

/** Parameters of a mirror. */
export interface MirrorPlan {
  readonly from: SourceAddress;
  /** The cluster may have keys or leases, which are replaced. */
  readonly mayOverwrite: boolean;
  /** It is ready when etcd has had no write for this time. */
  readonly idleMillis: number;
  /** Called several times a second. @returns whether to go on. */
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
  /** The first revision of the target that the mirror uses. */
  #firstRevision = 0;
  /** The revision of etcd that the target has; 0: the copy is not complete. */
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
      // It fails if the user may not read all keys.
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
    for (let keys = 0, isDone = false; !isDone; ) {
      const { kvs, more, count } = await this.#source.page(from, revision, limit);
      // The last key ends this range, and begins the next one.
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

  async #follow(): Promise<never> {
    const target = this.#target;
    await this.#revision();
    // One revision early: old versions of etcd omit the deletions at the revision of a compaction.
    const changes = this.#source.watch(this.#applied);
    let changedAt = performance.now();
    for (;;) {
      // In this order: all keys of a lease that is not listed were deleted up to that revision.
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
      if (isIdle && (await this.#revision()) === this.#applied) {
        this.#report({ state: 'ready', revision: this.#applied });
      } else this.#report({ state: 'following', revision: this.#applied, behind: 0 });
      await this.#pause();
    }
  }

  /** The newest revision of etcd. @throws CommandError if it is not the same store any more. */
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
