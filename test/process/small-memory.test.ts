/**
 * Three real servers with 512 MiB each. No request, however large, makes one of them exit or exceed
 * its memory. In the soak they end with six times as much data. `LARGE=600` sets the MiB of large
 * values, whose list in JSON must fit a response of 2 GiB. The tests share the cluster, and build
 * on each other.
 */

// soak only: even its sample takes two minutes, and front/admission.test.ts covers the budget
// runs alone: three servers work as fast as they can
// time limit: 3000 s

import { readFileSync } from 'node:fs';
import * as http2 from 'node:http2';
import { createInterface } from 'node:readline';
import { json } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { batchRecordsMax, keyBytesMax, txnOpsMax } from '../../src/base/limits.js';
import { mebibyte } from '../../src/base/units.js';
import type { Client } from '../../src/client/client.js';
import * as kvProto from '../../src/generated/etcdserverpb/kv.js';
import * as leaseProto from '../../src/generated/etcdserverpb/lease.js';
import * as quorate from '../../src/generated/quorate/v1/quorate.js';
import { encode, type MessageType, type Writable } from '../../src/grpc/protobuf.js';
import type { ClusterStatus } from '../../src/wire/client/client-messages.js';
import { anonymousMiB, commandOf, Peak } from '../bench/process-cost.js';
import { EtcdClient } from '../etcd/etcd-client.js';
import { text } from '../machine/fixtures.js';
import { linux, testWith } from '../requirements.js';
import { sample } from '../soak.js';
import { ZkClient } from '../zookeeper/zk-client.js';
import type { Request } from '../zookeeper/zk-codec.js';
import * as every from './every-request.js';
import { type LogLine, type ServerProcess, Servers, within } from './servers.js';

const test = testWith(linux);

const memoryMiB = 512;
/** Values of 1 MiB, keys of one lease, and children of one node. Some of these are ephemeral: a
 * session may have 25,000. */
const largeKeys = Number(process.env['LARGE'] ?? sample(24, 1200));
const smallKeys = sample(10_000, 1_500_000);
const children = sample(10_000, 400_000);
const ephemerals = sample(10_000, 24_000);
const quotaMiB = largeKeys + sample(88, 1900);

const flags = [
  ...['--memory-bytes-max', `${memoryMiB}MiB`, '--state-bytes-max', `${quotaMiB}MiB`],
  ...['--catch-up-bytes', '0', '--snapshot-entries', '100'],
  ...['--stabilisation', '300', '--console', 'write'],
];
/** Node.js gives its heap half of a container. */
const environment = { NODE_OPTIONS: `--max-old-space-size=${memoryMiB / 2}` };
/** The largest requests take a second of CPU time, and the test and three servers may share two
 * busy cores. It is not about elections. */
const startOptions = (seconds: number) => {
  const [min, max] = [`${seconds}s`, `${2 * seconds}s`];
  return { environment, flags: ['--election-timeout-min', min, '--election-timeout-max', max] };
};
const timeoutMillis = 600_000;

const value = Buffer.alloc(mebibyte, 'v');
/** Most values differ at their beginning. Equal ones take long to sort. */
const largeValue = (n: number): Buffer => (n < 20 ? value : Buffer.from(value).fill(`${n}`, 0, 8));
const prefixOf = (prefix: string) => ({ key: text(`${prefix}/`), range_end: text(`${prefix}0`) });
const everything = { key: Uint8Array.of(0), range_end: Uint8Array.of(0) };

const servers = new Servers(flags);
let peak: Peak;
let client: Client;
let address: string;
let lease: number;

/** What a container would count: the server, and the programs that it has started. MiB. */
function memoryOf({ pid, isRunning }: ServerProcess): number {
  if (!isRunning) return 0;
  const started = readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1').split(' ');
  // Between fork and exec, a child shows the pages of the server. They exist only once.
  const programs = started.map(Number).filter((one) => commandOf(one) !== commandOf(Number(pid)));
  return programs.reduce((sum, one) => sum + anonymousMiB(one), anonymousMiB(Number(pid)));
}

const isError = ({ level }: LogLine): boolean => Number(level) >= 50;

