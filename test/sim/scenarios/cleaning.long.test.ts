/**
 * Real servers whose logs fill with overwrites and a few records. They lose power while they clean,
 * and their disks fill up. The logs must become small, and every server must keep every record.
 */
// time limit: 300 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../src/core/base/rng.ts';
import { sample } from '../../soak.ts';
import { text } from '../../support/state/fixtures.ts';
import { watch } from '../checkers/hooks.ts';
import { checkRecords } from '../checkers/record-checker.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { SimHost } from '../env/sim-host.ts';
import { Writer } from '../workloads/writer.ts';
import { World } from '../world.ts';
import { calmSwarm } from './many-servers.ts';

const segmentBytesMax = 16_384;
const value = new Uint8Array(2000);
const put = { op: 'put', tag: null, key: text('big'), value, lease: 0, prevKv: false } as const;

function segmentsOf({ contents }: SimHost): readonly string[] {
  return contents.list('/data/log').filter((name) => name.endsWith('.wal'));
}

/** Calls `strike` soon after a server has begun a copy, a few times. @returns how often so far. */
function strikeCopies(world: World, rng: Rng, strike: (host: SimHost) => void): () => number {
  const { scheduler, hosts } = world;
  const seen = new Set<string>();
  let count = 0;
  const look = (): void => {
    const host = hosts[0] as SimHost;
    const newest = segmentsOf(host).at(-1) ?? '';
    if (newest.startsWith('9') && !seen.has(newest) && host.isUp) {
      seen.add(newest);
      count += 1;
      scheduler.at(scheduler.nowMillis + rng.below(10), null, () => strike(host));
    }
    if (count < 5) scheduler.at(scheduler.nowMillis + 1, null, look);
  };
  look();
  return () => count;
}

function simulate(
  seed: number,
  strike: (host: SimHost, later: (then: () => void) => void) => void,
) {
  const options = { seed, seconds: 0, servers: 3, without: new Set<never>(), traceLines: 0 };
  const calm = calmSwarm(3);
  const sizes = { segmentBytesMax, laggardBytesMax: 8192, snapshotEntries: 10 };
  const world = new World(options, { ...calm, ...sizes, disk: { ...calm.disk, names: 'weak' } });
  watch(world.checkers);
  try {
    world.populate();
    for (const client of world.clients) client.rest();
    const { hosts, scheduler } = world;
    const writer = new Writer(world);
    const isWhole = (): boolean =>
      hosts.every(({ tracked }) => tracked?.configuration.voters.length === 3);
    writer.until(isWhole, 'the cluster never comes to be whole');
    const later = (then: () => void): void => {
      scheduler.at(scheduler.nowMillis + 700, null, then);
    };
    const strikes = strikeCopies(world, new Rng(seed), (host) => strike(host, later));
    const any = hosts[2] as SimHost;
    for (let i = 0; i < 400; i++) {
      const records = [text(`record ${i}`)];
      writer.ask(any, i % 5 === 0 ? { op: 'append', tag: null, stream: 'few', records } : put);
      writer.pass(40);
    }
    assert.ok(strikes() >= 3, `${strikes()} copies were disturbed`);
    // The log itself begins where the compactor has left it. All before it is the archive.
    const isSmall = (host: SimHost): boolean => {
      const archive = host.server?.store?.rangesUpTo(0) ?? [];
      const oldestSegment = Number.parseInt(segmentsOf(host)[0] ?? '', 10);
      return host.isUp && archive.length <= 4 && oldestSegment > 20;
    };
    writer.until(() => hosts.every(isSmall), 'an archive stays large', 150_000);
    writer.pass(3000);
    checkRecords(world, (untilMillis) => world.runTo(untilMillis));
  } finally {
    watch(null);
  }
}

test('servers that lose power while they clean keep every record, in a few segments', async () => {
  for (let seed = 1; seed <= sample(1, 20); seed++) {
    await inMacroTask(() => {
      simulate(seed, (host, later) => {
        host.kill(true);
        later(() => {
          if (!host.isUp) host.start();
        });
      });
    });
  }
});

test('servers whose disks fill up while they clean keep every record', async () => {
  for (let seed = 1; seed <= sample(1, 20); seed++) {
    await inMacroTask(() => {
      simulate(seed, (host, later) => {
        host.diskFaults.add('full');
        host.habits.spaceBytes = 0;
        later(() => {
          host.habits.spaceBytes = Number.POSITIVE_INFINITY;
        });
      });
    });
  }
});

test.run();
