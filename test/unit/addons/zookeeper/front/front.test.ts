/**
 * ZooKeeper's front end on a stage (front-stage.ts): the order of replies and events, the life of
 * sessions, servers that are behind or cut off, and clients that misbehave.
 */

import { createHash } from 'node:crypto';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import { sample } from '../../../../soak.ts';
import { digestOf, RandomRequests } from '../../../../support/zookeeper/random-requests.ts';
import { type Answer, helloFrame, type ZkClient } from '../../../../support/zookeeper/zk-client.ts';
import { encodeRequest, int, type Request } from '../../../../support/zookeeper/zk-codec.ts';
import { FrontStage, type MemorySocket } from '../../../service/api/front-stage.ts';

const create = (path: string, more: Partial<Request> = {}): Request => {
  return { op: 'create', path, ...more };
};
const set = (path: string, data = 'new'): Request => ({ op: 'setData', path, data });
const get = (path: string, watch = false): Request => ({ op: 'getData', path, watch });
const login = (data: string): Request => ({ op: 'auth', scheme: 'digest', data });
const errorsOf = (answers: readonly Answer[]): readonly number[] => answers.map((a) => a.error);
const annOnly = [{ perms: 31, scheme: 'digest', id: digestOf('ann:one') }];
const socketOf = (client: ZkClient): MemorySocket => client.socket as MemorySocket;

function heldBytes(stage: FrontStage): number {
  return stage.one.memory.usage().used;
}

test('the additions of a turn are one command, and each read sees just the earlier ones', () => {
  const stage = new FrontStage();
  const [client, other] = [stage.one.connect(), stage.one.connect()];
  const before = stage.commands.length;
  other.send(create('/other'), () => {});
  const requests = [get('/a'), create('/a', { data: '1' }), get('/a'), set('/a', '2'), get('/a')];
  const answers = stage.ask(client, ...requests);
  assert.is(stage.commands.length, before + 1);
  assert.equal(
    answers.map(({ error, data }) => data ?? error),
    [-101, 0, '1', 0, '2'],
  );
  const [meter] = stage.meters.methods.filter(({ name }) => name.method === 'getData');
  assert.equal([meter?.succeeded, [...(meter?.failed ?? [])]], [2, [['noNode', 1]]]);
});

test('an event comes before the reply that shows its change, and only once', () => {
  const stage = new FrontStage();
  const client = stage.one.connect();
  stage.ask(client, create('/a'), get('/a', true));
  client.send(set('/a'), () => client.events.push('reply'));
  stage.ask(client, set('/a'));
  assert.equal(client.events, ['data /a', 'reply']);
});

test('a connection with all kinds of watches on a path gets one event for a change', () => {
  const stage = new FrontStage();
  const [client, writer] = [stage.one.connect(), stage.two.connect()];
  stage.ask(writer, create('/a'));
  const watches = [0, 1].map((type): Request => ({ op: 'addWatch', path: '/a', type }));
  stage.ask(client, ...watches, get('/a', true), { op: 'addWatch', path: '/', type: 1 });
  stage.ask(writer, set('/a'), create('/a/b'), set('/a'));
  assert.equal(client.events, ['data /a', 'created /a/b', 'children /a', 'data /a']);
  const check = (type: number): Request => ({ op: 'checkWatches', path: '/a', type });
  const remove: Request = { op: 'removeWatches', path: '/a', type: 4 };
  const answers = stage.ask(client, check(2), check(4), remove, check(4), check(5));
  assert.equal(errorsOf(answers), [-121, 0, 0, -121, 0]);
});

