/**
 * Random calls of etcd's API, the same ones for the same seed. Keys, revisions and leases are few,
 * so that calls meet each other, and some calls are wrong on purpose.
 *
 * Some calls are left out, because the two stores would differ afterwards:
 *  - a transaction that puts a key and deletes it by a range without an end: etcd misses this case
 *    of its own rule (`v3rpc/key.go`).
 *  - a second Lock or Campaign with the same name and lease: Quorate writes the key again, so that
 *    the first call cannot delete it any more (api/common/lock-turn.ts).
 *  - a compaction of revision 0: etcd remembers it, and rejects the next one.
 *  - before 3.6, nested transactions during the alarm NOSPACE: etcd let them write
 *    (`server/storage/quota.go`).
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import type { MessageType } from '../../../src/core/wire/protobuf.ts';
import * as clusterProto from '../../../src/proto/generated/etcdserverpb/cluster.ts';
import * as kvProto from '../../../src/proto/generated/etcdserverpb/kv.ts';
import * as leaseProto from '../../../src/proto/generated/etcdserverpb/lease.ts';
import * as electionProto from '../../../src/proto/generated/v3electionpb/election.ts';
import * as lockProto from '../../../src/proto/generated/v3lockpb/lock.ts';
import type { LeaseId } from '../../../src/service/model/lease-id.ts';
import type { Answer, EtcdClient } from './etcd-client.ts';

/** One call. */
export interface RandomCall {
  /** Such as `KV/Put`, or `Watch/create` and `Watch/cancel` for messages of a watch call. */
  readonly method: string;
  readonly request: Record<string, unknown>;
}

const types = {
  'KV/Range': [kvProto.RangeRequest, kvProto.RangeResponse],
  'KV/Put': [kvProto.PutRequest, kvProto.PutResponse],
  'KV/DeleteRange': [kvProto.DeleteRangeRequest, kvProto.DeleteRangeResponse],
  'KV/Txn': [kvProto.TxnRequest, kvProto.TxnResponse],
  'KV/Compact': [kvProto.CompactionRequest, kvProto.HeaderOnly],
  'Lease/LeaseGrant': [leaseProto.LeaseGrantRequest, leaseProto.LeaseGrantResponse],
  'Lease/LeaseRevoke': [leaseProto.LeaseRequest, kvProto.HeaderOnly],
  'Lease/LeaseKeepAlive': [leaseProto.LeaseRequest, leaseProto.LeaseKeepAliveResponse],
  'Lease/LeaseTimeToLive': [leaseProto.LeaseTimeToLiveRequest, leaseProto.LeaseTimeToLiveResponse],
  'Lease/LeaseLeases': [kvProto.Empty, leaseProto.LeaseLeasesResponse],
  'Lock/Lock': [lockProto.LockRequest, lockProto.LockResponse],
  'Lock/Unlock': [lockProto.UnlockRequest, kvProto.HeaderOnly],
  'Election/Campaign': [electionProto.CampaignRequest, electionProto.CampaignResponse],
  'Election/Proclaim': [electionProto.ProclaimRequest, kvProto.HeaderOnly],
  'Election/Leader': [electionProto.LeaderRequest, electionProto.LeaderResponse],
  'Election/Resign': [electionProto.ResignRequest, kvProto.HeaderOnly],
  'Maintenance/Alarm': [clusterProto.AlarmRequest, clusterProto.AlarmResponse],
  'Maintenance/HashKV': [clusterProto.HashKVRequest, clusterProto.HashResponse],
  'Maintenance/Status': [kvProto.Empty, clusterProto.StatusResponse],
} as unknown as Readonly<Record<string, readonly [MessageType, MessageType]>>;

const packages: Readonly<Record<string, string>> = { Lock: 'v3lockpb', Election: 'v3electionpb' };

/** Makes a call that is not one of a watch. */
export function send(
  client: EtcdClient,
  { method, request }: RandomCall,
): Promise<Answer<Record<string, unknown>>> {
  const name = packages[method.split('/')[0] as string];
  return client.call(method, types[method] as never, request as never, name);
}

/** How often each kind of call comes. */
const weights = {
  'KV/Put': 80,
  'KV/Range': 60,
  'KV/DeleteRange': 15,
  'KV/Txn': 70,
  'KV/Compact': 2,
  'Lease/LeaseGrant': 14,
  'Lease/LeaseRevoke': 5,
  'Lease/LeaseKeepAlive': 4,
  'Lease/LeaseTimeToLive': 8,
  'Lease/LeaseLeases': 4,
  'Watch/create': 6,
  'Watch/cancel': 2,
  'Lock/Lock': 3,
  'Lock/Unlock': 2,
  'Election/Campaign': 3,
  'Election/Proclaim': 3,
  'Election/Leader': 3,
  'Election/Resign': 2,
  'Maintenance/Alarm': 2,
  'Maintenance/HashKV': 4,
};

