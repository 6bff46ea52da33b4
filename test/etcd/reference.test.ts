/**
 * Sends the same random calls to Quorate and to etcd itself, and compares the answers field by
 * field. `make etcd-deps` installs etcd. SEED and COUNT choose other calls, and more.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../src/base/rng.js';
import { createServer } from '../../src/server/embed.js';
import { withFolder } from '../server/with-folder.js';
import { type Answer, EtcdClient } from './etcd-client.js';
import { type RandomCall, RandomCalls } from './random-calls.js';
import { RealEtcd, testWithEtcd } from './real-etcd.js';

const seed = Number(process.env['SEED'] ?? 1);
const count = Number(process.env['COUNT'] ?? 500);

/** The parts of an answer that must be the same. */
function comparable({ method, request }: RandomCall, answer: Answer<unknown>): string {
  return JSON.stringify(answer, (name, value: unknown) => {
    if (['cluster_id', 'member_id', 'raft_term'].includes(name)) return undefined;
    if (name === 'TTL' && method === 'Lease/LeaseTimeToLive')
      return Number(value) > 0 ? '>0' : value;
    // etcd sorts leases by the time that is left.
    if (name === 'leases')
      return (value as { ID: unknown }[]).map(({ ID }) => String(ID)).toSorted();
    // It does not sort the keys of a lease, nor those with an equal version, value, …
    const isUnsorted = method === 'Lease/LeaseTimeToLive' || request['sort_target'];
    if ((name === 'keys' || name === 'kvs') && Array.isArray(value) && isUnsorted) {
      return value.map((each) => JSON.stringify(each, plain)).toSorted();
    }
    return plain(name, value);
  });
}

function plain(_name: string, value: unknown): unknown {
  if (typeof value === 'bigint') return `${value}n`;
  return value instanceof Uint8Array ? Buffer.from(value).toString('hex') : value;
}

async function compare(addresses: readonly string[]): Promise<void> {
  const clients = addresses.map((address) => new EtcdClient(address));
  const calls = new RandomCalls(new Rng(seed));
  for (let i = 0; i < count; i++) {
    const call = calls.next();
    const { method, types, request } = call;
    const answers = await Promise.all(
      clients.map((client) => client.call(method, types, request as never)),
    );
    const [ours, theirs] = answers.map((answer) => comparable(call, answer));
    const asked = JSON.stringify(request, plain);
    assert.is(ours, theirs, `call ${i} of seed ${seed}: ${method} ${asked}`);
    const { header } = (answers[1]?.messages[0] ?? {}) as { header?: { revision: number } };
    calls.revision = Math.max(calls.revision, header?.revision ?? 0);
  }
  for (const client of clients) client.close();
}

testWithEtcd(`${count} random calls have the answers of etcd`, () =>
  withFolder(async (folder) => {
    await using etcd = await RealEtcd.start(`${folder}/etcd`);
    const data = `${folder}/quorate`;
    await using server = await createServer({ listen: '127.0.0.1:0', data, mdns: false });
    await compare([server.addresses[0] as string, etcd.address]);
  }),
);

test.run();
