/**
 * The time of the cluster: which clocks move it, how soon a server knows it, and what is said of
 * clocks that are wrong.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ClusterClock } from '../../../../../src/core/cluster/gossip/cluster-clock.ts';
import { inMacroTask } from '../../../../sim/env/scheduler.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { GossipWorld } from '../../../../support/replica/gossip-world.ts';
import { configurationOf } from '../../../../support/state/fixtures.ts';
import { EventLog } from '../../../../support/storage/wal-fixture.ts';

const day = 86_400_000;

/** Server p1, and how wrong the clocks of p1, p2 … are. */
class Stage {
  readonly own = new FakeClock();
  readonly log = new EventLog();
  readonly clock: ClusterClock;
  readonly ahead: number[];

  constructor(...ahead: number[]) {
    this.ahead = ahead;
    this.own.aheadMillis = ahead[0] ?? 0;
    this.clock = new ClusterClock('p1', this.own, this.log);
    this.clock.configured(configurationOf(ahead.map((_, i) => i + 1)));
  }

  /** Every other one answers, 10 ms after it was asked. */
  measure(): void {
    for (const [i, ahead] of this.ahead.entries()) {
      if (i > 0) this.clock.measured(`p${i + 1}`, this.#trueMillis + ahead - 5, 10);
    }
    this.clock.look();
  }

  /** The clock of p1 is set. */
  set(ahead: number): void {
    this.own.aheadMillis = ahead;
  }

  /** By how much the time of the cluster is wrong. */
  get offMillis(): number {
    return this.clock.wallMillis() - this.#trueMillis;
  }

  get offsets(): readonly (number | null)[] {
    return this.ahead.map((_, i) => this.clock.offsetMillis(`p${i + 1}`));
  }

  get #trueMillis(): number {
    return this.own.wallMillis() - this.own.aheadMillis;
  }
}

const rows: readonly (readonly [string, readonly number[], number])[] = [
  ['alone it has its own clock', [2 * day], 2 * day],
  ['of two nobody knows which is right', [2 * day, 0], 2 * day],
  ['of three the own one is ahead', [2 * day, 0, 10], 10],
  ['of three the own one is in 1970', [-1_700_000_000_000, 0, 10], 0],
  ['of three another one is ahead', [0, 2 * day, 0], 0],
  ['of three another one is in 1970', [0, 0, -1_700_000_000_000], 0],
  ['of four the own one is ahead', [day, 20, 0, 10], 20],
  ['of five two are ahead', [day, 0, 10, 2 * day, 20], 20],
  ['clocks differ a little: it has its own', [900, 0, 0], 900],
];

for (const [what, ahead, off] of rows) {
  test(`the time of the cluster: ${what}`, () => {
    const stage = new Stage(...ahead);
    stage.measure();
    assert.is(stage.offMillis, off);
    stage.own.pass(100_000);
    assert.is(stage.offMillis, off, 'it goes on');
  });
}

test('a clock that jumps moves the time of the cluster at no moment', () => {
  const stage = new Stage(0, 0, 0);
  stage.measure();
  for (const ahead of [2 * day, -day, 0]) {
    stage.set(ahead);
    assert.is(stage.offMillis, 0, 'before others were asked again');
    stage.measure();
    assert.is(stage.offMillis, 0);
  }
  stage.ahead[1] = 3 * day;
  stage.measure();
  assert.is(stage.offMillis, 0);
});

test('who is no member, or answers late, tells nothing of the time', () => {
  const stage = new Stage(2 * day, 0, 0);
  const { clock, own } = stage;
  const right = own.wallMillis() - 2 * day;
  clock.measured('p2', right, 501);
  clock.measured('p7', right, 1);
  clock.measured('p8', right, 1);
  assert.is(stage.offMillis, 2 * day);
  assert.equal(stage.offsets, [0, null, null]);
  stage.measure();
  assert.is(stage.offMillis, 0);
  clock.configured(configurationOf([1, 2]));
  assert.is(stage.offMillis, 2 * day, 'who was removed does not count');
});

test('a wrong clock is told once, and once that it is right', () => {
  const stage = new Stage(0, 1500, 0);
  stage.log.events.length = 0;
  for (let i = 0; i < 3; i++) stage.measure();
  assert.equal(stage.offsets, [0, 1500, 0]);
  stage.ahead[1] = 700;
  stage.measure();
  assert.equal(stage.log.events, ['the clock of n2 is 2 s ahead: check NTP on its machine']);
  stage.ahead[1] = 20;
  stage.measure();
  stage.set(-2 * day);
  for (let i = 0; i < 3; i++) stage.measure();
  assert.equal(stage.offsets, [-2 * day, 20, 0]);
  stage.set(0);
  for (let i = 0; i < 3; i++) stage.measure();
  assert.equal(stage.log.events.slice(1), [
    'the clock of n2 is correct again',
    'the clock of n1 is 2 days behind: check NTP on its machine',
    'the clock of n1 is correct again',
  ]);
});

test('of two servers each says that the clocks differ', () => {
  const stage = new Stage(0, -day / 2);
  stage.measure();
  assert.equal(stage.offsets, [0, -day / 2]);
  assert.equal(stage.log.events, [
    "the clock of n2 is 12 h behind this server's: check NTP on both",
  ]);
});

test('a server alone says that its clock jumped', () => {
  const stage = new Stage(0);
  stage.own.pass(5000);
  stage.measure();
  stage.set(2 * day);
  stage.measure();
  stage.measure();
  stage.set(0);
  stage.measure();
  assert.equal(stage.log.events, [
    'the clock of this server jumped 2 days ahead: it was set, or the machine was suspended',
    'the clock of this server jumped 2 days back: it was set',
  ]);
});

test('a server that starts with a wrong clock knows the time within a second', () =>
  inMacroTask(() => {
    for (let seed = 1; seed <= 20; seed++) {
      const world = new GossipWorld({ seed, servers: 3 });
      world.run(5000);
      world.kill('p1');
      world.run(3000);
      world.start('p1', 2 * day);
      world.run(1000);
      for (const peerId of ['p1', 'p2', 'p3']) {
        const { clock } = world.of(peerId).gossip;
        const offMillis = clock.wallMillis() - world.of('p2').process.wallMillis();
        assert.ok(Math.abs(offMillis) < 1000, `${peerId} is ${offMillis} ms off (seed ${seed})`);
        assert.ok(Math.abs((clock.offsetMillis('p1') ?? 0) - 2 * day) < 1000);
      }
    }
  }));

test.run();
