/**
 * Leases over outages, in worlds without other faults. The time in which the cluster cannot commit
 * does not count, an owner gets time to come back, and a lease that nobody renews still ends,
 * however often the leader changes.
 */
// time limit: 300 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { utf8Bytes } from '../../../src/core/base/text/utf8.ts';
import type { Command } from '../../../src/service/state/commands/commands.ts';
import { sample } from '../../soak.ts';
import { HeaderChecker } from '../checkers/etcd-checker.ts';
import { watch } from '../checkers/hooks.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { SimHost } from '../env/sim-host.ts';
import { etcdClass } from '../swarm.ts';
import { EtcdClient } from '../workloads/etcd-client.ts';
import { rpcs } from '../workloads/etcd-translation.ts';
import { Writer } from '../workloads/writer.ts';
import { World } from '../world.ts';
import { calmSwarm } from './many-servers.ts';

const outageMillis = 15_000;

/** A cluster whose members all vote. */
class Scenario extends Writer {
  readonly world: World;

  constructor(world: World) {
    super(world);
    this.world = world;
    world.populate();
    for (const client of world.clients) client.rest();
    world.etcd.stop();
    const { hosts } = world;
    const votes = ({ tracked }: SimHost) => tracked?.configuration.voters.length === hosts.length;
    this.until(() => hosts.every(votes), 'not all members vote');
  }

  /** Waits until a server leads and has committed all its entries. */
  leader(): SimHost {
    const leads = ({ isUp, tracked }: SimHost): boolean =>
      isUp && tracked?.leads === true && tracked.commit === tracked.memory.lastIndex;
    this.until(() => this.world.hosts.some(leads), 'there is no leader');
    return this.world.hosts.find(leads) as SimHost;
  }

  followers(): readonly SimHost[] {
    const leader = this.leader();
    return this.world.hosts.filter((host) => host !== leader);
  }

  /** @returns whether the command was committed. */
  write(command: Command): boolean {
    return this.ask(this.leader(), command).ok;
  }

  grant(lease: number, ttlMillis: number): void {
    assert.ok(this.write({ op: 'grantLease', tag: null, lease, ttlMillis }));
  }

  has(lease: number): boolean {
    return this.world.checkers.model.leases.leases.has(lease);
  }
}

async function simulate(servers: number, script: (scenario: Scenario) => void): Promise<void> {
  for (let seed = 1; seed <= sample(1, 5); seed++) {
    await inMacroTask(() => {
      const options = { seed, seconds: 0, servers, without: new Set<never>(), traceLines: 0 };
      const world = new World(options, { ...calmSwarm(servers), faults: new Set([etcdClass]) });
      // Nothing is delayed here. A stall is noticed after an election timeout and a few ticks.
      world.checkers.outages.tolerance = { leaderlessMillis: 0, stallMillis: 800 };
      watch(world.checkers);
      try {
        script(new Scenario(world));
      } finally {
        watch(null);
      }
    });
  }
}

/** Begins an outage. @returns a function that ends it. */
type Outage = (scenario: Scenario) => () => void;

function kill(hosts: readonly SimHost[]): () => void {
  for (const host of hosts) host.kill(true);
  return () => {
    for (const host of hosts) host.start();
  };
}

function separate({ world: { hosts, network } }: Scenario): () => void {
  for (const from of hosts) {
    for (const to of hosts) if (from !== to) network.block(from.number, to.number);
  }
  return () => network.unblockAll();
}

const outages: Record<string, Outage> = {
  'only a follower survives': (scenario) =>
    kill([scenario.leader(), ...scenario.followers().slice(1)]),
  'only the leader survives': (scenario) => kill(scenario.followers()),
  'all servers restart': ({ world }) => kill(world.hosts),
  'no server reaches another': separate,
  'all disks hang': ({ world }) => {
    for (const { habits } of world.hosts) Object.assign(habits, { syncMillisMin: outageMillis });
    return () => {
      for (const { habits } of world.hosts) Object.assign(habits, world.swarm.disk);
    };
  },
  'all disks are full': (scenario) => {
    const { hosts, swarm } = scenario.world;
    for (const host of hosts) {
      host.diskFaults.add('full');
      host.habits.spaceBytes = 0;
    }
    const records = [new Uint8Array(swarm.segmentBytesMax / 16)];
    const leader = scenario.leader();
    const append: Command = { op: 'append', tag: null, stream: 'much', records };
    scenario.until(() => !scenario.ask(leader, append).ok, 'the disks take everything');
    return () => {
      for (const { habits } of hosts) habits.spaceBytes = Number.POSITIVE_INFINITY;
    };
  },
};

for (const [name, begin] of Object.entries(outages)) {
  test(`an outage does not count against leases: ${name}`, async () => {
    const [ofSlowOwner, ofDeadOwner] = [1, 2];
    await simulate(3, (scenario) => {
      scenario.grant(ofSlowOwner, 6000);
      scenario.grant(ofDeadOwner, 12_000);
      scenario.pass(4000);
      const end = begin(scenario);
      scenario.pass(outageMillis);
      end();
      scenario.until(
        () => scenario.write({ op: 'renewLeases', leases: [] }),
        'nothing is committed',
      );
      scenario.pass(4000);
      assert.ok(scenario.has(ofSlowOwner), 'an owner with 2 s left has no time to reconnect');
      scenario.pass(2500);
      assert.ok(scenario.has(ofDeadOwner), 'a lease with 8 s left has ended after 6.5 s');
      scenario.pass(2500);
      assert.not.ok(scenario.has(ofDeadOwner), 'a lease with 8 s left lasts for more than 9 s');
    });
  });
}

test('uptime, by which records age and delays pass, goes on during an outage', async () => {
  await simulate(3, (scenario) => {
    const { model } = scenario.world.checkers;
    scenario.grant(1, 60_000);
    scenario.pass(2000);
    const before = model.leases.uptimeMillis;
    const end = separate(scenario);
    scenario.pass(outageMillis);
    end();
    scenario.leader();
    scenario.pass(500);
    assert.ok(model.leases.uptimeMillis - before > outageMillis);
  });
});

test("a lease that etcd's Lock has granted lasts for as long as its client waits", async () => {
  await simulate(1, (scenario) => {
    const { world } = scenario;
    const host = world.clients[0]?.host as number;
    const client = new EtcdClient(world, 'e1', host, new HeaderChecker());
    const name = utf8Bytes('door');
    let holders = 0;
    const plan = { waitsForEver: true, done: () => holders++ };
    // The server's own leases have 60 s.
    scenario.grant(1, 70_000);
    client.call(rpcs.lock, { name, lease: 1 }, plan);
    scenario.until(() => holders === 1, 'the lock is not free');
    client.call(rpcs.lock, { name }, plan);
    scenario.until(() => holders === 2, 'the lock is not passed on', 72_000);
    scenario.until(() => world.checkers.model.leases.leases.size === 0, 'it stays', 61_000);
  });
});

for (const servers of [1, 3]) {
  test(`${servers} servers: a lease ends although each leader is killed after 300 ms`, async () => {
    const [ttlMillis, leaderMillis] = [2000, 300];
    await simulate(servers, (scenario) => {
      scenario.grant(1, ttlMillis);
      // Each leader counts half of its time, and the lease is extended once.
      for (let ledMillis = 0; scenario.has(1); ledMillis += leaderMillis) {
        assert.ok(ledMillis <= 2 * 2 * ttlMillis, `it is still there after ${ledMillis} ms`);
        const leader = scenario.leader();
        scenario.pass(leaderMillis);
        kill([leader])();
      }
    });
  });
}

test.run();
