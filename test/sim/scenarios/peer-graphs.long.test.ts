/**
 * Servers that are empty or have a cluster of their own get PEERS, in a random graph. They restart
 * in any order, lose power and disks, and clients write at all of them.
 *
 * What must hold: a server whose PEERS name another never acknowledges a write in a cluster that it
 * created alone, unless that cluster was used already or it has LEADER. No acknowledged write is
 * given up. Servers create a cluster together only with all that their PEERS lead to.
 *
 *   SEEDS=500 node test/sim/scenarios/peer-graphs.long.test.ts
 */
// time limit: 600 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { clusterIdOf } from '../../../src/core/cluster/bootstrap/rules/bootstrap-record.ts';
import { sample } from '../../soak.ts';
import { sha256 } from '../checkers/bootstrap-checker.ts';
import { demand } from '../checkers/violation.ts';
import type { LocalNetwork, UncheckedServer } from '../env/unchecked-server.ts';
import { apart, clusterCount, restart, write } from './apart.ts';
import { simulate } from './simulate.ts';

const seeds = Number(process.env['SEEDS'] ?? sample(8, 100));

const names = ['s3', 's5', 's1', 's4', 's2'];

type Servers = readonly UncheckedServer[];

/** How often the searches came to each situation. */
const reached = { givenUp: 0, keptUsed: 0, keptByLeader: 0, together: 0 };

/** Writes at the servers of one network, and checks each acknowledgement. */
class Clients {
  /** The clusters that may have been used before their server got PEERS. */
  readonly #used = new Set<string>();
  /** The cluster in which each server has first acknowledged a write, while it has that disk. */
  readonly #kept = new Map<UncheckedServer, string>();
  #leases = 0;

  writeAt(server: UncheckedServer): void {
    const clusterId = server.status?.clusterId;
    if (clusterId == null) return;
    const { seeds: peers, leader = false } = server.command;
    const namesOthers = peers.some((address) => address !== server.address);
    if (!namesOthers || leader) this.#used.add(clusterId);
    write(server, ++this.#leases, () => {
      this.#kept.getOrInsert(server, clusterId);
      const own = server.records.find((record) => clusterIdOf(record, sha256) === clusterId);
      if (!namesOthers || own?.bootstrapMembers.length !== 1) return;
      reached[leader ? 'keptByLeader' : 'keptUsed'] += 1;
      demand(this.#used.has(clusterId), () => `${server.address} uses its own cluster`);
    });
  }

  /** Called before a server is stopped. A second member makes its cluster used. */
  stopping({ status }: UncheckedServer): void {
    if (status?.clusterId != null && status.members.length > 1) this.#used.add(status.clusterId);
  }

  diskLost(server: UncheckedServer): void {
    this.#kept.delete(server);
  }

  demandNothingGivenUp(): void {
    for (const [{ address, status }, clusterId] of this.#kept) {
      demand(status?.clusterId === clusterId, () => `${address} has given up a used cluster`);
    }
  }
}

/** Random PEERS for each server. Random graphs are seldom complete, so some are made so. */
function graphOf({ rng }: LocalNetwork, servers: Servers): readonly Servers[] {
  const group = servers.slice(0, rng.below(2) * rng.between(2, servers.length));
  return servers.map((server) => {
    if (group.includes(server)) return group.filter((one) => one !== server || rng.below(2) === 0);
    return servers.filter(() => rng.below(3) === 0);
  });
}

function demandSameSets(servers: Servers): void {
  for (const { address, records } of servers) {
    const led = new Set([address]);
    for (const at of led) {
      const seeds = servers.find((one) => one.address === at)?.command.seeds ?? [];
      for (const seed of seeds) led.add(seed);
    }
    const named = servers.filter((one) => led.has(one.address));
    const set = named.map((one) => one.command.name).sort();
    for (const { bootstrapMembers } of records.filter((one) => one.bootstrapMembers.length > 1)) {
      reached.together += 1;
      assert.equal(bootstrapMembers.map(({ name }) => name).sort(), set, `signed by ${address}`);
    }
  }
}

simulate('a server with PEERS never uses the cluster that it made alone', 3 * seeds, (local) => {
  const { rng } = local;
  const servers = apart(local, names.slice(0, rng.between(2, 5)));
  const graph = graphOf(local, servers);
  const clients = new Clients();
  const withinMillis = [1, 1000, 8000][rng.below(3)] as number;
  // One write or one LEADER keeps a group from creating a cluster together, so some have neither.
  const mayKeep = rng.below(3) > 0;
  for (const [at, server] of servers.entries()) {
    const end = (): void => {
      clients.stopping(server);
      const how = rng.below(6);
      if (how === 0) clients.diskLost(server);
      if (how === 0) server.loseDisk();
      else if (how < 3) server.cutPower();
      else server.kill();
    };
    local.soon(withinMillis, () => {
      // Such a write is in the log, if at all, but not yet in the store.
      if (mayKeep && rng.below(3) === 0) clients.writeAt(server);
      local.soon(100, () => {
        end();
        const seeds = (graph[at] ?? []).map(({ address }) => address);
        server.command = { ...server.command, seeds, leader: mayKeep && rng.below(4) === 0 };
        local.soon(withinMillis, () => server.start());
        for (let i = 0; i < 12; i++) local.soon(20_000, () => clients.writeAt(server));
        for (let i = rng.below(3); i > 0; i--) {
          local.soon([100, 15_000][rng.below(2)] as number, () => {
            end();
            local.soon(2000, () => server.start());
          });
        }
      });
    });
  }
  local.pass(withinMillis + 25_000);
  clients.demandNothingGivenUp();
  demandSameSets(servers);
  for (const { givenUp } of servers) reached.givenUp += givenUp;
});

