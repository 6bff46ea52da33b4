/**
 * Clients that follow or watch on a server whose disk is full: who is sent elsewhere, who stays.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { call } from '../../../support/api/batch-line.ts';
import { goAwayOf, Talker } from '../../../support/api/talker.ts';
import { three } from '../../../support/client/world.ts';

const reader = call(1, 'follow', { fromSeq: 1 });

/** A server that follows, and whose client does too; these servers have no space. */
async function fullDisks(...full: readonly string[]): Promise<Talker> {
  const talker = new Talker({}, three);
  talker.cluster.leader = 'b:1';
  talker.say(reader);
  await talker.clock.elapse(5000);
  assert.equal(talker.goAways, []);
  for (const address of full) talker.cluster.fullDisks.add(address);
  await talker.clock.elapse(1200);
  return talker;
}

test('a server whose disk is full sends those who follow to one that has space', async () => {
  const talker = await fullDisks('a:1', 'b:1');
  const message =
    'the disk of this server is full, so its data is not up to date: free some space there';
  const goAway = goAwayOf({ code: 'DISK_FAILED', message }, ['c:1']);
  assert.equal(talker.goAways, [goAway]);
  assert.not.ok(talker.isClosed);
  // It reached no other server, and is back: it may stay for a while.
  talker.near.close();
  const again = talker.anotherClient(reader);
  await talker.clock.elapse(50_000);
  assert.equal(again.goAways, []);
  await talker.clock.elapse(20_000);
  assert.equal(again.goAways, [goAway]);
});

test('nobody is sent from one full disk to another, nor from a leader', async () => {
  const everywhere = await fullDisks(...three);
  await everywhere.clock.elapse(60_000);
  assert.equal(everywhere.goAways, []);
  const leader = new Talker({}, three);
  leader.cluster.fullDisks.add('a:1');
  leader.say(reader);
  await leader.clock.elapse(60_000);
  assert.equal(leader.goAways, [], 'nobody has anything newer');
});

test('who neither follows nor watches stays with a server whose disk is full', async () => {
  const talker = new Talker({}, three);
  talker.cluster.leader = 'b:1';
  talker.cluster.fullDisks.add('a:1');
  talker.say(call(1, 'status'));
  await talker.clock.elapse(60_000);
  assert.equal([talker.results.length, talker.goAways], [1, []]);
});

test.run();