test('a client learns nothing of a node that it may not read', () => {
  const stage = new FrontStage();
  const [client, ann] = [stage.one.connect(), stage.one.connect()];
  stage.ask(client, { op: 'addWatch', path: '/', type: 1 });
  stage.ask(ann, login('ann:one'), { op: 'addWatch', path: '/', type: 1 });
  stage.ask(ann, create('/a', { acl: annOnly }), set('/a'));
  const again: Request = { op: 'setWatches', dataWatches: ['/a'], existWatches: ['/a'] };
  const answers = stage.ask(client, again, { op: 'exists', path: '/a' }, get('/a'));
  assert.equal([errorsOf(answers), client.events], [[0, -102, -102], []]);
  assert.equal(ann.events, ['created /a', 'data /a']);
  const later = stage.ask(client, login('root:wrong'), get('/a'), login('root:secret'), get('/a'));
  assert.equal(errorsOf(later), [0, -102, 0, 0]);
});

test('a server that is behind answers sync and connect only when it has caught up', () => {
  const stage = new FrontStage();
  const [writer, reader] = [stage.one.connect(), stage.two.connect()];
  stage.two.isBehind = true;
  const [{ zxid: lastZxid = 0 } = {}] = stage.ask(writer, create('/a'));
  const answers = stage.ask(reader, get('/a'), { op: 'sync', path: '/' }, get('/a'));
  const moved = stage.two.connect({ session: writer.session, lastZxid });
  assert.equal([errorsOf(answers), moved.session, writer.isClosed], [[-101], null, true]);
  stage.two.isBehind = false;
  stage.pass(50);
  assert.equal([errorsOf(answers), moved.session?.id], [[-101, 0, 0], writer.session?.id]);
});

test('calls of sync write nothing, and share a read index only if they arrive together', () => {
  const stage = new FrontStage();
  const client = stage.two.connect();
  const [commands, barriers] = [stage.commands.length, stage.two.barriers];
  const sync = { op: 'sync', path: '/' } as const;
  const [write, frames] = [client.socket.write.bind(client.socket), [] as Uint8Array[]];
  client.socket.write = (frame: Uint8Array) => frames.push(frame) > 0;
  const answers = stage.ask(client, sync, get('/'), sync, sync);
  client.socket.write = write;
  write(Buffer.concat(frames));
  stage.clock.settle();
  assert.equal(errorsOf(answers), [0, 0, 0, 0]);
  assert.is(stage.two.barriers, barriers + 1);
  assert.equal(errorsOf(stage.ask(client, sync)), [0]);
  assert.equal([stage.commands.length, stage.two.barriers], [commands, barriers + 2]);
});

test('reads alone keep a session alive, with about one command a second for all', () => {
  const stage = new FrontStage();
  const clients = [1, 2, 3].map(() => stage.two.connect({ timeoutMillis: 4000 }));
  for (let round = 0; round < 40; round++) {
    for (const client of clients) assert.equal(errorsOf(stage.ask(client, get('/'))), [0]);
    stage.pass(250);
  }
  assert.is(stage.commands.filter(({ op }) => op === 'renewLeases').length, 10);
});

test('a client that speaks shortly before its timeout keeps its session', () => {
  const stage = new FrontStage();
  const client = stage.one.connect({ timeoutMillis: 4000 });
  for (let round = 0; round < 3; round++) {
    stage.pass(3600);
    assert.equal(errorsOf(stage.ask(client, { op: 'ping' })), [0]);
  }
});

test('a silent client is disconnected, and then finds that its session has expired', () => {
  const stage = new FrontStage();
  const [client, watcher] = [stage.one.connect({ timeoutMillis: 4000 }), stage.two.connect()];
  stage.ask(client, create('/lock', { flags: 1 }));
  stage.ask(watcher, get('/lock', true));
  // Its last request renews the session a second later.
  stage.pass(5000);
  assert.equal([client.isClosed, watcher.events], [true, []]);
  stage.pass(100);
  assert.equal(watcher.events, ['deleted /lock']);
  const again = stage.one.connect({ session: client.session, isReadOnly: null });
  const expired = { id: 0n, password: Buffer.alloc(16), timeoutMillis: 0, isReadOnly: null };
  assert.equal([again.session, again.isClosed], [expired, true]);
});

