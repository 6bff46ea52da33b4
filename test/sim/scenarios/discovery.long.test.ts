/**
 * Servers that are started without PEERS and EXPECT, on a simulated network that loses a fifth of
 * all mDNS datagrams: which clusters come about, and what their servers report.
 *
 *   SEEDS=2000 node test/sim/scenarios/discovery.long.test.ts
 */
// time limit: 600 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { encodeCommand } from '../../../src/service/state/commands/command-codec.ts';
import { sample } from '../../soak.ts';
import type { LocalNetwork, UncheckedServer } from '../env/unchecked-server.ts';
import { simulate } from './simulate.ts';

const seeds = Number(process.env['SEEDS'] ?? sample(20, 200));

function add(local: LocalNetwork, name: string, host: number, peers: string[] = []) {
  return local.add({ name, address: `192.168.1.${host}:5555`, seeds: peers, hasMdns: true });
}

/** The names of the servers in each cluster. Those in none are in parentheses. */
function clustersOf(servers: readonly UncheckedServer[]): readonly string[] {
  const clusters = new Map<string | null, string[]>();
  for (const { status, command } of servers.filter(({ isUp }) => isUp)) {
    const id = status?.clusterId ?? null;
    clusters.set(id, [...(clusters.get(id) ?? []), command.name].sort());
  }
  return [...clusters].map(([id, names]) => (id === null ? `(${names})` : `${names}`)).sort();
}

function startAll(local: LocalNetwork, servers: readonly UncheckedServer[], millis = 1): void {
  for (const server of servers) local.soon(millis, () => server.start());
  local.pass(millis + 15_000);
}

function five(local: LocalNetwork): UncheckedServer[] {
  // Names and addresses have different orders.
  return [3, 5, 1, 4, 2].map((number, at) => add(local, `s${number}`, at + 1));
}

simulate('five servers that start together form one cluster', seeds, (local) => {
  const servers = five(local);
  // Up to a few times the second in which a server looks.
  startAll(local, servers, [1, 100, 1500, 4000][local.rng.below(4)]);
  assert.equal(clustersOf(servers), ['s1,s2,s3,s4,s5']);
  for (const { status } of servers) assert.is(status?.faultTolerance, 2);
  // A client could have written to a second cluster before it was given up.
  for (const { givenUp } of servers) assert.is(givenUp, 0);
});

simulate('they form one cluster if any of them is restarted meanwhile', seeds, (local) => {
  const servers = five(local);
  const victim = servers[local.rng.below(5)] as UncheckedServer;
  local.soon(3000, () => {
    victim.kill();
    local.soon(1000, () => victim.start());
  });
  startAll(local, servers, 100);
  assert.equal(clustersOf(servers), ['s1,s2,s3,s4,s5']);
});

simulate('a server that never comes back does not keep the others waiting', 3, (local) => {
  const servers = five(local);
  local.soon(1000, () => servers[2]?.kill());
  startAll(local, servers);
  assert.equal(clustersOf(servers), ['s2,s3,s4,s5']);
});

simulate('of two servers with one name, only one joins', seeds, (local) => {
  const servers = [add(local, 'a', 1), add(local, 'b', 2), add(local, 'b', 3)];
  startAll(local, servers, [1, 300][local.rng.below(2)]);
  assert.equal(clustersOf(servers), ['a,b', 'b']);
});

simulate('two clusters report each other for as long as both exist', 3, (local) => {
  const [first, second, follower] = [add(local, 's1', 1), add(local, 's1', 2), add(local, 's2', 3)];
  startAll(local, [first, follower]);
  startAll(local, [second]);
  const others = (): unknown =>
    [first, follower, second].map(({ status }) => status?.otherClusters.length);
  for (let seconds = 0; seconds < 100; seconds += 5) {
    assert.equal(others(), [1, 1, 1], `after ${seconds} s`);
    local.pass(5000);
  }
  second.kill();
  local.pass(31_000);
  assert.equal(others(), [0, 0, undefined]);
  startAll(local, [second]);
  assert.equal(others(), [1, 1, 1]);
});

simulate('between two clusters a server waits, also while one is down', 3, (local) => {
  const servers = [add(local, 's1', 1), add(local, 's1', 2)];
  startAll(local, servers);
  // An unused cluster that is down may have been given up, so nobody would wait for it.
  const lease = encodeCommand({ op: 'grantLease', tag: null, lease: 1, ttlMillis: 60_000 });
  for (const { replica } of servers) replica?.execute(lease, () => {});
  const late = add(local, 's2', 3);
  startAll(local, [late]);
  assert.match(late.status?.self.waitingFor ?? '', /2 clusters.*--peers 192.*--peers 192/);
  servers[0]?.kill();
  local.pass(15_000);
  assert.equal(clustersOf([...servers, late]), ['(s2)', 's1']);
});

simulate('if its PEERS are dead, a server joins only a cluster that lists one', 3, (local) => {
  const servers = five(local);
  startAll(local, servers);
  servers[0]?.kill();
  const heir = add(local, 'heir', 6, ['192.168.1.99:5555', '192.168.1.1:5555']);
  const neighbour = add(local, 'neighbour', 7, ['192.168.1.7:5556', '127.0.0.1:5555']);
  startAll(local, [heir, neighbour]);
  assert.equal(clustersOf([...servers, heir, neighbour]), ['(neighbour)', 'heir,s1,s2,s4,s5']);
});

test.run();
