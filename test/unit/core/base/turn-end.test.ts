/**
 * The end of a turn: the order of its steps, and what is left for the next turn.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { FakeClock } from '../../../support/fake-clock.ts';

test('a step that a step adds runs in the same turn, and an urgent one runs next', () => {
  const [clock, ran] = [new FakeClock(), [] as string[]];
  clock.atTurnEnd(() => {
    clock.atTurnEnd(() => ran.push('reply'));
    clock.atTurnEnd(() => ran.push('append'), true);
    ran.push('core');
  });
  clock.atTurnEnd(() => ran.push('earlier reply'));
  clock.atTurnEnd(() => ran.push('acknowledgement'), true);
  assert.equal(ran, []);
  clock.endTurn();
  assert.equal(ran, ['acknowledgement', 'core', 'append', 'earlier reply', 'reply']);
  assert.is(clock.endTurn(), 0);
});

for (const [isUrgent, perTurn] of [
  [false, 8],
  [true, 1],
] as const) {
  test(`an endless chain of steps lets the turn end; urgent: ${isUrgent}`, () => {
    const clock = new FakeClock();
    let count = 0;
    const step = (): void => {
      count += 1;
      clock.atTurnEnd(step, isUrgent);
    };
    clock.atTurnEnd(step, isUrgent);
    clock.endTurn();
    clock.endTurn();
    assert.is(count, 2 * perTurn);
  });
}

test('the steps behind one that throws run in the next turn', () => {
  const [clock, ran] = [new FakeClock(), [] as string[]];
  clock.atTurnEnd(() => JSON.parse('broken'));
  clock.atTurnEnd(() => ran.push('behind'));
  assert.throws(() => clock.endTurn(), /broken/);
  clock.endTurn();
  assert.equal(ran, ['behind']);
});

test.run();
