/**
 * Programs that join a cluster with authentication: who may send and get which topics, and under
 * which name and user, and who may join and see programs at all.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { EntityContext, QuorateError } from '../../../src/index.ts';
import { type Client, connect } from '../../../src/service/client/connect.ts';
import { encodeValue } from '../../../src/service/client/support/structured.ts';
import type { Permission } from '../../../src/service/state/commands/auth-commands.ts';
import { rangeOfNames } from '../../../src/service/state/commands/permission-names.ts';
import { machineVersions } from '../../../src/service/state/versions.ts';
import { openBatch, requestBytes } from '../../support/access/callers.ts';
import { password, type Stage, secret, withStage } from '../../support/access/stage.ts';
import { errorOf } from '../../support/caught-errors.ts';
import { eventually } from '../../support/process/eventually.ts';
import { freePort } from '../../support/process/free-port.ts';
import { SeenEvents, TestFleet, untilAllMet } from '../../support/server/test-fleet.ts';
import { text } from '../../support/state/fixtures.ts';

const may = (access: Permission['access'], name: string): Permission => ({
  access,
  ...rangeOfNames({ on: 'topics', name: text(name), isPrefix: true }),
});

function join({ address }: Stage, user: string, refusals: QuorateError[] = []): Promise<Client> {
  const onRefusal = (error: QuorateError) => void refusals.push(error);
  return connect({ targets: [address], user, password, join: { label: 'app' }, onRefusal });
}

test('a user sends only to topics that it may write, and gets only those that it may read', () =>
  withStage({}, async (stage) => {
    await stage.addUser('ann', [may('readWrite', 'a/'), may('readWrite', 'b/')]);
    await stage.addUser('bob', [may('read', 'a/')]);
    const refusals: QuorateError[] = [];
    await using ann = await join(stage, 'ann');
    await using bob = await join(stage, 'bob', refusals);
    assert.is.not(ann.name, bob.name);
    const got: string[] = [];
    for (const topic of ['a/1', 'b/1']) bob.handle(topic, (_, from) => got.push(topic) && from);
    assert.is((await errorOf(bob.flush())).code, 'PERMISSION_DENIED');
    await eventually('the refusal of b/1', () => refusals.length > 0);
    assert.is(refusals[0]?.code, 'PERMISSION_DENIED');
    for (const topic of ['b/1', 'a/1']) await ann.broadcast(topic);
    assert.is(await ann.call(bob.name as string, 'a/1'), ann.name);
    assert.is((await errorOf(ann.call(bob.name as string, 'b/1'))).code, 'NOT_FOUND');
    assert.equal(got.splice(0), ['a/1', 'a/1']);
    for (const sent of [bob.broadcast('a/1'), bob.call(ann.name as string, 'a/1')]) {
      assert.is((await errorOf(sent)).code, 'PERMISSION_DENIED');
    }

    let gaps = 0;
    bob.onGap(() => ++gaps);
    await stage.change({ kind: 'grantPermission', role: 'bob', permission: may('read', 'b/') });
    await stage.change({ kind: 'revokePermission', role: 'bob', range: may('read', 'a/') });
    await ann.broadcast('a/1');
    await ann.call(bob.name as string, 'b/1');
    assert.equal([got, gaps], [['b/1'], 1]);
  }));

test('a client without a login cannot join, and one that has not joined only sends', () =>
  withStage({}, async (stage) => {
    const targets = [stage.address];
    await stage.addUser('ann', [may('readWrite', '')]);
    const wrong = connect({ targets, user: 'ann', password: 'wrong', join: true });
    assert.is((await errorOf(wrong)).code, 'UNAUTHENTICATED');
    for (const join of [{ label: 'a b' }, { tags: { n: 5 } }, { name: 'a' }, 'yes']) {
      assert.is((await errorOf(connect({ targets, join } as never))).code, 'BAD_REQUEST');
    }
    await using member = await join(stage, 'ann');
    await using caller = await connect({ targets, user: 'ann', password });
    member.handle('twice', (number: number) => 2 * number);
    assert.equal([caller.name, await caller.call(member.name as string, 'twice', 2)], [null, 4]);
    assert.throws(() => caller.handle('t', () => {}), /option join/);
    const names: string[] = [];
    const watch = member.watchMembers();
    setImmediate(() => member.flush().then(() => watch.close()));
    for await (const { member } of watch) if (member.kind === 'program') names.push(member.name);
    assert.equal(names, [member.name]);
  }));

for (const lacking of ['keys', 'topics'] as const) {
  test(`a host of entities without its ${lacking} fails, and keeps no shard`, () =>
    withStage({}, async (stage) => {
      const kinds = (['keys', 'topics', 'shards'] as const).filter((on) => on !== lacking);
      const ranges = kinds.map((on) => rangeOfNames({ on, name: text('e'), isPrefix: true }));
      const permissions = ranges.map((range): Permission => ({ access: 'readWrite', ...range }));
      await stage.addUser('ann', [...permissions, may('read', 'other')]);
      await using ann = await join(stage, 'ann');
      const carts = ann.entities('carts', { load: () => ({}), methods: {}, onError: () => {} });
      await eventually('the end of the host', () => carts.signal.aborted);
      assert.match(carts.signal.reason.message, /"ann" may not (host|use) the entities "carts"/);
    }));
}

test('programs, broadcasts, calls and entities have the user that a connection has proved', () =>
  withStage({}, async (stage) => {
    await using fleet = new TestFleet();
    // The longest name of a user must fit into a frame between servers.
    const long = 'ü'.repeat(512);
    await stage.addUser('ann', 'root');
    await stage.addUser(long, 'root');
    await using ann = await join(stage, 'ann');
    await using other = await join(stage, long);
    await using caller = await connect({ targets: [stage.address], user: 'ann', password });
    // This server hears of the first two programs at once, and of the third as a change.
    const server = await fleet.start('second', { peers: [stage.address], secret });
    await untilAllMet([server], 4);
    await using admin = await connect({ targets: [stage.address], secret, join: true });
    const seen = new SeenEvents(server.watchMembers());
    await seen.until(admin.name as string, 'join');
    const users = new Map(seen.events.map(({ member }) => [member.name, member.user]));
    assert.equal(
      [ann, other, admin, server].map(({ name }) => users.get(name as string)),
      ['ann', long, 'root', 'root'],
    );

    await using host = await connect({ server });
    const got: unknown[] = [];
    host.handle('who', (_data, _from, user) => got.push(user) && user);
    const methods = { who: (_: unknown, __: unknown, { user }: EntityContext) => user };
    await host.entities('e', { load: () => ({}), methods }).ready();
    await host.flush();
    const senders = [
      [ann, 'ann'],
      [other, long],
      [caller, 'ann'],
      [admin, 'root'],
      [stage.operator, 'root'],
    ] as const;
    for (const [client, user] of senders) {
      await client.broadcast('who');
      assert.is(await client.call('second', 'who'), user);
      assert.equal(got.splice(0), [user, user]);
      await using entities = client.entities<object, typeof methods>('e');
      assert.is(await entities.get('1').who(), user);
    }
  }));

test('a server of a new cluster is ready only when its messages have their user', async () => {
  await using fleet = new TestFleet();
  // Servers that create a cluster together begin with an older version of the state machine.
  const peers = await Promise.all([1, 2, 3].map(async () => `127.0.0.1:${await freePort()}`));
  const started = peers.map(async (listen, at) => {
    const server = await fleet.start(`s${at}`, { listen, peers, secret, expect: 3 });
    const { version } = server.status().machine ?? {};
    server.handle('who', (_data, _from, user) => user);
    return [version, await server.call(`s${at}`, 'who')];
  });
  const expected = peers.map(() => [machineVersions.newest, 'root']);
  assert.equal(await Promise.all(started), expected);
});

test('a sender cannot name its user', () =>
  withStage({}, async (stage) => {
    await stage.addUser('ann', [may('readWrite', '')]);
    const got: unknown[] = [];
    stage.operator.handle('who', (_data, _from, user) => got.push(user));
    await stage.operator.flush();
    const data = Buffer.from(encodeValue(null, 'data')).toString('base64');
    const message = { kind: 'broadcast', id: 2 ** 32, topic: 'who', data, user: 'root' };
    const steps = [{ hello: { label: 'p', kind: 'caller', token: 't' } }, { message }];
    await using line = await openBatch(stage.address, await stage.token('ann'));
    await line.ask({ method: 'Join', request: requestBytes('Join', { steps }), credit: 1000 });
    await eventually('the broadcast', () => got.length > 0);
    assert.equal(got.splice(0), ['ann']);
  }));

test('a user without a permission for any topic neither joins nor sees programs', () =>
  withStage({}, async (stage) => {
    const everyKey = rangeOfNames({ on: 'keys', name: text(''), isPrefix: true });
    await stage.addUser('ann', [may('read', 'a')]);
    await stage.addUser('bob', [{ access: 'readWrite', ...everyKey }]);
    await using ann = await join(stage, 'ann');
    const name = ann.name as string;
    assert.is((await errorOf(join(stage, 'bob'))).code, 'PERMISSION_DENIED');
    await using bob = await connect({ targets: [stage.address], user: 'bob', password });
    const seen = new SeenEvents(bob.watchMembers());
    await seen.until(stage.operator.name as string, 'join');
    await bob.put('k', 'v');
    assert.is(seen.of(name), '');

    const permission = may('write', 'b');
    await stage.change({ kind: 'grantPermission', role: 'bob', permission });
    await seen.until(name, 'join');
    const refusals: QuorateError[] = [];
    await using joined = await join(stage, 'bob', refusals);
    const seenByAnn = new SeenEvents(ann.watchMembers());
    await seenByAnn.until(joined.name as string, 'join');

    await stage.change({ kind: 'revokePermission', role: 'bob', range: permission });
    await seen.until(name, 'join leave');
    await seenByAnn.until(joined.name as string, 'join fail');
    await eventually('the refusal', () => refusals.length > 0);
    assert.is(refusals[0]?.code, 'PERMISSION_DENIED');

    await stage.change({ kind: 'grantPermission', role: 'bob', permission });
    await seenByAnn.until(joined.name as string, 'join fail recover');
  }));

test.run();