test('that search has met clusters that were given up, kept, and created together', () => {
  for (const [what, count] of Object.entries(reached)) assert.ok(count > 0, what);
});

/** Starts the servers with the same PEERS, and lets each lose power at some time. */
function startAll(local: LocalNetwork, servers: Servers, peers: Servers): void {
  for (const server of servers) {
    server.kill();
    local.soon(5000, () => restart(server, peers));
    local.soon(4000, () => {
      local.soon(4000, () => {
        if (!server.isUp) return;
        server.cutPower();
        local.soon(1000, () => server.start());
      });
    });
  }
}

simulate('empty servers with the same PEERS create one cluster', seeds, (local) => {
  const servers = names.slice(0, local.rng.between(2, 5)).map((name, at) => {
    const hasMdns = local.rng.below(2) === 0;
    return local.add({ name, address: `192.168.1.${at + 1}:5555`, seeds: [], hasMdns });
  });
  startAll(local, servers, servers);
  local.pass(25_000);
  assert.is(clusterCount(servers), 1);
});

simulate('servers with the same PEERS wait for the one that has the data', seeds, (local) => {
  const servers = apart(local, names.slice(0, local.rng.between(3, 5)));
  const [owner, ...others] = servers as [UncheckedServer, ...UncheckedServer[]];
  write(owner, 7);
  local.pass(500);
  owner.kill();
  startAll(local, others, servers);
  local.pass(20_000);
  restart(owner, servers);
  local.pass(15_000);
  assert.is(clusterCount(servers), 1);
  for (const { replica } of servers) assert.ok(replica?.state?.leases.state(7));
});

simulate('empty servers whose PEERS form a ring create one cluster', seeds, (local) => {
  const servers = apart(local, names.slice(0, local.rng.between(3, 5)));
  for (const [at, server] of servers.entries()) {
    server.kill();
    local.soon(4000, () => restart(server, [servers.at(at - 1) ?? server]));
  }
  local.pass(20_000);
  assert.is(clusterCount(servers), 1);
  demandSameSets(servers);
});

simulate(
  'a ring waits for a server that one of it names, and joins its cluster',
  seeds,
  (local) => {
    const [owner, ...ring] = apart(local, names) as [UncheckedServer, ...UncheckedServer[]];
    write(owner, 7);
    local.pass(500);
    owner.kill();
    for (const [at, server] of ring.entries()) {
      restart(server, [ring.at(at - 1) ?? server, ...(at === 0 ? [owner] : [])]);
    }
    local.pass(15_000);
    assert.match(String(ring[2]?.status?.self.waitingFor), /are empty and wait.*LEADER=1/);
    owner.start();
    local.pass(20_000);
    assert.is(clusterCount([owner, ...ring]), 1);
  },
);

/** Five servers in one cluster, of which the first two name only each other. */
function grownFromPair(local: LocalNetwork): Servers {
  const addresses = names.map((_, at) => `192.168.1.${at + 1}:5555`);
  const servers = names.map((name, at) => {
    const address = addresses[at] as string;
    return local.add({ name, address, seeds: addresses.slice(0, 2), hasMdns: false });
  });
  for (const server of servers) server.start();
  local.pass(30_000);
  assert.is(servers[0]?.status?.faultTolerance, 2);
  return servers;
}

simulate('a pair that lost its disks and notes rejoins the cluster that dials it', 3, (local) => {
  const servers = grownFromPair(local);
  for (const server of servers.slice(0, 2)) {
    server.replace();
    local.soon(500, () => server.start());
  }
  local.pass(30_000);
  assert.is(clusterCount(servers), 1);
});

simulate('servers that lost their disks wait for members that are down', 4, (local) => {
  const servers = grownFromPair(local);
  const clusterId = servers[0]?.status?.clusterId;
  for (const server of servers) server.cutPower();
  const hasPeers = local.rng.below(2) === 0;
  for (const server of servers.slice(0, 2)) {
    server.loseDisk();
    restart(server, hasPeers ? servers.slice(0, 2) : []);
  }
  local.pass(15_000);
  for (const server of servers) server.start();
  local.pass(30_000);
  for (const { status } of servers) assert.is(status?.clusterId, clusterId);
});

test.run();