test('a server that applies no renewals stops answering before the session can expire', () => {
  const stage = new FrontStage();
  const client = stage.two.connect({ timeoutMillis: 4000 });
  stage.two.isBehind = true;
  for (let round = 0; round < 15; round++) {
    stage.ask(client, { op: 'ping' });
    stage.pass(250);
  }
  assert.not(client.isClosed);
  // Between two checks of all connections.
  stage.pass(50);
  assert.equal(errorsOf(stage.ask(client, { op: 'ping' })), [-4]);
});

test('a session that is ended elsewhere loses its connection at once', () => {
  const stage = new FrontStage();
  const client = stage.one.connect();
  stage.commit({ op: 'revokeLease', tag: null, lease: Number(client.session?.id) });
  stage.clock.settle();
  assert.ok(client.isClosed);
});

test('without a leader only clients that accept it are served, and only their reads', () => {
  const stage = new FrontStage();
  const client = stage.one.connect();
  stage.ask(client, create('/a', { acl: annOnly }));
  stage.one.cutOffAt = stage.clock.monotonicMillis();
  stage.pass(750);
  assert.not(client.isClosed, 'an election disconnects nobody');
  stage.pass(250);
  const rejected = [
    stage.one.connect(),
    stage.one.connect({ isReadOnly: true, lastZxid: 99 }),
    stage.one.connect({
      isReadOnly: true,
      session: { id: client.session?.id ?? 0n, password: Buffer.alloc(16) },
    }),
  ];
  for (const each of [client, ...rejected]) assert.ok(each.isClosed);
  const reader = stage.one.connect({ isReadOnly: true });
  const answers = stage.ask(reader, get('/a'), login('ann:one'), get('/a'), set('/a'));
  assert.equal([reader.session?.isReadOnly, errorsOf(answers)], [true, [-102, 0, 0, -119]]);
  stage.one.cutOffAt = null;
  stage.pass(250);
  assert.ok(reader.isClosed);
});

test('after a rejected write its connection ends, and its later writes are not applied', () => {
  const stage = new FrontStage();
  const [client, other] = [stage.one.connect(), stage.one.connect()];
  stage.one.rejection = { code: 'DISK_FAILED', message: 'full' };
  // These are too large for one command.
  const data = 'x'.repeat(100_000);
  const answers = stage.ask(client, create('/a', { data }), create('/b', { data }));
  stage.pass(50);
  assert.equal(errorsOf(answers), [-4, -4]);
  assert.equal(errorsOf(stage.ask(other, get('/a'), get('/b'), create('/c'))), [-101, -101, 0]);
});

test('a deletion shares no command with additions, which a full disk would reject', () => {
  const stage = new FrontStage();
  const client = stage.one.connect();
  const before = stage.commands.length;
  const remove = { op: 'delete', path: '/a' } as const;
  const answers = stage.ask(client, create('/a'), set('/a'), remove, create('/a'), create('/b'));
  assert.equal(errorsOf(answers), [0, 0, 0, 0, 0]);
  assert.is(stage.commands.length, before + 3);
});

test('after a snapshot is installed, clients reconnect and get the events that they missed', () => {
  const stage = new FrontStage();
  const [writer, client] = [stage.one.connect(), stage.two.connect()];
  stage.ask(writer, create('/a'));
  const [{ zxid = 0 } = {}] = stage.ask(client, get('/a', true));
  stage.two.isBehind = true;
  stage.ask(writer, set('/a'));
  stage.two.install();
  stage.pass(250);
  assert.ok(client.isClosed);
  const again = stage.two.connect({ session: client.session, lastZxid: zxid });
  stage.ask(again, { op: 'setWatches', zxid, dataWatches: ['/a'] });
  assert.equal(again.events, ['data /a']);
});

test('a client of another cluster is rejected, and the operator is told once', () => {
  const stage = new FrontStage();
  for (const _ of [1, 2]) assert.is(stage.one.connect({ lastZxid: 2 ** 40 }).session, null);
  assert.equal([stage.warnings.length, stage.leader.znodes.sessions.size], [1, 0]);
});

