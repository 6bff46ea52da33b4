/**
 * Servers that have each created a cluster, because they could not hear one another, and that meet
 * later: by PEERS after a restart, or by mDNS. Clients write, and machines lose power meanwhile.
 *
 * What must hold: a server that has acknowledged a write keeps it. A server that was admitted stays
 * a member of that cluster. If nobody writes, all servers end in one cluster.
 *
 *   SEEDS=2000 node test/sim/scenarios/giving-up.long.test.ts
 */
// time limit: 600 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Machine } from '../../../src/service/state/machine.ts';
import { sample } from '../../soak.ts';
import type { LocalNetwork, UncheckedServer } from '../env/unchecked-server.ts';
import { apart, clusterCount, restart, write } from './apart.ts';
import { simulate } from './simulate.ts';

const seeds = Number(process.env['SEEDS'] ?? sample(6, 100));

const names = ['s3', 's5', 's1', 's4', 's2'];

type Peers = (servers: readonly UncheckedServer[], at: number) => readonly UncheckedServer[];

const peerRows: readonly (readonly [string, Peers])[] = [
  ['the first one, except for that', (servers, at) => (at === 0 ? [] : servers.slice(0, 1))],
  ['the first one, also that itself', (servers) => servers.slice(0, 1)],
  ['all', (servers) => servers],
  ['all before it', (servers, at) => servers.slice(0, at)],
];

for (const [what, peersOf] of peerRows) {
  simulate(`servers restarted with PEERS form one cluster; PEERS: ${what}`, seeds, (local) => {
    const servers = apart(local, names);
    const withinMillis = [1, 1000, 20_000][local.rng.below(3)] as number;
    for (const [at, server] of servers.entries()) {
      local.soon(withinMillis, () => restart(server, peersOf(servers, at)));
    }
    local.pass(withinMillis + 30_000);
    assert.is(clusterCount(servers), 1);
  });
}

simulate('servers that begin to hear one another by mDNS form one cluster', seeds, (local) => {
  const servers = apart(local, names, true);
  local.pass(45_000);
  assert.is(clusterCount(servers), 1);
  for (const { status } of servers) assert.is(status?.faultTolerance, 2);
});

simulate('a cluster with data remains, and the unused ones join it', seeds, (local) => {
  const servers = apart(local, names, true);
  const owner = servers[local.rng.below(5)] as UncheckedServer;
  write(owner, 7);
  local.pass(45_000);
  assert.is(clusterCount(servers), 1);
  for (const { replica } of servers) assert.ok(replica?.state?.leases.state(7));
});

simulate('neighbours with one name keep their unused clusters', 3, (local) => {
  const servers = apart(local, ['server1', 'server1'], true);
  local.pass(60_000);
  assert.equal([clusterCount(servers), ...servers.map(({ givenUp }) => givenUp)], [2, 0, 0]);
});

simulate('a server gives up only once for a cluster that it then does not join', 3, (local) => {
  const [first, second, neighbour] = apart(local, ['a', 'b', 'b'], true) as [
    UncheckedServer,
    UncheckedServer,
    UncheckedServer,
  ];
  // The neighbour meets only `a`, and learns from it that its name is taken.
  neighbour.kill();
  local.pass(30_000);
  local.network.block(1, 2);
  local.network.block(2, 1);
  neighbour.start();
  local.pass(90_000);
  assert.equal([clusterCount([first, second]), clusterCount([first, neighbour])], [1, 2]);
  assert.is(neighbour.givenUp, 1);
});

/** Calls `then` at the moment at which the present run of a server applies `giveUp`. */
function atGivingUp(local: LocalNetwork, server: UncheckedServer, then: () => void): void {
  const { replica } = server;
  const look = (): void => {
    if (replica == null || server.replica !== replica) return;
    const machine = replica.state instanceof Machine ? replica.state : null;
    if (machine?.stage === 'givenUp') return local.soon(1, then);
    replica.whenApplied((machine?.appliedIndex ?? 0) + 1, (error) => {
      if (error === null) look();
      else local.soon(10, look);
    });
  };
  look();
}

let raced = 0;

simulate('no acknowledged write is lost, whenever it comes', 4 * seeds, (local) => {
  const { rng } = local;
  const servers = apart(local, names.slice(0, 3), true);
  const acknowledged: (readonly [UncheckedServer, number])[] = [];
  let leases = 0;
  const writeAt = (server: UncheckedServer): void => {
    const lease = ++leases;
    write(server, lease, () => acknowledged.push([server, lease]));
  };
  const cutPower = (server: UncheckedServer): void => {
    server.cutPower();
    local.soon(300, () => server.start());
  };
  for (const server of servers) {
    local.soon(20_000, () => writeAt(server));
    if (rng.below(2) === 0) local.soon(20_000, () => cutPower(server));
    local.soon(50, () => {
      atGivingUp(local, server, () => {
        raced += 1;
        writeAt(server);
        if (rng.below(2) === 0) local.soon(150, () => cutPower(server));
      });
    });
  }
  local.pass(35_000);
  clusterCount(servers);
  for (const [{ address, replica }, lease] of acknowledged) {
    assert.ok(replica?.state?.leases.state(lease), `${address} has lost lease ${lease}`);
  }
});

test('some of these writes came just after the cluster was given up', () => {
  assert.ok(raced >= seeds, `${raced} writes`);
});

simulate('of two servers with one name and PEERS, only one joins', 4 * seeds, (local) => {
  const [first] = apart(local, ['a']) as [UncheckedServer];
  const others = ['b', 'b', 'a'].map((name, at) => {
    const address = `192.168.1.${at + 2}:5555`;
    return local.add({ name, address, seeds: [first.address], hasMdns: false });
  });
  for (const server of others) local.soon(100, () => server.start());
  local.pass(15_000);
  assert.equal(
    first.status?.members.map(({ name }) => name),
    ['a', 'b'],
  );
  const waiting = others.filter(({ status }) => status?.clusterId === null);
  assert.is(waiting.length, 2);
  for (const { status } of waiting) assert.match(String(status?.self.waitingFor), 'SERVER_ID=NAME');
});

test.run();
