/**
 * What real servers tell of themselves and of others, whichever of them is asked: their zones,
 * which learners are standbys, and other clusters of their name.
 */

// time limit: 180 s

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type {
  ClusterStatus,
  MemberStatus,
} from '../../../../src/service/proto/client/client-messages.ts';
import { soak } from '../../../soak.ts';
import { quorate } from '../../../support/process/commands.ts';
import { Servers, statusAt } from '../../../support/process/servers.ts';

const quick = ['--stabilisation', '300'];
const test = suite('what servers tell');

/** Waits until every server that runs reports it. */
async function untilAll(
  servers: Servers,
  what: string,
  isSo: (status: ClusterStatus) => boolean,
): Promise<void> {
  for (const { name, address } of servers.running) {
    const isThere = (status: ClusterStatus): boolean => status.self.name === name && isSo(status);
    await servers.until(`${what} at ${address}`, isThere, 20_000);
  }
}

async function out(words: readonly string[]): Promise<string> {
  const outcome = await quorate(words);
  assert.is(outcome.code, 0, outcome.err);
  return outcome.out;
}

test('zones and the standby are the same at every server, in the table and as JSON', async () => {
  const servers = new Servers(quick);
  try {
    const zones = ['eu-1', 'eu-2', 'us-1', null];
    for (const [at, zone] of zones.entries()) {
      const flags = zone === null ? [] : ['--zone', zone];
      const environment = at === 1 ? { QUORATE_ZONE: 'overruled' } : {};
      await servers.add(`server${at + 1}`, { flags, environment });
    }
    const standbys = ({ members }: ClusterStatus): readonly MemberStatus[] =>
      members.filter(({ role }) => role === 'standby');
    await untilAll(servers, 'the standby', (status) => standbys(status).length === 1);
    await untilAll(servers, 'the zones', ({ members }) => {
      const reported = Object.fromEntries(members.map(({ name, zone }) => [name, zone]));
      return zones.every((zone, at) => reported[`server${at + 1}`] === zone);
    });
    for (const { address } of servers.running) {
      const status = await statusAt(address);
      assert.ok(status.members.every(({ disk }) => disk === 'well' || disk === 'slow'));
      const lines = (await out(['members', '-t', address])).split('\n');
      assert.match(lines[0] ?? '', /^NAME +MEMBER +ROLE +HEALTH +ZONE /);
      assert.match(lines[1] ?? '', /^server1 +1 +voter(, leader)? +alive(?:, disk slow)? +eu-1 /);
      const rows = (await out(['members', '--json', '-t', address])).trimEnd().split('\n');
      assert.match(rows[3] ?? '', /"role":"\w+","health":"alive",.*"zone":null/);
    }
  } finally {
    await servers.stopAll();
  }
});

soak('two clusters of one name that meet tell of each other, and stay apart', async () => {
  const servers = new Servers(quick);
  try {
    const one = await servers.place('server1');
    const two = await servers.place('server2');
    await one.start({ flags: ['--leader'] });
    await two.start({ flags: ['--leader'] });
    for (const { address } of servers.all) {
      assert.equal((await statusAt(address)).otherClusters, []);
      assert.not.match(await out(['status', '-t', address]), /WARNING/);
    }
    await two.stop();
    await two.start({ peers: [one.address] });
    await untilAll(servers, 'the other cluster', (status) => status.otherClusters.length === 1);
    for (const [asked, other] of [
      [one, two],
      [two, one],
    ] as const) {
      const { otherClusters } = await statusAt(asked.address);
      const [met] = otherClusters;
      const { clusterId } = await statusAt(other.address);
      assert.equal(
        { ...met, seenMillis: 0 },
        {
          cluster: 'quorate',
          clusterId,
          servers: 1,
          server: other.name,
          addresses: [other.address],
          seenMillis: 0,
        },
      );
      const text = (await out(['status', '-t', asked.address])).replace(/\n {13}/g, ' ');
      const id = clusterId?.slice(0, 12);
      const warning = `cluster ${id} (${other.name} at ${other.address}) has the same name`;
      assert.match(text, warning);
      assert.is((await statusAt(asked.address)).members.length, 1);
    }
  } finally {
    await servers.stopAll();
  }
});

test.run();