/** The two near 2^62 would be equal as doubles. */
const leases = [1, 2, -3, 2n ** 62n, 2n ** 62n + 1n, -(2n ** 63n)];

export class RandomCalls {
  readonly #rng: Rng;
  /** The newest revision that an answer has told. */
  revision = 1;
  /** The key of the last successful Campaign. */
  leader: Record<string, unknown> | undefined;
  readonly #isOld: boolean;
  readonly #methods: readonly string[];
  /** What the transaction that is being made contains. */
  #has = { put: false, deletionToLast: false };
  #names = 0;
  #lockKey = new Uint8Array(0);
  /** The alarm that is raised. */
  #alarm: { readonly memberID: number; readonly alarm: number } | null = null;

  /** `isOld`: etcd is older than 3.6. `only`: the methods to choose from. */
  constructor(rng: Rng, { isOld = true, only = /./ } = {}) {
    const chosen = Object.entries(weights).filter(([name]) => only.test(name));
    this.#methods = chosen.flatMap(([name, weight]) => Array(weight).fill(name));
    this.#rng = rng;
    this.#isOld = isOld;
  }

  next(): RandomCall {
    const clearsSoon = this.#alarm !== null && this.#chance(0.1);
    const method = clearsSoon ? 'Maintenance/Alarm' : this.#pick(this.#methods);
    return { method, request: this.#request(method) };
  }

  #request(method: string): Record<string, unknown> {
    switch (method) {
      case 'KV/Range':
        return this.#range();
      case 'KV/Put':
        return this.#put();
      case 'KV/DeleteRange':
        return this.#delete();
      case 'KV/Txn':
        return this.#wholeTxn();
      case 'KV/Compact':
        return { revision: this.revision - this.#below(60) + 5 || -1, physical: true };
      case 'Lease/LeaseGrant':
        return { ID: this.#lease(), TTL: this.#pick([100_000, 200_000, 10_000_000_000]) };
      case 'Lease/LeaseRevoke':
      case 'Lease/LeaseKeepAlive':
        return { ID: this.#lease() };
      case 'Lease/LeaseTimeToLive':
        return { ID: this.#lease(), keys: this.#chance(0.5) };
      case 'Watch/create':
        return this.#watch();
      case 'Watch/cancel':
        return { share: this.#below(100) / 100 };
      case 'Maintenance/Alarm':
        return this.#alarmRequest();
      case 'Maintenance/HashKV':
        return { revision: this.#chance(0.5) ? 0 : Math.max(0, this.#past()) };
      default:
        return this.#lockRequest(method);
    }
  }

  /** Each lock and election has a new name, so that no call waits. */
  #lockRequest(method: string): Record<string, unknown> {
    const { leader } = this;
    const value = this.#value();
    if (method === 'Lock/Unlock') return { key: this.#lockKey };
    if (method === 'Election/Proclaim' || method === 'Election/Resign') return { leader, value };
    if (method === 'Election/Leader') return { name: leader?.['name'] };
    const [name, lease] = [`e${this.#names++}`, this.#lease()];
    if (method === 'Lock/Lock') this.#lockKey = Buffer.from(`${name}/${lease.toString(16)}`);
    return { name: Buffer.from(name), lease, value };
  }

  #alarmRequest(): Record<string, unknown> {
    const raised = this.#alarm;
    const some = { memberID: this.#below(3), alarm: this.#below(3) };
    if (this.#chance(0.4)) return { action: 0, ...some };
    if (raised !== null && this.#chance(0.2)) return { action: 1, ...raised };
    if (raised === null && this.#chance(0.5)) return { action: 2, ...some };
    this.#alarm = raised === null && some.alarm > 0 ? some : null;
    return raised === null ? { action: 1, ...some } : { action: 2, ...raised };
  }

  #watch(): Record<string, unknown> {
    return {
      ...this.#keys(),
      start_revision: this.#chance(0.5) ? 0 : this.#past(),
      filters: [0, 1].filter(() => this.#chance(0.2)),
      prev_kv: this.#chance(0.5),
      fragment: this.#chance(0.3),
      watch_id: this.#chance(0.7) ? 0 : 1 + this.#below(30),
    };
  }

  /** Mostly a recent revision; sometimes one of the future, or below 1. */
  #past(): number {
    return Math.max(-10, this.revision - this.#below(80) + 3);
  }

  #wholeTxn(): Record<string, unknown> {
    for (;;) {
      this.#has = { put: false, deletionToLast: false };
      const mayNest = !this.#isOld || this.#alarm === null;
      const txn = mayNest && this.#chance(0.1) ? this.#putThenDelete() : this.#txn(mayNest ? 0 : 2);
      if (!this.#has.put || !this.#has.deletionToLast) return txn;
    }
  }

  /** The only way to change a key twice in one revision. Chance alone seldom finds it. */
  #putThenDelete(): Record<string, unknown> {
    const ops = [
      { request_put: this.#put() },
      this.#op(2),
      { request_delete_range: this.#delete() },
    ];
    return { success: ops.map((op) => ({ request_txn: { success: [op] } })) };
  }

  #put(): Record<string, unknown> {
    this.#has.put = true;
    const ignore_value = this.#chance(0.1);
    const ignore_lease = this.#chance(0.1);
    return {
      key: this.#key(),
      value: ignore_value && this.#chance(0.9) ? new Uint8Array(0) : this.#value(),
      lease: this.#chance(0.2) ? this.#lease() : 0,
      prev_kv: this.#chance(0.3),
      ignore_value,
      ignore_lease,
    };
  }

  #delete(): Record<string, unknown> {
    const keys = this.#keys();
    if (String(keys['range_end']) === '0') this.#has.deletionToLast = true;
    return { ...keys, prev_kv: this.#chance(0.5) };
  }

  /** @param least the lowest revision. In a transaction, etcd takes one below 0 as compacted. */
  #range(least = -10): Record<string, unknown> {
    const revision = (): number => (this.#chance(0.8) ? 0 : Math.max(least, this.#past()));
    const sort_target = this.#chance(0.5) ? 0 : this.#below(5);
    const sort_order = this.#below(3);
    // etcd's sort is stable only for up to 12 keys, and without an order it limits before it sorts.
    const first = 0x61 + this.#below(3);
    const few = { key: Uint8Array.of(first), range_end: Uint8Array.of(first + 2) };
    const mayLimit = sort_target === 0 || sort_order > 0;
    return {
      ...(sort_target === 0 ? this.#keys() : few),
      limit: mayLimit && this.#chance(0.3) ? this.#below(5) - 1 : 0,
      revision: revision(),
      sort_order,
      sort_target,
      serializable: this.#chance(0.3),
      keys_only: this.#chance(0.1),
      count_only: this.#chance(0.1),
      min_mod_revision: revision(),
      max_mod_revision: revision(),
      min_create_revision: revision(),
      max_create_revision: revision(),
    };
  }

  #txn(depth: number): Record<string, unknown> {
    const list = <T>(most: number, make: () => T): T[] => {
      return Array.from({ length: this.#below(most + 1) }, make);
    };
    const op = (): Record<string, unknown> => this.#op(depth);
    return {
      compare: list(2, () => this.#compare()),
      success: list(3, op),
      failure: list(3, op),
    };
  }

  #op(depth: number): Record<string, unknown> {
    const kind = this.#below(depth < 2 ? 12 : 9);
    if (kind < 4) return { request_put: this.#put() };
    if (kind < 7) return { request_range: this.#range(0) };
    if (kind < 9) return { request_delete_range: this.#delete() };
    return { request_txn: this.#txn(depth + 1) };
  }

  #compare(): Record<string, unknown> {
    const number = this.#chance(0.1) ? -1 : this.#below(4);
    const revision = this.revision - this.#below(20);
    const [target, union] = this.#pick<[number, Record<string, unknown>]>([
      [0, { version: number }],
      [1, { create_revision: this.#chance(0.3) ? 0 : revision }],
      [2, { mod_revision: revision }],
      [3, { value: this.#value() }],
      [4, { lease: this.#lease() }],
      [0, {}],
    ]);
    const keys = this.#chance(0.8) ? { key: this.#key() } : this.#keys();
    return { ...keys, result: this.#below(4), target, ...union };
  }

  #keys(): Record<string, unknown> {
    const key = this.#key();
    const range_end = this.#pick([
      new Uint8Array(0),
      new Uint8Array(0),
      this.#key(),
      Uint8Array.of(0),
      Uint8Array.of(0x7a),
    ]);
    return { key, range_end };
  }

  #key(): Uint8Array {
    if (this.#chance(0.01)) return new Uint8Array(0);
    const length = 1 + this.#below(2);
    return Uint8Array.from({ length }, () => 0x61 + this.#below(4));
  }

  #value(): Uint8Array {
    return Uint8Array.from({ length: this.#below(3) }, () => this.#below(3));
  }

  #lease(): LeaseId {
    return this.#pick(leases);
  }

  #chance(share: number): boolean {
    return this.#rng.below(1000) < share * 1000;
  }

  #below(limit: number): number {
    return this.#rng.below(limit);
  }

  #pick<T>(from: readonly T[]): T {
    return from[this.#rng.below(from.length)] as T;
  }
}
