/**
 * Membership with real processes: removal of followers and leaders, a removed server that calls
 * again, transfers, clean stops, a wiped directory.
 */

// time limit: 240 s

import * as fs from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ClusterStatus } from '../../../../src/service/proto/client/client-messages.ts';
import { soak } from '../../../soak.ts';
import { messageOf } from '../../../support/caught-errors.ts';
import { freePort } from '../../../support/process/free-port.ts';
import { recordsAt, ServerProcess, Servers, within } from '../../../support/process/servers.ts';

const quick = ['--stabilisation', '300'];
/** In a log line. */
const debugLevel = 20;

soak('a standby takes the place of a removed voter, which is told', async () => {
  const servers = await Servers.cluster(4, quick);
  try {
    await servers.until('a standby', (status) => roles(status) === 'standby voter voter voter');
    const client = await servers.client();
    const follower = await someFollower(servers);
    await client.removeMember(follower.name);
    assert.is(await follower.exit(), 0);
    assert.match(follower.tail(), /was removed from the cluster by log entry \d+/);
    const status = await servers.untilVoters(3);
    assert.not.ok(status.members.some(({ name }) => name === follower.name));
    await client.append('goes on');
    // The same directory again: it is reported at once, and ends by itself.
    const from = follower.lines.length;
    follower.launch({ peers: servers.running.map(({ address }) => address) });
    assert.is(await follower.exit(), 0);
    const advice = `to come back as a new member, move ${follower.data} away and start it again`;
    assert.match(JSON.stringify(follower.lines.slice(from)), advice);
  } finally {
    await servers.stopAll();
  }
});

test('the leader can be removed: another leads, and writes go on', async () => {
  const servers = await Servers.cluster(4, quick);
  try {
    await servers.until('a standby', (status) => roles(status) === 'standby voter voter voter');
    const client = await servers.client();
    await client.append('before');
    const leader = await servers.leader();
    await client.removeMember(leader.name);
    await client.append('after');
    assert.is(await leader.exit(), 0);
    // The standby has taken its place. Of three that stay nobody may go but by force.
    await servers.untilVoters(3);
    assert.match(
      await messageOf(client.removeMember((await servers.leader()).name)),
      /the minimum is 3/,
    );
    for (const server of servers.running) {
      assert.equal(await recordsAt(server.address), ['before', 'after']);
    }
  } finally {
    await servers.stopAll();
  }
});

soak('a server joins through a follower when another than the bootstrap member leads', async () => {
  const servers = await Servers.cluster(3, quick);
  try {
    await servers.untilVoters(3);
    const client = await servers.client();
    await client.append('before');
    assert.match(await client.transferLeader('server3'), /is the leader now/);
    assert.is((await servers.leader()).name, 'server3');
    // Only the bootstrap member is named as its peer: it neither leads nor will it.
    const joiningServer = await servers.place('server4');
    await servers.start(joiningServer, { peers: [servers.byName('server1').address] });
    await servers.until('a standby', (status) => roles(status) === 'standby voter voter voter');
    // The leader that took it in goes while nobody but it knows the joining server's address.
    await client.transferLeader('server2');
    await client.append('after');
    assert.equal(await recordsAt(joiningServer.address), ['before', 'after']);
  } finally {
    await servers.stopAll();
  }
});

test('all servers come back under other ports, without a change of the configuration', async () => {
  const servers = await Servers.cluster(3, [...quick, '--log-level', 'debug']);
  try {
    await servers.untilVoters(3);
    const client = await servers.client();
    await client.append('before');
    await Promise.all(servers.all.map((server) => server.kill()));
    const moved: ServerProcess[] = [];
    for (const { name, data } of servers.all) {
      moved.push(new ServerProcess(name, await freePort(), data));
    }
    servers.all.splice(0, 3, ...moved);
    const [first] = moved;
    for (const server of moved) {
      const peers = server === first || first === undefined ? [] : [first.address];
      await servers.start(server, { peers });
    }
    await servers.untilVoters(3);
    await servers.until('all are known where they are now', ({ members }) =>
      moved.every(({ name, address }) => {
        return members.some((member) => member.name === name && member.addresses.includes(address));
      }),
    );
    await (await servers.client()).append('after');
    for (const server of moved) assert.equal(await recordsAt(server.address), ['before', 'after']);
    const changes = moved[0]?.lines.filter(({ msg }) => msg === 'membership change proposed');
    assert.is(changes?.length, 0);
    const repeated = moved[0]?.lines.filter(({ msg, level }) => {
      return msg === 'membership' && level !== debugLevel;
    });
    assert.equal(repeated, [], 'old changes are not reported again');
  } finally {
    await servers.stopAll();
  }
});

test('SIGTERM of the leader hands over first, and then ends', async () => {
  const servers = await Servers.cluster(3, [...quick, '--log-level', 'debug']);
  try {
    await servers.untilVoters(3);
    const leader = await servers.leader();
    assert.is(await within(5000, 'the stop', leader.stop()), 0);
    // Nobody had to wait for an election timeout: the next leader stood because it was asked to.
    const next = await servers.leader();
    assert.not.ok(next.lines.some((line) => line.msg === 'campaign' && line['preVote'] === true));
  } finally {
    await servers.stopAll();
  }
});

soak('a server with a wiped directory joins as a new member and never as the old one', async () => {
  const servers = await Servers.cluster(3, quick);
  try {
    await servers.untilVoters(3);
    const client = await servers.client();
    await client.append('one');
    const victim = await someFollower(servers);
    await victim.kill();
    fs.rmSync(victim.data, { recursive: true });
    await servers.start(victim);
    const status = await servers.until('the joining server', ({ members }) => members.length === 4);
    const namesakes = status.members.filter(({ name }) => name === victim.name);
    assert.is(namesakes.length, 2);
    assert.is(new Set(namesakes.map(({ peerId }) => peerId)).size, 2);
    const old = namesakes.find(({ role }) => role === 'voter');
    assert.ok(old !== undefined);
    assert.match(await messageOf(client.removeMember(victim.name)), /are all named/);
    await client.removeMember(String(old.memberId));
    await servers.untilVoters(3);
    assert.equal(await recordsAt(victim.address), ['one']);
  } finally {
    await servers.stopAll();
  }
});

/** The roles of all members, sorted, as one text. */
function roles(status: ClusterStatus): string {
  return status.members
    .map(({ role }) => role)
    .sort()
    .join(' ');
}

async function someFollower(servers: Servers): Promise<ServerProcess> {
  const leader = await servers.leader();
  const follower = servers.running.find((server) => server !== leader);
  if (follower === undefined) throw new Error('there is only the leader');
  return follower;
}

test.run();
