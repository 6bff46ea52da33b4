/**
 * The calls of all batches of a connection share its part of the memory for clients.
 */

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Clock } from '../../../../../src/core/base/clock.ts';
import { readMillisMax } from '../../../../../src/core/base/limits.ts';
import { mebibyte } from '../../../../../src/core/base/text/units.ts';
import { decode, encode } from '../../../../../src/core/wire/protobuf.ts';
import type { BatchResponse } from '../../../../../src/proto/generated/quorate/v1/quorate.ts';
import { BatchRequest } from '../../../../../src/proto/generated/quorate/v1/quorate.ts';
import { ClientMemory } from '../../../../../src/service/api/admission/client-memory.ts';
import { GrpcCalls, type GrpcOptions } from '../../../../../src/service/api/grpc/grpc-calls.ts';
import type { Call, StreamMethod } from '../../../../../src/service/api/grpc/methods.ts';
import type { Headers, Http2Stream } from '../../../../../src/service/proto/grpc/http2-stream.ts';
import { prefixOf } from '../../../../../src/service/proto/grpc/message-splitter.ts';
import { decodeCommand } from '../../../../../src/service/state/commands/command-codec.ts';
import { rootClient } from '../../../../support/api/api-front.ts';
import { type BatchCall, call } from '../../../../support/api/batch-line.ts';
import { liveBytes } from '../../../../support/api/live-memory.ts';
import { Talker } from '../../../../support/api/talker.ts';

const key = Buffer.from('k');
const many = (length: number, make: (id: number) => BatchCall): BatchCall[] =>
  Array.from({ length }, (_, at) => make(at + 1));

/** A connection whose calls may keep 3.5 MiB. */
function connection() {
  const talker = new Talker();
  const seen = { disconnects: 0 };
  const memory = new ClientMemory(talker.clock, 16 * mebibyte);
  const account = memory.open(() => seen.disconnects++);
  account.authenticate();
  const method = talker.front.apis[0]?.services['quorate.v1.Quorate']?.['Batch'] as StreamMethod;
  const open = (calls: BatchCall[], queuedBytes = 0) => {
    const codes: string[] = [];
    const send = ({ results = [] }: Partial<BatchResponse>) =>
      codes.push(...results.map(({ error }) => error?.code ?? 'ok'));
    let drained = (): void => undefined;
    const onDrained = (then: () => void) => {
      drained = then;
    };
    const quiet = { onDrained, setPaused: () => undefined, end: () => codes.push('ended') };
    const stream = { ...quiet, client: rootClient, account, queuedBytes, send };
    const batch = method.open(stream as unknown as Call<never>);
    batch.message(decode(BatchRequest, encode(BatchRequest, { calls })) as never);
    const read = (): void => {
      stream.queuedBytes = 0;
      drained();
    };
    return { codes, read, close: () => batch.cancelled() };
  };
  return { talker, memory, account, open, seen };
}

test('watches beyond the share of a connection are rejected, and requests go on', async () => {
  const { talker, account, open } = connection();
  const watches = many(800, (id) => call(id, 'watch', { key, fromRevision: 9 }));
  const streams = [open(watches), open(watches), open([call(1, 'put', { key })])];
  await talker.settle();
  const rejections = streams.map(({ codes }) => codes.includes('OVERLOADED'));
  assert.equal([rejections, streams[2]?.codes], [[false, true, false], ['ok']]);
  for (const { close } of streams) close();
  assert.is(account.keptBytes, 0);
});

test('requests beyond the share of a connection are rejected', async () => {
  const { talker, account, open } = connection();
  const value = Buffer.alloc(mebibyte);
  const streams = [1, 2, 3, 4].map(() => open([call(1, 'put', { key, value })]));
  await talker.settle();
  assert.equal(
    streams.flatMap(({ codes }) => codes),
    ['ok', 'ok', 'ok', 'OVERLOADED'],
  );
  assert.is(account.keptBytes, 0);
});

test('calls that wait because their client does not read count too', async () => {
  const { talker, account, open } = connection();
  const unread = () => open([call(1, 'put', { key, value: Buffer.alloc(2 * mebibyte) })], 1e9);
  const [first, second] = [unread(), unread()];
  await talker.settle();
  assert.equal([first.codes, second.codes], [[], ['OVERLOADED']]);
  first.close();
  assert.is(account.keptBytes, 0);
});

test('an error in our code ends only the connection, also if the call had to wait', () => {
  const { talker, open, seen } = connection();
  const stream = open([talker.append(1, 'x')], 1e9);
  talker.replica.execute = () => assert.unreachable('an error in our code');
  assert.not.throws(stream.read);
  assert.is(seen.disconnects, 1);
});