test('a client that does not read is not served further, and loses no reply', () => {
  const stage = new FrontStage();
  const client = stage.one.connect();
  stage.ask(client, create('/a', { data: 'x'.repeat(100_000) }));
  socketOf(client).pause();
  const reads = Array.from({ length: 100 }, () => get('/a'));
  const answers = stage.ask(client, create('/b'), ...reads, get('/b'));
  assert.ok(heldBytes(stage) < 1_500_000, `${heldBytes(stage)} bytes`);
  socketOf(client).resume();
  stage.clock.settle();
  assert.equal(errorsOf(answers), Array(102).fill(0));
});

test('the writes of a client that has left are done, also behind a sync', () => {
  const stage = new FrontStage();
  const [client, other] = [stage.one.connect(), stage.two.connect()];
  stage.ask(client, create('/lock', { flags: 1 }));
  stage.one.isBehind = true;
  stage.ask(client, { op: 'sync', path: '/' }, create('/last'), { op: 'closeSession' });
  client.socket.destroy();
  stage.clock.settle();
  stage.one.isBehind = false;
  stage.one.catchUp();
  stage.clock.settle();
  assert.equal(errorsOf(stage.ask(other, get('/last'), get('/lock'))), [0, -101]);
  assert.is(stage.one.front.clients, 0);
});

test('pings keep a session alive while its events wait, and only pings', () => {
  const stage = new FrontStage();
  const writer = stage.two.connect();
  const path = '/'.padEnd(10_000, 'p');
  const slowReader = (lock: string): ZkClient => {
    const client = stage.one.connect({ timeoutMillis: 6000 });
    stage.ask(client, create(lock, { flags: 1 }), { op: 'addWatch', path, type: 0 });
    socketOf(client).pause();
    return client;
  };
  const [pinging, silent] = [slowReader('/pinging'), slowReader('/silent')];
  stage.ask(writer, create(path));
  for (let round = 0; round < 50; round++) stage.ask(writer, set(path));
  stage.ask(silent, { op: 'ping' });
  stage.ask(pinging, set('/pinging', 'x'.repeat(100_000)));
  for (let round = 0; round < 8; round++) {
    stage.ask(pinging, { op: 'ping' });
    stage.pass(2000);
  }
  assert.equal(errorsOf(stage.ask(writer, get('/pinging'), get('/silent'))), [0, -101]);
  const before = heldBytes(stage);
  stage.ask(pinging, ...Array.from({ length: 500 }, () => get(path)));
  assert.ok(heldBytes(stage) - before < 2 ** 20, 'the bytes that are read ahead have a limit');
  socketOf(pinging).resume();
  stage.clock.settle();
  assert.is(pinging.events.length, 51);
});

test('a write behind a list that waits for stalled readers is answered when they are gone', () => {
  const stage = new FrontStage();
  const client = stage.one.connect();
  const children = (parent: string, length: number) =>
    Array.from({ length }, (_, at) => create(`${parent}/${at}`.padEnd(15_000, '-')));
  stage.ask(client, create('/many'), ...children('/many', 400));
  stage.ask(client, create('/few'), ...children('/few', 90));
  const stalled = Array.from({ length: 4 }, () => stage.one.connect({ timeoutMillis: 4000 }));
  for (const reader of stalled) {
    socketOf(reader).pause();
    stage.ask(reader, { op: 'getChildren', path: '/many' });
  }
  const answers = stage.ask(client, { op: 'getChildren', path: '/few' }, create('/few/last'));
  assert.equal(answers, []);
  for (let round = 0; round < 8; round++) {
    for (const reader of stalled) stage.ask(reader, { op: 'ping' });
    stage.pass(1000);
  }
  assert.equal([errorsOf(answers), answers[0]?.names?.length], [[0, 0], 90]);
});

