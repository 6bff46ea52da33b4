/**
 * Costly reads pause for the event loop.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Clock } from '../../../../src/core/base/clock.ts';
import { Pacer } from '../../../../src/core/base/pacer.ts';
import { ClientMemory } from '../../../../src/service/api/admission/client-memory.ts';

for (const isChained of [false, true]) {
  const how = isChained ? 'begin each other' : 'arrive together';
  test(`reads that ${how} run in order, and pause after 10 ms`, () => {
    let nowMillis = 0;
    const later: (() => void)[] = [];
    const clock = { monotonicMillis: () => nowMillis, afterTurn: later.push.bind(later) };
    const pacer = new Pacer(clock as unknown as Clock);
    const turns: number[][] = [[]];
    const read = (n: number): unknown =>
      pacer.run(() => {
        nowMillis += 4;
        turns.at(-1)?.push(n);
        if (isChained && n < 7) read(n + 1);
      });
    for (let n = 1; n <= (isChained ? 1 : 7); n++) read(n);
    for (let turn = 0; turn < 2; turn++) {
      turns.push([]);
      for (const then of later.splice(0)) then();
    }
    assert.equal(turns, [[1, 2, 3], [4, 5, 6], [7]]);
  });
}

test('while the replica has a backlog to apply, one call begins in each turn', () => {
  const later: (() => void)[] = [];
  const clock = { monotonicMillis: () => 0, afterTurn: later.push.bind(later) };
  const [memory, turns] = [new ClientMemory(clock as unknown as Clock), [[] as number[]]];
  memory.replica = {
    get isApplying() {
      return turns.length <= 2;
    },
  };
  const account = memory.open(() => assert.unreachable());
  for (let n = 1; n <= 5; n++) account.pace(() => turns.at(-1)?.push(n));
  for (const turn of later) {
    turns.push([]);
    turn();
  }
  assert.equal(turns, [[1], [2], [3, 4, 5]]);
});

test.run();
