/**
 * The time limits of elections, over all distances.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../src/core/base/rng.ts';
import { raftOptionsDefault } from '../../../../src/core/raft/options.ts';
import { Timeouts } from '../../../../src/core/raft/timeouts.ts';

const options = { ...raftOptionsDefault, electionTicksMin: 30, electionTicksMax: 60 };

function at(roundTripTicks: number): Timeouts {
  const timeouts = new Timeouts(options);
  timeouts.roundTripTicks = roundTripTicks;
  return timeouts;
}

function draws(timeouts: Timeouts, failedElections = 0): readonly number[] {
  const rng = new Rng(1);
  return Array.from({ length: 500 }, () => timeouts.drawCampaignTicks(rng, failedElections));
}

test('in one building they are as configured', () => {
  const near = at(0);
  assert.is(near.leaderStickinessTicks, 30);
  assert.is(near.resignTicks, 60);
  assert.is(Math.min(...draws(near)), 33);
  assert.is(Math.max(...draws(near)), 60);
});

test('nobody stands while a voter is loyal that measures twice the round trip', () => {
  for (const ticks of [0, 1, 5, 22, 50, 100]) {
    const first = Math.min(...draws(at(ticks)));
    assert.ok(at(2 * ticks).leaderStickinessTicks < first, `${ticks} ticks away`);
  }
});

test('a leader waits for an answer to more than one heartbeat', () => {
  for (const ticks of [1, 22, 100]) assert.ok(at(ticks).resignTicks >= 60 + 2 * ticks);
});

test('a link that hardly works does not put elections off for ever', () => {
  assert.is(at(100_000).resignTicks, 300);
});

test('the wait doubles from the second failed election on, three times at most', () => {
  for (const [failedElections, factor] of [1, 1, 2, 4, 8, 8].entries()) {
    const isInRange = (ticks: number) => ticks >= 33 * factor && ticks <= 60 * factor;
    assert.ok(draws(at(0), failedElections).every(isInRange), `after ${failedElections}`);
  }
});

test.run();