/** A test after which all servers must run, have logged no error, and have kept their limit. */
function step(name: string, body: () => Promise<void>): void {
  test(name, async () => {
    const begunAt = performance.now();
    const error = await within(timeoutMillis, name, body()).catch((thrown: unknown) => thrown);
    const highest = Math.round(peak.take());
    console.log(`${highest} MiB, ${Math.round(performance.now() - begunAt)} ms: ${name}`);
    // An assertion below may fail first.
    if (error !== undefined) console.log(error);
    for (const server of servers.all) assert.ok(server.isRunning, server.tail());
    const errors = servers.all.flatMap(({ lines }) => lines.filter(isError));
    assert.equal(errors, []);
    assert.ok(highest > 0 && highest <= memoryMiB, `a server took ${highest} MiB`);
    if (error === undefined) return;
    console.log(servers.all.map((server) => server.tail()).join('\n\n'));
    throw error;
  });
}

/** Does the work for each number below `count`, several at once. */
async function forEach(count: number, lanes: number, work: (n: number) => Promise<unknown>) {
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: lanes }, lane));
}

function listOf<T>(length: number, item: (n: number) => T): T[] {
  return Array.from({ length }, (_, n) => item(n));
}

/** The error code of a call; `ok` if it succeeds. */
function codeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'ok',
    (error) => error.code,
  );
}

/**
 * Makes a call of gRPC, and counts the bytes of its answer without keeping them.
 * @param onBytes gets the count so far, and returns true to end the call
 * @returns the status is null if the caller has ended the call
 */
function count<Q>(
  path: string,
  [type, request]: readonly [MessageType<Q>, Writable<Q>],
  onBytes?: (bytes: number) => boolean,
): Promise<{ readonly bytes: number; readonly status: number | null }> {
  const session = http2.connect(`http://${address}`, { settings: { initialWindowSize: 2 ** 24 } });
  session.on('connect', () => session.setLocalWindowSize(2 ** 24));
  const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' };
  const stream = session.request(headers);
  const framed = Buffer.from(encode(type, request, new Uint8Array(5)));
  framed.writeUInt8(0);
  framed.writeUInt32BE(framed.length - 5, 1);
  stream.end(framed);
  let bytes = 0;
  return new Promise<{ bytes: number; status: number | null }>((resolve, reject) => {
    const ended = ({ 'grpc-status': status }: http2.IncomingHttpHeaders): void => {
      if (status !== undefined) resolve({ bytes, status: Number(status) });
    };
    session.on('error', reject);
    stream.on('error', reject).on('response', ended).on('trailers', ended);
    stream.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
      if (onBytes?.(bytes) === true) resolve({ bytes, status: null });
    });
  }).finally(() => session.destroy());
}

/** Makes a request by HTTP, and counts the bytes of its answer. */
async function countHttp(path: string, body?: object) {
  const response = await every.sendHttp(address, path, body);
  let bytes = 0;
  for await (const chunk of response) bytes += chunk.length;
  return { status: response.statusCode, bytes };
}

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

test.before(async () => {
  for (const name of ['a', 'b', 'c']) await servers.add(name, startOptions(10));
  await servers.untilVoters(3);
  peak = new Peak(() => Math.max(...servers.all.map(memoryOf)));
  client = await servers.client({ timeoutMillis });
  address = (await servers.leader()).address;
});

test.after(async () => {
  peak?.[Symbol.dispose]();
  await servers.stopAll();
});

step('a lease gets many small keys', async () => {
  lease = (await client.grantLease({ ttlMillis: 3_600_000 })).id;
  await forEach(smallKeys / 1000, 4, (batch) => {
    const puts = listOf(1000, (n) => ({ put: `small/${batch}/${n}`, value: 'small', lease }));
    return client.txn({ do: puts });
  });
});

