/**
 * Batch, call by call: ids, limits, back-pressure, follows, garbage, keepalives, stopping.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { RangeOp } from '../../../../../src/service/state/commands/key-commands.ts';
import { rootClient } from '../../../../support/api/api-front.ts';
import { type BatchCall, call } from '../../../../support/api/batch-line.ts';
import { goAwayOf, Talker } from '../../../../support/api/talker.ts';
import { noLeader } from '../../../../support/client/memory-cluster.ts';

const key = Buffer.from('k');
const idsOf = ({ results }: Pick<Talker, 'results'>): number[] => results.map(({ id }) => id);
const follow = (id: number): BatchCall => call(id, 'follow', { fromSeq: 1 });
const watch = (id: number): BatchCall => call(id, 'watch', { key, fromRevision: 1 });
const many = (length: number, make: (id: number) => BatchCall): BatchCall[] =>
  Array.from({ length }, (_, at) => make(at + 1));

test('results carry the ids of their calls, and those of a turn leave in one send', async () => {
  const talker = new Talker();
  await talker.settle();
  const before = talker.far.sends;
  talker.say(talker.append(7, 'x'), talker.append(9, 'y'), call(11, 'status'));
  await talker.settle();
  assert.equal(idsOf(talker).sort(), [11, 7, 9]);
  assert.is(talker.far.sends - before, 1);
});

test('the machine answers, errors included, as it would anywhere', async () => {
  const talker = new Talker();
  const [result] = await talker.exchange(
    talker.inSession(call(1, 'put', { key, keepValue: true })),
  );
  assert.equal([result?.error?.code, result?.isApplied], ['NOT_FOUND', true]);
});

test('no read is older than what its client has seen, here or elsewhere', async () => {
  const talker = new Talker();
  talker.say(talker.append(1, 'x'));
  await talker.settle();
  const seen = talker.shownIndex;
  assert.ok(seen > 1, `the client was told that it has seen ${seen}`);
  talker.cluster.behind.set('a:1', 3);
  talker.say(call(2, 'getStream', { stale: true }), call(3, 'getStream'));
  await talker.clock.elapse(600);
  assert.equal(talker.errors(), [[2, 'BEHIND']]);
  // What the client brings from another server counts as much.
  talker.cluster.behind.clear();
  talker.post({ seenIndex: seen + 5, calls: [call(4, 'getStream', { stale: true })] });
  await talker.clock.elapse(600);
  assert.equal(talker.errors().at(-1), [4, 'BEHIND']);
});

test('no follow begins in a state that is older than what its client has seen', async () => {
  const talker = new Talker();
  talker.post({ seenIndex: 1000, calls: [call(1, 'follow'), call(2, 'followPrefix')] });
  await talker.clock.elapse(600);
  assert.equal(talker.errors().flat(), [1, 'BEHIND', 2, 'BEHIND']);
});

test('a client has seen its write also if that has no session', async () => {
  const talker = new Talker();
  talker.cluster.behind.set('a:1', 1);
  talker.say({ ...talker.append(1, 'x'), session: 0 });
  await talker.clock.elapse(100);
  talker.say(call(2, 'getStream', { stale: true }));
  await talker.clock.elapse(600);
  assert.equal(talker.errors(), [[2, 'BEHIND']]);
});

test('a record over the limit is rejected and never reaches the replica', async () => {
  const talker = new Talker({ recordBytesMax: 100 });
  const large = talker.append(1, 'x'.repeat(101));
  talker.say(large, { ...talker.append(2, 'y'.repeat(100)), sequence: 1 });
  talker.say({ ...large, id: 3, session: 0 });
  await talker.settle();
  assert.equal(talker.errors(), [
    [1, 'TOO_LARGE'],
    [3, 'TOO_LARGE'],
  ]);
  assert.is(talker.cluster.records.length, 1);
});

test('a policy is set by a call of its own, never by a write of a session', async () => {
  const talker = new Talker();
  const set = call(2, 'setPolicy', { text: 'voters=5' });
  talker.say(talker.inSession({ ...set, id: 1 }), set);
  await talker.settle();
  assert.equal(talker.errors(), [[1, 'BAD_REQUEST']]);
  assert.equal(talker.cluster.applied, [{ op: 'registerSession' }]);
  assert.equal(talker.cluster.operated, [{ type: 'setPolicy', text: 'voters=5' }]);
});

test('operators get what they asked for, their calls are counted as others are', async () => {
  const talker = new Talker({ inflightRequestsMax: 3 });
  const why = call(2, 'why', { name: 'a:1' });
  talker.say(call(1, 'plan'), why, call(3, 'history'), call(4, 'getPolicy'));
  await talker.settle();
  talker.say(call(5, 'getPolicy'));
  await talker.settle();
  assert.equal(talker.errors(), [[4, 'OVERLOADED']]);
  const [plan, state, history, policy] = talker.results.flatMap(({ response }) => response ?? []);
  assert.equal(
    [plan.outcome, state.state, history.rows, policy.settings],
    ['rest', 'voter', [], []],
  );
});

test('many small records may together be larger than the limit of one', async () => {
  const talker = new Talker({ recordBytesMax: 100 });
  talker.say(talker.append(1, 'x'.repeat(60), 'y'.repeat(60)));
  await talker.settle();
  assert.equal(talker.errors(), []);
  assert.is(talker.cluster.records.length, 2);
});

test('a call that cannot be read is rejected, and the stream goes on', async () => {
  const talker = new Talker();
  const write = talker.append(9, 'x');
  const request = Uint8Array.of(255, 255);
  const methods = ['None', 'Batch', 'AppendPipeline', '__proto__'];
  talker.say({ ...write, id: 1, request }, { id: 2, method: 'Get', request });
  talker.say(...methods.map((method, at) => ({ id: at + 3, method })), write);
  await talker.settle();
  assert.equal(
    talker.errors(),
    [1, 2, 3, 4, 5, 6].map((id) => [id, 'BAD_REQUEST']),
  );
  assert.is(talker.cluster.records.length, 1);
});

test('bytes that are no message end the stream', async () => {
  const talker = new Talker();
  talker.near.send([Uint8Array.of(255, 255)]);
  talker.say(talker.append(2, 'x'));
  await talker.settle();
  assert.ok(talker.isClosed);
  assert.is(talker.cluster.records.length, 0);
  assert.is(talker.front.clients, 0);
});

test('a response that cannot be encoded fails its call, and the stream goes on', async () => {
  const talker = new Talker();
  const status = talker.replica.status();
  for (const term of [0.5, -1]) {
    talker.replica.status = () => ({ ...status, term });
    const results = await talker.exchange(call(1, 'status'), talker.append(2, 'x'));
    assert.equal(
      results.map(({ error }) => error?.code),
      ['TOO_LARGE', undefined],
    );
  }
});

test('calls beyond the limit are rejected with OVERLOADED and a time to come back', async () => {
  const talker = new Talker({ inflightRequestsMax: 2 });
  talker.cluster.fate = () => 'lost';
  talker.say(...many(4, (id) => talker.append(id, 'x')), call(5, 'status'));
  await talker.settle();
  assert.equal(talker.errors(), [
    [3, 'OVERLOADED'],
    [4, 'OVERLOADED'],
  ]);
  assert.ok((talker.results[0]?.error?.retryAfterMillis ?? 0) > 0);
  assert.is(talker.results.at(-1)?.response.cluster, 'test');
  const usage = talker.front.usages().find(({ name }) => name === 'client-requests');
  assert.equal([usage?.used, usage?.limit, usage?.overflows], [2, 2, 1]);
});

test('reads wait for others by weight, and all are answered in the end', async () => {
  const talker = new Talker({ readWeightMax: 8 });
  talker.say(...many(4, (id) => call(id, 'read', { stale: true })));
  await talker.settle();
  assert.equal(idsOf(talker), [1, 2, 3, 4]);
});

test('a client cannot have more reads at work by cancelling them', async () => {
  const talker = new Talker({ readWeightMax: 8 });
  let reads = 0;
  talker.replica.readRecords = () => void reads++;
  for (const read of many(4, (id) => call(id, 'read'))) {
    talker.say(read, { id: read.id, cancel: true });
  }
  await talker.settle();
  assert.is(reads, 1);
});

test('calls count with the memory that they take when they are decoded', async () => {
  for (const session of [true, false]) {
    const talker = new Talker();
    talker.cluster.commandMillis = 100;
    const append = (id: number) => talker.append(id, ...Array(10_000).fill(''));
    talker.say(...many(60, (id) => ({ ...append(id), ...(!session && { session: 0 }) })));
    await talker.settle();
    const { used } = talker.front.memory.usage();
    assert.ok(used > 60 * 500_000, `${used} bytes are counted`);
    await talker.clock.elapse(1000);
    assert.equal([talker.results.length, talker.errors()], [60, []]);
  }
});

test('a small call does not keep the large message in which it came', async () => {
  const talker = new Talker();
  const kept: number[] = [];
  talker.replica.readKeys = (op) => void kept.push((op as RangeOp).key.buffer.byteLength);
  talker.post({ clientId: 'x'.repeat(4 << 20), calls: [call(1, 'get', { key })] });
  await talker.settle();
  assert.ok(kept.length === 1 && (kept[0] as number) < 100, `${kept} bytes are kept`);
});

test('the open watches of a client count with their bytes', async () => {
  const talker = new Talker();
  const large = call(0, 'watch', { key: Buffer.alloc(4 << 20), fromRevision: 1 });
  for (let id = 1; id <= 3; id++) talker.say({ ...large, id });
  talker.say({ id: 1, cancel: true });
  await talker.settle();
  const { memory } = talker.front;
  assert.is((memory.usage().used - memory.abandonedBytes) >> 20, 24);
});

test('a read cut by the limit of a response says that it is not complete', async () => {
  const talker = new Talker();
  await talker.exchange(...many(3, (id) => talker.append(id, ...Array(5000).fill('r'))));
  const read = (id: number, fromSeq: number, bytesMax = 1 << 20) =>
    call(id, 'read', { fromSeq, limit: 20_000, bytesMax, stale: true });
  const results = await talker.exchange(read(9, 1), read(10, 10_001), read(11, 1, 0));
  assert.equal(
    results.map(({ response }) => [response.records.length, response.complete]),
    [
      [10_000, false],
      [5000, true],
      [5000, false],
    ],
  );
});

test('a follow pauses when its credit is used up, and goes on with more', async () => {
  const talker = new Talker();
  talker.say(talker.append(1, ...Array(3000).fill('r')));
  talker.say(call(2, 'follow', { fromSeq: 3 }, { credit: 0 }));
  await talker.settle();
  assert.equal(talker.seqs(), []);
  talker.say({ id: 2, credit: 1 });
  await talker.settle();
  assert.equal([talker.seqs()[0], talker.seqs().length], [3, 1024]);
  // The first response has overdrawn its credit.
  talker.say({ id: 2, credit: 1000 });
  await talker.settle();
  assert.is(talker.seqs().length, 1024);
  talker.say({ id: 2, credit: 1e6 });
  await talker.settle();
  assert.is(talker.seqs().length, 2998);
  talker.say(talker.append(3, 'later'));
  await talker.settle();
  assert.is(talker.seqs().at(-1), 3001);
  talker.say({ id: 2, cancel: true }, talker.append(4, 'unseen'));
  await talker.settle();
  assert.is(talker.seqs().at(-1), 3001);
});

test('two follows under one id, and more follows than allowed, are rejected', async () => {
  const talker = new Talker({ followsMax: 2 });
  talker.say(...[1, 1, 2, 3].map(follow));
  await talker.settle();
  assert.equal(talker.errors(), [
    [1, 'BAD_REQUEST'],
    [3, 'OVERLOADED'],
  ]);
  assert.is(talker.results.at(-1)?.error?.expected, 2);
});

test('it is told how many follows and watches the busiest client has', async () => {
  const talker = new Talker({ followsMax: 2, watchesMax: 1 });
  talker.say(...many(4, follow), watch(5), watch(6));
  await talker.settle();
  const reported = (): unknown[] =>
    talker.front.usages().map(({ name, used, limit, overflows }) => [name, used, limit, overflows]);
  assert.equal(reported(), [
    ['client-streams', 1, 10_000, 0],
    ['client-requests', 0, 8192, 0],
    ['client-follows', 2, 2, 2],
    ['client-watches', 1, 1, 1],
  ]);
  talker.far.end('gone');
  await talker.settle();
  assert.equal(reported().slice(2), [
    ['client-follows', 0, 2, 2],
    ['client-watches', 0, 1, 1],
  ]);
});

test('streams over the limit of the server are rejected, but for a few of operators', async () => {
  const talker = new Talker({ clientsMax: 2, operatorsMax: 1 });
  const come = () => talker.anotherClient(call(1, 'status'));
  const [second, third, fourth] = [come(), come(), come()];
  await talker.settle();
  assert.equal([second, third, fourth].map(idsOf), [[1], [1], []]);
  assert.equal([talker.isClosed, third.isClosed, fourth.isClosed], [false, false, true]);
  for (const line of [second, third]) line.say(call(2, 'read'));
  await talker.settle();
  assert.equal([second.errors(), third.errors()], [[], [[2, 'OVERLOADED']]]);
  talker.near.close();
  await talker.clock.elapse(200);
  const next = talker.anotherClient(call(1, 'read'));
  await talker.settle();
  assert.equal([third.isClosed, idsOf(next), next.errors()], [true, [1], []]);
});

test('while results do not leave nothing is begun; then all goes on in order', async () => {
  const talker = new Talker();
  await talker.settle();
  talker.far.space = 0;
  talker.say(talker.append(1, 'first'));
  await talker.settle();
  assert.equal(talker.cluster.texts(), ['first']);
  talker.say(follow(2), talker.append(3, 'second'));
  await talker.settle();
  assert.equal(talker.cluster.texts(), ['first']);
  assert.equal(talker.results, []);
  talker.far.drain();
  await talker.settle();
  assert.equal(talker.cluster.texts(), ['first', 'second']);
  assert.equal(talker.seqs(), [1, 2]);
  assert.equal(
    idsOf(talker).filter((id) => id !== 2),
    [1, 3],
  );
});

test('calls go on after a message that sends the client away has had to wait', async () => {
  const talker = new Talker();
  await talker.settle();
  talker.far.space = 0;
  talker.cluster.leader = null;
  await talker.clock.elapse(2000);
  talker.say(call(1, 'status'));
  await talker.settle();
  talker.far.drain();
  await talker.settle();
  assert.equal([talker.goAways.length, idsOf(talker)], [1, [1]]);
});

test('a client that asks on and on but takes no results is not read any more', async () => {
  const talker = new Talker();
  await talker.settle();
  talker.far.space = 0;
  talker.say(talker.append(1, 'x'));
  await talker.settle();
  talker.say(talker.append(2, 'y'));
  // These bytes end the stream as soon as they are read.
  talker.near.send([Uint8Array.of(255, 255)]);
  await talker.settle();
  assert.equal([talker.isClosed, talker.cluster.texts()], [false, ['x']]);
  talker.far.drain();
  await talker.settle();
  assert.ok(talker.isClosed);
});

test('only a few calls for the status are answered in one turn', async () => {
  for (const name of ['status', 'members'] as const) {
    const talker = new Talker();
    talker.say(...many(100, (id) => call(id, name)));
    await talker.settle();
    assert.equal([talker.results.length, talker.errors().length], [100, 84]);
  }
});

test('a server shows it is alive while its client waits or follows, and only then', async () => {
  const talker = new Talker();
  const sendsInTenSeconds = async (...calls: BatchCall[]): Promise<number> => {
    await talker.exchange(...calls);
    const before = talker.far.sends;
    await talker.clock.elapse(10_000);
    return talker.far.sends - before;
  };
  assert.is(await sendsInTenSeconds(), 0);
  assert.is(await sendsInTenSeconds(follow(1)), 10);
  talker.cluster.fate = () => 'lost';
  assert.is(await sendsInTenSeconds(talker.append(2, 'x')), 50);
  assert.equal(talker.results, []);
});

test('stop tells clients where to go, and nothing gets through any more', async () => {
  const talker = new Talker();
  talker.front.leave();
  talker.say(talker.append(1, 'x'));
  await talker.settle();
  const error = { code: 'STOPPING', message: 'this server is stopping' } as const;
  assert.equal([talker.results, talker.goAways], [[], [goAwayOf(error, ['b:1'])]]);
  assert.ok(talker.isClosed);
  assert.is(talker.cluster.records.length, 0);
});

test('a front end serves nobody without a replica, and goes on with the next one', async () => {
  const talker = new Talker();
  talker.front.leave();
  const early = talker.anotherClient(call(1, 'status'));
  await talker.settle();
  assert.equal(early.results, []);
  talker.front.serve(talker.replica);
  const late = talker.anotherClient(call(1, 'status'));
  await talker.settle();
  assert.equal([idsOf(late), late.errors()], [[1], []]);
  assert.is(talker.front.clients, 1);
});

test('loopback addresses are told only to clients of this machine', async () => {
  const addresses = ['127.0.0.1:2', 'b:1'];
  for (const isOnThisHost of [true, false]) {
    const talker = new Talker({}, ['a:1', ...addresses], { ...rootClient, isOnThisHost });
    const error = { code: 'NOT_LEADER', message: '', leader: { name: 'b', addresses } } as const;
    talker.cluster.fate = () => error;
    talker.cluster.readError = () => error;
    talker.say(call(1, 'status'), call(2, 'members'), call(3, 'read'), talker.append(4, 'x'));
    await talker.settle();
    talker.front.leave();
    await talker.settle();
    const told = [...talker.results, ...talker.goAways].map((each) =>
      JSON.stringify(each).includes('addresses":["127.0.0.1:2"'),
    );
    assert.equal(told, Array(5).fill(isOnThisHost));
  }
});

const sentOn = [goAwayOf(noLeader, ['b:1'])];

test('a server that led sends its clients elsewhere at once, and those who come', async () => {
  const talker = new Talker({ leaderlessMillisMax: 3000 });
  await talker.clock.elapse(2500);
  talker.cluster.leader = null;
  talker.cluster.lastLeader = 'a:1';
  await talker.clock.elapse(600);
  assert.equal(talker.goAways, sentOn);
  const late = talker.anotherClient();
  await talker.clock.elapse(200);
  assert.equal(late.goAways, []);
  await talker.clock.elapse(400);
  assert.equal(late.goAways, sentOn);
  await talker.clock.elapse(10_000);
  assert.is(talker.goAways.length + late.goAways.length, 2, 'each is told once');
});

test('a server without a leader sends its clients elsewhere, once', async () => {
  const talker = new Talker({ leaderlessMillisMax: 3000 });
  await talker.clock.elapse(2500);
  talker.cluster.leader = null;
  await talker.clock.elapse(2500);
  assert.equal(talker.goAways, []);
  await talker.clock.elapse(10_000);
  assert.equal(talker.goAways, sentOn);
  assert.not.ok(talker.isClosed);
});

test('without a leader, a client stays for its backup, until it uses data', async () => {
  const talker = new Talker();
  await talker.settle();
  talker.replica.backup = (_asked, _consistency, answer) => answer({ ok: true, value: key });
  await talker.exchange(call(1, 'backup', { backup: 1 }));
  talker.cluster.leader = null;
  await talker.clock.elapse(5000);
  await talker.exchange(call(2, 'status'));
  await talker.clock.elapse(5000);
  assert.equal(talker.goAways, []);
  talker.say(call(3, 'getStream'));
  await talker.clock.elapse(200);
  assert.equal(talker.goAways, sentOn);
});

test('without a leader, a client stays for a slow stale read, unless it needs more', async () => {
  for (const stale of [true, false]) {
    const talker = new Talker();
    await talker.settle();
    talker.replica.tail = () => {};
    talker.say(call(1, 'getStream', { stale: true }), call(2, 'getStream', { stale }));
    talker.cluster.leader = null;
    await talker.clock.elapse(2000);
    assert.equal(talker.goAways, stale ? [] : sentOn);
  }
});

test('costly calls of one message begin in separate turns, in their order', async () => {
  const talker = new Talker();
  await talker.settle();
  const { clock, replica } = talker;
  const [now, tail] = [clock.monotonicMillis.bind(clock), replica.tail.bind(replica)];
  const events: string[] = [];
  let busyMillis = 0;
  clock.monotonicMillis = () => now() + busyMillis;
  replica.tail = (...args) => {
    busyMillis += 11;
    events.push('call');
    clock.afterTurn(() => events.push('turn'));
    tail(...args);
  };
  talker.say(...many(3, (id) => call(id, 'getStream')));
  await clock.elapse(50);
  assert.is(events.join(' '), 'call turn call turn call turn');
  assert.equal(idsOf(talker), [1, 2, 3]);
});

test.run();
