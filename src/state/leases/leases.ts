/**
 * Leases: keys are attached to them and deleted with them. Their expiry depends only on the log.
 * Leaders measure two times, and write them into it as time checkpoints. Leases count in lease
 * time, which stops while the cluster cannot commit. Ages, delays and other durations that nobody
 * renews count in uptime, which goes on while a server runs. Neither is faster than true time.
 *
 * Invariants: a granted or renewed lease lasts its full duration from the next time checkpoint in
 * the log. That one was measured after the client's request, so no lease ends early, whichever
 * server leads. Between two renewals, it is extended at most once (docs/adr/0020).
 * A lease ends by a log entry, at the same index on every replica.
 */

import { assert, unreachable } from '../../base/assert.js';
import { formatLeaseId, type LeaseId, leaseNotFound } from '../../base/lease-id.js';
import { leasesMax, leaseTtlMillisMax, leaseTtlMillisMin } from '../../base/limits.js';
import type { ByteText } from '../../base/text/byte-text.js';
import type { Index } from '../../raft/types.js';
import type { ApplyMeta, CommandOf, Reply } from '../commands/commands.js';
import type { LeaseCommand, LogTime } from '../commands/lease-commands.js';
import { rejected } from '../commands/rejected.js';
import type { SpanSet } from '../keys/key-span.js';
import type { KeyValues } from '../keys/key-values.js';
import type { LeasedKey } from '../keys/lease-keys.js';
import { numbersBehind } from '../new-cluster.js';
import { type RowsOf, StateRowError } from '../snapshots/state-rows.js';
import {
  chained,
  type FrozenPart,
  type StatePart,
  type Timed,
  type Weight,
} from '../state-part.js';
import { type Lease, LeaseTable } from './lease-table.js';

/** One entry ends no further lease once this many keys, znodes and held records are gone. The next
 * entry ends the rest, so that the event loop can run in between. */
const keysAtOnceMax = 2500;

/** So many bytes in the names of deleted keys count as one more key. */
const nameBytesPerKey = 512;

/** After a large deletion, one entry checks so many leases for keys. */
const checkedAtOnce = 1000;

/** The state of a lease. */
export interface LeaseState {
  readonly ttlMillis: number;
  /** Lease time at which it expires; null: it still has its full duration. */
  readonly endMillis: number | null;
  /** The attached keys, in their order. */
  readonly keys: Iterable<ByteText>;
}

/** The read-only part of the leases. */
export type LeaseView = Pick<
  Leases,
  | 'size'
  | 'time'
  | 'hasFresh'
  | 'untilNextEnd'
  | 'state'
  | 'keyBounds'
  | 'isWithin'
  | 'list'
  | 'freeze'
>;

/** Estimated bytes of a lease in V8, without its keys. */
const leaseCost = 250;

/** The parts of the machine that leases change. */
interface LeaseParts {
  /** The store from which leases delete their keys. */
  readonly store: Pick<
    KeyValues,
    'revision' | 'leaseKeys' | 'prepareLeaseDeletion' | 'deleteLeaseKeys'
  >;
  /** See `Machine.stopAt`. */
  readonly lastRevision?: number | null;
  /** Records age by the same time checkpoints. */
  readonly streams: { addTimeCheckpoint(index: Index, uptimeMillis: number): void };
  /** Consumers hold records by leases. */
  readonly groups: { heldCount(lease: LeaseId): number; release(lease: LeaseId): void };
  /** ZooKeeper's sessions are leases. */
  readonly znodes: {
    ephemeralLoadOf(lease: LeaseId): number;
    release(lease: LeaseId): void;
  };
  /** The other parts that count in uptime. */
  readonly timed: readonly Timed[];
}

/** The leases of a machine. */
export class Leases implements StatePart<LeaseCommand, RowsOf<'leases'>> {
  /** Is told of each new lease, and of each that ends. */
  listener: { granted(lease: LeaseId): void; ended(lease: LeaseId): void } | null = null;
  readonly #parts: LeaseParts;
  readonly #table = new LeaseTable();
  /** Leases of keys with a time to live that have lost a key in this command. */
  readonly #unused: LeaseId[] = [];
  /** After a large deletion: the first lease that is not yet checked for keys; null: none. */
  #unchecked: LeaseId | null = null;
  #time: LogTime = { uptimeMillis: 0, leaseMillis: 0 };
  /** The last id that the machine chose. */
  #lastGiven = 0;