test('the replies to a login have no zxid, because watches are not restored yet', () => {
  const stage = new FrontStage();
  const client = stage.one.connect();
  const proofs: Request[] = [login('ann:one'), { op: 'auth', scheme: 'ip', data: '' }];
  const answers = stage.ask(client, ...proofs, { op: 'sasl', data: '' });
  answers.push(...stage.ask(client, saslResponse(answers[2]?.data ?? '', 'chris', 'secret')));
  assert.equal(
    answers.map(({ error, zxid }) => [error, zxid]),
    Array(4).fill([0, 0]),
  );
});

test('the memory of all connections is limited, and only one without progress is closed', () => {
  const stage = new FrontStage({ memoryBytes: 3_000_000 });
  const [modest, greedy, slow] = [stage.one.connect(), stage.one.connect(), stage.one.connect()];
  const watch = (at: number): Request => ({ op: 'exists', path: `/${at}`, watch: true });
  stage.ask(modest, watch(0));
  const answers = stage.ask(greedy, ...Array.from({ length: 4000 }, (_, at) => watch(at)));
  assert.equal([...new Set(errorsOf(answers))], [-101, -125], 'watches count');
  const path = `/${'p'.repeat(10_000)}`;
  stage.ask(slow, { op: 'addWatch', path, type: 0 });
  socketOf(slow).pause();
  stage.ask(modest, create(path));
  for (let round = 0; round < 200; round++) stage.ask(modest, set(path));
  assert.ok(slow.isClosed, 'events count');
  const partial = [1, 2].map(() => stage.one.connect());
  for (const { socket } of partial) socket.write(Buffer.concat([int(1e6), Buffer.alloc(60_000)]));
  stage.clock.settle();
  const closed = () => partial.map(({ isClosed }) => isClosed);
  stage.pass(4000);
  assert.equal([closed(), errorsOf(stage.ask(modest, get('/')))], [[false, false], [0]]);
  stage.pass(1500);
  assert.equal(closed(), [true, false], 'incomplete requests count');
  assert.not(modest.isClosed || greedy.isClosed);
  for (const client of [modest, greedy, ...partial]) client.close();
  stage.clock.settle();
  assert.is(heldBytes(stage), 0);
});

test('when the small writes of many clients exceed the memory, they wait and all succeed', () => {
  const stage = new FrontStage({ memoryBytes: 1_000_000 });
  const clients = Array.from({ length: 20 }, () => stage.one.connect());
  const answers: Answer[] = [];
  for (const client of clients) {
    for (let count = 0; count < 60; count++) client.send(set('/'), (one) => answers.push(one));
  }
  stage.clock.settle();
  assert.equal([answers.length, [...new Set(errorsOf(answers))]], [1200, [0]]);
});

test('reads between two writes are all answered, however large they become', () => {
  const stage = new FrontStage();
  const client = stage.one.connect();
  const reads = Array.from({ length: 100 }, () => get('/a'));
  const large = create('/a', { data: 'x'.repeat(1_000_000) });
  assert.equal(errorsOf(stage.ask(client, large, ...reads, create('/b'))), Array(102).fill(0));
  const again = stage.ask(client, create('/c'), ...reads, create('/d'));
  assert.equal(errorsOf(again), Array(102).fill(0));
});

test('a request over its limit ends the connection, and so does a slow hello', () => {
  const stage = new FrontStage({ connectionsMax: 3 });
  const long = stage.one.connect();
  const [longHello, slowHello] = [stage.one.dial(), stage.one.dial()];
  longHello.write(int(1000).subarray(0, 3));
  slowHello.write(helloFrame({}).subarray(0, 20));
  assert.is(stage.one.connect().session, null, 'one connection too many');
  longHello.write(int(1000).subarray(3));
  long.socket.write(int(0x10_0000));
  stage.clock.settle();
  assert.equal([long.isClosed, longHello.destroyed], [true, true]);
  assert.not(slowHello.destroyed);
  stage.pass(10_250);
  assert.ok(slowHello.destroyed);
});

