/**
 * An operator raises the election timeout because processes pause on a busy machine. No other time
 * limit of real servers may then cause the election (docs/adr/0003).
 */

// time limit: 120 s

import { setTimeout } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { type ServerProcess, Servers, statusAt } from '../../../support/process/servers.ts';
import { ZkClient } from '../../../support/zookeeper/zk-client.ts';

const timeouts = ['--election-timeout-min', '30s', '--election-timeout-max', '40s'];

/** Longer than both connections of a link may be silent by default, and than gossip waits. */
const pauseMillis = 6000;

let servers: Servers;

test.before.each(async () => {
  servers = await Servers.cluster(3, ['--stabilisation', '300', ...timeouts]);
  await servers.untilVoters(3);
});

test.after.each(() => servers?.stopAll());

test('a leader that pauses for less than the timeout stays, and so do all clients', async () => {
  const leader = await servers.leader();
  const { term } = await statusAt(leader.address);
  const sessions = await Promise.all(servers.all.map(({ address }) => ZkClient.connect(address)));
  leader.signal('SIGSTOP');
  await setTimeout(pauseMillis);
  leader.signal('SIGCONT');
  for (const [at, session] of sessions.entries()) {
    assert.is((await session.call({ op: 'create', path: `/${at}` })).error, 0);
    session.close();
  }
  for (const { address } of servers.all) assert.is((await statusAt(address)).term, term);
});

test('a follower whose process ends is declared dead long before the timeout', async () => {
  const leader = await servers.leader();
  const follower = servers.all.find((server) => server !== leader) as ServerProcess;
  await (await servers.client()).setPolicy('dead-after=2s');
  await follower.kill();
  await leader.says('member declared dead');
});

test('a leader whose process ends is replaced long before the timeout', async () => {
  const old = await servers.leader();
  await old.kill();
  await servers.until('another leader', ({ self }) => self.role === 'leader', 10_000);
});

test.run();
