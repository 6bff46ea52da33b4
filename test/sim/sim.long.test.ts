/**
 * The simulator itself: the same seed gives exactly the same world in any process, and each kind of
 * fault is drawn independently. worlds.long.test.ts runs more worlds.
 */

// time limit: 300 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { runBatch } from './batch.ts';
import { drawsOf } from './env/random-streams.ts';
import { inMacroTask } from './env/scheduler.ts';
import {
  bootstrapClass,
  departureClasses,
  directedClasses,
  drawSwarm,
  etcdClass,
  type FaultClass,
  isDirected,
  jobsClass,
  linkClasses,
  type Swarm,
  streamsClass,
  zonesClass,
} from './swarm.ts';
import { type RunOptions, type RunResult, runSeed } from './world.ts';

/** A seed whose world has a queue. */
const queueSeed = 3;

/** A seed whose world has clients of etcd. */
const etcdSeed = 8;

function options(seed: number, given: Partial<RunOptions> = {}): RunOptions {
  return { seed, seconds: 20, servers: null, without: new Set(), traceLines: 0, ...given };
}

function draw(seed: number, without: readonly FaultClass[]): Swarm {
  return drawSwarm(drawsOf(seed), { servers: null, without: new Set(without) });
}

test('a seed gives the same world twice, and in another process', async () => {
  for (const seed of [queueSeed, etcdSeed]) {
    const once = await inMacroTask(() => runSeed(options(seed, { traceLines: 50 })));
    const again = await inMacroTask(() => runSeed(options(seed)));
    assert.is(once.failure, null);
    assert.is(again.hash, once.hash);
    assert.is(again.steps, once.steps);
    const elsewhere: RunResult[] = [];
    const alone = { seconds: 20, servers: null, without: [], seeds: [seed] };
    await runBatch([alone], 1, (result) => elsewhere.push(result) > 0);
    assert.is(elsewhere[0]?.hash, once.hash);
  }
});

test('directed kinds are drawn beside the others, and may be turned off as they may', () => {
  let withDirected = 0;
  for (let seed = 1; seed <= 60; seed++) {
    const all = draw(seed, []);
    const blind = draw(seed, directedClasses);
    const rest = [...all.faults].filter((kind) => !isDirected(kind));
    assert.equal([...blind.faults], rest);
    assert.equal({ ...all, faults: null }, { ...blind, faults: null });
    if (all.faults.size > rest.length) withDirected += 1;
  }
  assert.ok(withDirected > 25 && withDirected < 55, `${withDirected} of 60 worlds`);
});

test('every fourth world is created together, by servers too few for two clusters', () => {
  let together = 0;
  for (let seed = 1; seed <= 400; seed++) {
    const all = draw(seed, []);
    const alone = draw(seed, [bootstrapClass]);
    const { expect, servers } = all;
    assert.is(all.faults.has(bootstrapClass), expect !== null);
    assert.is(alone.expect, null);
    assert.equal({ ...alone, servers, expect, faults: all.faults }, all);
    if (expect === null) continue;
    together += 1;
    assert.ok(servers >= expect && servers < 2 * expect, `${servers} servers, EXPECT=${expect}`);
  }
  assert.ok(together > 70 && together < 130, `${together} of 400 worlds`);
});

test('two of three worlds have streams with rules, drawn beside everything else', () => {
  let ruled = 0;
  for (let seed = 1; seed <= 200; seed++) {
    const all = draw(seed, []);
    const plain = draw(seed, [streamsClass]);
    assert.is(plain.workload.ruledStreams, 0);
    const { ruledStreams } = all.workload;
    assert.is(all.faults.has(streamsClass), ruledStreams > 0);
    assert.equal({ ...plain, faults: all.faults, workload: all.workload }, all);
    assert.equal({ ...plain.workload, ruledStreams }, all.workload);
    if (ruledStreams > 0) ruled += 1;
  }
  assert.ok(ruled > 110 && ruled < 160, `${ruled} of 200 worlds`);
});

test('faults of links and departures are drawn beside everything else, each by itself', () => {
  for (const kind of [...linkClasses, ...departureClasses]) {
    let count = 0;
    for (let seed = 1; seed <= 200; seed++) {
      const all = draw(seed, []);
      const rest = draw(seed, [kind]);
      assert.equal({ ...rest, faults: null }, { ...all, faults: null });
      assert.equal(
        [...rest.faults],
        [...all.faults].filter((each) => each !== kind),
      );
      if (all.faults.has(kind)) count += 1;
    }
    assert.ok(count > 40 && count < 95, `${kind} in ${count} of 200 worlds`);
  }
});

test('a quarter of the worlds have a queue, drawn beside everything else', () => {
  let count = 0;
  for (let seed = 1; seed <= 200; seed++) {
    const all = draw(seed, []);
    assert.equal({ ...draw(seed, [jobsClass]), faults: null }, { ...all, faults: null });
    if (all.faults.has(jobsClass)) count += 1;
  }
  assert.ok(count > 30 && count < 70, `${count} of 200 worlds`);
  assert.ok(draw(queueSeed, []).faults.has(jobsClass));
});

test('a quarter of the worlds have clients of etcd, drawn beside everything else', () => {
  let count = 0;
  for (let seed = 1; seed <= 200; seed++) {
    const all = draw(seed, []);
    assert.equal({ ...draw(seed, [etcdClass]), faults: null }, { ...all, faults: null });
    if (all.faults.has(etcdClass)) count += 1;
  }
  assert.ok(count > 30 && count < 70, `${count} of 200 worlds`);
  assert.ok(draw(etcdSeed, []).faults.has(etcdClass));
});

test('a third of the worlds have zones, which change only their size and policy', () => {
  let count = 0;
  for (let seed = 1; seed <= 200; seed++) {
    const { zones, ...all } = draw(seed, []);
    const { servers, policy, faults } = all;
    assert.equal({ ...draw(seed, [zonesClass]), servers, policy, faults }, all);
    assert.is(faults.has(zonesClass), zones !== undefined);
    if (zones !== undefined) count += 1;
  }
  assert.ok(count > 45 && count < 90, `${count} of 200 worlds`);
});

test('a world without directed kinds is not touched by the director', async () => {
  const has = async (text: string, seed: number, kinds: readonly FaultClass[]) => {
    const run = options(seed, { without: new Set(kinds), traceLines: 5000 });
    return (await inMacroTask(() => runSeed(run))).trace.some((line) => line.includes(text));
  };
  // The script waits for a moment that not every world has. Which ones do changes with the code.
  const others = directedClasses.filter((kind) => kind !== 'figure8');
  let seed = 2;
  while (!(await has('director: figure 8', seed, others)))
    assert.ok(++seed < 20, 'the director never plays figure 8');
  assert.not(await has('director', seed, directedClasses));
});

test('neighbouring seeds give different worlds', async () => {
  const hashes = new Set<string>();
  const brief = { seconds: 5, without: new Set<FaultClass>([zonesClass]) };
  for (const seed of [11, 12, 13]) {
    hashes.add((await inMacroTask(() => runSeed(options(seed, brief)))).hash);
  }
  assert.is(hashes.size, 3);
});

test.run();