test('only one getEphemerals or multiRead at a time waits for a write', () => {
  for (const read of [{ op: 'getEphemerals' }, { op: 'multiRead', ops: [get('/a')] }] as const) {
    const stage = new FrontStage();
    const client = stage.one.connect();
    const before = stage.commands.length;
    const answers = stage.ask(client, create('/a', { flags: 1 }), read, create('/b'), read);
    assert.equal([errorsOf(answers), stage.commands.length], [[0, 0, 0, 0], before + 2]);
  }
});

test('a multiRead reads no more nodes when its reply has 4 MiB', () => {
  const stage = new FrontStage();
  const client = stage.one.connect();
  stage.ask(client, create('/a', { data: 'x'.repeat(1_000_000) }));
  const [answer] = stage.ask(client, { op: 'multiRead', ops: Array(7).fill(get('/a')) });
  assert.equal(
    answer?.parts?.map(({ error }) => error ?? 0),
    [0, 0, 0, 0, 0, -125, -125],
  );
});

test('a multiRead reads no more nodes after five lists that are too long', () => {
  const stage = new FrontStage();
  const client = stage.one.connect();
  stage.ask(client, create('/a'));
  for (let n = 0; n < 70; n++) stage.ask(client, create(`/a/${n}`.padEnd(15_900, 'n')));
  const list: Request = { op: 'getChildren', path: '/a' };
  const ops = [list, list, list, list, get('/a'), list, get('/a')];
  assert.equal(
    stage.ask(client, { op: 'multiRead', ops })[0]?.parts?.map(({ error }) => error ?? 0),
    [-125, -125, -125, -125, 0, -125, -125],
  );
});

test('sessions with many ephemeral nodes are closed by separate commands', () => {
  const stage = new FrontStage();
  const clients = [stage.one.connect(), stage.one.connect()];
  const ops = Array(50).fill(create('/'.padEnd(10_000, 'a'), { flags: 3 }));
  for (const client of clients) stage.ask(client, { op: 'multi', ops });
  const before = stage.commands.length;
  for (const client of clients) client.send({ op: 'closeSession' }, () => {});
  stage.clock.settle();
  assert.equal([stage.leader.znodes.sessions.size, stage.commands.length], [0, before + 2]);
});

test('a write above a soft quota succeeds, and the operator is told once', () => {
  const stage = new FrontStage();
  const client = stage.one.connect();
  const quota = '/zookeeper/quota/a';
  const limits = create(`${quota}/zookeeper_limits`, { data: 'count=2,bytes=-1' });
  stage.ask(client, create('/a'), create(quota), limits, create(`${quota}/zookeeper_stats`));
  stage.ask(client, create('/a/b'));
  assert.equal(stage.warnings, []);
  assert.equal(errorsOf(stage.ask(client, create('/a/b/c'), create('/a/d'))), [0, 0]);
  assert.equal(stage.warnings, ['znodes exceed their soft quota']);
});

test('requests may arrive byte by byte', () => {
  const stage = new FrontStage();
  const client = stage.one.connect();
  const socket = socketOf(client);
  const write = socket.write.bind(socket);
  socket.write = (bytes) => bytes.every((byte) => write(Uint8Array.of(byte)));
  const answers = stage.ask(client, create('/é', { data: 'abc' }), get('/é'));
  assert.equal([answers[0]?.path, answers[1]?.data], ['/é', 'abc']);
});

/** The answer to a challenge. Source: RFC 2831, section 2.1.2.1. */
function saslResponse(challenge: string, user: string, password: string, more = ''): Request {
  const md5 = (text: string, form: 'hex' | 'binary' = 'hex'): string =>
    createHash('md5').update(text, 'latin1').digest(form);
  const [, nonce] = /nonce="(\w+)"/.exec(challenge) ?? [];
  const first = md5(`${md5(`${user}:r:${password}`, 'binary')}:${nonce}:c${more && `:${more}`}`);
  const response = md5(`${first}:${nonce}:00000001:c:auth:${md5('AUTHENTICATE:u')}`);
  const fields = `username="${user}",realm="r",cnonce="c",nc=00000001,digest-uri="u"`;
  return { op: 'sasl', data: `${fields},response=${response}${more && `,authzid="${more}"`}` };
}

