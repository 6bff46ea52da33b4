/**
 * Guards the hot path against becoming dear by accident: what an append costs three servers is held
 * against what it costs the bare skeleton (test/bench/skeleton), in one run, on one machine. CPU
 * time is compared and not throughput, since a busy machine hardly changes it. The bound catches a
 * mistake of a power of its own, such as a stream for each request or a write for each entry, and
 * no change of some per cent.
 */

// runs alone: it needs all of the machine

// time limit: 300 s

import * as assert from 'uvu/assert';
import { LoadProcess } from '../../../bench/load-process.ts';
import type { Contender } from '../../../bench/peers/cluster.ts';
import { measurePoint, medianOf, type Point, type Sample } from '../../../bench/points.ts';
import { quorate } from '../../../bench/quorate-cluster.ts';
import { skeleton } from '../../../bench/skeleton/cluster.ts';
import { linux, testWith } from '../../../requirements.ts';

// The CPU time comes from /proc.
const test = testWith(linux);

/**
 * An append may cost so many times what the skeleton takes for it. It cost 6 to 7 times as much on
 * two cores, also beside a busy process, and 4.5 to 9.3 in single rounds (2026-12-30).
 */
const ratioMax = 10;

/**
 * Appends before the measurement. Until then the servers compile their code, and an append costs up
 * to three times as much. This is a count and not a time, because a slow machine needs longer.
 */
const warmUpAppends = 60_000;

const rounds = 7;
const seconds = 0.7;

const load: Point = {
  operation: 'append',
  outstanding: 64,
  batchRecords: 1,
  groupRecordsMax: 1,
};

test(`an append costs at most ${ratioMax} times what the skeleton takes for it`, async () => {
  const sides: (() => Promise<Sample>)[] = [];
  const ends: (() => Promise<void>)[] = [];
  try {
    for (const contender of [quorate, skeleton]) sides.push(await begin(contender, ends));
    const costs = sides.map((): number[] => []);
    // In turn, so that whatever else the machine does falls on both.
    for (let round = 0; round < rounds; round++) {
      for (const [at, side] of sides.entries()) {
        const { serverMicros } = await side();
        if (serverMicros !== null) costs[at]?.push(serverMicros);
      }
    }
    const [own, bare] = costs.map(medianOf) as [number, number];
    const ratio = own / bare;
    const costsEach = `${own.toFixed(1)} µs an append, the skeleton ${bare.toFixed(1)} µs`;
    const seen = `${costsEach}: ${ratio.toFixed(1)} times`;
    console.log(`  ${seen}`);
    assert.ok(ratio <= ratioMax, seen);
  } finally {
    for (const end of ends) await end();
  }
});

/** Starts three servers and a load for them, and warms them up. @returns what measures once. */
async function begin(
  contender: Contender,
  ends: (() => Promise<void>)[],
): Promise<() => Promise<Sample>> {
  const cluster = await contender.cluster(3);
  ends.push(() => cluster.stop());
  const process = new LoadProcess();
  ends.push(() => process.finish());
  await cluster.start();
  await cluster.level();
  const leader = await cluster.leader();
  const others = cluster.servers.filter((server) => server !== leader);
  const targets = [leader, ...others].map(({ address }) => address);
  const pids = cluster.servers.map(({ pid }) => pid);
  const { system } = contender;
  const measuring = { system, targets, pids, load: process, seconds };
  for (let appends = 0; appends < warmUpAppends;) {
    appends += (await measurePoint(load, { ...measuring, warmMillis: 0 })).operations;
  }
  return () => measurePoint(load, { ...measuring, warmMillis: 300 });
}

test.run();
