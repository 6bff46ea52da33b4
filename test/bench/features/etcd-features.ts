/**
 * Features of etcd's API, and of the library beside the calls of etcd that do the same.
 */

import assert from 'node:assert/strict';
import { decode, encode, type Writable } from '../../../src/core/wire/protobuf.ts';
import * as kv from '../../../src/proto/generated/etcdserverpb/kv.ts';
import * as lease from '../../../src/proto/generated/etcdserverpb/lease.ts';
import * as lock from '../../../src/proto/generated/v3lockpb/lock.ts';
import type { Client } from '../../../src/service/client/client.ts';
import { fieldsOf } from '../peers/protobuf.ts';
import { type Feature, perCall, type Site, type Timing, times, together } from './site.ts';

/** etcd's default of `max-txn-ops`. */
const operationsMax = 128;

const value = Buffer.alloc(200, 'value');

/** Leases get ids that no other feature has used. */
let lastLease = 1_000_000;

const txn = (site: Site, request: Writable<kv.TxnRequest>) =>
  site.call('etcdserverpb.KV/Txn', kv.TxnRequest, request);

const rangeOf = (prefix: string) => ({
  key: Buffer.from(`${prefix}/`),
  range_end: Buffer.from(`${prefix}0`),
});

const putsOf = (prefix: string, count: number, lease = 0) =>
  times(count, (n) => ({ key: Buffer.from(`${prefix}/${n}`), value, lease }));

/** Writes keys in the largest transactions that etcd takes, one after the other. */
export async function putAll(site: Site, puts: Iterable<Writable<kv.PutRequest>>): Promise<void> {
  const success: Writable<kv.RequestOp>[] = [];
  for (const request_put of puts) {
    if (success.push({ request_put }) < operationsMax) continue;
    await txn(site, { success: success.splice(0) });
  }
  if (success.length > 0) await txn(site, { success });
}

/** The revision of the cluster. */
export async function revisionAt(site: Site): Promise<number> {
  return decode(kv.TxnResponse, await txn(site, {})).header?.revision ?? 0;
}

async function grant(site: Site): Promise<number> {
  const ID = ++lastLease;
  await site.call('etcdserverpb.Lease/LeaseGrant', lease.LeaseGrantRequest, { ID, TTL: 600 });
  return ID;
}

const revoke = (site: Site, ID: number) =>
  site.call('etcdserverpb.Lease/LeaseRevoke', lease.LeaseRequest, { ID });

/** `count` puts, each with a condition. */
const transaction =
  (count: number): Timing =>
  (site) => {
    const puts = putsOf('txn', count);
    const compare = puts.map(({ key }) => ({ key, result: 2, target: 2, mod_revision: 2 ** 40 }));
    const request = { compare, success: puts.map((request_put) => ({ request_put })) };
    return perCall(() => txn(site, request as Writable<kv.TxnRequest>));
  };

/** `count` leases at once, each from its grant over a key to its end. */
const leases =
  (count: number): Timing =>
  (site) =>
    perCall(() =>
      together(count, async (n) => {
        const id = await grant(site);
        await putAll(site, putsOf(`leased/${n}`, 1, id));
        await revoke(site, id);
      }),
    );

/** `count` holders ask for one lock at once, and each releases it as soon as it has it. */
const locks =
  (count: number): Timing =>
  async (site) => {
    const [name, ids] = [Buffer.from('lock'), await together(count, () => grant(site))];
    const hold = async (lease: number): Promise<void> => {
      const reply = await site.call('v3lockpb.Lock/Lock', lock.LockRequest, { name, lease });
      const { key } = decode(lock.LockResponse, reply);
      await site.call('v3lockpb.Lock/Unlock', lock.UnlockRequest, { key });
    };
    return perCall(() => Promise.all(ids.map(hold)));
  };

const revocation: Timing = (site) =>
  perCall(
    () => revoke(site, lastLease),
    async () => putAll(site, putsOf('revoked', 5000, await grant(site))),
  );

const deletion =
  (count: number, prev_kv: boolean): Timing =>
  (site) => {
    const request = { ...rangeOf('deleted'), prev_kv };
    return perCall(
      () => site.call('etcdserverpb.KV/DeleteRange', kv.DeleteRangeRequest, request),
      () => putAll(site, putsOf('deleted', count)),
    );
  };

