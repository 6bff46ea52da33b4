/**
 * Random calls of etcd's API, the same ones for the same seed. Keys, revisions and leases are few,
 * so that calls meet each other, and some calls are wrong on purpose.
 */

import type { LeaseId } from '../../src/base/lease-id.js';
import type { Rng } from '../../src/base/rng.js';
import * as messages from '../../src/front/etcd/etcd-messages.js';
import type { Fields, MessageType } from '../../src/grpc/protobuf.js';

/** One call. */
export interface RandomCall {
  readonly method: string;
  readonly types: readonly [MessageType, MessageType];
  readonly request: Record<string, unknown>;
}

const types = {
  'KV/Range': [messages.RangeRequest, messages.RangeResponse],
  'KV/Put': [messages.PutRequest, messages.PutResponse],
  'KV/DeleteRange': [messages.DeleteRangeRequest, messages.DeleteRangeResponse],
  'KV/Txn': [messages.TxnRequest, messages.TxnResponse],
  'KV/Compact': [messages.CompactionRequest, messages.HeaderOnly],
  'Lease/LeaseGrant': [messages.LeaseGrantRequest, messages.LeaseGrantResponse],
  'Lease/LeaseRevoke': [messages.LeaseRequest, messages.HeaderOnly],
  'Lease/LeaseTimeToLive': [messages.LeaseTimeToLiveRequest, messages.LeaseTimeToLiveResponse],
  'Lease/LeaseLeases': [messages.Empty, messages.LeaseLeasesResponse],
} as unknown as Readonly<Record<string, readonly [MessageType<Fields>, MessageType<Fields>]>>;

/** The two near 2^62 would be equal as doubles. */
const leases = [1, 2, -3, 2n ** 62n, 2n ** 62n + 1n, -(2n ** 63n)];

/** See the head of the file. */
export class RandomCalls {
  readonly #rng: Rng;
  /** The newest revision that an answer has told. */
  revision = 1;

  constructor(rng: Rng) {
    this.#rng = rng;
  }

  next(): RandomCall {
    const method = this.#pick([
      ...Array<string>(8).fill('KV/Put'),
      ...Array<string>(6).fill('KV/Range'),
      ...Array<string>(2).fill('KV/DeleteRange'),
      ...Array<string>(6).fill('KV/Txn'),
      'Lease/LeaseGrant',
      'Lease/LeaseRevoke',
      'Lease/LeaseTimeToLive',
      this.#chance(0.3) ? 'KV/Compact' : 'Lease/LeaseLeases',
    ]);
    const request = this.#request(method);
    return { method, types: types[method] as RandomCall['types'], request };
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
        return this.#txn(0);
      case 'KV/Compact':
        return { revision: this.revision - this.#below(60) + 5 };
      case 'Lease/LeaseGrant':
        return { ID: this.#lease(), TTL: this.#pick([100_000, 200_000, 10_000_000_000]) };
      case 'Lease/LeaseRevoke':
        return { ID: this.#lease() };
      case 'Lease/LeaseTimeToLive':
        return { ID: this.#lease(), keys: this.#chance(0.5) };
      default:
        return {};
    }
  }

  #put(): Record<string, unknown> {
    const ignore_value = this.#chance(0.1);
    const ignore_lease = this.#chance(0.1);
    return {
      key: this.#key(),
      value: ignore_value && this.#chance(0.9) ? new Uint8Array(0) : this.#value(),
      // Of two errors, key and lease not found, etcd reports the one or the other.
      lease: !ignore_value && this.#chance(0.2) ? this.#lease() : 0,
      prev_kv: this.#chance(0.3),
      ignore_value,
      ignore_lease,
    };
  }

  #delete(): Record<string, unknown> {
    return { ...this.#keys(), prev_kv: this.#chance(0.5) };
  }

  /**
   * Of two errors in a transaction, etcd looks for missing keys first, so there are no old
   * revisions. The order of equal ones is not stable in etcd.
   */
  #rangeInTxn(): Record<string, unknown> {
    return { ...this.#range(), revision: 0, sort_target: 0 };
  }

  #range(): Record<string, unknown> {
    const revision = (): number => {
      return this.#chance(0.8) ? 0 : Math.max(-10, this.revision - this.#below(80) + 2);
    };
    const sort_target = this.#chance(0.5) ? 0 : this.#below(5);
    return {
      ...this.#keys(),
      limit: this.#chance(0.7) || sort_target > 0 ? 0 : this.#below(5) - 1,
      revision: revision(),
      sort_order: this.#below(3),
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
    const kind = this.#below(depth < 2 ? 10 : 9);
    if (kind < 4) return { request_put: this.#put() };
    if (kind < 7 || (kind < 9 && depth > 0)) return { request_range: this.#rangeInTxn() };
    if (kind < 9) {
      const request = this.#delete();
      // Before such a deletion, etcd lets a transaction put the same key.
      const isToLast = (request['range_end'] as Uint8Array)[0] === 0;
      return {
        request_delete_range: isToLast ? { ...request, range_end: Uint8Array.of(0x7b) } : request,
      };
    }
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
