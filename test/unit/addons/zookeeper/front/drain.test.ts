/**
 * ZooKeeper's clients at a drained server (front-stage.ts): each is sent away once, and keeps its
 * session.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { FrontStage } from '../../../service/api/front-stage.ts';

for (const op of ['create', 'sync'] as const) {
  test(`a drained server closes a connection after the reply to ${op}; the session goes on`, () => {
    const stage = new FrontStage();
    const client = stage.one.connect();
    stage.pass(3000);
    stage.one.isBehind = true;
    const answers = stage.ask(client, { op, path: '/a' });
    stage.one.isDrained = true;
    stage.pass(500);
    assert.equal([answers, client.isClosed], [[], false]);
    stage.one.isBehind = false;
    stage.pass(100);
    assert.equal([answers[0]?.error, client.isClosed], [0, true]);
    assert.is(stage.two.connect({ session: client.session }).session?.id, client.session?.id);
  });
}

test('a client that comes back to a drained server stays until the next drain', () => {
  const stage = new FrontStage();
  stage.one.isDrained = true;
  const first = stage.one.connect();
  stage.pass(1500);
  assert.not.ok(first.isClosed, 'a tool has time for its requests');
  stage.pass(1000);
  assert.ok(first.isClosed);
  const again = stage.one.connect({ session: first.session });
  stage.pass(5000);
  stage.one.isDrained = false;
  stage.pass(500);
  assert.is(stage.ask(again, { op: 'create', path: '/a' })[0]?.error, 0);
  stage.one.isDrained = true;
  stage.pass(500);
  assert.ok(again.isClosed);
});

test.run();