  constructor(parts: LeaseParts) {
    this.#parts = parts;
  }

  apply(meta: ApplyMeta, command: LeaseCommand): Reply {
    switch (command.op) {
      case 'grantLease':
        return this.#doGrant(meta, command);
      case 'revokeLease':
        return this.#doRevoke(meta, command);
      case 'renewLeases': {
        const { index, term } = meta;
        return {
          kind: 'leasesRenewed',
          ttls: command.leases.map((id) => this.renew(id)),
          index,
          term,
        };
      }
      case 'expireLeases':
        return this.#doExpire(meta, command);
      default:
        return unreachable(command);
    }
  }

  prepare(command: LeaseCommand, isAdmitted: () => boolean): Iterator<void> | null {
    let id = command.op === 'revokeLease' ? command.lease : 0;
    if (command.op === 'expireLeases') {
      id = this.#table.firstEnded(Math.max(this.#time.leaseMillis, command.leaseMillis))?.id ?? 0;
    }
    const isLarge = id !== 0 && this.#isLarge(id);
    return isLarge && isAdmitted() ? this.#parts.store.prepareLeaseDeletion(id) : null;
  }

  get weight(): Weight {
    const heap = this.size * leaseCost;
    return { heap, total: heap };
  }

  /** Number of leases. */
  get size(): number {
    return this.#table.size;
  }

  /** The time of the last time checkpoint. */
  get time(): LogTime {
    return this.#time;
  }

  /** Whether any duration in the machine begins with the next time checkpoint. */
  get hasFresh(): boolean {
    return this.#table.hasFresh || this.#parts.timed.some(({ deadlines }) => deadlines.hasFresh);
  }

