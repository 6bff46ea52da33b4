/**
 * Programs that join a cluster with authentication: who may send and get which topics, and under
 * which name.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { connect } from '../../../src/client/connect.ts';
import type { QuorateError } from '../../../src/index.ts';
import type { Permission } from '../../../src/state/commands/auth-commands.ts';
import { rangeOfNames } from '../../../src/state/commands/permission-names.ts';
import { password, type Stage, withStage } from '../../support/access/stage.ts';
import { errorOf } from '../../support/caught-errors.ts';
import { eventually } from '../../support/process/eventually.ts';
import { text } from '../../support/state/fixtures.ts';

const may = (access: Permission['access'], name: string): Permission => ({
  access,
  ...rangeOfNames({ on: 'topics', name: text(name), isPrefix: true }),
});

async function join({ address }: Stage, user: string, refusals: QuorateError[] = []) {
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
    await stage.change({ kind: 'revokePermission', role: 'bob', range: may('read', 'a/') });
    await stage.change({ kind: 'grantPermission', role: 'bob', permission: may('read', 'b/') });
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
      await stage.addUser(
        'ann',
        ranges.map((range) => ({ access: 'readWrite', ...range })),
      );
      await using ann = await join(stage, 'ann');
      const carts = ann.entities('carts', { load: () => ({}), methods: {}, onError: () => {} });
      await eventually('the end of the host', () => carts.signal.aborted);
      assert.match(carts.signal.reason.message, lacking);
    }));
}

test.run();