step('a follower with data catches up by a snapshot', async () => {
  const follower = servers.all.find((server) => server.address !== address) as ServerProcess;
  const before = Math.floor(largeKeys / 3);
  await forEach(before, 8, (n) => client.put(`large/${n}`, largeValue(n)));
  await follower.kill();
  await forEach(largeKeys - before, 8, (n) =>
    client.put(`large/${before + n}`, largeValue(before + n)),
  );
  // A leader keeps as much log as it has state, in whole segments, and its last entries.
  await forEach(before + 88, 8, async (n) => {
    const { revision } = await client.put(`large/${n % largeKeys}`, largeValue(n % largeKeys));
    if (n % 8 === 0) await codeOf(client.compact(revision));
  });
  await forEach(250, 1, () => client.put('large/0', value.subarray(0, 1)));
  await client.put('large/0', value);
  const from = follower.lines.length;
  await servers.start(follower, startOptions(10));
  const { commitIndex } = await client.status();
  const isLevel = ({ self, appliedIndex }: ClusterStatus): boolean =>
    self.name === follower.name && appliedIndex >= commitIndex;
  await servers.until('the follower has caught up', isLevel, timeoutMillis);
  const own = await servers.client({ only: follower, timeoutMillis });
  assert.is((await own.range({ prefix: '' }, { countOnly: true })).count, smallKeys + largeKeys);
  await follower.says('snapshot installed', { from, millis: 1000 });
});

step('large values are written again and again', async () => {
  await forEach(sample(8, 6000), 16, (n) => client.put(`large/${n % largeKeys}`, largeValue(n)));
});

step('the library sends its largest writes', async () => {
  const key = Buffer.alloc(keyBytesMax, 'k');
  await client.put(key, value);
  const { prevKv } = await client.put(key, value, { prevKv: true });
  await client.put('large/0', value, { prevKv: true, idempotencyKey: 'once' });
  assert.is(prevKv?.value.length, value.length);
  // Each scan takes 50 ms to pass this key.
  if (sample(true, false)) await client.delete(key);
  await client.txn({ do: listOf(txnOpsMax, (n) => ({ put: `txn/${n}`, value: 'v'.repeat(200) })) });
  assert.is(await codeOf(client.delete({ prefix: 'large/' }, { prevKv: true })), 'TOO_LARGE');
  // The cluster keeps the last reply of each session.
  await forEach(24, 4, async (n) => {
    const own = await servers.client({ timeoutMillis });
    const ranges = listOf(3, (at) => ({ range: `large/${at}` }));
    await own.txn({ do: [{ put: `txn/${n}`, value: '' }, ...ranges] });
  });
  // Each connection stays open after a large reply.
  await forEach(sample(4, 150), 4, async () => {
    const own = await servers.client({ timeoutMillis });
    assert.ok((await own.range({ prefix: 'large/' }, { limit: 3 })).keys.length > 1);
  });
  const records = listOf(batchRecordsMax, () => value.subarray(0, 400));
  await forEach(sample(3, 150), 2, () => client.appendBatch(records, { stream: 's', key: 'k' }));
  const read = await client.read({ stream: 's', from: 1, limit: batchRecordsMax });
  assert.ok(read.records.length > 1000);
  for await (const { seq } of client.follow({ stream: 's', from: 1 })) {
    if (seq === sample(3, 150) * batchRecordsMax) break;
  }
});

step('the longest keys are written, listed and deleted', async () => {
  const prefix = 'longest/';
  const keyOf = (n: number): string => prefix.padEnd(keyBytesMax - 4, 'k') + (1000 + n);
  let written = 0;
  for (
    let code = 'ok';
    code === 'ok' && written < sample(2, 300);
    written += Number(code === 'ok')
  ) {
    code = await codeOf(client.put(keyOf(written), value));
    assert.ok(code === 'ok' || code === 'STATE_FULL', code);
  }
  let listed = 0;
  for await (const _ of client.rangeAll({ prefix })) listed += 1;
  const deleted = await client.delete({ prefix });
  assert.equal([listed, deleted.count], [written, written]);
  // A full store compacts by itself, and may be faster.
  assert.match(await codeOf(client.compact(deleted.revision)), /^(ok|COMPACTED)$/);
});

step('the library lists everything', async () => {
  let bytes = 0;
  for await (const pair of client.rangeAll({ prefix: '' })) bytes += pair.value.length;
  assert.ok(bytes > largeKeys * mebibyte);
  for (const sortBy of ['value', 'mod'] as const) {
    const sorted = await client.range({ prefix: '' }, { sortBy, descending: true, limit: 2 });
    assert.ok(sorted.keys.length > 0 && sorted.more);
  }
  assert.ok((await client.leaseStatus(lease, { withKeys: true })).keys.length > 1000);
});