test('calls of their own count with the memory of their decoded requests', async () => {
  const { talker, account } = connection();
  const method = talker.front.apis[0]?.services['quorate.v1.Quorate']?.['Txn'];
  const options = { clock: talker.clock, methodAt: () => method, messageBytesMax: mebibyte };
  const calls = new GrpcCalls(options as unknown as GrpcOptions, rootClient, account);
  const success = Array(1500).fill({ op: { $case: 'delete', value: { key } } });
  const request = call(1, 'txn', { success }).request as Uint8Array;
  const statuses: (string | undefined)[] = [];
  const end = (headers: Headers) =>
    'grpc-status' in headers && statuses.push(headers['grpc-status']);
  const stream = { headers: {}, respond: end, end, send: () => undefined, widen: () => undefined };
  for (let n = 0; n < 10; n++) {
    const listener = calls.open(stream as unknown as Http2Stream);
    listener.data(Buffer.concat([prefixOf(request.length), request]));
    listener.ended();
  }
  await talker.settle();
  assert.equal([...new Set(statuses)].sort(), ['0', '8']);
});

/** How many of five requests that arrive together have been handled after each turn. */
function handledByTurn(valueBytes: number, hasLogin: boolean): readonly number[] {
  const { talker } = connection();
  let handled = 0;
  const later: (() => void)[] = [];
  // Each request takes 6 ms.
  const clock = { monotonicMillis: () => 6 * handled, afterTurn: later.push.bind(later) };
  const account = new ClientMemory(clock as unknown as Clock).open(() => undefined);
  const put = talker.front.apis[0]?.services['quorate.v1.Quorate']?.['Put'];
  const method = { ...put, login: { isValid: () => hasLogin }, handle: () => (handled += 1) };
  const options = { clock, methodAt: () => method, messageBytesMax: mebibyte };
  const calls = new GrpcCalls(options as unknown as GrpcOptions, rootClient, account);
  const request = call(1, 'put', { key, value: Buffer.alloc(valueBytes) }).request as Uint8Array;
  for (let n = 0; n < 5; n++) {
    const listener = calls.open({ headers: {}, widen: () => undefined } as unknown as Http2Stream);
    listener.data(Buffer.concat([prefixOf(request.length), request]));
    listener.ended();
  }
  const counts = [handled];
  while (handled < 5 && later.length > 0) {
    for (const then of later.splice(0)) then();
    counts.push(handled);
  }
  return counts;
}

test('large requests that arrive together are decoded with pauses', () => {
  assert.equal(handledByTurn(5000, true), [2, 4, 5]);
});

test('so are small ones, with and without a login', () => {
  assert.equal(handledByTurn(1, true), [2, 4, 5]);
  assert.equal(handledByTurn(1, false), [2, 4, 5]);
});

test('a follow that is cancelled while its server catches up keeps no memory', async () => {
  setFlagsFromString('--expose-gc');
  const heapBytes = (): number => {
    runInNewContext('gc')();
    return process.memoryUsage().heapUsed;
  };
  const talker = new Talker();
  const follow = call(1, 'follow', { stream: 's'.repeat(500_000) });
  const before = heapBytes();
  for (let id = 1; id <= 100; id++) {
    talker.post({ seenIndex: 1000, calls: [{ ...follow, id }] });
    await talker.clock.elapse(1);
    talker.say({ id, cancel: true });
  }
  assert.ok(heapBytes() - before < 10 * mebibyte);
  assert.equal(talker.errors(), []);
});

test('cancelled calls of a batch count for as long as they may wait for a leader', async () => {
  for (const method of ['get', 'watch'] as const) {
    const { talker, memory, account, open } = connection();
    for (let n = 0; n < 10; n++) open(many(800, (id) => call(id, method, { key }))).close();
    account.close();
    const { used } = memory.usage();
    assert.ok(used > 2 * mebibyte && used <= 3.5 * mebibyte, `${method}: ${used} bytes`);
    await talker.clock.elapse(readMillisMax);
    assert.is(memory.usage().used, 0);
  }
});

test('large requests wait for the memory of cancelled ones, also on new connections', async () => {
  const { talker, memory } = connection();
  let handled = 0;
  const get = talker.front.apis[0]?.services['quorate.v1.Quorate']?.['Get'];
  const method = { ...get, handle: () => (handled += 1) };
  const options = { clock: talker.clock, methodAt: () => method, messageBytesMax: mebibyte };
  const request = call(1, 'get', { key: Buffer.alloc(1_000_000) }).request as Uint8Array;
  const stream = { headers: {}, widen: () => undefined, setPaused: () => undefined };
  const send = () => {
    const account = memory.open(() => undefined);
    const calls = new GrpcCalls(options as unknown as GrpcOptions, rootClient, account);
    const listener = calls.open(stream as unknown as Http2Stream);
    listener.data(Buffer.concat([prefixOf(request.length), request]));
    listener.ended();
    return { account, listener };
  };
  for (let n = 0; n < 20; n++) {
    const { account, listener } = send();
    account.close();
    listener.closed();
  }
  send();
  assert.is(handled, 6, 'as many as fit into 7 MiB with room for another');
  await talker.clock.elapse(readMillisMax + 500);
  assert.is(handled, 7);
});

