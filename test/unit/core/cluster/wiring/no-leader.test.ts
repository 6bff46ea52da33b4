/**
 * What is said while a cluster has no leader: one reason and who has to come back; and in the log
 * once, not with every election.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Configuration } from '../../../../../src/core/raft/types.ts';
import { LeaderTracker, whyNoLeader } from '../../../../../src/core/replica/leader-tracker.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { configurationOf } from '../../../../support/state/fixtures.ts';
import { CollectedLog } from '../../../../support/transport/transport-world.ts';

/** Why member 1 knows no leader. */
function why(configuration: Configuration, ...reachable: readonly number[]) {
  return whyNoLeader(configuration, ({ id }) => id === 1 || reachable.includes(id));
}

const three = configurationOf([1, 2, 3]);
const five = configurationOf([1, 2, 3, 4, 5]);
const joint: Configuration = { ...five, voters: [1, 4, 5], votersOutgoing: [1, 2, 3] };

const reasons: readonly (readonly [Configuration, readonly number[], string])[] = [
  [three, [], '1 of 3 voters reachable: no writes until n2 or n3 answers'],
  [configurationOf([1, 2]), [], '1 of 2 voters reachable: no writes until n2 answers'],
  [five, [2], '2 of 5 voters reachable: no writes until n3 or n4 or n5 answers'],
  [five, [], '1 of 5 voters reachable: no writes until 2 of n2, n3, n4, n5 answer'],
  [configurationOf([2, 3], [1]), [], '0 of 2 voters reachable: no writes until n2 and n3 answer'],
  [joint, [4, 5], '3 of 5 voters reachable: no writes until enough of n2, n3 answer'],
  [three, [2], 'no leader: an election is in progress, 2 of 3 voters reachable'],
];

for (const [configuration, reachable, message] of reasons) {
  test(message, () => {
    const said = why(configuration, ...reachable);
    assert.is(said.message, message);
    assert.is(said.hasMajority, message.startsWith('no leader: an election'));
  });
}

/** A server that looks once a tick, as a member has it do. */
class Stage {
  readonly clock = new FakeClock();
  readonly log = new CollectedLog();
  reachable: readonly number[] = [];
  readonly leaders = new LeaderTracker({
    clock: this.clock,
    log: this.log,
  });

  /** Lets time pass, with an election each half second. */
  pass(millis: number): void {
    for (let passed = 0; passed < millis; passed += 100) {
      this.clock.pass(100);
      this.leaders.ticked(() => why(three, ...this.reachable));
      if (passed % 500 === 0) this.leaders.campaigned();
    }
  }

  get lines(): readonly string[] {
    return this.log.lines.splice(0).map(({ level, event }) => `${level} ${event}`);
  }
}

test('who led last is remembered, and since when nobody does', () => {
  const { clock, leaders } = new Stage();
  clock.pass(100);
  assert.equal(leaders.leaderless(), { millis: 100, lastLeader: null });
  leaders.changed('s2');
  assert.is(leaders.leaderless(), null);
  clock.pass(50);
  leaders.changed(null);
  clock.pass(30);
  leaders.changed(null);
  assert.equal(leaders.leaderless(), { millis: 30, lastLeader: 's2' });
});

test('a lost majority is in the log once, then in summaries, then its end', () => {
  const stage = new Stage();
  stage.leaders.changed('s2');
  stage.pass(5000);
  stage.leaders.changed(null);
  stage.pass(50_000);
  assert.equal(stage.lines, ['warn 1 of 3 voters reachable: no writes until n2 or n3 answers']);
  stage.pass(550_000);
  const summaries = stage.log.lines.map(({ fields }) => Number(fields['elections']));
  assert.is(summaries.length, 3, 'after 1, 3 and 7 minutes');
  assert.ok(summaries[0] && summaries[0] > 100, 'with the elections until then');
  assert.ok(stage.lines.every((line) => line === 'warn still no leader'));
  stage.leaders.changed('s3');
  assert.equal(stage.lines, ['info there is a leader again']);
});

test('an election that ends is no outage; another reason is told, but not each flicker', () => {
  const stage = new Stage();
  stage.reachable = [2];
  stage.pass(9000);
  assert.equal(stage.lines, []);
  stage.pass(2000);
  assert.equal(stage.lines, [
    'warn no leader: an election is in progress, 2 of 3 voters reachable',
  ]);
  for (let times = 0; times < 10; times++) {
    stage.reachable = times % 2 === 0 ? [] : [2];
    stage.pass(600);
  }
  assert.equal(stage.lines, []);
  stage.reachable = [];
  stage.pass(11_000);
  assert.equal(stage.lines, ['warn 1 of 3 voters reachable: no writes until n2 or n3 answers']);
});

test.run();
