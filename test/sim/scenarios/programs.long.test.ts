/**
 * Programs that have joined send broadcasts and calls, while they and their servers come and go: in
 * order, and by faults that each seed draws. message-checker.ts has the promises.
 */
// time limit: 600 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Talker } from '../checkers/message-checker.ts';
import type { SimHost } from '../env/sim-host.ts';
import { runStages, type Stage } from './programs-stage.ts';

function scenario(name: string, seeds: number, script: (stage: Stage) => void): void {
  test(name, () => runStages(seeds, script));
}

scenario('a rolling restart of the servers loses nothing, and fails no call', 4, (stage) => {
  const { cluster } = stage;
  for (const host of [...cluster.hosts, ...cluster.hosts]) {
    stage.restart(host);
    stage.talk(1200);
    // Two seconds after a start, the simulated transport closes a second connection without the
    // notice that the real one gives. A frame on it would be lost, and rightly be reported.
    cluster.pass(1200);
  }
  stage.assertUndisturbed();
});

scenario('the removal of a server loses nothing, and fails no call', 3, (stage) => {
  const { cluster } = stage;
  cluster.grow(2, 'any');
  cluster.pass(3000);
  const [first, second, , , last] = cluster.hosts as [SimHost, SimHost, SimHost, SimHost, SimHost];
  for (const [host, request] of [
    [first, { type: 'leave', name: first.name }],
    [second, { type: 'removeMember', name: second.name, force: false }],
  ] as const) {
    last.process?.after(0, () => last.server?.replica?.operate(request, () => {}));
    stage.talk(3000);
    assert.not(host.isUp);
  }
  stage.assertUndisturbed();
});

scenario(
  'a program that leaves is no failure, and its calls say that they did not run',
  3,
  (stage) => {
    for (let count = 0; count < 10; count++) {
      stage.add();
      stage.talk(300);
      const leaver = stage.pick(stage.running);
      for (const one of stage.running) one.send(leaver.name);
      leaver.leave();
      for (let step = 0; step < 30; step++, stage.cluster.pass(0.3))
        stage.pick(stage.running).send(leaver.name);
    }
    stage.cluster.pass(6000);
    const outcomes = stage.running.flatMap(({ sent }) => sent.map(({ outcome }) => outcome));
    assert.equal(new Set(outcomes), new Set(['done', 'STOPPING', 'UNREACHABLE']));
    assert.equal(
      stage.all.flatMap(({ events }) => events.filter((one) => one.startsWith('fail'))),
      [],
    );
  },
);

scenario('a killed server is no failure of its programs, and a killed program is', 3, (stage) => {
  const { cluster, all } = stage;
  for (const isDark of [false, true]) {
    const host = stage.pick(cluster.hosts);
    host.kill(isDark);
    stage.talk(8000);
    host.start();
    stage.talk(3000);
  }
  const failures = () =>
    all.flatMap(({ events }) => events.filter((one) => one.startsWith('fail')));
  assert.equal(failures(), []);
  const [victim] = all as [Talker];
  victim.kill(false);
  cluster.pass(2000);
  assert.equal(failures(), Array(4).fill(`fail ${victim.name}`));
});

scenario('a program that dies with its server fails too', 1, (stage) => {
  const { cluster, all } = stage;
  for (const one of all) one.kill(true);
  for (const host of cluster.hosts.slice(1)) host.kill(true);
  stage.add();
});

scenario('without a majority, programs join and talk', 1, (stage) => {
  for (const host of stage.cluster.hosts.slice(1)) host.kill(false);
  stage.add();
  stage.talk(8000);
});

scenario('a program that does not read misses broadcasts alone, and is told', 1, (stage) => {
  const [sender, slow, ...others] = stage.all as [Talker, Talker, ...Talker[]];
  slow.process.pause(3000);
  for (let count = 0; count < 150; count++, stage.cluster.pass(15))
    sender.send(slow.topics[0] as string, 100_000);
  stage.cluster.pass(3000);
  assert.ok((slow.got.get(sender.name)?.size ?? 0) < 150);
  assert.equal(
    others.flatMap(({ gaps }) => gaps),
    [],
  );
  assert.equal(new Set(sender.sent.map(({ outcome }) => outcome)), new Set(['done']));
});

scenario(
  'under faults, nothing comes twice or out of order, and every loss is told',
  12,
  (stage) => {
    const { cluster, rng } = stage;
    const { network } = cluster.world;
    const upHost = () => stage.pick(cluster.hosts.filter(({ isUp }) => isUp));
    const anyHost = () =>
      rng.below(3) === 0 ? stage.pick(stage.running).host : stage.pick(cluster.hosts).number;
    const faults = [
      () => network.breakBetween(anyHost(), anyHost()),
      () => network.breakBetween(upHost().number, upHost().number),
      () => network.block(anyHost(), anyHost()),
      () => network.unblockAll(),
      () => upHost().process?.pause(rng.below(4000)),
      () => stage.pick(stage.running).process.pause(rng.below(7000)),
      () => stage.pick(stage.running).changeTag(),
      () => stage.add(),
      () => stage.running.length > 3 && stage.pick(stage.running).kill(rng.below(2) === 0),
      () => stage.running.length > 3 && stage.pick(stage.running).leave(),
      () => cluster.hosts.every(({ isUp }) => isUp) && upHost().kill(rng.below(2) === 0),
      () => cluster.hosts.every(({ isUp }) => isUp) && stage.restart(upHost()),
      () => cluster.hosts.find(({ isUp }) => !isUp)?.start(),
    ];
    for (let count = 0; count < 25; count++) {
      stage.pick(faults)();
      stage.talk(rng.below(2) === 0 ? rng.below(50) : rng.below(2500));
    }
    network.unblockAll();
    for (const host of cluster.hosts) if (!host.isUp) host.start();
  },
);

test.run();
