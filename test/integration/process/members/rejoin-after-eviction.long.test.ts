/**
 * Servers that come back after the cluster has evicted them: by themselves, as joining servers,
 * into the cluster that they were in.
 */

// time limit: 180 s

import * as fs from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ClusterStatus } from '../../../../src/service/proto/client/client-messages.ts';
import { soak } from '../../../soak.ts';
import { recordsAt, type ServerProcess, Servers } from '../../../support/process/servers.ts';

const quick = ['--stabilisation', '300'];

function memberOf({ members }: ClusterStatus, { name }: ServerProcess) {
  return members.find((member) => member.name === name);
}

/** Four of whom the victim is evicted, for it was dead for too long. */
async function evict(servers: Servers, victim: ServerProcess): Promise<void> {
  await servers.untilStandby();
  const client = await servers.client();
  await client.setPolicy('dead-after=1s shrink-after=1s');
  await client.append('before');
  await victim.kill();
  await servers.until('its being evicted', (status) => memberOf(status, victim) === undefined);
  // Else it would be evicted again while it is on its way.
  await client.setPolicy('shrink-after=1h');
}

test('a founder that was evicted joins again without PEERS, and creates nothing', async () => {
  const servers = await Servers.cluster(4, quick);
  try {
    const victim = servers.byName('server1');
    await evict(servers, victim);
    const client = await servers.client();
    const { clusterId } = await client.status();
    await client.append('after');
    await servers.start(victim, { peers: [] });
    const status = await servers.until('its return', (seen) => {
      return memberOf(seen, victim)?.role === 'standby';
    });
    assert.is(status.clusterId, clusterId);
    assert.not.equal(memberOf(status, victim)?.memberId, 1, 'ids are used once');
    assert.equal(await recordsAt(victim.address), ['before', 'after']);
    const aside = fs.readdirSync(victim.data).filter((name) => name.startsWith('put-out-'));
    assert.is(aside.length, 1);
    assert.ok(fs.readdirSync(`${victim.data}/${aside[0]}`).length > 0, 'its old log is there');
    // It is an ordinary member now: it goes on from the log that it has.
    await victim.stop();
    const from = victim.lines.length;
    await servers.start(victim, { peers: [] });
    await servers.until('its restart', (seen) => {
      const { role, health } = memberOf(seen, victim) ?? {};
      return role === 'standby' && health === 'alive';
    });
    assert.not.ok(victim.lines.slice(from).some(({ msg }) => msg === 'asking to join'));
    assert.ok(victim.isRunning);
  } finally {
    await servers.stopAll();
  }
});

soak('killed before it is in again, it still creates none and joins no other', async () => {
  const servers = await Servers.cluster(4, quick);
  const unknownPeers = await Servers.cluster(1, quick);
  try {
    const victim = servers.byName('server1');
    await evict(servers, victim);
    const others = servers.running;
    // Where one of them hears it once and then nobody answers.
    await servers.start(victim, { peers: [] });
    await victim.says('log set aside');
    await victim.kill();
    for (const one of others) one.signal('SIGSTOP');
    const peers = unknownPeers.running.map(({ address }) => address);
    const from = victim.lines.length;
    await servers.start(victim, { peers, flags: ['--leader'] });
    const error = await victim.says('handshake rejected', { from });
    assert.match(String(error['reason']), /two clusters are named/);
    await victim.says('not in a cluster yet; still looking', { from });
    for (const one of others) one.signal('SIGCONT');
    await servers.until('its return', (seen) => memberOf(seen, victim) !== undefined);
    assert.equal(await recordsAt(victim.address), ['before']);
  } finally {
    await unknownPeers.stopAll();
    await servers.stopAll();
  }
});

test.run();
