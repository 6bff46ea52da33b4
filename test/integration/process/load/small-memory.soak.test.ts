/**
 * The largest writes and reads of each protocol, on servers with little memory (small-cluster.ts).
 */

// Left to the soak, because even its sample takes minutes, and
// integration/api/admission.long.test.ts covers the budget.
// runs alone: three servers work as fast as they can
// time limit: 3400 s

import { createInterface } from 'node:readline';
import { json } from 'node:stream/consumers';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { mebibyte } from '../../../../src/core/base/text/units.ts';
import type { Writable } from '../../../../src/core/wire/protobuf.ts';
import * as kvProto from '../../../../src/proto/generated/etcdserverpb/kv.ts';
import * as leaseProto from '../../../../src/proto/generated/etcdserverpb/lease.ts';
import { batchRecordsMax, keyBytesMax, txnOpsMax } from '../../../../src/service/model/limits.ts';
import { sample } from '../../../soak.ts';
import * as every from '../every-request.ts';
import {
  address,
  client,
  codeOf,
  count,
  everything,
  forEach,
  largeKeys,
  largeValue,
  lease,
  listOf,
  prefixOf,
  servers,
  smallKeys,
  step,
  timeoutMillis,
  value,
} from './small-cluster.ts';

/** Makes a request by HTTP, and counts the bytes of its answer. */
async function countHttp(path: string, body?: object) {
  const response = await every.sendHttp(address, path, body);
  let bytes = 0;
  for await (const chunk of response) bytes += chunk.length;
  return { status: response.statusCode, bytes };
}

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

test.run();
