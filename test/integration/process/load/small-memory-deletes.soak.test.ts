/**
 * Servers with little memory (small-cluster.ts) hash their state, and lose much of it at once: a
 * session, a lease, a full store. In the soak that has six times the size of their memory.
 * Together with small-memory.soak.test.ts, it would take more than the hour that a step of the soak
 * has.
 */

// Left to the soak, because even its sample takes minutes, and
// integration/api/admission.long.test.ts covers the budget.
// runs alone: three servers work as fast as they can
// time limit: 3400 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { mebibyte } from '../../../../src/core/base/text/units.ts';
import type { Writable } from '../../../../src/core/wire/protobuf.ts';
import * as kvProto from '../../../../src/proto/generated/etcdserverpb/kv.ts';
import * as quorate from '../../../../src/proto/generated/quorate/v1/quorate.ts';
import { sample } from '../../../soak.ts';
import { EtcdClient } from '../../../support/etcd/etcd-client.ts';
import { text } from '../../../support/state/fixtures.ts';
import { ZkClient } from '../../../support/zookeeper/zk-client.ts';
import type { Request } from '../../../support/zookeeper/zk-codec.ts';
import * as every from '../every-request.ts';
import {
  address,
  client,
  codeOf,
  count,
  forEach,
  largeKeys,
  lease,
  listOf,
  prefixOf,
  servers,
  smallKeys,
  startOptions,
  step,
  value,
} from './small-cluster.ts';

/** Of one node. Some are ephemeral: a session may have 25,000. */
const children = sample(10_000, 400_000);
const ephemerals = sample(10_000, 24_000);

/** Watches with previous values, and without asking for fragments. */
async function etcdWatch(range: { readonly key: Uint8Array; readonly range_end: Uint8Array }) {
  const other = new EtcdClient(address);
  const call = other.open('Watch/Watch', [kvProto.WatchRequest, kvProto.WatchResponse]);
  call.send({ create_request: { ...range, prev_kv: true } });
  assert.is((await call.next())?.created, true);
  /** Counts the events of the next revision. */
  const revision = async (): Promise<number> => {
    const { events = [], fragment = false } = (await call.next()) ?? {};
    return events.length + (fragment ? await revision() : 0);
  };
  return { revision, [Symbol.dispose]: () => other.close() };
}

/** Each of these reads the whole state. */
const wholeState = ['Hash', 'HashKV', 'Snapshot'];

for (const name of wholeState) {
  step(`etcd's ${name} is answered`, async () => {
    const { status, bytes } = await count(`/etcdserverpb.Maintenance/${name}`, [kvProto.Empty, {}]);
    assert.equal([status, bytes > largeKeys * mebibyte], [0, name === 'Snapshot']);
  });
}

step("ZooKeeper's largest requests are served, and a large session ends", async () => {
  const session = await ZkClient.connect(address, { timeoutMillis: 40_000 });
  const call = async (request: Request) => {
    const answer = await session.call(request);
    assert.is(answer.error, 0, request.op);
    return answer;
  };
  const data = 'z'.repeat(1_048_000);
  for (const path of ['/many', '/large']) await call({ op: 'create', path });
  const large = sample(8, 600);
  await forEach(large, 4, (n) => call({ op: 'create', path: `/large/${n}`, data, flags: 1 }));
  await forEach(children / 10_000, 1, (batch) => {
    const create = (n: number): Request => ({
      op: 'create',
      path: `/many/${batch}-${n}`,
      flags: Number(batch * 10_000 + n < ephemerals),
    });
    return call({ op: 'multi', ops: listOf(10_000, create) });
  });
  assert.is((await call({ op: 'getChildren2', path: '/many' })).names?.length, children);
  assert.is((await call({ op: 'getEphemerals', path: '/' })).names?.length, ephemerals + large);
  await call({ op: 'multiRead', ops: listOf(10_000, () => ({ op: 'getData', path: '/large/0' })) });
  const watcher = await ZkClient.connect(address, { timeoutMillis: 40_000 });
  await watcher.call({ op: 'setWatches', existWatches: listOf(60_000, (n) => `/none/${n}`) });
  await watcher.call({ op: 'addWatch', path: '/many', type: 1 });
  const seen = new Promise<void>((resolve, reject) => {
    let events = 0;
    watcher.onEvent = () => void (++events === ephemerals && resolve());
    watcher.onClose = () => reject(new Error(`the watcher got ${events} events`));
  });
  await Promise.all([call({ op: 'closeSession' }), seen]);
  const left = await watcher.call({ op: 'getAllChildrenNumber', path: '/many' });
  assert.is(left.count, children - ephemerals);
  watcher.close();
});

step('a large lease ends while clients watch its keys', async () => {
  const { revision } = await client.put('before', '');
  await using own = client.watch({ prefix: 'small/', previous: true, revision });
  using watch = await etcdWatch(prefixOf('small'));
  // This call may arrive after the lease has ended. The type rejects a misspelled field.
  const request: Writable<quorate.WatchRequest> = {
    key: text('small/'),
    prefix: true,
    fromRevision: revision,
  };
  const isAll = (bytes: number): boolean => bytes > smallKeys * 15;
  const plain = count('/quorate.v1.Quorate/Watch', [quorate.WatchRequest, request], isAll);
  assert.is((await client.revokeLease(lease)).keys, smallKeys);
  assert.is((await own.next()).value?.events.length, smallKeys);
  assert.is(await watch.revision(), smallKeys);
  assert.is((await plain).status, null);
});

step('every other kind of request is answered', async () => {
  await every.sendEveryBatchedRequest(address);
  await every.sendEveryGrpcRequest(address, wholeState);
  await every.sendEveryZooKeeperRequest(address);
});

if (sample(false, true)) {
  step(
    'a burst of keys that expire fills the memory for leases, and they are deleted',
    async () => {
      let code = 'ok';
      await forEach(200, 8, async (batch) => {
        const put = (n: number) => ({ put: `ttl/${batch}/${n}`, value: '', ttlMillis: 3_600_000 });
        if (code === 'ok') code = await codeOf(client.txn({ do: listOf(5000, put) }));
      });
      assert.is(await codeOf(client.txn({ do: [{ put: 'ttl/', value: '' }] })), 'STATE_FULL');
      await client.delete({ prefix: 'ttl/' });
    },
  );
}

step('the store is filled, everything is deleted while watched, and all restart', async () => {
  let code = 'ok';
  for (let n = 0; code === 'ok'; n++) code = await codeOf(client.put(`more/${n}`, value));
  assert.is(code, 'STATE_FULL');
  using watch = await etcdWatch({ key: text('large/1'), range_end: text('large/2') });
  assert.ok((await client.delete({ all: true })).count > largeKeys);
  assert.ok((await watch.revision()) > 10);
  for (const server of servers.all) await server.kill();
  await Promise.all(servers.all.map((server) => servers.start(server, startOptions(2))));
  assert.is((await client.range({ prefix: '' })).count, 0);
  await servers.until('space', ({ self }) => self.role === 'leader' && self.alarm === null);
  await client.put('again', value);
});

test.run();
