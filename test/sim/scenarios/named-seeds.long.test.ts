/**
 * New servers with EXPECT start beside an old cluster. Their PEERS name all servers: by address, by
 * a name each, or by names that stand for several. Old servers may be off or cut off at first, and
 * their names may not resolve.
 *
 * What must hold: new servers create a cluster only if they are more than half of the named
 * servers, and no named member can be reached. Otherwise all end up in the old cluster.
 *
 *   SEEDS=500 node test/sim/scenarios/named-seeds.long.test.ts
 */
// time limit: 600 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sample } from '../../soak.ts';
import type { LocalNetwork, UncheckedServer } from '../env/unchecked-server.ts';
import { clusterCount, write } from './apart.ts';
import { simulate } from './simulate.ts';

const seeds = Number(process.env['SEEDS'] ?? sample(24, 300));

type Servers = readonly UncheckedServer[];

/** How often the search came to each outcome. */
const reached = { joinedAtOnce: 0, waited: 0, created: 0 };

/** Adds servers, each on a machine of its own, at the addresses from `first` on. */
function machines(local: LocalNetwork, first: number, count: number): Servers {
  return Array.from({ length: count }, (_, at) => {
    const [name, address] = [`s${first + at}`, `192.168.1.${first + at}:5555`];
    return local.add({ name, address, seeds: [], hasMdns: false });
  });
}

function startAll(local: LocalNetwork, servers: Servers, peers: readonly string[]): void {
  for (const server of servers) {
    server.command = { ...server.command, seeds: peers, expect: servers.length };
    local.soon(2000, () => server.start());
  }
}

/** A cluster to which a client has written. Its first server has the lowest addresses. */
function oldCluster(local: LocalNetwork, count: number): Servers {
  const servers = machines(local, 1, count);
  const [first, ...others] = servers as [UncheckedServer, ...Servers];
  first.start();
  local.pass(3000);
  write(first, 7);
  for (const server of others) {
    server.command = { ...server.command, seeds: [first.address] };
    server.start();
  }
  local.pass(others.length > 0 ? 12_000 : 500);
  return servers;
}

/** Gives these servers one name. Some names also have IPv6 addresses at which nobody listens. */
function nameOf({ network, rng }: LocalNetwork, host: string, servers: Servers): string {
  const unused = servers.map(({ command }) => `[2001:db8::${command.name.slice(1)}]:5555`);
  const addresses = servers.map(({ address }) => address);
  network.names.set(`${host}:5555`, rng.below(3) === 0 ? [...unused, ...addresses] : addresses);
  return `${host}:5555`;
}

/** The ways to write PEERS. */
const spellings: readonly ((local: LocalNetwork, old: Servers, added: Servers) => string[])[] = [
  (_, old, added) => [...added, ...old].map(({ address }) => address),
  (local, old, added) => [...added, ...old].map((one) => nameOf(local, one.command.name, [one])),
  (local, old, added) => [nameOf(local, 'all', [...added, ...old])],
  (local, old, added) => [nameOf(local, 'new', added), nameOf(local, 'old', old)],
  // A server that is named twice is still one server.
  (local, old, added) => [
    ...added.map(({ address }) => address),
    nameOf(local, 'new', added),
    nameOf(local, 'all', [...added, ...old]),
  ],
];

/** Keeps the new servers from the old ones, each in its own way. @returns what ends that */
function hide({ network, rng }: LocalNetwork, old: Servers, newCount: number): () => void {
  const names = new Map(network.names);
  for (const [host, server] of old.entries()) {
    const name = `${server.command.name}:5555`;
    const how = rng.below(3);
    if (how === 0 && names.has(name)) network.names.set(name, rng.below(2) === 0 ? 'hangs' : []);
    else if (how === 1) server.kill();
    else for (let at = 0; at < newCount; at++) network.block(old.length + at, host);
  }
  return () => {
    for (const [name, addresses] of names) network.names.set(name, addresses);
    network.unblockAll();
    for (const server of old) server.start();
  };
}

