/**
 * The Quorate cluster into which `quorate mirror` writes. The copied leases are renewed while the
 * mirror runs, because their holders still renew them only in etcd.
 *
 * Invariant: the mirror is the only writer. It overwrites no key that somebody else has written
 * since the mirror began, and it fails as soon as it sees a revision that is not its own.
 */

import { setTimeout as pause } from 'node:timers/promises';
import { CommandError, hasCode } from '../../../core/base/errors.ts';
import { commandBytesMax } from '../../../core/base/limits.ts';
import { byteText } from '../../../core/base/text/byte-text.ts';
import { printable } from '../../../core/base/text/one-line.ts';
import type { Client } from '../../../service/client/client.ts';
import type { KeyAction } from '../../../service/client/types/key-shapes.ts';
import type { LeaseId } from '../../../service/model/lease-id.ts';
import { keyBytesMax, leasesPerCommandMax } from '../../../service/model/limits.ts';
import type { SourceKey } from './etcd-source.ts';

/** The maximum number of changes in one transaction, and of leases that are granted at once. */
const batchOpsMax = 128;

/** The state that a key must get in the target cluster. Version 0 means that the key must be
 * deleted. */
export type Change = Pick<SourceKey, 'key' | 'value' | 'lease' | 'version'>;

/** Returns the duration of a lease in etcd, seconds; 0: it has ended. */
export type LeaseSeconds = (lease: LeaseId) => Promise<number>;

/** The time to live for the copy of a lease that has already ended in etcd, milliseconds. One of
 * etcd's next changes deletes the lease's keys. */
const endedLeaseMillis = 60_000;

/** The longest time between two renewals of a lease, milliseconds. When clients switch from etcd, a
 * lease has lost at most this much of its time to live. */
const renewalMillisMax = 5000;

/** The time between two checks for leases that are due for renewal, milliseconds. It is short
 * compared with etcd's usual minimum time to live of 2 s. */
const pollMillis = 200;

/** The mirror waits this long for a cluster that is not available: a day. */
const waitLimitMillis = 86_400_000;

/** The copy of a lease. */
interface Copy {
  /** The duration with which it was granted, milliseconds; null: it is older than this mirror, and
   * has not been renewed yet. */
  ttlMillis: number | null;
  /** When it is due for renewal, monotonic milliseconds. */
  dueAt: number;
}

/** Writes etcd's keys and leases into a cluster, as its only writer. */
export class MirrorTarget {
  readonly #client: Client;
  readonly #limits: { readonly timeoutMillis: number; readonly signal: AbortSignal };
  readonly #leases = new Map<LeaseId, Copy>();
  #revision = 0;

  constructor(client: Client, signal: AbortSignal) {
    this.#client = client;
    this.#limits = { timeoutMillis: waitLimitMillis, signal };
  }

  get leases(): Iterable<LeaseId> {
    return this.#leases.keys();
  }