test('SASL accepts only the right password for its own challenge, and as the own user', () => {
  const stage = new FrontStage();
  let accepted: Request = { op: 'ping' };
  const attempt = (respond: (challenge: string) => Request): string => {
    const client = stage.one.connect();
    const response = respond(stage.ask(client, { op: 'sasl', data: '' })[0]?.data ?? '');
    const [answer, who] = stage.ask(client, response, { op: 'whoAmI' });
    if (answer?.error === 0) accepted = response;
    return `${answer?.error} ${who?.identities ?? who?.error}`;
  };
  const rejected = '-115 -4';
  const cases: readonly (readonly [(challenge: string) => Request, string])[] = [
    [(asked) => saslResponse(asked, 'chris', 'secret'), '0 ip:10.0.0.1,sasl:chris'],
    [() => accepted, rejected],
    [(asked) => saslResponse(asked, 'chris', 'wrong'), rejected],
    [(asked) => saslResponse(asked, 'nobody', 'undefined'), rejected],
    [(asked) => saslResponse(asked, 'chris', 'secret', 'root'), rejected],
    [(asked) => saslResponse(asked, 'chris', 'secret', 'chris'), '0 ip:10.0.0.1,sasl:chris'],
  ];
  for (const [at, [respond, outcome]] of cases.entries()) {
    assert.is(attempt(respond), outcome, `case ${at}`);
  }
});

test('damaged requests cause no error in the server, and leave no memory behind', () => {
  const stage = new FrontStage();
  const rng = new Rng(7);
  const random = new RandomRequests(rng);
  const others: readonly Request[] = [
    { op: 'sasl', data: 'username="a\\"",response=' },
    { op: 'setWatches2', dataWatches: ['/a'], recursive: ['/', '/b'] },
    { op: 'addWatch', path: '/a', type: 1 },
    { op: 'createTtl', path: '/t', flags: 5, ttl: 100 },
    { op: 'closeSession' },
  ];
  const damaged = (frame: Buffer): Buffer => {
    for (let left = rng.below(3); left > 0; left--) {
      // Mostly the length stays right, so that the record is read.
      const from = rng.below(20) === 0 ? 0 : 4;
      frame[from + rng.below(frame.length - from)] = random.pick([0, 1, 127, 255, rng.below(256)]);
    }
    return frame;
  };
  for (let round = 0; round < sample(400, 20_000); round++) {
    const socket = stage.one.dial();
    const hello = helloFrame({ timeoutMillis: 1 });
    socket.write(round % 10 === 0 ? damaged(hello).fill(0, 0, 1) : hello);
    for (let xid = 1; xid < 15; xid++) {
      const request = rng.below(8) === 0 ? random.pick(others) : random.next();
      socket.write(damaged(encodeRequest(xid, request)));
    }
    stage.clock.settle();
    socket.destroy();
    stage.pass(50);
  }
  assert.equal([stage.one.front.clients, heldBytes(stage)], [0, 0]);
  assert.ok(stage.leader.znodes.tree.totals.count > 10, 'many requests were still valid');
});