simulate('new servers create a cluster only as most of those that they name', seeds, (local) => {
  const { rng } = local;
  const old = oldCluster(local, rng.between(1, 3));
  const added = machines(local, 11, rng.between(2, 3));
  const peers = spellings[rng.below(spellings.length)]?.(local, old, added) ?? [];
  const reveal = rng.below(3) === 0 ? null : hide(local, old, added.length);
  startAll(local, added, peers);
  local.pass(15_000);
  const hasCreated = added.some(({ records }) => records.length > 0);
  assert.is(hasCreated, reveal !== null && added.length > old.length, `with PEERS=${peers}`);
  reached[hasCreated ? 'created' : reveal ? 'waited' : 'joinedAtOnce'] += 1;
  if (hasCreated) return assert.is(clusterCount(added), 1);
  for (const { status } of reveal ? added : []) {
    const counts = `${added.length} of ${added.length + old.length} are known to be empty`;
    assert.match(String(status?.self.waitingFor), counts, status?.self.waitingFor ?? '');
  }
  reveal?.();
  local.pass(25_000);
  assert.is(clusterCount([...old, ...added]), 1);
});

test('that search has met servers that joined at once, waited, and created a cluster', () => {
  for (const [what, count] of Object.entries(reached)) assert.ok(count > 0, what);
});

simulate('new servers behind one name join the member that it also stands for', 4, (local) => {
  const old = oldCluster(local, 1);
  const added = machines(local, 11, 3);
  // Sorted as texts, the address of the member comes after those of the new servers.
  startAll(local, added, [nameOf(local, 'tasks', [...added, ...old])]);
  local.pass(15_000);
  assert.is(clusterCount([...old, ...added]), 1);
});

simulate('new servers wait for the first answer of a member that is slow', 4, (local) => {
  const old = oldCluster(local, 1);
  const added = machines(local, 11, 3);
  for (const at of added.keys()) local.network.block(1 + at, 0);
  for (const server of added) {
    const peers = [...old, ...added].map(({ address }) => address);
    server.command = { ...server.command, seeds: peers, expect: 3 };
    server.start();
  }
  // TCP repeats the lost first packet after a second.
  local.pass(900);
  local.network.unblockAll();
  local.pass(15_000);
  assert.is(clusterCount([...old, ...added]), 1);
});

simulate('without EXPECT, servers behind one name create no cluster', 3, (local) => {
  const servers = machines(local, 1, 3);
  const peers = [nameOf(local, 'tasks', servers)];
  for (const server of servers) {
    server.command = { ...server.command, seeds: peers };
    server.start();
  }
  local.pass(10_000);
  for (const { status } of servers) assert.match(String(status?.self.waitingFor), '--expect');
});

simulate('without EXPECT, servers with a name each create one', 4, (local) => {
  const servers = machines(local, 1, 3);
  const peers = servers.map((one) => nameOf(local, one.command.name, [one]));
  for (const server of servers) {
    server.command = { ...server.command, seeds: peers };
    local.soon(2000, () => server.start());
  }
  local.pass(10_000);
  assert.is(clusterCount(servers), 1);
});

simulate('a cluster that another one misses is not healthy at any member', 6, (local) => {
  const secret = [undefined, 'key'][local.rng.below(2)];
  const servers = machines(local, 1, 4);
  const [first, second, third, added] = servers as [UncheckedServer, ...Servers];
  for (const server of servers) {
    const peers = server === first ? [] : [first.address];
    server.command = { ...server.command, seeds: peers, ...(secret && { secret }) };
    if (server !== added) server.start();
  }
  local.pass(15_000);
  for (const server of [second, third]) server?.cutPower();
  first.replace();
  if (secret && local.rng.below(2) === 0) {
    for (const one of [first, added]) Object.assign(one?.command ?? {}, { secret: 'other' });
  }
  first.start();
  local.pass(3000);
  added?.start();
  local.pass(10_000);
  assert.is(first.status?.verdict.level, 'healthy');
  for (const server of [second, third]) server?.start();
  local.pass(10_000);
  for (const server of [first, added]) {
    assert.match(String(server?.status?.verdict.summary), /^degraded.* misses s1$/);
  }
  for (const server of [second, third]) server?.kill();
  local.pass(40_000);
  for (const server of [first, added]) assert.is(server?.status?.verdict.level, 'healthy');
});

test.run();
