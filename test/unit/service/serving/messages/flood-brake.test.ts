/**
 * How the pauses of a flood follow each other. streams.test.ts has a single pause in an outbox.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { FloodBrake } from '../../../../../src/service/serving/messages/flood-brake.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

class Flood {
  readonly clock = new FakeClock();
  readonly #brake = new FloodBrake(this.clock, () => {});

  /** Sends during two turns that take this long together. @returns the pause that follows */
  pauseAfter(turnsMillis: number): number {
    this.#brake.sent();
    this.clock.block(turnsMillis);
    this.clock.endTurn();
    this.clock.endTurn();
    let millis = 0;
    for (; this.#brake.isPausing; millis++) this.clock.pass(1);
    return millis;
  }
}

test('pauses double while the turns stay slow, up to two seconds', () => {
  const flood = new Flood();
  const pauses = [150, 150, 150, 150].map((millis) => flood.pauseAfter(millis));
  assert.equal(pauses, [450, 900, 1800, 2000]);
});

test('pauses shrink gradually after quick turns, and then end', () => {
  const flood = new Flood();
  assert.is(flood.pauseAfter(128), 384);
  const pauses = Array.from({ length: 10 }, () => flood.pauseAfter(10));
  assert.equal(pauses, [288, 216, 162, 122, 92, 69, 52, 39, 0, 0]);
});

test('a later flood does not inherit the pauses of an earlier one', () => {
  const flood = new Flood();
  assert.is(flood.pauseAfter(1000), 2000);
  flood.clock.pass(2001);
  assert.is(flood.pauseAfter(10), 0);
});

test.run();