test('long lists of children show the state of their request, however many clients ask', () => {
  const stage = new FrontStage();
  const writer = stage.two.connect();
  const names = Array.from({ length: 1200 }, (_, at) => `${at}é`.padEnd(1000, '-')).sort();
  stage.ask(
    writer,
    ...['', ...names.map((name) => `/${name}`)].map(
      (below) => ({ op: 'create', path: `/a${below}` }) as const,
    ),
  );
  // There are more readers than lists at a time.
  const seen = Array.from({ length: 6 }, () => {
    const [client, answers] = [stage.one.connect(), [] as unknown[]];
    return { client, answers };
  });
  for (const { client, answers } of seen) {
    client.send({ op: 'getChildren2', path: '/a' }, (answer) => answers.push(answer.names));
    client.send({ op: 'exists', path: '/a' }, (answer) => answers.push(answer.error));
  }
  stage.clock.settle();
  for (const { answers } of seen) assert.equal(answers, [names, 0]);
  const last = { op: 'delete', path: `/a/${names.at(-1)}`, version: -1 } as const;
  const list = { op: 'getChildren', path: '/a' } as const;
  const [before, , after] = stage.ask(writer, list, last, list);
  assert.equal([before?.names, after?.names], [names, names.slice(0, -1)]);
});

test('long ACLs and names between two writes wait for memory', () => {
  const stage = new FrontStage({ memoryBytes: 3_000_000 });
  const name = 'n'.repeat(500);
  const acl = Array.from({ length: 50 }, (_, n) => ({
    perms: 1,
    scheme: 'digest',
    id: `${name}:${n}`,
  }));
  const root = create('/a', { acl: [{ perms: 31, scheme: 'world', id: 'anyone' }, ...acl] });
  stage.ask(stage.one.connect(), root, ...acl.map((_, n) => create(`/a/${name}${n}`)));
  for (const op of ['getAcl', 'getChildren'] as const) {
    const slow = stage.one.connect();
    socketOf(slow).pause();
    const answers = stage.ask(slow, set('/a'), ...Array(300).fill({ op, path: '/a' }), set('/a'));
    assert.ok(heldBytes(stage) < 3_000_000, `${op}: ${heldBytes(stage)} bytes`);
    socketOf(slow).resume();
    stage.pass(100);
    assert.equal(errorsOf(answers), Array(302).fill(0));
  }
});

test('reads between two writes do not exceed the memory if their node grows meanwhile', () => {
  const stage = new FrontStage({ memoryBytes: 8_000_000 });
  const [slow, writer] = [stage.one.connect(), stage.two.connect()];
  stage.ask(writer, create('/a'));
  stage.one.isBehind = true;
  stage.ask(writer, set('/a', 'x'.repeat(500_000)));
  socketOf(slow).pause();
  stage.ask(slow, create('/b'), ...Array(60).fill(get('/a')), create('/c'));
  stage.one.isBehind = false;
  stage.one.catchUp();
  assert.ok(heldBytes(stage) < 8_000_000, `${heldBytes(stage)} bytes`);
  stage.clock.settle();
  assert.ok(slow.isClosed);
});

test('the events of one write do not exceed the memory, although their clients read', () => {
  const stage = new FrontStage({ memoryBytes: 3_000_000 });
  const [writer, modest] = [stage.two.connect(), stage.one.connect()];
  const path = '/'.padEnd(10_000, 'p');
  stage.ask(writer, create(path));
  stage.ask(modest, get(path, true));
  const watchers = Array.from({ length: 20 }, () => stage.one.connect());
  for (const client of watchers) stage.ask(client, { op: 'addWatch', path, type: 0 });
  stage.one.isBehind = true;
  stage.ask(writer, ...Array(40).fill(set(path)));
  stage.one.isBehind = false;
  stage.one.catchUp();
  assert.ok(heldBytes(stage) < 3_000_000, `${heldBytes(stage)} bytes`);
  stage.clock.settle();
  assert.not(modest.isClosed || watchers.every(({ isClosed }) => isClosed));
});

test('a four-letter word that cannot read the tree fails alone', () => {
  const stage = new FrontStage();
  const seen: string[] = [];
  stage.log.error = (_, event) => void seen.push(event);
  Object.defineProperty(stage.one.machine.znodes, 'tree', { get: assert.unreachable });
  const socket = stage.one.dial().on('data', (bytes) => seen.push(Buffer.from(bytes).toString()));
  socket.write(Buffer.from('srvr'));
  stage.clock.settle();
  assert.match(seen.join(), 'could not be answered,srvr has failed');
});

test.run();