step("etcd's clients list everything, also during compactions", async () => {
  const range = (request: Writable<kvProto.RangeRequest>) =>
    count('/etcdserverpb.KV/Range', [kvProto.RangeRequest, request]);
  const stream = () => count('/etcdserverpb.KV/RangeStream', [kvProto.RangeRequest, everything]);
  const lists = [...listOf(sample(2, 4), () => range(everything)), ...listOf(sample(1, 4), stream)];
  for (const all of await Promise.all(lists)) {
    assert.ok(all.status === 0 && all.bytes > largeKeys * mebibyte, JSON.stringify(all));
  }
  const sorted = await range({ ...everything, sort_order: 2, sort_target: 4 });
  assert.ok(sorted.status === 8 || sorted.bytes > largeKeys * mebibyte, JSON.stringify(sorted));
  const txn = { success: listOf(128, () => ({ request_range: prefixOf('large') })) };
  assert.is((await count('/etcdserverpb.KV/Txn', [kvProto.TxnRequest, txn])).status, 8);
  assert.ok((await countHttp('/v3/kv/range', everything)).bytes > largeKeys * mebibyte);
  const keys = { ID: lease, keys: true };
  const path = '/etcdserverpb.Lease/LeaseTimeToLive';
  assert.ok((await count(path, [leaseProto.LeaseTimeToLiveRequest, keys])).bytes > smallKeys * 10);
  let isListed = false;
  const list = range({ ...prefixOf('large'), limit: 50 }).finally(() => {
    isListed = true;
  });
  while (!isListed) await client.compact((await client.put('compacted', '')).revision);
  assert.is((await list).status, 0);
});

step("etcd's clients get hashes and a snapshot", async () => {
  for (const name of ['Hash', 'HashKV', 'Snapshot']) {
    const { status, bytes } = await count(`/etcdserverpb.Maintenance/${name}`, [kvProto.Empty, {}]);
    assert.equal([status, bytes > largeKeys * mebibyte], [0, name === 'Snapshot']);
  }
});

step('the console answers each question, writes, and takes a backup', async () => {
  const [prefix, key] = [btoa('large/'), btoa('large/0')];
  const plain = 'get_overview get_timeline get_users get_locks get_leases plan history get_policy';
  const queries = [
    ...plain.split(' ').map((name) => ({ [name]: {} })),
    ...[{ get_load: { minutes: 60 } }, { get_versions: { key } }, { list_directory: { prefix } }],
    ...[{ list_streams: {} }, { read: { stream: 's', limit: 50, bytes_max: 512 * 1024 } }],
  ];
  const input = await every.sendHttp(address, '/console/Subscribe', { queries });
  const answered = new Set<number>();
  for await (const line of createInterface({ input })) {
    const { at = 0, error, ...response } = JSON.parse(line).result;
    assert.is(error, undefined, JSON.stringify(queries[at]));
    if (Object.keys(response).length > 0 && answered.add(at).size === queries.length) break;
  }
  input.destroy();
  const put = (n: number) => ({ put: { key: btoa(`console/${n}`), value: btoa(`${value}`) } });
  for (const [name, request] of [
    ['Get', { key }],
    ['Search', { text: btoa('x') }],
    ['Search', { prefix, with_values: true }],
    ['Txn', { success: listOf(2, put) }],
  ] as const) {
    assert.is((await countHttp(`/console/${name}`, request)).status, 200, name);
  }
  const saved = await json(await every.sendHttp(address, '/console/SaveBackup', {}));
  const { ticket } = saved as { readonly ticket?: string };
  assert.type(ticket, 'string', JSON.stringify(saved));
  assert.ok((await countHttp(`/console/download/${ticket}`)).bytes > largeKeys * mebibyte);
});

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
  await every.sendEveryGrpcRequest(address, ['Hash', 'HashKV', 'Snapshot']);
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
  assert.ok((await client.delete({ prefix: '' })).count > largeKeys);
  assert.ok((await watch.revision()) > 10);
  for (const server of servers.all) await server.kill();
  await Promise.all(servers.all.map((server) => servers.start(server, startOptions(2))));
  assert.is((await client.range({ prefix: '' })).count, 0);
  await servers.until('space', ({ self }) => self.role === 'leader' && self.alarm === null);
  await client.put('again', value);
});

test.run();