const pastEvents = 10_000;

/** Writes the past of the watches. @returns its first revision */
async function past(site: Site): Promise<number> {
  const first = (await revisionAt(site)) + 1;
  for (let n = 0; n < pastEvents / 1000; n++) {
    await together(100, (group) => putAll(site, putsOf(`past/${group}`, 10)));
  }
  return first;
}

const oldWatch: Timing = async (site) => {
  const create_request = { ...rangeOf('past'), start_revision: await site.once(past) };
  const request = encode(kv.WatchRequest, { create_request });
  const watch = (resolve: (events: number) => void, reject: (error: Error) => void): void => {
    let events = 0;
    const told = (error: Error | null, reply: Buffer): void => {
      if (error !== null) return reject(error);
      for (const [number] of fieldsOf(reply)) events += Number(number === 11);
      if (events === pastEvents) resolve(events);
    };
    site.calls.call('/etcdserverpb.Watch/Watch', request, told, true);
  };
  return perCall(() => new Promise(watch));
};

/** What a call of the library is timed with. */
const library =
  (time: (client: Client, site: Site) => Promise<number>): Timing =>
  async (site) =>
    time(await site.once(connected), site);

const connected = (site: Site): Promise<Client> => site.connect();

const ownTransaction = (count: number): Timing =>
  library((client) => {
    const keys = times(count, (n) => `txn/${n}`);
    const conditions = keys.map((keys) => ({ keys, modRevision: { below: 2 ** 40 } }));
    return perCall(() => client.txn({ if: conditions, do: keys.map((put) => ({ put, value })) }));
  });

const ownLeases = (count: number): Timing =>
  library((client) =>
    perCall(() =>
      together(count, async (n) => {
        const held = await client.lease();
        await client.put(`leased/${n}`, value, { lease: held.id });
        await held.revoke();
      }),
    ),
  );

const ownLocks = (count: number): Timing =>
  library((client) =>
    perCall(() => together(count, async () => (await client.lock('own')).release())),
  );

const ownOldWatch = library(async (client, site) => {
  const revision = await site.once(past);
  return perCall(async () => {
    let count = 0;
    for await (const { events } of client.watch({ prefix: 'past/', revision })) {
      count += events.length;
      if (count >= pastEvents) break;
    }
    assert.equal(count, pastEvents);
  });
});

const ownQueue = (count: number): Timing =>
  library((client) =>
    perCall(async () => {
      const [stream, done] = [`jobs${count}`, new AbortController()];
      let left = count;
      await together(count, () => client.append(value, { stream }));
      await client.consume({ stream, group: 'workers', signal: done.signal }, () => {
        if (--left === 0) done.abort();
      });
    }),
  );

/** A feature through etcd's API and, with `own`, through the library. */
function both(id: string, name: string, etcd: Timing, own?: Timing): readonly Feature[] {
  const served = { id: `etcd-${id}`, name: `etcd's API: ${name}`, own: etcd, etcd };
  return own ? [served, { id: `library-${id}`, name: `library: ${name}`, own, etcd }] : [served];
}

/** In the order in which they run. */
export const etcdFeatures: readonly Feature[] = [
  ...both(
    'txns',
    'a transaction of 128 conditions and puts',
    transaction(128),
    ownTransaction(128),
  ),
  ...both('txn', 'a transaction of one condition and put', transaction(1), ownTransaction(1)),
  ...both('leases', '500 leases with a key, granted and revoked', leases(500), ownLeases(500)),
  ...both('lease', 'one such lease', leases(1), ownLeases(1)),
  ...both('locks', 'a lock passes through 50 holders', locks(50), ownLocks(50)),
  ...both('lock', 'a free lock, taken and released', locks(1), ownLocks(1)),
  ...both('past', 'a watch of 10,000 past events', oldWatch, ownOldWatch),
  ...both('revoke', 'revoking a lease with 5,000 keys', revocation),
  ...both('delete', 'deleting a range of 10 keys', deletion(10, false)),
  ...both('deletes', 'deleting 5,000 keys, with their values in the reply', deletion(5000, true)),
  { id: 'library-jobs', name: 'library: 2,000 jobs, appended and consumed', own: ownQueue(2000) },
  { id: 'library-job', name: 'library: one job, with a new consumer', own: ownQueue(1) },
];
