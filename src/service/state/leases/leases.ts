/**
 * Leases: keys are attached to them and deleted with them. Their expiry depends only on the log.
 * Leaders measure two times, and write them into the log in entries called time checkpoints. Leases
 * count in lease time, which stops while the cluster cannot commit. Ages, delays and other
 * durations that nobody renews count in uptime, which goes on while a server runs. Neither is
 * faster than true time.
 *
 * Invariants: a granted or renewed lease lasts its full duration from the next time checkpoint in
 * the log. That checkpoint was measured after the client's request, so no lease ends early,
 * whichever server leads. Between two renewals, a lease is extended at most once (docs/adr/0020). A
 * lease ends by a log entry, at the same index on every replica.
 */

import { assert, unreachable } from '../../../core/base/assert.ts';
import type { ByteText } from '../../../core/base/text/byte-text.ts';
import { rejected } from '../../../core/machine/rejected.ts';
import { StateRowError } from '../../../core/machine/row-chunks.ts';
import type { Index } from '../../../core/raft/types.ts';
import { formatLeaseId, type LeaseId, leaseNotFound } from '../../model/lease-id.ts';
import { leasesMax, leaseTtlMillisMax, leaseTtlMillisMin } from '../../model/limits.ts';
import type { ApplyMeta, CommandOf, Reply } from '../commands/commands.ts';
import type { LeaseCommand, LogTime } from '../commands/lease-commands.ts';
import type { SpanSet } from '../keys/key-span.ts';
import type { KeyValues } from '../keys/key-values.ts';
import type { LeasedKey } from '../keys/lease-keys.ts';
import { numbersBehind } from '../new-cluster.ts';
import type { RowsOf } from '../snapshots/state-rows.ts';
import {
  chained,
  type FrozenPart,
  type StatePart,
  type Timed,
  type Weight,
} from '../state-part.ts';
import { type Lease, LeaseTable } from './lease-table.ts';

/** Once a log entry has deleted or released this many keys, znodes and queue records, it expires no
 * further lease. The next entry expires the rest, so that the event loop can run in between. */
const keysAtOnceMax = 2500;

/** Towards `keysAtOnceMax`, this many bytes in the names of deleted keys count as one more key. */
const nameBytesPerKey = 512;

/** After a deletion of many keys, the number of leases that one log entry checks for remaining
 * keys. */
const checkedAtOnce = 1000;

/** The state of a lease. */
export interface LeaseState {
  readonly ttlMillis: number;
  /** The lease time at which the lease expires; null: its full duration has not begun to run
   * yet. */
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
  /** The key revision at which a point-in-time restore stops (`Machine.stopAt`); null: no limit. */
  readonly lastRevision?: number | null;
  /** Streams are told of each advance of time, because the age of their records is measured by
   * it. */
  readonly streams: { addTimeCheckpoint(index: Index, uptimeMillis: number): void };
  /** Consumer groups: the end of a lease releases the records that its consumer holds. */
  readonly groups: { heldCount(lease: LeaseId): number; release(lease: LeaseId): void };
  /** ZooKeeper's sessions are leases, so the end of a lease deletes the session's ephemeral
   * znodes. */
  readonly znodes: {
    ephemeralLoadOf(lease: LeaseId): number;
    release(lease: LeaseId): void;
  };
  /** The other parts of the state machine that have deadlines, and are told when uptime
   * advances. */
  readonly timed: readonly Timed[];
}

/** The part of the state machine that grants, renews and expires leases, and keeps logged time. */
export class Leases implements StatePart<LeaseCommand, RowsOf<'leases'>> {
  /** A hook that is told of each lease that is granted, and of each lease that ends. */
  listener: { granted(lease: LeaseId): void; ended(lease: LeaseId): void } | null = null;
  readonly #parts: LeaseParts;
  readonly #table = new LeaseTable();
  /** Leases that were created for a key's time to live, and have lost a key in the current command.
   * `dropUnused` ends those without keys. */
  readonly #unused: LeaseId[] = [];
  /** After a deletion of many keys: the id from which leases must still be checked for having lost
   * all their keys; null: no check is pending. */
  #unchecked: LeaseId | null = null;
  #time: LogTime = { uptimeMillis: 0, leaseMillis: 0 };
  /** The last lease id that the state machine chose itself. */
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

