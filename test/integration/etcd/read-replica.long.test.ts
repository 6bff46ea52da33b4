/**
 * How etcd's clients see a read replica: as a learner that cannot be promoted.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ConsoleStage } from '../../support/console/console-stage.ts';

test('a read replica is listed as a learner, and is not promoted', async () => {
  await using voter = await ConsoleStage.start({ id: 'voter' });
  const peers = [voter.address];
  await using replica = await ConsoleStage.start({ id: 'replica', role: 'replica', peers });
  await replica.client.get('wait until it has joined');
  const list = await replica.json('/v3/cluster/member/list', {});
  const members: readonly { ID: string; name: string; isLearner?: boolean }[] = list.members;
  const learners = members.filter(({ isLearner }) => isLearner);
  assert.equal([members.length, learners.map(({ name }) => name)], [2, ['replica']]);
  assert.is((await replica.json('/v3/maintenance/status', {})).isLearner, true);
  const { message } = await replica.json('/v3/cluster/member/promote', { ID: learners[0]?.ID });
  assert.match(message, 'can only promote a learner member which is in sync with leader');
});

test.run();
