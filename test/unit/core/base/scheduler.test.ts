/**
 * One budget for a turn of the event loop, which no priority and no lane can take from the others.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Clock } from '../../../../src/core/base/clock.ts';
import { silentLog } from '../../../../src/core/base/log.ts';
import { Lane, type Priority, turnMillis } from '../../../../src/core/base/scheduler.ts';
import { ClusterClock } from '../../../../src/core/cluster/gossip/cluster-clock.ts';
import { guardedClock } from '../../../../src/core/replica/checkpoints/guarded-store.ts';

const stepMillis = 0.125;

/** An event loop whose time passes only by work. */
class Loop {
  nowMillis = 0;
  readonly due: (() => void)[] = [];
  readonly clock = {
    monotonicMillis: () => this.nowMillis,
    wallMillis: () => 0,
    afterTurn: (then: () => void) => void this.due.push(then),
  } as Clock;
  /** How long each worker has worked in this turn, milliseconds. */
  #worked: number[] = [];

  /** Adds a worker that always has more to do, from the next turn on. */
  addWorker(priority: Priority, clock = this.clock): void {
    const [lane, at] = [new Lane(clock, priority), this.#worked.push(0) - 1];
    const work = (): void => {
      lane.begin();
      do {
        this.nowMillis += stepMillis;
        this.#worked[at] = (this.#worked[at] as number) + stepMillis;
      } while (!lane.mustPause());
      clock.afterTurn(work);
    };
    clock.afterTurn(work);
  }

  /** @returns how long each worker has worked in the turn */
  turn(): readonly number[] {
    this.#worked = this.#worked.map(() => 0);
    for (const then of this.due.splice(0)) then();
    return this.#worked;
  }
}

test('however many lanes are busy, a turn has one budget, and each lane gets a step', () => {
  const loop = new Loop();
  for (let count = 1; count <= 30; count++) {
    loop.addWorker((['background', 'clients', 'apply'] as const)[count % 3] as Priority);
    const worked = loop.turn();
    assert.ok(worked.reduce((sum, one) => sum + one) <= turnMillis + count * stepMillis);
    assert.ok(Math.min(...worked) >= stepMillis);
  }
});

test('each priority keeps its share, whichever comes first', () => {
  const loop = new Loop();
  for (const priority of ['background', 'clients', 'apply'] as const) loop.addWorker(priority);
  assert.equal(loop.turn(), [2, 10, 8]);
  assert.equal(loop.turn(), [2, 10, 8]);
});

test('a lane that found its share used gets an equal part from the next turn on', () => {
  const loop = new Loop();
  for (let count = 0; count < 4; count++) loop.addWorker('clients');
  assert.equal(loop.turn(), [10, stepMillis, stepMillis, stepMillis]);
  for (let turn = 0; turn < 3; turn++) assert.equal(loop.turn(), [2.5, 2.5, 2.5, 2.5]);
});

test('clocks that wrap the same clock share its budget', () => {
  const loop = new Loop();
  loop.addWorker('clients', guardedClock(loop.clock, silentLog));
  loop.addWorker('clients', new ClusterClock('a', loop.clock, silentLog));
  assert.equal(loop.turn(), [10, stepMillis]);
});

test('the time of a lane that another lane calls counts once', () => {
  const loop = new Loop();
  const [outer, inner] = [new Lane(loop.clock, 'clients'), new Lane(loop.clock, 'clients')];
  outer.begin();
  inner.begin();
  loop.nowMillis += 6;
  assert.equal([inner.mustPause(), outer.mustPause()], [false, false]);
});

test('work of one step in a turn uses up the share too', () => {
  const loop = new Loop();
  new Lane(loop.clock, 'background').later(() => (loop.nowMillis += 1.5));
  loop.addWorker('background');
  assert.equal(loop.turn(), [0.5]);
});

test('a lone short request costs no further turn of the event loop', () => {
  const loop = new Loop();
  const lane = new Lane(loop.clock, 'clients');
  lane.begin();
  loop.nowMillis += stepMillis;
  assert.equal([lane.mustPause(), loop.due.length], [false, 0]);
});

test.run();
