/**
 * Servers that are given no secret, on machines with homes of their own, as the README starts them.
 * An operator brings each secret that a server asks for. Machines lose power, disks and homes, and
 * always start with the same command.
 *
 * What must hold: no server creates a cluster while a member runs that could have told it of one,
 * and servers that can reach each other end in one cluster, with all acknowledged writes.
 *
 *   SEEDS=500 node test/sim/scenarios/default-start.long.test.ts
 */
// time limit: 600 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sample } from '../../soak.ts';
import { demand } from '../checkers/violation.ts';
import type { LocalNetwork, ServerCommand, UncheckedServer } from '../env/unchecked-server.ts';
import { clusterCount, write } from './apart.ts';
import { simulate } from './simulate.ts';

const seeds = Number(process.env['SEEDS'] ?? sample(4, 100));

type Servers = readonly UncheckedServer[];

/** Names and addresses have different orders. */
const names = ['s3', 's5', 's1', 's4', 's2'];
const addresses = names.map((_, at) => `192.168.1.${at + 1}:5555`);

/** Adds machines, and fails as soon as they have ever been in two clusters. */
function machines(local: LocalNetwork, commands: readonly Partial<ServerCommand>[]): Servers {
  const servers = commands.map((command, at) => {
    const usual = { name: names[at] as string, address: addresses[at] as string, seeds: [] };
    return local.add({ ...usual, hasMdns: false, secret: 'found', ...command });
  });
  const clusters = new Set<string>();
  const look = (): void => {
    for (const { status, address } of servers) {
      if (status?.clusterId != null) clusters.add(status.clusterId);
      demand(clusters.size <= 1, () => `${address} is in a second cluster`);
    }
    local.scheduler.at(local.scheduler.nowMillis + 200, null, look);
  };
  look();
  return servers;
}

/** From now on, the operator answers each request for a secret within a few seconds. */
function operate(local: LocalNetwork, servers: Servers): void {
  for (const { secrets } of servers) {
    const { wanted } = secrets;
    if (wanted !== null) secrets.take([wanted === 'common' ? 'c'.repeat(16) : wanted]);
  }
  local.soon(4000, () => operate(local, servers));
}

function startAll(local: LocalNetwork, servers: Servers, passMillis = 30_000): void {
  const withinMillis = [1, 1500, 5000][local.rng.below(3)] as number;
  for (const server of servers) local.soon(withinMillis, () => server.start());
  local.pass(passMillis);
}

/** The ways in which the README and the manual start five servers without a secret. */
const ways: Readonly<Record<string, (at: number) => Partial<ServerCommand>>> = {
  mDNS: () => ({ hasMdns: true }),
  'the address of the first': (at) => ({ seeds: addresses.slice(0, at > 0 ? 1 : 0) }),
  'three addresses': (at) => ({ seeds: addresses.slice(0, at > 0 ? 3 : 0), hasMdns: true }),
  'the same PEERS': () => ({ seeds: addresses }),
  'a ring of PEERS': (at) => ({ seeds: [addresses.at(at - 1) as string] }),
  'EXPECT and mDNS': () => ({ expect: 5, hasMdns: true }),
};

for (const [way, commandOf] of Object.entries(ways)) {
  simulate(`with ${way}, lost disks and homes never lead to a second cluster`, seeds, (local) => {
    const { rng } = local;
    const servers = machines(local, [0, 1, 2, 3, 4].map(commandOf));
    operate(local, servers);
    startAll(local, servers, 45_000);
    assert.is(clusterCount(servers), 1);
    write(servers[0] as UncheckedServer, 7);
    local.pass(1000);
    // The first server is the one whose command lets it create a cluster.
    for (const victim of [servers[0], servers[rng.below(5)]] as UncheckedServer[]) {
      if (rng.below(3) === 0) victim.loseDisk();
      else victim.replace();
      local.pass([1, 3000, 20_000][rng.below(3)] as number);
      victim.start();
      local.soon(5000, () => {
        victim.cutPower();
        victim.start();
      });
      local.pass(30_000);
      assert.is(clusterCount(servers), 1);
    }
    for (const { replica } of servers) assert.ok(replica?.state?.leases.state(7));
  });
}

simulate('without an operator, one creates the cluster, and the others ask', seeds, (local) => {
  const servers = machines(local, Array(5).fill({ hasMdns: true }));
  startAll(local, servers, 20_000);
  const asking = servers.filter(({ status }) => /secret show/.test(`${status?.self.waitingFor}`));
  assert.is(asking.length, 4);
});

simulate('a first server that nobody looks for leads within two seconds', 3, (local) => {
  const [first] = machines(local, [{ hasMdns: true }]);
  first?.start();
  local.pass(2000);
  assert.is(first?.status?.self.role, 'leader');
});

/** Three servers, of which the others name the first. Its machine is replaced. */
function withoutFirst(local: LocalNetwork, secret = 'found'): Servers {
  const commands = [0, 1, 2].map((at) => ({ seeds: addresses.slice(0, at > 0 ? 1 : 0), secret }));
  const servers = machines(local, commands);
  operate(local, servers);
  startAll(local, servers);
  servers[0]?.replace();
  local.pass(3000);
  return servers;
}

simulate('a server that has heard a knock waits while its cluster is down', seeds, (local) => {
  const [first, ...others] = withoutFirst(local) as [UncheckedServer, ...UncheckedServer[]];
  first.start();
  local.pass(1000);
  for (const server of others) server.cutPower();
  local.pass(30_000);
  startAll(local, others);
  assert.is(clusterCount([first, ...others]), 1);
});

const mistakes = [
  ['another secret', { secret: 'b'.repeat(16) }, /another secret.*--secret-file/],
  ['another name', { name: 'new' }, /looks for a member at this address.*--peers 192/],
] as const;

for (const [what, change, advice] of mistakes) {
  simulate(`a first server that returns with ${what} asks the operator`, 3, (local) => {
    const [first] = withoutFirst(local, 'a'.repeat(16)) as [UncheckedServer];
    first.command = { ...first.command, ...change };
    first.start();
    local.pass(20_000);
    assert.match(String(first.status?.self.waitingFor), advice);
  });
}

simulate('a sixth server with three addresses joins although two are dead', 3, (local) => {
  const servers = machines(
    local,
    [0, 1, 2, 3, 4].map((at) => ({ seeds: addresses.slice(0, at > 0 ? 3 : 0) })),
  );
  const command = { name: 's6', address: '192.168.1.6:5555', seeds: addresses.slice(0, 3) };
  const sixth = local.add({ ...command, hasMdns: false, secret: 'found' });
  operate(local, [...servers, sixth]);
  startAll(local, servers, 45_000);
  for (const server of servers.slice(0, 2)) server.cutPower();
  startAll(local, [sixth]);
  assert.is(clusterCount([...servers.slice(2), sixth]), 1);
});

test.run();
