/**
 * Overlapping faults of the simulated network: ending one leaves the others unchanged.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../src/core/base/rng.ts';
import { breakNetwork } from '../faults/network-faults.ts';
import { Trace } from '../trace.ts';
import { Network } from './network.ts';
import { Scheduler } from './scheduler.ts';

const hosts = [1, 2, 3, 4, 5];

function newNetwork(): Network {
  const scheduler = new Scheduler();
  const rng = new Rng(1);
  const habits = { latencyMillisMin: 1, latencyMillisSpread: 0, tailEvery: 0, tailMillis: 1 };
  return new Network(habits, { scheduler, rng, gossipRng: rng, trace: new Trace(scheduler, 0) });
}

/** The blocked links, such as `12`. */
function blocked(network: Network): readonly string[] {
  const ways = hosts.flatMap((from) => hosts.map((to) => [from, to] as const));
  return ways.filter(([from, to]) => network.isBlocked(from, to)).map((way) => way.join(''));
}

test('a way that two block is free when both have freed it', () => {
  const network = newNetwork();
  network.block(1, 2);
  network.block(1, 2);
  network.unblock(1, 2);
  assert.equal(blocked(network), ['12']);
  network.unblock(1, 2);
  assert.equal(blocked(network), []);
  network.unblock(1, 2);
  network.block(1, 2);
  assert.equal(blocked(network), ['12']);
});

test('a fault that is mended frees what it blocked, and no other cut', () => {
  for (const kind of ['partition', 'oneway', 'bridge', 'leadercut'] as const) {
    for (let seed = 1; seed <= 20; seed++) {
      const network = newNetwork();
      // Figure 8 limits the leader's entry to a minority.
      for (const to of [3, 4, 5]) network.block(1, to);
      const before = blocked(network);
      const mend = breakNetwork(kind, { network, rng: new Rng(seed), numbers: hosts, leader: 1 });
      const during = blocked(network);
      assert.ok(before.every((way) => during.includes(way)));
      mend?.();
      assert.equal(blocked(network), before, `${kind}, seed ${seed}`);
    }
  }
});

test('when all is mended no block is left over', () => {
  const network = newNetwork();
  network.block(1, 2);
  network.block(1, 2);
  network.block(3, 4);
  network.unblockAll();
  assert.equal(blocked(network), []);
  network.block(1, 2);
  network.unblock(1, 2);
  assert.equal(blocked(network), []);
});

test.run();
