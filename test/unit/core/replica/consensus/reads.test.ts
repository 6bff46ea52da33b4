/**
 * Read barriers: opened for an index that was confirmed after they were asked for, and once it is
 * applied. The core is a puppet that remembers what it was asked.
 */

// own process: it measures the memory

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import { mebibyte } from '../../../../../src/core/base/text/units.ts';
import { type Driver, Refs } from '../../../../../src/core/replica/consensus/driver.ts';
import { Reads } from '../../../../../src/core/replica/consensus/reads.ts';
import { heapBytes } from '../../../../support/api/live-memory.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

/** The barriers of a server that has applied up to index 10. */
class Stage {
  readonly clock = new FakeClock();
  readonly asked: number[] = [];
  readonly opened: string[] = [];
  readonly reads: Reads;
  reach = Number.POSITIVE_INFINITY;

  constructor() {
    const driver = { input: ({ ref }: { ref: number }) => void this.asked.push(ref) };
    this.reads = new Reads(10, {
      driver: driver as unknown as Driver,
      clock: this.clock,
      refs: new Refs(new Rng(1)),
      reach: () => this.reach,
      noLeader: () => ({ code: 'NO_LEADER', message: 'a majority is missing' }),
      otherLeader: () => ({ name: 's1', addresses: ['a:1'] }),
    });
  }

  /** Asks for a barrier; without the end of the turn. */
  barrier(name: string): void {
    this.reads.barrier((error) => {
      this.opened.push(error === null ? name : `${name} ${error.code}`);
    });
  }
}

test('barriers of one turn share one question', () => {
  const stage = new Stage();
  stage.barrier('a');
  stage.barrier('b');
  stage.clock.settle();
  assert.is(stage.asked.length, 1);
  stage.reads.answered(stage.asked[0]!, 10);
  assert.equal(stage.opened, ['a', 'b']);
});

test('trap 32: a barrier opens when its index is applied, not when it is known', () => {
  const stage = new Stage();
  stage.barrier('a');
  stage.clock.settle();
  stage.reads.answered(stage.asked[0]!, 12);
  assert.equal(stage.opened, []);
  stage.reads.applied(11);
  assert.equal(stage.opened, []);
  stage.reads.applied(12);
  assert.equal(stage.opened, ['a']);
});

test('a read that the own log cannot come up to is rejected at once: another server has it', () => {
  const stage = new Stage();
  stage.reach = 12;
  for (const [name, index] of [
    ['a', 12],
    ['b', 13],
    ['c', 10],
  ] as const) {
    stage.barrier(name);
    stage.clock.settle();
    stage.reads.answered(stage.asked.at(-1) as number, index);
  }
  assert.equal(stage.opened, ['b BEHIND', 'c']);
  stage.reads.applied(12);
  assert.equal(stage.opened.at(-1), 'a');
});

test('a server that stays behind names the leader, but not to stale reads', () => {
  const { reads, clock, asked } = new Stage();
  const errors: unknown[] = [];
  reads.whenApplied(12, (error) => errors.push([error?.code, error?.leader?.name]));
  reads.barrier((error) => errors.push([error?.code, error?.leader?.name]));
  clock.settle();
  reads.answered(asked[0]!, 12);
  clock.pass(3000);
  reads.ticked();
  assert.equal(errors, [
    ['BEHIND', undefined],
    ['BEHIND', 's1'],
  ]);
});

test('trap 33: a second answer to one question opens nothing', () => {
  const stage = new Stage();
  stage.barrier('a');
  stage.clock.settle();
  stage.barrier('b');
  stage.clock.settle();
  assert.is(stage.asked.length, 2);
  stage.reads.answered(stage.asked[0]!, 10);
  stage.reads.answered(stage.asked[0]!, 10);
  assert.equal(stage.opened, ['a']);
  stage.reads.answered(stage.asked[1]!, 12);
  stage.reads.answered(stage.asked[1]!, 10);
  assert.equal(stage.opened, ['a']);
});

test('trap 33: a slow answer opens the barriers before its question, and no others', () => {
  const stage = new Stage();
  stage.barrier('a');
  stage.clock.settle();
  stage.clock.pass(2900);
  stage.barrier('b');
  stage.reads.ticked();
  stage.clock.settle();
  const [first, second] = stage.asked;
  assert.is.not(first, second);
  stage.reads.answered(first!, 10);
  assert.equal(stage.opened, ['a']);
  stage.reads.answered(second!, 10);
  assert.equal(stage.opened, ['a', 'b']);
});

test('a read that the core took back is asked again until its time has ended', () => {
  const stage = new Stage();
  stage.barrier('a');
  stage.clock.settle();
  const ref = stage.asked[0]!;
  const rejected = { type: 'rejected', ref, code: 'NO_LEADER', message: '', leader: 0 } as const;
  assert.is(stage.reads.rejected(rejected), true);
  stage.reads.ticked();
  stage.clock.settle();
  assert.is(stage.asked.length, 2);
  stage.clock.pass(5001);
  stage.reads.ticked();
  assert.equal(stage.opened, ['a NO_LEADER']);
});

test('at the end everything that waits hears so', () => {
  const stage = new Stage();
  stage.barrier('a');
  stage.clock.settle();
  stage.barrier('b');
  stage.clock.settle();
  const ref = stage.asked[1]!;
  stage.reads.rejected({ type: 'rejected', ref, code: 'NO_LEADER', message: '', leader: 0 });
  stage.barrier('c');
  stage.reads.stop({ code: 'STOPPING', message: 'the server is stopping' });
  assert.equal(stage.opened.sort(), ['a STOPPING', 'b STOPPING', 'c STOPPING']);
});

test('a read of a bounded age asks only when the last answer is older', () => {
  const stage = new Stage();
  const within = (millis: number, name: string): void => {
    stage.reads.within(millis, (error) => {
      stage.opened.push(error === null ? name : `${name} ${error.code}`);
    });
  };
  within(1000, 'a');
  stage.clock.settle();
  assert.is(stage.asked.length, 1, 'nothing is known at first');
  stage.clock.pass(400);
  stage.reads.answered(stage.asked[0]!, 12);
  within(1000, 'b');
  stage.clock.settle();
  assert.is(stage.asked.length, 2, 'known, but not applied');
  stage.reads.applied(12);
  assert.equal(stage.opened, ['a']);
  stage.clock.pass(599);
  within(1000, 'c');
  assert.equal(stage.opened, ['a', 'c'], 'it counts from when it was asked');
  stage.clock.pass(1);
  within(1000, 'd');
  stage.clock.settle();
  assert.equal(stage.opened, ['a', 'c'], 'a millisecond later it is too old');
  within(0, 'e');
  stage.clock.settle();
  assert.is(stage.asked.length, 4, 'no age at all is linearizable');
  stage.reads.stop({ code: 'STOPPING', message: 'the server is stopping' });
  within(100_000, 'f');
  assert.is(stage.opened.at(-1), 'f STOPPING');
});

test('what a read has built is freed before the next read of its barrier', () => {
  const stage = new Stage();
  for (let n = 0; n < 100; n++) {
    const reply: number[][] = [];
    stage.reads.barrier(() => reply.push(new Array(100_000).fill(n)));
  }
  const before = heapBytes();
  let growth = Number.NaN;
  stage.reads.barrier(() => {
    growth = heapBytes() - before;
  });
  stage.clock.settle();
  stage.reads.answered(stage.asked[0]!, 10);
  assert.ok(growth < 8 * mebibyte, `${growth} bytes`);
});

test.run();
