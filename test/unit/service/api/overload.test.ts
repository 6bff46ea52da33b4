/**
 * The one queue of an overloaded server, for all three protocols: which calls wait in it, which
 * overtake it, and which are not begun any more (docs/adr/0039).
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ClientMemory } from '../../../../src/service/api/admission/client-memory.ts';
import { Reader } from '../../../../src/service/api/admission/read-turns.ts';
import { GrpcCalls, type GrpcOptions } from '../../../../src/service/api/grpc/grpc-calls.ts';
import type { Headers, Http2Stream } from '../../../../src/service/proto/grpc/http2-stream.ts';
import { prefixOf } from '../../../../src/service/proto/grpc/message-splitter.ts';
import { rootClient } from '../../../support/api/api-front.ts';
import { type BatchCall, call } from '../../../support/api/batch-line.ts';
import { Talker } from '../../../support/api/talker.ts';
import { FrontStage } from './front-stage.ts';

const key = Buffer.from('k');

/** Lets other clients fill the queue with 20 turns of work, of 50 ms each. */
function fillQueue(memory: ClientMemory, clock: { block(millis: number): void }): void {
  const account = memory.open(() => undefined);
  for (let turn = 0; turn < 20; turn++) account.pace(() => clock.block(50));
}

test('in a batch, a renewal and a call of an operator overtake the queue', async () => {
  const talker = new Talker();
  fillQueue(talker.front.memory, talker.clock);
  talker.say(call(1, 'get', { key }), call(2, 'renewLeases', { leases: ['7'] }), call(3, 'status'));
  await talker.clock.elapse(2000);
  const ids = talker.results.map(({ id }) => id);
  assert.equal(ids, [3, 2, 1]);
});

test('a write that has waited too long is not begun, nor are those that follow it', async () => {
  const talker = new Talker();
  const late = { ...talker.append(1, 'late'), timeoutMillis: 1000 };
  const next = talker.append(2, 'next');
  const { length } = talker.cluster.applied;
  fillQueue(talker.front.memory, talker.clock);
  talker.say(late, next, call(3, 'get', { key }, { timeoutMillis: 2000 }));
  await talker.clock.elapse(2000);
  const codes = talker.results.splice(0).map(({ error }) => error?.code);
  assert.equal(codes, ['OVERLOADED', 'OVERLOADED', undefined]);
  assert.is(talker.cluster.applied.length, length);
  await talker.exchange(late, next);
  assert.equal(talker.cluster.texts(), ['late', 'next']);
});

/** A connection of gRPC, which notes the method and the status of each call that ends. */
function grpcLine() {
  const { clock, front } = new Talker();
  const service = front.apis[0]?.services['quorate.v1.Quorate'];
  const options = { clock, methodAt: (name: string) => service?.[name], messageBytesMax: 1000 };
  const account = front.memory.open(() => undefined);
  const calls = new GrpcCalls(options as unknown as GrpcOptions, rootClient, account);
  const ends: string[] = [];
  const begin = ({ method, request = new Uint8Array() }: BatchCall, timeout: string): void => {
    const end = ({ 'grpc-status': status }: Headers) => status && ends.push(`${method} ${status}`);
    const headers = { ':path': method, 'grpc-timeout': timeout };
    const stream = { headers, respond: end, end, send: () => undefined, widen: () => undefined };
    const listener = calls.open(stream as unknown as Http2Stream);
    listener.data(Buffer.concat([prefixOf(request.length), request]));
    listener.ended();
  };
  return { clock, front, account, begin, ends };
}

test('a call that would wait for half of its time is rejected on arrival', async () => {
  const { clock, front, begin, ends } = grpcLine();
  fillQueue(front.memory, clock);
  for (let turn = 0; turn < 4; turn++) clock.endTurn();
  begin(call(1, 'put', { key }), '500m');
  begin(call(2, 'get', { key }), '5S');
  begin(call(3, 'renewLeases', { leases: ['7'] }), '500m');
  assert.equal(ends, ['Put 8']);
  await clock.elapse(2000);
  assert.equal(ends.sort(), ['Get 0', 'Put 8', 'RenewLeases 0']);
});

test('a connection that renews a lease is never left unread for its other calls', () => {
  const { account, begin } = grpcLine();
  const reader = new Reader({ stop: () => {}, start: () => {}, bytesRead: () => 0 }, false);
  account.reader = reader;
  begin(call(1, 'put', { key }), '5S');
  assert.ok(reader.isDeferrable);
  begin(call(2, 'renewLeases', { leases: ['7'] }), '5S');
  begin(call(3, 'put', { key }), '5S');
  assert.not(reader.isDeferrable);
});

test('calls of gRPC wait in the queue, except renewals, and only while it is of use', async () => {
  const { clock, front, begin, ends } = grpcLine();
  fillQueue(front.memory, clock);
  begin(call(1, 'put', { key }), '1100m');
  begin(call(2, 'get', { key }), '5S');
  begin(call(3, 'renewLeases', { leases: ['7'] }), '5S');
  await clock.elapse(2000);
  assert.equal(ends, ['RenewLeases 0', 'Put 8', 'Get 0']);
});

test('requests of ZooKeeper wait in the queue, except pings', () => {
  const { one, clock } = new FrontStage();
  const [reader, pinger] = [one.connect(), one.connect()];
  const answered: string[] = [];
  fillQueue(one.memory, clock);
  reader.send({ op: 'getData', path: '/', watch: false }, () => answered.push('read'));
  pinger.send({ op: 'ping' }, () => answered.push('ping'));
  clock.settle();
  assert.equal(answered, ['ping', 'read']);
});

test('a session of ZooKeeper stays while its pings are unread behind queued requests', () => {
  const { one, clock } = new FrontStage();
  const client = one.connect({ timeoutMillis: 4000 });
  const other = one.memory.open(() => undefined);
  for (let turn = 0; turn < 200; turn++) other.pace(() => clock.block(50));
  let answers = 0;
  const read = { op: 'exists', path: `/${'x'.repeat(100)}`, watch: false } as const;
  for (let count = 0; count < 100; count++)
    client.send(read, ({ error }) => error === -101 && answers++);
  while (clock.endTurn() > 0) clock.runTimers();
  assert.is(answers, 100);
});

test('a client that reads nothing holds little, however large the budget is', () => {
  const account = new ClientMemory(new FrontStage().clock, 2 ** 31).open(() => undefined);
  account.authenticate();
  while (account.hasRoom(1e6)) account.reserve(1e6);
  assert.ok(account.transitBytes < 64e6, `${account.transitBytes} bytes`);
});

test.run();
