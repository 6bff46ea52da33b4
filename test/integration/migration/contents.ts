/**
 * Fills a server through etcd's API, and reads all that it contains. It may be etcd or Quorate.
 */

import * as assert from 'uvu/assert';
import { Rng } from '../../../src/core/base/rng.ts';
import type { MessageType, Writable } from '../../../src/core/wire/protobuf.ts';
import * as kvProto from '../../../src/proto/generated/etcdserverpb/kv.ts';
import * as leaseProto from '../../../src/proto/generated/etcdserverpb/lease.ts';
import { EtcdClient } from '../../support/etcd/etcd-client.ts';
import { RandomCalls, send } from '../../support/etcd/random-calls.ts';

/** The range of all keys. */
const allKeys = { key: Uint8Array.of(0), range_end: Uint8Array.of(0) };

/** A value as JSON, to compare it. */
function plain(value: unknown): string {
  return JSON.stringify(value, (_name, part) => {
    if (typeof part === 'bigint') return `${part}n`;
    return part instanceof Uint8Array ? Buffer.from(part).toString('latin1') : part;
  });
}

/** It is closed at the end of a `using` block. */
export class Contents extends EtcdClient {
  async must<Q, R>(
    method: string,
    types: readonly [MessageType<Q>, MessageType<R>],
    request: Writable<Q>,
  ): Promise<R> {
    const { error, messages: answers } = await this.call(method, types, request);
    assert.is(answers.length, 1, `${method}: ${error}`);
    return answers[0] as R;
  }

  async put(key: string, value: string | Uint8Array, lease: number | bigint = 0): Promise<void> {
    const request = { key: Buffer.from(key), value: Buffer.from(value), lease };
    await this.must('KV/Put', [kvProto.PutRequest, kvProto.PutResponse], request);
  }

  /** @returns the id. */
  async grant(TTL: number, ID: number | bigint = 0): Promise<number | bigint> {
    const types = [leaseProto.LeaseGrantRequest, leaseProto.LeaseGrantResponse] as const;
    return (await this.must('Lease/LeaseGrant', types, { TTL, ID })).ID;
  }

  /** Puts 100 keys in each of `revisions` transactions. */
  async putMany(prefix: string, revisions: number, value: string): Promise<void> {
    for (let revision = 0; revision < revisions; revision++) {
      const success = Array.from({ length: 100 }, (_, i) => ({
        request_put: { key: Buffer.from(`${prefix}${i}/${revision}`), value: Buffer.from(value) },
      }));
      await this.must('KV/Txn', [kvProto.TxnRequest, kvProto.TxnResponse], { success });
    }
  }

  /** Makes random calls. They leave keys below `a` alone, and compact nothing. */
  async random(seed: number, count: number): Promise<void> {
    const calls = new RandomCalls(new Rng(seed), {
      only: /^(KV|Lease)\/(?!Compact|Range|LeaseKeepAlive)/,
    });
    for (let i = 0; i < count; i++) await send(this, calls.next());
  }

  async compact(revision: number): Promise<void> {
    const types = [kvProto.CompactionRequest, kvProto.HeaderOnly] as const;
    await this.must('KV/Compact', types, { revision, physical: true });
  }

  async revision(): Promise<number> {
    const types = [kvProto.RangeRequest, kvProto.RangeResponse] as const;
    return (await this.must('KV/Range', types, { key: allKeys.key })).header?.revision as number;
  }

  /** All keys at a revision, or the error. */
  async keys(revision = 0): Promise<string> {
    const types = [kvProto.RangeRequest, kvProto.RangeResponse] as const;
    const answer = await this.call('KV/Range', types, { ...allKeys, revision });
    return answer.error || plain(answer.messages[0]?.kvs);
  }

  /** All changes from one revision to another, or the revision of the compaction. */
  async events(start_revision: number, last: number): Promise<string> {
    const call = this.open('Watch/Watch', [kvProto.WatchRequest, kvProto.WatchResponse]);
    call.send({ create_request: { ...allKeys, start_revision } });
    const events: kvProto.Event[] = [];
    let answer = await call.next();
    for (; answer !== null && !answer.canceled; answer = await call.next()) {
      events.push(...answer.events);
      if ((events.at(-1)?.kv?.mod_revision ?? 0) >= last) break;
    }
    call.close();
    return answer?.canceled ? `compacted ${answer.compact_revision}` : plain(events);
  }

  /** All leases with their durations and keys. */
  async leases(): Promise<readonly string[]> {
    const types = [leaseProto.LeaseTimeToLiveRequest, leaseProto.LeaseTimeToLiveResponse] as const;
    const list = [kvProto.Empty, leaseProto.LeaseLeasesResponse] as const;
    const found: string[] = [];
    for (const { ID } of (await this.must('Lease/LeaseLeases', list, {})).leases) {
      const { grantedTTL, keys } = await this.must('Lease/LeaseTimeToLive', types, {
        ID,
        keys: true,
      });
      found.push(`${ID} ${grantedTTL} ${keys.map(plain).toSorted()}`);
    }
    return found.toSorted();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
