/**
 * Who takes part in a set of shards and who owns each shard, as of one revision, and who should get
 * the free shards. Every participant computes the same from the same revision, so none has to lead.
 *
 * Invariant: the shares differ by at most one. A join raises no other participant's share, and a
 * leave lowers none, so only the shards of a newcomer or a leaver move.
 */

import type { KeyEvent, WatchedRevision } from '../../service/client/types/key-shapes.ts';
import type { LeaseId } from '../../service/model/lease-id.ts';
import { isWaitingKey, parseShardKey } from '../../service/proto/client/shard-keys.ts';

/** The key of a participant, or of an owned shard. */
interface Entry {
  readonly lease: LeaseId;
  readonly token: number;
}

interface ParticipantEntry extends Entry {
  readonly value: string;
  readonly count: number;
}

const decoder = new TextDecoder();
const noShards: ReadonlySet<number> = new Set();

/** A copy of the keys of one set. */
export class ShardTable {
  /** 0: the keys have not been read yet. */
  revision = 0;
  /** The revision of the last join or leave. */
  joinRevision = 0;
  readonly owners = new Map<number, Entry>();
  readonly free: Set<number>;
  /** The keys of the newcomers that wait for a sign of life from `youngest`. */
  readonly waiting = new Set<string>();
  /** The last to join of the participants that stay. */
  youngest: LeaseId | undefined;
  readonly #count: number;
  /** The participants by their keys. The event of a deletion has no lease. */
  readonly #joined = new Map<string, ParticipantEntry>();
  readonly #leaving = new Map<string, LeaseId>();
  readonly #shards = new Map<LeaseId, Set<number>>();
  /** The participants by their leases, including those that are leaving. */
  participants: ReadonlyMap<LeaseId, ParticipantEntry> = new Map();
  /** How many shards each participant should own, the oldest participant first. */
  shares: ReadonlyMap<LeaseId, number> = new Map();

  constructor(count: number) {
    this.#count = count;
    this.free = new Set(Array(count).keys());
  }

  apply({ revision, events }: WatchedRevision): void {
    for (const event of events) {
      const key = decoder.decode(event.key);
      const parsed = parseShardKey(key);
      if (isWaitingKey(key)) this.waiting[event.type === 'delete' ? 'delete' : 'add'](key);
      if (parsed?.kind === 'shard') this.#setOwner(parsed.shard, event);
      if (parsed === null || parsed.kind === 'shard') continue;
      const { type, lease, createRevision: token } = event;
      this.joinRevision = revision;
      if (type === 'delete') this.#joined.delete(key) || this.#leaving.delete(key);
      else if (parsed.kind === 'leaving') this.#leaving.set(key, lease);
      else {
        const { count } = parsed;
        this.#joined.set(key, { lease, token, count, value: decoder.decode(event.value) });
      }
    }
    this.revision = revision;
    if (this.joinRevision === revision) this.#divide();
  }

  shardsOf(lease: LeaseId): ReadonlySet<number> {
    return this.#shards.get(lease) ?? noShards;
  }

  /** The free shards that a participant should take. Those of older participants are skipped, so
   * that the claims of one revision never collide. */
  claimsOf(lease: LeaseId): readonly number[] {
    const lackOf = (one: LeaseId) =>
      Math.max(0, (this.shares.get(one) ?? 0) - this.shardsOf(one).size);
    if (lackOf(lease) === 0) return [];
    let first = 0;
    for (const older of this.shares.keys()) {
      if (older === lease) break;
      first += lackOf(older);
    }
    return [...this.free].sort((a, b) => a - b).slice(first, first + lackOf(lease));
  }

  #setOwner(shard: number, { type, lease, createRevision: token }: KeyEvent): void {
    if (shard >= this.#count) return;
    const former = this.owners.get(shard)?.lease ?? 0;
    const others = this.#shards.get(former);
    if (others?.delete(shard) && others.size === 0) this.#shards.delete(former);
    if (type === 'delete') {
      this.owners.delete(shard);
      this.free.add(shard);
    } else {
      this.owners.set(shard, { lease, token });
      this.free.delete(shard);
      this.#shards.getOrInsertComputed(lease, () => new Set()).add(shard);
    }
  }

  /** Computes the shares. The oldest participants get the remainder: with any other choice, a join
   * or a leave could move a shard between two participants that stay. */
  #divide(): void {
    const all = [...this.#joined.values()].sort((a, b) => a.token - b.token);
    const leaving = new Set(this.#leaving.values());
    const staying = all.filter(({ lease }) => !leaving.has(lease));
    const shareAt = (rank: number) => Math.ceil(Math.max(0, this.#count - rank) / staying.length);
    this.youngest = staying.at(-1)?.lease;
    this.participants = new Map(all.map((entry) => [entry.lease, entry]));
    this.shares = new Map(staying.map(({ lease }, rank) => [lease, shareAt(rank)]));
  }
}