  /** The uptime and lease time that the leader has last written to the log. */
  get time(): LogTime {
    return this.#time;
  }

  /** Whether some lease or other deadline waits for the next time checkpoint (a log entry that
   * advances time) to begin its duration. */
  get hasFresh(): boolean {
    return this.#table.hasFresh || this.#parts.timed.some(({ deadlines }) => deadlines.hasFresh);
  }

  /** Milliseconds from `now` until the next lease or other deadline expires. Infinity: no deadline
   * is running. Below 0: work is due, so the leader should advance time at once. */
  untilNextEnd(now: LogTime): number {
    if (this.#unchecked !== null) return -1;
    const never = Number.POSITIVE_INFINITY;
    let millis = (this.#table.nextEndMillis ?? never) - now.leaseMillis;
    for (const { deadlines } of this.#parts.timed) {
      millis = Math.min(millis, (deadlines.nextEndMillis ?? never) - now.uptimeMillis);
    }
    return millis;
  }

  /** Creates a lease. @param id 0: choose an unused id of at least `from`. @returns the lease's
   * id. */
  grant(id: LeaseId, ttlMillis: number, from: number, kind: Lease['kind'] = 'lease'): LeaseId {
    const given = id === 0 ? this.#unusedId(from) : id;
    assert(!this.exists(given), 'a lease is granted once');
    this.#table.set({ kind, id: given, ttlMillis, endMillis: null, isExtended: false });
    this.listener?.granted(given);
    return given;
  }

  /** Ends the leases that were created for a key's time to live, and have no key any more. Call
   * this only at the end of a command, because a later operation may still attach another key. */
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

  /** Ends a lease and deletes its keys in one revision.
   * @returns the number of deleted keys; null: there is no such lease. */
  revoke(id: LeaseId): number | null {
    return this.exists(id) ? this.#end(id).count : null;
  }

  exists(id: LeaseId): boolean {
    return this.#table.get(id) !== undefined;
  }

  /** Notes that a lease has lost a key. If the lease only exists for a key's time to live,
   * `dropUnused` may then end it. */
  detached(id: LeaseId): void {
    if (this.#table.get(id)?.kind === 'keyLease') this.#unused.push(id);
  }

  /** Notes a deletion of many keys, which does not know the leases of its keys. The next time
   * checkpoints therefore check all leases that exist for a key's time to live, and end the empty
   * ones. */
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

  /** Bounds for the keys of a lease: all its keys are from `first` to `last`, inclusive. */
  keyBounds(id: LeaseId): { readonly first: ByteText; readonly last: ByteText } {
    const keys = this.#parts.store.leaseKeys;
    return { first: keys.outermost(id, 'ascending'), last: keys.outermost(id, 'descending') };
  }

  /** Whether all keys of a lease lie in the given key ranges. Only one key is read for each range,
   * because the permission check of every put and keepalive calls this method. */
  isWithin(id: LeaseId, spans: Pick<SpanSet, 'spanWith'>): boolean {
    for (let key = this.#firstKey(id, ''); key !== null;) {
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

  /** Makes lease ids jump ahead when a new cluster begins from this state. If ids of lost leases
   * were reused, their old holders would renew and revoke the new leases. */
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

  /** The first key of a lease that is at or after `from`; null: there is none. */
  #firstKey(id: LeaseId, from: ByteText): ByteText | null {
    for (const { key } of this.#parts.store.leaseKeys.of(id, from)) return key;
    return null;
  }

  /** Whether a lease has so many keys that their deletion must be prepared in steps. */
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

  /** Checks the next batch of leases after a deletion of many keys, and ends those that existed
   * only for a deleted key's time to live. */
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
    // Time that a deposed leader has measured is not comparable with its successor's time, and
    // could expire leases early.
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
   * Advances lease time: the duration of newly granted or renewed leases begins, then expired
   * leases end.
   * @returns the number of leases that ended.
   */
  #expire(leaseMillis: number): number {
    let ended = 0;
    let keys = 0;
    for (const { id } of this.#table.expire(leaseMillis)) {
      // Only the deletion of the first expired lease was prepared in steps. Another large lease
      // would block the event loop, so it is left to the next entry.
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

  /** Returns an unused lease id of at least `from`. The search continues after the last chosen id,
   * so that ids which clients chose are skipped only once. */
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
