/**
 * Chooses the leases under which the results of calls are remembered. Nobody renews them, so the
 * cluster deletes the results by its own time, also those of entities that are never called again.
 * Many results share a lease, because servers keep each lease in memory.
 *
 * Invariants: a result is kept for at least the time that its call asks for. All results of a kind
 * stay below the limit, apart from those under the leases that hosts still fill, or last filled.
 */

import { QuorateError } from '../../base/errors.ts';
import type { FleetDeps } from '../support/fleet.ts';
import type { KeyAction } from '../types/key-shapes.ts';
import type { Names } from './protocol.ts';

/** Times are rounded up to a power of this, and a lease lasts this much longer than its time. */
const step = 1.25;

/** Most bytes and results under one lease. Its end deletes them in one revision. */
const leaseBytesMax = 512 * 1024;
const leaseResultsMax = 2000;

/** A result that replaces one of this period counts only with its growth, milliseconds. Otherwise a
 * few busy callers would reach the limit with results that are gone. */
const periodMillis = 15_000;

/** What a key costs beside its name and value, as the quota counts it, bytes. */
const keyCost = 64;

/** Results that are kept longer than this have a limit of their own, milliseconds. Otherwise
 * idempotency keys could stop all calls for a day. */
const shortMillisMax = 600_000;

/** A lease that takes results. */
interface Bucket {
  readonly lease: Promise<number>;
  /** After this time the lease would end too early, monotonic milliseconds. */
  readonly closesAt: number;
  /** Aborted when the client has moved to another cluster, where the id means another lease. */
  readonly cluster: AbortSignal;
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
  /** The bytes that each key was counted with, in the period that ends at this time. */
  #period = { counted: new Map<string, number>(), endsAt: 0 };

  constructor(names: Names, bytesMax: number, deps: FleetDeps) {
    this.#names = names;
    this.#bytesMax = bytesMax;
    this.#deps = deps;
  }

  /** The operation that remembers a result. @throws QuorateError STATE_FULL at the limit */
  async remember(key: string, value: Uint8Array, keepMillis: number): Promise<KeyAction> {
    const millis = step ** Math.ceil(Math.log(keepMillis) / Math.log(step));
    const now = this.#deps.core.clock.monotonicMillis();
    const former = this.#buckets.get(millis);
    let bucket = former?.cluster.aborted ? undefined : former;
    if (bucket === undefined || now > bucket.closesAt || isFull(bucket)) {
      const lease = this.#open(millis, bucket);
      const closesAt = now + millis * (step - 1);
      bucket = { lease, closesAt, cluster: this.#deps.cluster(), bytes: 0, results: 0 };
      this.#buckets.set(millis, bucket);
      lease.catch(() => {
        this.#buckets.delete(millis);
        this.#period.endsAt = 0;
      });
    }
    if (now >= this.#period.endsAt)
      this.#period = { counted: new Map(), endsAt: now + periodMillis };
    const [bytes, counted] = [
      keyCost + key.length + value.length,
      this.#period.counted.get(key) ?? 0,
    ];
    this.#period.counted.set(key, Math.max(bytes, counted));
    bucket.bytes += Math.max(0, bytes - counted);
    bucket.results += 1;
    return { put: key, value, lease: await bucket.lease };
  }

  /** Forgets all leases, because one of them is gone. */
  reset(): void {
    this.#buckets.clear();
  }

  /** Notes the size of the former bucket, and grants a lease if the limit allows it. */
  async #open(millis: number, former: Bucket | undefined): Promise<number> {
    const { keys, leases } = this.#deps;
    const prefix = this.#names.results(millis > shortMillisMax ? 'long' : 'short');
    if (former !== undefined) {
      const lease = await former.lease;
      await keys.put(prefix + lease, String(former.bytes), { lease }).catch((error) => {
        if (error.code !== 'LEASE_NOT_FOUND') throw error;
      });
    }
    let bytes = 0;
    for await (const { value } of keys.rangeAll({ prefix })) bytes += Number(Buffer.from(value));
    if (bytes >= this.#bytesMax) {
      const advice = 'return less, lower idempotencyMillis, or raise resultBytesMax';
      throw new QuorateError('STATE_FULL', `remembered results take ${bytes} bytes: ${advice}`);
    }
    return (await leases.grantLease({ ttlMillis: Math.ceil(millis * step) })).id;
  }
}

function isFull({ bytes, results }: Bucket): boolean {
  return bytes >= leaseBytesMax || results >= leaseResultsMax;
}
