/**
 * A simulated cluster with programs that talk, and use the real library. An exception in one of its
 * timers or sockets fails the world. message-checker.ts has the promises of messages.
 */

import * as assert from 'uvu/assert';
import { Rng } from '../../../src/core/base/rng.ts';
import { sample } from '../../soak.ts';
import { Talker, topics, wrongList } from '../checkers/message-checker.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { SimHost } from '../env/sim-host.ts';
import { type CalmCluster, withCluster } from './calm-cluster.ts';
import { calmSwarm } from './many-servers.ts';

/** Five programs that have joined three servers. */
export class Stage {
  readonly all: Talker[] = [];
  readonly cluster: CalmCluster;
  readonly rng: Rng;

  constructor(cluster: CalmCluster, seed: number) {
    this.cluster = cluster;
    this.rng = new Rng(seed);
    cluster.pass(2000);
    for (let count = 0; count < 5; count++) this.add();
    cluster.until(() => this.running.length === 5, 'the programs do not join');
  }

  get running(): readonly Talker[] {
    return this.all.filter(({ state }) => state === 'runs');
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.rng.below(items.length)] as Item;
  }

  add(): void {
    this.all.push(new Talker(this.cluster.world, this.all.length, this.rng));
  }

  /** Lets the programs talk for a time, in bursts, so that a move meets messages on their way. */
  talk(millis: number): void {
    for (const end = this.cluster.now + millis; this.cluster.now < end;) {
      const { running } = this;
      const to = this.rng.below(3) === 0 ? this.pick(running).name : this.pick(topics);
      this.pick(running).send(to);
      if (this.rng.below(4) === 0) this.pick(running).flush();
      this.cluster.pass(this.rng.below(8) === 0 ? 60 : 0.3);
    }
  }

  /** Stops a server in order, as running-server.ts does, and starts it again. */
  restart(host: SimHost): void {
    host.server?.askClientsToLeave();
    host.stop();
    for (let count = 0; host.isUp && count < 200; count++) this.talk(100);
    this.talk(300);
    host.start();
  }

  /** Nothing has failed, and no program has seen a gap, or an event other than a join. */
  assertUndisturbed(): void {
    const { cluster, all } = this;
    cluster.pass(1000);
    const outcomes = all.flatMap(({ sent }) => sent.map(({ outcome }) => outcome));
    assert.equal(new Set(outcomes), new Set(['done']));
    const seen = all.flatMap(({ gaps, events }) => [...gaps, ...events]);
    assert.equal(
      seen.filter((one) => !String(one).startsWith('join')),
      [],
    );
  }

  check(): void {
    const { cluster, all } = this;
    cluster.until(() => all.every(({ state }) => state !== 'joining'), 'a program does not join');
    cluster.pass(15_000);
    assert.is(wrongList(all), null);
    for (const { openFlushes } of this.running) assert.is(openFlushes, 0);
    for (const receiver of all) for (const sender of all) receiver.check(sender);
    this.assertReachable();
  }

  /** Each program gets an answer from each. */
  assertReachable(): void {
    const marks = this.running.map((one) => one.sent.length);
    for (const one of this.running) for (const other of this.running) one.send(other.name);
    this.cluster.pass(1000);
    const last = this.running.flatMap((one, at) => one.sent.slice(marks[at]));
    assert.equal(new Set(last.map(({ outcome }) => outcome)), new Set(['done']));
  }
}

/** Runs a script in a world for each seed, and checks each world. The soak has more seeds. */
export async function runStages(seeds: number, script: (stage: Stage) => void): Promise<void> {
  for (let seed = 1; seed <= sample(seeds, 20 * seeds); seed++) {
    const run = (cluster: CalmCluster): void => {
      const stage = new Stage(cluster, seed);
      script(stage);
      stage.check();
    };
    await inMacroTask(() => withCluster(calmSwarm(3), seed, run)).catch((error) => {
      throw Object.assign(error, { message: `seed ${seed}: ${error.message}` });
    });
  }
}