test('a read that waits does not keep the message in which it came', async () => {
  const talker = new Talker();
  const padding = { id: 1000, cancel: true, request: Buffer.alloc(250_000) };
  const before = await liveBytes();
  for (let id = 1; id <= 100; id++) {
    talker.post({ seenIndex: 1000, calls: [call(id, 'get', { key, stale: true }), padding] });
    await talker.clock.elapse(1);
  }
  assert.ok((await liveBytes()) - before < 10 * mebibyte);
  assert.equal(talker.errors(), []);
});

test('a follow of a prefix counts its streams with unread records', async () => {
  const { talker, account, open } = connection();
  await talker.exchange(
    ...many(3000, (id) =>
      talker.inSession(call(id, 'append', { stream: `p/${id}`, records: [key] })),
    ),
  );
  const stream = open(many(20, (id) => call(id, 'followPrefix', { prefix: 'p/' }, { credit: 1 })));
  await talker.settle();
  assert.equal([...new Set(stream.codes)].sort(), ['OVERLOADED', 'ok']);
  assert.ok(account.hasKeptRoom(mebibyte), 'requests still have room');
  stream.close();
  assert.is(account.keptBytes, 0);
});

test('records of a dropped response go back to their group', async () => {
  const { talker, account, open } = connection();
  await talker.exchange(
    call(1, 'grantLease', { lease: '7', ttlMillis: 60_000 }),
    call(2, 'append', { stream: 's', records: [Buffer.alloc(100_000)] }),
  );
  const receive = call(3, 'receive', { stream: 's', group: 'g', lease: '7', fromSeq: 1 });
  const { codes } = open([receive]);
  account.reserve(16 * mebibyte);
  await talker.settle();
  assert.equal(codes, ['TIMEOUT']);
  const [result] = await talker.exchange(receive);
  assert.is(result?.response.records.length, 1);
});

test("without memory, a session's large response waits for the repeat", async () => {
  const { talker, account, open } = connection();
  await talker.exchange(call(1, 'put', { key, value: Buffer.alloc(100_000) }));
  const put = talker.inSession(call(2, 'put', { key, prevKv: true }));
  const { codes } = open([put]);
  account.reserve(16 * mebibyte);
  await talker.settle();
  assert.equal([codes, account.keptBytes], [['ended'], 0]);
  const [result] = await talker.exchange(put);
  assert.is(result?.response.prevKv.value.length, 100_000);
});

/** Begins a Receive of two records of which one fits. The log does not yet take the other back. */
async function receiveTooMuch() {
  const { talker, account, open } = connection();
  const append = { stream: 's', records: [Buffer.alloc(600_000)] };
  await talker.exchange(call(1, 'grantLease', { lease: '7', ttlMillis: 60_000 }));
  for (const id of [2, 3]) await talker.exchange(call(id, 'append', append));
  const { replica } = talker;
  const { execute } = replica;
  let commit = (): void => assert.unreachable('no record was given back');
  replica.execute = (bytes, answer) => {
    const command = decodeCommand(bytes);
    if (command.op !== 'consume' || command.returned.length === 0) return execute(bytes, answer);
    replica.execute = execute;
    commit = () => execute(bytes, answer);
  };
  const receive = call(4, 'receive', { stream: 's', group: 'g', lease: '7', fromSeq: 1, limit: 2 });
  const batch = open([receive]);
  await talker.settle();
  const nextSeq = async () => (await talker.exchange(receive))[0]?.response.records[0]?.seq;
  return { ...batch, talker, account, commit, nextSeq };
}

test('Receive responds only when the records that do not fit are back in their group', async () => {
  const { codes, talker, account, commit, nextSeq } = await receiveTooMuch();
  assert.equal(codes, []);
  assert.ok(account.transitBytes >= 600_000);
  commit();
  await talker.settle();
  assert.equal([codes, account.transitBytes, await nextSeq()], [['ok'], 0, 2]);
});

test('if its client leaves meanwhile, Receive gives back the other records too', async () => {
  const { close, talker, commit, nextSeq } = await receiveTooMuch();
  close();
  commit();
  await talker.settle();
  assert.is(await nextSeq(), 1);
});

test.run();
