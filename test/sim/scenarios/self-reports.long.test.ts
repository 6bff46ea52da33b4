/**
 * What servers report about themselves reaches all others: which learners are standbys (only the
 * leader decides that), and whose disk is slow. Uses real replicas, logs and gossip in a simulated
 * world. A process that was suspended must not report a slow disk.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ClusterStatus } from '../../../src/service/proto/client/client-messages.ts';
import { watch } from '../checkers/hooks.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { SimHost } from '../env/sim-host.ts';
import { World } from '../world.ts';
import { calmSwarm } from './many-servers.ts';

/** Maximum duration of every wait, milliseconds of virtual time. */
const waitLimitMillis = 60_000;

/** Four servers without faults: three voters and a standby. A client writes once a second. */
class Scenario {
  readonly world: World;

  constructor(seed: number) {
    const options = { seed, seconds: 0, servers: 4, without: new Set<never>(), traceLines: 0 };
    this.world = new World(options, calmSwarm(4));
    watch(this.world.checkers);
    this.world.populate();
    this.until(() => this.seesAll(({ members }) => members.length === 4), 'four members');
  }

  get up(): readonly SimHost[] {
    return this.world.hosts.filter(({ isUp }) => isUp);
  }

  /** Whether `isSo` holds for the status of every running server. */
  seesAll(isSo: (status: ClusterStatus) => boolean): boolean {
    return this.up.every((host) => {
      const status = statusOf(host);
      return status !== undefined && isSo(status);
    });
  }

  /** Waits until `isSo` is true. @returns the time it took, milliseconds. */
  until(isSo: () => boolean, what: string): number {
    const { world } = this;
    const begunMillis = world.scheduler.nowMillis;
    while (!isSo()) {
      assert.ok(world.scheduler.nowMillis - begunMillis < waitLimitMillis, `never ${what}`);
      this.pass(10);
    }
    return world.scheduler.nowMillis - begunMillis;
  }

  pass(millis: number): void {
    this.world.runTo(this.world.scheduler.nowMillis + millis);
  }
}

function statusOf({ server }: SimHost): ClusterStatus | undefined {
  return server?.replica?.status();
}

/** Runs `work` in a macro-task, where the scheduler can drain promises, with all checkers. */
function stageTest(name: string, work: (scenario: Scenario) => void): void {
  test(name, () =>
    inMacroTask(() => {
      try {
        work(new Scenario(7));
      } finally {
        watch(null);
      }
    }),
  );
}

/** The names of the standbys, as seen by one server. */
function standbys({ members }: ClusterStatus): readonly string[] {
  return members.filter(({ role }) => role === 'standby').map(({ name }) => name);
}

stageTest('every server knows who is a standby, also while there is no leader', (scenario) => {
  const leads = (host: SimHost): boolean => statusOf(host)?.self.role === 'leader';
  const leader = (): SimHost | undefined => scenario.up.find(leads);
  const hasOne = (): boolean => scenario.seesAll((status) => standbys(status).length === 1);
  const reported = (): SimHost[] =>
    scenario.up.filter((host) => {
      const status = statusOf(host);
      return status !== undefined && standbys(status).length === 1;
    });
  scenario.until(() => reported().some(leads), 'known to the leader');
  // The leader checks once a second and then publishes.
  assert.ok(scenario.until(hasOne, 'known to all') <= 1500);
  const names = new Set(
    scenario.up.map((host) => standbys(statusOf(host) as ClusterStatus).join()),
  );
  assert.is(names.size, 1);
  const old = leader();
  assert.ok(old !== undefined);
  const voter = scenario.up.find((host) => statusOf(host)?.self.role === 'follower');
  assert.ok(voter !== undefined);
  // With a majority left, the next leader could come before all miss the old one.
  old.kill(true);
  voter.kill(true);
  const isLeaderless = (): boolean => scenario.seesAll(({ leader: next }) => next === null);
  scenario.until(isLeaderless, 'without a leader');
  assert.is(reported().length, scenario.up.length);
  voter.start();
  scenario.until(() => leader() !== undefined, 'another leader');
  scenario.until(hasOne, 'known to all again');
});

stageTest('a slow disk is known to all, and that it is well again', (scenario) => {
  const [victim] = scenario.up.filter((host) => statusOf(host)?.self.role === 'follower');
  assert.ok(victim !== undefined);
  const isReported = (word: string) => (): boolean =>
    scenario.seesAll(({ members }) =>
      members.every(({ peerId, disk }) => disk === (peerId === victim.run.peerId ? word : 'well')),
    );
  scenario.until(isReported('well'), 'all well');
  victim.habits.syncMillisMin = 300;
  assert.ok(scenario.until(isReported('slow'), 'slow to all') < 10_000);
  victim.habits.syncMillisMin = 0.5;
  assert.ok(scenario.until(isReported('well'), 'well again to all') < 15_000);
});

stageTest('who slept, also with a write under way, has no slow disk', (scenario) => {
  const isWell = (): boolean =>
    scenario.seesAll(({ members }) => members.every(({ disk }) => disk === 'well'));
  for (const host of scenario.up) {
    host.habits.syncMillisMin = 40;
    for (let i = 0; i < 5; i++) {
      scenario.pass(170);
      host.process?.pause(5000);
      scenario.pass(5000);
      for (let looks = 0; looks < 15; looks++) {
        scenario.pass(100);
        assert.ok(isWell(), host.name);
      }
    }
    host.habits.syncMillisMin = 0.5;
  }
});

test.run();