  /** How long after `now` the next duration in the machine ends, milliseconds. Infinity: none has
   * an end yet. Below 0: the next time checkpoint has work to do. */
  untilNextEnd(now: LogTime): number {
    if (this.#unchecked !== null) return -1;
    const never = Number.POSITIVE_INFINITY;
    let millis = (this.#table.nextEndMillis ?? never) - now.leaseMillis;
    for (const { deadlines } of this.#parts.timed) {
      millis = Math.min(millis, (deadlines.nextEndMillis ?? never) - now.uptimeMillis);
    }
    return millis;
  }

  /** Creates a lease. @param id 0: an unused one, at least `from`. @returns its id. */
  grant(id: LeaseId, ttlMillis: number, from: number, kind: Lease['kind'] = 'lease'): LeaseId {
    const given = id === 0 ? this.#unusedId(from) : id;
    assert(!this.exists(given), 'a lease is granted once');
    this.#table.set({ kind, id: given, ttlMillis, endMillis: null, isExtended: false });
    this.listener?.granted(given);
    return given;
  }

  /** Ends the leases of keys with a time to live that have no key any more. Call it after each
   * command that writes keys: within one, another key may still be attached. */
  dropUnused(): void {
    for (let id = this.#unused.pop(); id !== undefined; id = this.#unused.pop()) {
      if (this.#firstKey(id, '') === null) this.revoke(id);
    }
  }

  /** Restores a lease's full duration. @returns the duration; 0: the lease does not exist. */
  renew(id: LeaseId): number {
    const lease = this.#table.get(id);
    if (lease === undefined) return 0;
    if (lease.endMillis !== null) this.#table.set({ ...lease, endMillis: null, isExtended: false });
    return lease.ttlMillis;
  }

  /** Ends a lease and deletes its keys in one revision. @returns their number; null: no lease. */
  revoke(id: LeaseId): number | null {
    return this.exists(id) ? this.#end(id).count : null;
  }

  exists(id: LeaseId): boolean {
    return this.#table.get(id) !== undefined;
  }

  /** A key is not attached to this lease any more. */
  detached(id: LeaseId): void {
    if (this.#table.get(id)?.kind === 'keyLease') this.#unused.push(id);
  }

  /** A large deletion does not read its keys. So the next time checkpoints look for the leases of
   * keys with a time to live that it has deleted. */
  detachedMany(): void {
    this.#unchecked = this.list(0, 1)[0] ?? null;
  }

  /** The state of a lease; null: it does not exist. */
  state(id: LeaseId): LeaseState | null {
    const lease = this.#table.get(id);
    if (lease === undefined) return null;
    const { ttlMillis, endMillis } = lease;
    const { leaseKeys } = this.#parts.store;
    return { ttlMillis, endMillis, keys: { [Symbol.iterator]: () => namesOf(leaseKeys.of(id)) } };
  }

  /** All keys of a lease are between these two, inclusive. */
  keyBounds(id: LeaseId): { readonly first: ByteText; readonly last: ByteText } {
    const keys = this.#parts.store.leaseKeys;
    return { first: keys.outermost(id, 'ascending'), last: keys.outermost(id, 'descending') };
  }

  /** Whether all keys of a lease are in the spans. It looks at one key for each span, since every
   * put and every keepalive of a user asks this. */
  isWithin(id: LeaseId, spans: Pick<SpanSet, 'spanWith'>): boolean {
    for (let key = this.#firstKey(id, ''); key !== null; ) {
      const end = spans.spanWith(key)?.end;
      if (typeof end !== 'string') return end === null;
      key = this.#firstKey(id, end);
    }
    return true;
  }

  /** Ids of leases above `after`, ascending, at most `limit`. @param after 0: from the lowest */
  list(after: LeaseId, limit: number): readonly LeaseId[] {
    const ids: LeaseId[] = [];
    if (limit < 1) return ids;
    for (const id of this.#table.idsFrom(after === 0 ? undefined : after)) {
      if (id !== after && ids.push(id) >= limit) break;
    }
    return ids;
  }

  /** Begins a new cluster. Its leases must not have the ids of lost ones: their holders would renew
   * and revoke them. */
  beginAnew(floor: number): void {
    this.#lastGiven = numbersBehind(this.#lastGiven, floor);
  }

  freeze(): FrozenPart {
    const ids = { lastGiven: this.#lastGiven, unchecked: this.#unchecked };
    return {
      rows: chained([[{ kind: 'leaseTime', ...this.#time, ...ids }], this.#table.freeze()]),
    };
  }

  restore(row: RowsOf<'leases'>): void {
    if (row.kind === 'leaseTime') {
      this.#time = { uptimeMillis: row.uptimeMillis, leaseMillis: row.leaseMillis };
      this.#lastGiven = row.lastGiven;
      this.#unchecked = row.unchecked;
      return;
    }
    const { id, ttlMillis, endMillis } = row;
    const isSound = id !== 0 && ttlMillis >= 1 && ttlMillis <= leaseTtlMillisMax;
    const isInTime = endMillis === null || endMillis <= this.#time.leaseMillis + ttlMillis;
    if (!isSound || !isInTime || this.size >= leasesMax || !this.#table.restore(row)) {
      throw new StateRowError('a lease that cannot be');
    }
  }

  /** The first key of a lease from a key on; null: there is none. */
  #firstKey(id: LeaseId, from: ByteText): ByteText | null {
    for (const { key } of this.#parts.store.leaseKeys.of(id, from)) return key;
    return null;
  }

  /** Whether it has so many keys that their deletion is prepared. */
  #isLarge(id: LeaseId): boolean {
    let load = 0;
    for (const { key } of this.#parts.store.leaseKeys.of(id)) {
      load += 1 + key.length / nameBytesPerKey;
      if (load > keysAtOnceMax) return true;
    }
    return false;
  }

  /** Ends a lease that exists. @returns the number of its keys, and the work to delete them */
  #end(id: LeaseId): { readonly count: number; readonly load: number } {
    const { store, groups, znodes } = this.#parts;
    this.#table.delete(id);
    const { count, nameBytes } = store.deleteLeaseKeys(id);
    this.listener?.ended(id);
    groups.release(id);
    znodes.release(id);
    return { count, load: count + nameBytes / nameBytesPerKey };
  }

  /** Ends some leases of keys with a time to live whose keys a large deletion has taken. */
  #checkForKeys(): void {
    if (this.#unchecked === null) return;
    const ids = [this.#unchecked, ...this.list(this.#unchecked, checkedAtOnce)];
    this.#unchecked = ids.length > checkedAtOnce ? (ids.pop() as LeaseId) : null;
    for (const id of ids) this.detached(id);
    this.dropUnused();
  }

  #doGrant(meta: ApplyMeta, { lease: id, ttlMillis: asked }: CommandOf<'grantLease'>): Reply {
    const { index, term } = meta;
    if (asked > leaseTtlMillisMax) {
      return rejected(
        meta,
        'TOO_LARGE',
        `the duration of a lease is at most ${leaseTtlMillisMax} ms`,
      );
    }
    if (this.exists(id)) {
      return rejected(meta, 'CONFLICT', `lease ${formatLeaseId(id)} already exists`);
    }
    if (this.size >= leasesMax) {
      return rejected(
        meta,
        'TOO_LARGE',
        `there are already ${leasesMax} leases, which is the limit`,
      );
    }
    const ttlMillis = Math.max(asked, leaseTtlMillisMin);
    const lease = this.grant(id, ttlMillis, index);
    return { kind: 'leaseGranted', lease, ttlMillis, index, term };
  }

  #doRevoke(meta: ApplyMeta, { lease }: CommandOf<'revokeLease'>): Reply {
    const keys = this.revoke(lease);
    if (keys === null) {
      return rejected(meta, 'LEASE_NOT_FOUND', leaseNotFound(lease).message);
    }
    const { index, term } = meta;
    return { kind: 'leaseRevoked', keys, revision: this.#parts.store.revision, index, term };
  }

  #doExpire(meta: ApplyMeta, command: CommandOf<'expireLeases'>): Reply {
    const { index, term } = meta;
    const { term: counted, graceMillis } = command;
    // The time of a deposed leader is not comparable with that of its successors.
    if (counted !== term) {
      return rejected(
        meta,
        'CONFLICT',
        `lease time of term ${counted} in an entry of term ${term}`,
      );
    }
    const uptimeMillis = Math.max(this.#time.uptimeMillis, command.uptimeMillis);
    const leaseMillis = Math.max(this.#time.leaseMillis, command.leaseMillis);
    this.#time = { uptimeMillis, leaseMillis };
    if (graceMillis > 0) this.#extend(leaseMillis, graceMillis);
    this.#checkForKeys();
    const leases = this.#expire(leaseMillis);
    this.#parts.streams.addTimeCheckpoint(index, uptimeMillis);
    for (const part of this.#parts.timed) part.expire(uptimeMillis);
    return { kind: 'leasesExpired', leases, leaseMillis, index, term };
  }

  /** Gives the owners of leases that are about to end time to reconnect after an outage. Only once
   * for each renewal: otherwise repeated elections would keep a dead owner's lease for ever. */
  #extend(leaseMillis: number, graceMillis: number): void {
    for (const lease of this.#table.endingBefore(leaseMillis + graceMillis)) {
      if (lease.isExtended) continue;
      const endMillis = leaseMillis + Math.min(graceMillis, lease.ttlMillis);
      this.#table.set({ ...lease, endMillis, isExtended: true });
    }
  }

  /**
   * Applies a time checkpoint: the duration of fresh leases begins, then expired leases end.
   * @returns how many ended.
   */
  #expire(leaseMillis: number): number {
    let ended = 0;
    let keys = 0;
    for (const { id } of this.#table.expire(leaseMillis)) {
      // Only the first one was prepared. The next entry begins with this one.
      if (ended > 0 && this.#isLarge(id)) break;
      keys += this.#parts.groups.heldCount(id);
      keys += this.#parts.znodes.ephemeralLoadOf(id);
      keys += this.#end(id).load;
      ended += 1;
      if (keys >= keysAtOnceMax) break;
      if (this.#parts.store.revision === this.#parts.lastRevision) break;
    }
    return ended;
  }

  /** Returns an unused id. It continues after the last chosen one, so that ids which clients chose
   * are skipped only once. */
  #unusedId(from: number): number {
    let id = Math.max(from, this.#lastGiven + 1);
    while (this.exists(id)) id += 1;
    this.#lastGiven = id;
    return id;
  }
}

function* namesOf(keys: Iterable<LeasedKey>): Generator<ByteText> {
  for (const { key } of keys) yield key;
}
