/**
 * Chooses the leases under which the results of calls are remembered. Nobody renews them, so the
 * cluster deletes the results by its own time, also those of entities that are never called again.
 * Many results share a lease, because servers keep each lease in memory.
 *
 * Invariants: a result is kept for at least the time that its call asks for. All results of a kind
 * stay below the limit, apart from those under the leases that hosts still fill, or last filled.
 * A result that this host has replaced, or has failed to store, does not count.
 */

import { hasCode, QuorateError } from '../../core/base/errors.ts';
import type { FleetDeps } from '../../service/client/support/fleet.ts';
import type { Change } from './changes.ts';
import type { Names } from './names.ts';

/** Times are rounded up to a power of this, and a lease lasts this much longer than its time. */
const step = 1.25;

/** Most bytes and results under one lease. Its end deletes them in one revision. */
const leaseBytesMax = 512 * 1024;
const leaseResultsMax = 2000;

/** What a key costs beside its name and value, as the quota counts it, bytes. */
const keyCost = 64;

/** Results that are kept longer than this have a limit of their own, milliseconds. Otherwise
 * idempotency keys could stop all calls for a day. */
const shortMillisMax = 600_000;

/** A result that is to be remembered. */
export interface Result {
  readonly key: string;
  readonly keepMillis: number;
  /** Whether the next call of its caller replaces it. */
  readonly isReplaced: boolean;
  /** Encodes it. Of the results with one key in a commit, only the last is encoded. */
  readonly value: () => Uint8Array;
}

/** A result that is counted, and still to be stored. */
export interface Reservation {
  readonly change: Change;
  /** Call this once it is known whether the change was stored. */
  readonly settle: (isStored: boolean) => void;
}

/** A lease that takes results. */
interface Bucket {
  readonly lease: Promise<number>;
  /** What the key begins with that tells other hosts of `bytes`. */
  readonly notes: string;
  /** After this time the lease would end too early, monotonic milliseconds. */
  readonly closesAt: number;
  /** Aborted when the client has moved to another cluster, where the id means another lease. */
  readonly cluster: AbortSignal;
  /** The bytes of each stored result that may still be replaced. */
  readonly sizes: Map<string, number>;
  bytes: number;
  results: number;
}

/** The leases of one host. */
export class ResultLeases {
  readonly #names: Names;
  readonly #bytesMax: number;
  readonly #deps: FleetDeps;
  /** The newest bucket for each rounded time. */
  readonly #buckets = new Map<number, Bucket>();
  /** The bucket of each key in `sizes`. */
  readonly #bucketOf = new Map<string, Bucket>();
  /** The buckets whose `bytes` have changed since their notes were written. */
  readonly #changed = new Set<Bucket>();

  constructor(names: Names, bytesMax: number, deps: FleetDeps) {
    this.#names = names;
    this.#bytesMax = bytesMax;
    this.#deps = deps;
  }

  /** Finds room for a result. @throws QuorateError STATE_FULL at the limit */
  async reserve({ key, keepMillis, isReplaced, value: encode }: Result): Promise<Reservation> {
    const value = encode();
    const bytes = keyCost + key.length + value.length;
    const bucket = this.#bucketFor(step ** Math.ceil(Math.log(keepMillis) / Math.log(step)));
    bucket.bytes += bytes;
    bucket.results += 1;
    const lease = await bucket.lease;
    const settle = (isStored: boolean): void => {
      if (!isStored) this.#subtract(bucket, bytes);
      else if (isReplaced) this.#replace(key, bucket, bytes);
    };
    return { change: { key, value, lease }, settle };
  }

  /** Forgets all leases, because one of them may be gone. */
  reset(): void {
    this.#buckets.clear();
  }

  #bucketFor(millis: number): Bucket {
    const { clock } = this.#deps.core;
    const former = this.#buckets.get(millis);
    if (former !== undefined && !former.cluster.aborted) {
      if (clock.monotonicMillis() <= former.closesAt && !isFull(former)) return former;
      this.#changed.add(former);
    }
    const notes = this.#names.results(millis > shortMillisMax ? 'long' : 'short');
    const bucket: Bucket = {
      lease: this.#grant(millis, notes),
      notes,
      closesAt: clock.monotonicMillis() + millis * (step - 1),
      cluster: this.#deps.cluster(),
      sizes: new Map(),
      bytes: 0,
      results: 0,
    };
    this.#buckets.set(millis, bucket);
    bucket.lease.then(
      () => clock.after(millis * step, () => this.#forget(bucket)),
      () => this.#buckets.delete(millis),
    );
    return bucket;
  }

  #replace(key: string, bucket: Bucket, bytes: number): void {
    const former = this.#bucketOf.get(key);
    if (former !== undefined) {
      this.#subtract(former, former.sizes.get(key) ?? 0);
      former.sizes.delete(key);
    }
    bucket.sizes.set(key, bytes);
    this.#bucketOf.set(key, bucket);
  }

  #subtract(bucket: Bucket, bytes: number): void {
    bucket.bytes -= bytes;
    this.#changed.add(bucket);
  }

  #forget(bucket: Bucket): void {
    for (const key of bucket.sizes.keys()) this.#bucketOf.delete(key);
    this.#changed.delete(bucket);
  }

  /** Brings the notes up to date, and grants a lease if the limit allows it. */
  async #grant(millis: number, prefix: string): Promise<number> {
    const { keys, leases } = this.#deps;
    await Promise.all([...this.#changed].map((bucket) => this.#note(bucket)));
    let bytes = 0;
    for await (const { value } of keys.rangeAll({ prefix })) bytes += Number(Buffer.from(value));
    if (bytes >= this.#bytesMax) {
      const advice = 'return less, lower idempotencyMillis, or raise resultBytesMax';
      throw new QuorateError('STATE_FULL', `remembered results take ${bytes} bytes: ${advice}`);
    }
    return (await leases.grantLease({ ttlMillis: Math.ceil(millis * step) })).id;
  }

  async #note(bucket: Bucket): Promise<void> {
    this.#changed.delete(bucket);
    if (bucket.cluster.aborted) return;
    const lease = await bucket.lease;
    try {
      await this.#deps.keys.put(bucket.notes + lease, String(bucket.bytes), { lease });
    } catch (error) {
      if (hasCode(error, 'LEASE_NOT_FOUND')) return;
      this.#changed.add(bucket);
      throw error;
    }
  }
}

function isFull({ bytes, results }: Bucket): boolean {
  return bytes >= leaseBytesMax || results >= leaseResultsMax;
}
