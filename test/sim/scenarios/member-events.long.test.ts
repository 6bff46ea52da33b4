/**
 * What the programs of a fleet see under faults that last: the events of members on both sides of a
 * partition, and messages around broken links and past members that take none.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { barrierIdEnd as firstId } from '../../../src/service/serving/messages/exchange.ts';
import type { AttachedProgram, ProgramEvent } from '../../../src/service/serving/programs.ts';
import { sample } from '../../soak.ts';
import { wrongMemberEvents } from '../checkers/member-events-checker.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { SimHost } from '../env/sim-host.ts';
import { World } from '../world.ts';
import { type CalmCluster, withCluster } from './calm-cluster.ts';
import { calmSwarm } from './many-servers.ts';

function scenario(name: string, size: number, script: (cluster: CalmCluster) => void): void {
  test(name, async () => {
    for (let seed = 1; seed <= sample(1, 20); seed++) {
      await inMacroTask(() =>
        withCluster(calmSwarm(3), seed, (cluster) => {
          cluster.grow(size - 3, 'replica');
          agree(cluster, cluster.hosts);
          script(cluster);
        }),
      );
    }
  });
}

function agree(cluster: CalmCluster, hosts: readonly SimHost[]): void {
  for (let millis = 0; millis < 20_000 && wrongMemberEvents(hosts) !== null; millis += 100) {
    cluster.pass(100);
  }
  assert.is(wrongMemberEvents(hosts), null);
}

function cut({ world }: CalmCluster, some: readonly SimHost[], others: readonly SimHost[]): void {
  for (const { number: one } of some) {
    for (const { number: other } of others) {
      world.network.block(one, other);
      world.network.block(other, one);
    }
  }
}

/** The program of a server, which sends numbers and notes those that it gets. */
class Program {
  readonly got: number[] = [];
  readonly #cluster: CalmCluster;
  readonly #host: SimHost;
  #attached!: AttachedProgram;

  constructor(cluster: CalmCluster, host: SimHost) {
    this.#cluster = cluster;
    this.#host = host;
    const own = { name: '', epoch: 1, startedAt: 0, kind: 'server', tags: {} } as const;
    const send = (event: ProgramEvent): void => {
      if (event.$case === 'message') this.got.push((event.value.id as number) - firstId);
    };
    const link = {
      isFull: () => false,
      receivedBytes: () => 0,
      mayHandle: () => true,
      close: () => {},
      send,
    };
    const ping = (): void => {
      this.#attached.heard();
      host.process?.after(500, ping);
    };
    cluster.world.scheduler.at(cluster.now, host.process, () => {
      this.#attached = host.server?.programs?.attach(own, link) as AttachedProgram;
      this.#attached.setTopic('t', true);
      ping();
    });
    cluster.pass(100);
  }

  /** Broadcasts the numbers from `first` on, one every five milliseconds. */
  send(first: number, count: number, bytes = 0): number[] {
    return Array.from({ length: count }, (_, at) => {
      const [id, data] = [firstId + first + at, new Uint8Array(bytes)];
      this.#cluster.world.scheduler.at(this.#cluster.now, this.#host.process, () => {
        this.#attached.send({ kind: 'broadcast', id, topic: 't', data }, '');
      });
      this.#cluster.pass(5);
      return first + at;
    });
  }
}

scenario('each side of a partition sees the other fail, and nobody else', 12, (cluster) => {
  const { hosts, world } = cluster;
  const [majority, alone] = [hosts.slice(0, -1), hosts.slice(-1)];
  cut(cluster, majority, alone);
  agree(cluster, majority);
  agree(cluster, alone);
  world.network.unblockAll();
  agree(cluster, hosts);
  cluster.pass(15_000);
  for (const { server } of majority) {
    const failed = server?.memberEvents?.events.filter(({ type }) => type === 'fail');
    assert.equal(
      failed?.map(({ member }) => member.name),
      [alone[0]?.name],
    );
  }
});

scenario('without any voter, the others tell crashes from stops', 8, (cluster) => {
  const { hosts } = cluster;
  for (const host of hosts.slice(0, 3)) host.kill(true);
  hosts[3]?.stop();
  const rest = hosts.slice(4);
  agree(cluster, rest);
  for (const { server } of rest) {
    const last = new Map(server?.memberEvents?.events.map((one) => [one.member.name, one.type]));
    const types = hosts.slice(0, 4).map(({ name }) => last.get(name));
    assert.equal(types, ['fail', 'fail', 'fail', 'leave']);
  }
});

scenario('broadcasts go round a missing link, in order as the way changes', 12, (cluster) => {
  const programs = cluster.hosts.map((host) => new Program(cluster, host));
  const sender = programs.at(-1) as Program;
  const first = sender.send(0, 100);
  cluster.pass(500);
  for (const { got } of programs) assert.equal(got.splice(0), first);
  cut(cluster, cluster.hosts.slice(-1), cluster.hosts.slice(0, 1));
  sender.send(100, 600);
  const relayed = sender.send(700, 100);
  cluster.world.network.unblockAll();
  relayed.push(...sender.send(800, 1500));
  cluster.pass(500);
  const [cutOff, ...others] = programs.map(({ got }) => got);
  for (const got of others) assert.is(got.length, 2200);
  assert.ok(cutOff?.every((n, at) => at === 0 || n > (cutOff[at - 1] as number)));
  assert.equal(cutOff?.slice(-relayed.length), relayed);
});

scenario('a paused member holds up nobody, and gets new messages afterwards', 4, (cluster) => {
  const programs = cluster.hosts.map((host) => new Program(cluster, host));
  const [sender, other, , paused] = programs as [Program, Program, Program, Program];
  cluster.hosts[3]?.process?.pause(8000);
  const sent = sender.send(0, 200, 30_000);
  cluster.pass(100);
  assert.equal(other.got, sent);
  cluster.pass(8000);
  agree(cluster, cluster.hosts);
  assert.is(cluster.hosts[0]?.server?.programs?.usages()[0]?.used, 0);
  const later = sender.send(200, 10, 30_000);
  cluster.pass(100);
  assert.equal(paused.got.slice(-10), later);
});

test('in a world with faults, events end in agreement with the truth', async () => {
  const options = { seed: 1, seconds: 10, servers: 3, without: new Set<never>(), traceLines: 0 };
  const swarm = { ...calmSwarm(3), faults: new Set(['crash', 'partition'] as const) };
  await inMacroTask(() => new World(options, swarm).run(options.seconds));
});

test.run();