  /** Prepares the target cluster: checks that it is empty or may be overwritten, and raises its
   * revision.
   * @returns the cluster's revision, which is now far above `etcdRevision`. */
  async begin(etcdRevision: number, mayOverwrite: boolean): Promise<number> {
    const client = this.#client;
    for (let after: LeaseId | undefined = 0; after !== undefined;) {
      const { leases } = await client.leases({ after, ...this.#limits });
      for (const lease of leases) this.#leases.set(lease, { ttlMillis: null, dueAt: 0 });
      after = leases.at(-1);
    }
    const { count } = await client.range({ prefix: '' }, { countOnly: true, ...this.#limits });
    if (count + this.#leases.size > 0 && !mayOverwrite) {
      throw new CommandError(
        `the cluster already has keys (${count}) or leases (${this.#leases.size}): use an empty ` +
          'one, or add --overwrite to replace them by those of etcd',
      );
    }
    await this.#renew();
    this.#revision = (await client.skipRevisions(etcdRevision, this.#limits)).revision;
    return this.#revision;
  }

  /** Renews the leases until the signal is aborted. */
  async keepAlive(): Promise<never> {
    for (;;) {
      await pause(pollMillis, undefined, { signal: this.#limits.signal });
      await this.#renew();
    }
  }

  /** Checks that the cluster's revision is still the mirror's own.
   * @throws CommandError if somebody else has changed a key. */
  async check(): Promise<void> {
    const { revision } = await this.#client.txn({}, this.#limits);
    if (revision !== this.#revision) throw otherWriter();
  }

  /** Makes a range of keys in the cluster equal to `pairs`.
   * @param range without `to`, the range extends to the last key */
  async replace(
    range: { readonly from: Uint8Array; readonly to?: Uint8Array },
    pairs: readonly SourceKey[],
    seconds: LeaseSeconds,
  ): Promise<void> {
    const wanted = new Map(pairs.map((pair) => [byteText(pair.key), pair]));
    const changes = new Map<string, Change>(wanted);
    if (range.to !== undefined) checkKey(range.to);
    for await (const { key, value, lease, modRevision } of this.#client.rangeAll(
      range,
      this.#limits,
    )) {
      const text = byteText(key);
      const pair = wanted.get(text);
      if (pair === undefined) changes.set(text, { key, value: noValue, lease: 0, version: 0 });
      else if (lease === pair.lease && modRevision > pair.mod_revision) {
        if (Buffer.compare(value, pair.value) === 0) changes.delete(text);
      }
    }
    await this.apply([...changes.values()], seconds);
  }

  /** Writes changes to the cluster in batches. Of several changes of one key, only the last is
   * written. */
  async apply(changes: readonly Change[], seconds: LeaseSeconds): Promise<void> {
    let batch: Change[] = [];
    let bytes = 0;
    for (const change of new Map(changes.map((each) => [byteText(each.key), each])).values()) {
      checkKey(change.key);
      const more = 2 * change.key.length + change.value.length;
      if (batch.length === batchOpsMax || bytes + more > commandBytesMax / 2) {
        await this.#write(batch, seconds);
        batch = [];
        bytes = 0;
      }
      batch.push(change);
      bytes += more;
    }
    await this.#write(batch, seconds);
  }

  /** Grants each of these leases that the target cluster does not have yet, with its duration in
   * etcd. */
  async grant(leases: readonly LeaseId[], seconds: LeaseSeconds): Promise<void> {
    const missing = [...new Set(leases)].filter((id) => id !== 0 && !this.#leases.has(id));
    for (let at = 0; at < missing.length; at += batchOpsMax) {
      const some = missing.slice(at, at + batchOpsMax);
      // All durations are read from etcd before the first grant, so that an error of etcd leaves no
      // grant in flight.
      const durations = await Promise.all(some.map(seconds));
      const grants = some.map(async (lease, i) => {
        const ttlMillis = (durations[i] as number) * 1000 || endedLeaseMillis;
        await this.#client.copyLease(lease, ttlMillis, this.#limits);
        this.#leases.set(lease, { ttlMillis, dueAt: dueAt(ttlMillis) });
      });
      await Promise.all(grants);
    }
  }

  /** Revokes leases that have no keys any more. */
  async revoke(leases: Iterable<LeaseId>): Promise<void> {
    await Promise.all([...leases].map((lease) => this.#revoke(lease)));
  }

  /** Revokes the copies whose duration is not that of their lease in etcd. A client of etcd may
   * grant an id again with another duration, and etcd has no event for that.
   * @returns whether there were any. Their keys are then gone, and must be copied again. */
  async revokeOutdated(seconds: LeaseSeconds): Promise<boolean> {
    const copies = [...this.#leases];
    const outdated: LeaseId[] = [];
    for (let at = 0; at < copies.length; at += batchOpsMax) {
      const comparisons = copies.slice(at, at + batchOpsMax).map(async ([lease, copy]) => {
        const ttlMillis = (await seconds(lease)) * 1000;
        if (ttlMillis !== 0 && ttlMillis !== copy.ttlMillis) outdated.push(lease);
      });
      await Promise.all(comparisons);
    }
    const deleted = await Promise.all(outdated.map((lease) => this.#revoke(lease)));
    this.#revision += deleted.filter((keys) => keys > 0).length;
    return outdated.length > 0;
  }

  /** @returns the number of keys that were deleted with the lease. */
  async #revoke(lease: LeaseId): Promise<number> {
    this.#leases.delete(lease);
    try {
      return (await this.#client.revokeLease(lease, this.#limits)).keys;
    } catch (error) {
      if (!hasCode(error, 'LEASE_NOT_FOUND')) throw error;
      return 0;
    }
  }

  async #write(batch: readonly Change[], seconds: LeaseSeconds): Promise<void> {
    if (batch.length === 0) return;
    const leases = batch.map(({ lease }) => lease);
    await this.grant(leases, seconds);
    const modRevision = { below: this.#revision + 1 };
    const transaction = {
      if: batch.map(({ key }) => ({ keys: key, modRevision })),
      do: batch.map(({ key, value, lease, version }): KeyAction => {
        return version === 0 ? { delete: key } : { put: key, value, lease };
      }),
    };
    const done = await this.#client.txn(transaction, this.#limits).catch((error: unknown) => {
      throw hasCode(error, 'TOO_LARGE') ? tooLarge(batch) : error;
    });
    const hasChanged = done.results.some((each) => each.kind !== 'deleted' || each.count > 0);
    if (hasChanged) this.#revision += 1;
    if (done.revision !== this.#revision) throw otherWriter();
  }

  async #renew(): Promise<void> {
    const now = performance.now();
    const due: LeaseId[] = [];
    for (const [lease, copy] of this.#leases) if (copy.dueAt <= now) due.push(lease);
    while (due.length > 0) {
      const some = due.splice(0, leasesPerCommandMax);
      const ttls = await this.#client.renewLeases(some, this.#limits);
      for (const [i, lease] of some.entries()) {
        const [copy, ttlMillis] = [this.#leases.get(lease), ttls[i] as number];
        // An expired lease is just forgotten. If it had keys, their deletion has changed the
        // revision, and `check` notices that.
        if (ttlMillis === 0) this.#leases.delete(lease);
        else if (copy !== undefined) {
          copy.ttlMillis ??= ttlMillis;
          copy.dueAt = dueAt(ttlMillis);
        }
      }
    }
  }
}

const noValue = new Uint8Array(0);

function dueAt(ttlMillis: number): number {
  return performance.now() + Math.min(ttlMillis / 3, renewalMillisMax);
}

function checkKey(key: Uint8Array): void {
  if (key.length <= keyBytesMax) return;
  throw new CommandError(
    `key ${printable(`${Buffer.from(key.subarray(0, 200))}`)}… has ${key.length} bytes, and ` +
      `Quorate allows ${keyBytesMax}: delete it in etcd, then repeat the command with --overwrite`,
  );
}

function tooLarge(batch: readonly Change[]): CommandError {
  const { key, value } = batch.reduce((a, b) => (b.value.length > a.value.length ? b : a));
  return new CommandError(
    `the value of key ${printable(`${Buffer.from(key)}`)} has ${value.length} bytes: increase ` +
      'record-bytes-max on the servers or delete the key in etcd, then repeat the command with ' +
      '--overwrite',
  );
}

function otherWriter(): CommandError {
  return new CommandError(
    'another client has changed keys in Quorate, or a lease has expired there, so the mirror has ' +
      'stopped: to copy etcd again and lose these changes, repeat the command with --overwrite',
  );
}
