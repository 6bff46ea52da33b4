/**
 * A thrifty leader of three (docs/adr/0006), against a leader that sends every entry to all. The
 * properties: it saves a fifth of the messages, and neither a slow disk nor a failover costs more
 * than a tenth more time.
 */

import { mock } from 'node:test';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { CommitTimer } from '../../../src/core/replica/consensus/commit-timer.ts';
import { sample } from '../../soak.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { DiskHabits } from '../env/sim-disk.ts';
import type { SimHost } from '../env/sim-host.ts';
import { type SteadyWrites, withWrites } from './steady-writes.ts';

/** The results of `work` with a thrifty leader, and without. */
async function compared<T>(work: () => T): Promise<readonly [T, T]> {
  const thrifty = await inMacroTask(work);
  const isQuick = mock.getter(CommitTimer.prototype, 'isQuick', () => false);
  try {
    return [thrifty, await inMacroTask(work)];
  } finally {
    isQuick.mock.restore();
  }
}

const stalls = { tailEvery: 50, tailMillis: 50 };

// [what, whose disk changes, how, whether all servers get writes, the most messages as a ratio]
const rows: readonly [string, 'leader' | 'follower', Partial<DiskHabits>, boolean, number][] = [
  ['quick disks', 'leader', {}, false, 0.65],
  ['quick disks', 'leader', {}, true, 0.8],
  ['a leader whose disk stalls', 'leader', stalls, false, 1],
  ['a follower whose disk stalls', 'follower', stalls, true, 1],
  ['a follower with a slower disk', 'follower', { syncMillisMin: 1 }, true, 0.95],
];

for (const [what, whose, habits, isSpread, messagesMax] of rows) {
  test(`${what}, writes at ${isSpread ? 'all' : 'the leader'}: no write is slower`, async () => {
    const script = (writes: SteadyWrites) => {
      const { cluster, followers } = writes;
      if (isSpread) writes.targets = cluster.hosts;
      Object.assign(
        (whose === 'leader' ? cluster.leader : (followers[0] as SimHost)).habits,
        habits,
      );
      cluster.pass(300);
      return writes.measure(sample(2500, 10_000));
    };
    const [thrifty, plain] = await compared(() => withWrites(1, script));
    const figures = JSON.stringify({ thrifty, plain });
    assert.ok(thrifty.messages <= messagesMax * plain.messages, figures);
    assert.ok(thrifty.median <= 1.1 * plain.median && thrifty.p99 <= 1.1 * plain.p99, figures);
  });
}

test('a failover under load waits for no second candidate', async () => {
  const script = (writes: SteadyWrites): number => {
    writes.cluster.pass(200);
    return writes.failOver(false);
  };
  const seeds = Array.from({ length: sample(6, 40) }, (_, at) => at + 1);
  const millis = await inMacroTask(() => seeds.map((seed) => withWrites(seed, script)));
  // The first voter campaigns within two ticks. The turn of the second would come 50 ms later.
  assert.ok(Math.max(...millis) < 25, millis.join());
});

test('a follower that is passed over answers a linearizable read no later', async () => {
  const script = ({ cluster, followers }: SteadyWrites): number => {
    cluster.pass(200);
    let millis = 0;
    for (let count = 0; count < 100; count++) {
      cluster.pass(3);
      millis += cluster.read(followers[count % 2] as SimHost);
    }
    return millis;
  };
  const [thrifty, plain] = await compared(() => withWrites(1, script));
  assert.ok(thrifty <= 1.1 * plain, JSON.stringify({ thrifty, plain }));
});

test.run();
