/**
 * Creating a cluster together with real processes: three servers with EXPECT=3 become one cluster,
 * also if all are killed halfway; the same command line serves whatever comes later.
 */

// time limit: 300 s

import * as fs from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ClusterStatus } from '../../../../src/service/proto/client/client-messages.ts';
import { type ServerProcess, Servers, statusAt } from '../../../support/process/servers.ts';

const flags = ['--expect', '3', '--stabilisation', '300'];

/** Servers with places and nobody started. */
async function placed(count: number): Promise<Servers> {
  const servers = new Servers(flags);
  for (let i = 1; i <= count; i++) await servers.place(`server${i}`);
  return servers;
}

/** What every server says of the cluster, once all say the same of it. */
async function oneCluster(servers: Servers): Promise<ClusterStatus> {
  await servers.untilVoters(3);
  const ids = new Set<string | null>();
  for (const { address, name } of servers.running) {
    const wanted = ({ self, clusterId }: ClusterStatus): boolean =>
      self.name === name && clusterId !== null;
    await servers.until(`${name} in a cluster`, wanted);
    ids.add((await statusAt(address)).clusterId);
  }
  assert.is(ids.size, 1, `clusters: ${[...ids].join()}`);
  return servers.untilVoters(3);
}

test('the last of three makes a cluster; the same command joins, restarts, replaces', async () => {
  const servers = await placed(4);
  const [one, two, three, four] = servers.all as [
    ServerProcess,
    ServerProcess,
    ServerProcess,
    ServerProcess,
  ];
  try {
    await servers.start(one);
    await servers.start(two);
    const waits = /^more of its peers.* \(1 of 3 are known to be empty\)/;
    await one.says('not in a cluster yet; still looking', {
      where: ({ waitingFor }) => waits.test(String(waitingFor)),
    });
    await servers.start(three);
    const status = await oneCluster(servers);
    assert.equal(
      status.members.map(({ memberId }) => memberId),
      [1, 2, 3],
    );
    const client = await servers.client();
    await client.append('bootstrapped');
    // Growth, a restart and a wiped disk: nothing changes on the command line.
    await servers.start(four);
    await servers.until('four members', ({ members }) => members.length === 4);
    await three.kill();
    await servers.start(three);
    await oneCluster(servers);
    await four.kill();
    fs.rmSync(four.data, { recursive: true });
    const from = four.lines.length;
    await servers.start(four);
    await four.says('joined the cluster', { from });
    await client.append('still there');
  } finally {
    await servers.stopAll();
  }
});

test('who has signed goes on with that, with no flag at all', async () => {
  const servers = await placed(3);
  const [one, two, three] = servers.all as [ServerProcess, ServerProcess, ServerProcess];
  try {
    await Promise.all(servers.all.map((server) => servers.start(server)));
    await Promise.race(servers.all.map((server) => server.says('bootstrap record signed')));
    await Promise.all(servers.all.map((server) => server.kill()));
    const signers = servers.all.filter(({ data }) => fs.existsSync(`${data}/bootstrap.json`));
    assert.ok(signers.length > 0);
    for (const server of [one, two, three]) {
      // A signer needs neither EXPECT nor to be let found; the others must still want to.
      if (signers.includes(server)) await server.start({ peers: [one.address] });
      else await servers.start(server);
    }
    await oneCluster(servers);
  } finally {
    await servers.stopAll();
  }
});

test.run();
