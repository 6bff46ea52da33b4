/**
 * Gossip counts the crashes of each member: the starts before which it had not said that it stops.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { inMacroTask } from '../../../../sim/env/scheduler.ts';
import { GossipWorld } from '../../../../support/replica/gossip-world.ts';

/** Runs `work` with three servers that know each other. */
function worldTest(name: string, work: (world: GossipWorld) => void): void {
  test(name, () =>
    inMacroTask(() => {
      const world = new GossipWorld({ seed: 1, servers: 3 });
      world.run(3000);
      work(world);
    }),
  );
}

/** How many whole seconds ago each crash of p3 was, as `witness` knows it. */
function crashes(world: GossipWorld, witness = 'p1'): readonly number[] {
  const all = world.of(witness).gossip.crashesAgoMillis('p3');
  return all.map((millis) => Math.round(millis / 1000));
}

/** Kills p3, starts it again before anyone declares it dead, and lets it run for 2 s. */
function crash(world: GossipWorld, wallStepMillis = 0): void {
  world.kill('p3');
  world.run(100);
  world.start('p3', wallStepMillis);
  world.run(2000);
}

worldTest('every server counts each crash once, and keeps the last eight', (world) => {
  assert.equal(crashes(world), []);
  crash(world);
  crash(world);
  for (const witness of ['p1', 'p2']) assert.equal(crashes(world, witness), [4, 2]);
  assert.equal(world.of('p1').gossip.crashesAgoMillis('p2'), []);
  for (let i = 0; i < 10; i++) crash(world);
  assert.equal([crashes(world).length, crashes(world).at(-1)], [8, 2]);
});

worldTest('a crash counts although the clock of the server went back', (world) => {
  crash(world, -3_600_000);
  assert.is(crashes(world).length, 1);
});

worldTest('a clean stop is no crash', (world) => {
  const before = world.of('p1').gossip.record('p3')?.startedAt;
  world.stop('p3');
  world.run(100);
  world.start('p3');
  world.run(2000);
  assert.is.not(world.of('p1').gossip.record('p3')?.startedAt, before);
  assert.equal(crashes(world), []);
});

worldTest('a new record of the same run is no crash, even after a long pause', (world) => {
  world.of('p3').gossip.disk('slow');
  world.run(1000);
  world.stall('p3', 8000);
  world.run(12_000);
  assert.is(world.of('p1').gossip.record('p3')?.disk, 'slow');
  assert.equal(crashes(world), []);
});

worldTest('the crashes of a member are forgotten when it is removed', (world) => {
  crash(world);
  const { configuration } = world;
  const { gossip } = world.of('p1');
  gossip.configured(configuration);
  assert.is(crashes(world).length, 1);
  const members = configuration.members.slice(0, 2);
  gossip.configured({ ...configuration, voters: [1, 2], members });
  assert.equal(crashes(world), []);
});

test.run();
