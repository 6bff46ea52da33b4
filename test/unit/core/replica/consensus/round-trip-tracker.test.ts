/**
 * How well a server reaches the voters, which tells how fast it would commit as a leader.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Configuration } from '../../../../../src/core/raft/types.ts';
import {
  RoundTripTracker,
  type RoundTripTrackerDeps,
} from '../../../../../src/core/replica/consensus/round-trip-tracker.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { configurationOf } from '../../../../support/state/fixtures.ts';

/** The round trips from p1, milliseconds. It has no link to other peers. */
type Times = Readonly<Record<string, number>>;

const five = configurationOf([1, 2, 3, 4, 5], [6]);
const joint = { ...configurationOf([1, 2, 3, 4]), voters: [2, 3, 4], votersOutgoing: [1, 2, 3] };

const rows: readonly (readonly [string, Configuration, Times, number | null, number[]])[] = [
  ['a single voter is its own majority', configurationOf([1], [2]), { p2: 9 }, 0, []],
  ['one of two needs the other', configurationOf([1, 2]), { p2: 9 }, 9, []],
  ['the nearest majority counts', five, { p2: 100, p3: 9, p4: 30, p5: 200, p6: 1 }, 30, []],
  ['a voter without a link is not near', five, { p2: 100, p5: 200 }, 200, [3, 4, 6]],
  ['there is no time without a majority', five, { p2: 100, p6: 1 }, null, [3, 4, 5]],
  ['outgoing voters count', joint, { p2: 5, p3: 7 }, 7, [4]],
  ['a learner reports nothing', configurationOf([2, 3, 4], [1]), { p2: 5, p3: 7 }, null, []],
];

for (const [what, configuration, times, majorityMillis, unlinked] of rows) {
  test(`links to the voters: ${what}`, () => {
    const transport = {
      self: 'p1',
      isLinked: (peer: string) => peer in times,
      isStalling: (_peer: string) => false,
      roundTripMillis: (peer: string) => times[peer] ?? 0,
    };
    const tracker = new RoundTripTracker(10, { transport } as RoundTripTrackerDeps);
    tracker.configured(configuration);
    const unlinkedVoters = unlinked.filter((id) => !configuration.learners.includes(id)).length;
    assert.equal(tracker.links(), { majorityMillis, unlinkedVoters, unlinked, stalled: [] });
  });
}

test('a link that stalls counts as missing, and a learner reports it too', () => {
  const isStalling = (peer: string) => peer === 'p3';
  const transport = { self: 'p1', isLinked: () => true, isStalling, roundTripMillis: () => 0 };
  const tracker = new RoundTripTracker(10, { transport } as never);
  const reports = [five, configurationOf([2, 3, 4], [1])].map((configuration) => {
    tracker.configured(configuration);
    const { unlinkedVoters, unlinked, stalled } = tracker.links();
    return [unlinkedVoters, unlinked, stalled];
  });
  assert.equal(reports, [
    [1, [3], [3]],
    [0, [], [3]],
  ]);
});

for (const [what, configuration, measured, waits] of [
  ['five near voters', five, [[0, 1]], true],
  ['three near voters', configurationOf([1, 2, 3]), [[0, 1]], false],
  ['five distant voters', five, [[0, 5]], false],
  [
    'five near voters that have become busy',
    five,
    [
      [0, 1],
      [60_000, 20],
    ],
    true,
  ],
  [
    'five voters that were near long ago',
    five,
    [
      [0, 1],
      [130_000, 20],
    ],
    false,
  ],
] as const) {
  test(`${waits ? 'the' : 'no'} proposals wait for a commit with ${what}`, () => {
    const [clock, driver] = [
      new FakeClock(),
      { input: () => {}, isNear: false, holdsProposals: false },
    ];
    // The servers are so busy that the usual round trip is long, however near they are.
    const transport = {
      self: 'p1',
      isLinked: () => true,
      isStalling: () => false,
      roundTripMillis: () => 20,
      leastRoundTripMillis: () => 0,
    };
    const tracker = new RoundTripTracker(10, { transport, clock, driver });
    tracker.configured(configuration);
    for (const [afterMillis, millis] of measured) {
      clock.pass(afterMillis);
      transport.leastRoundTripMillis = () => millis;
      tracker.ticked();
    }
    assert.is(driver.holdsProposals, waits);
  });
}

test.run();
