/**
 * Reading one part ahead: in order, never two at a time, and over when it reports it.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ReadAhead, type TakePart } from '../../src/storage/disk/read-ahead.js';

/** Reads that end when the test reports it. */
class Reads {
  readonly begun: number[] = [];
  #done: TakePart | null = null;

  readonly read = (id: number, done: TakePart): void => {
    assert.is(this.#done, null, 'one at a time');
    this.begun.push(id);
    this.#done = done;
  };

  end(): void {
    const done = this.#done;
    this.#done = null;
    done?.(null, Uint8Array.of(this.begun.at(-1) ?? 0));
  }
}

test('the next part is read while one is worked on, and they come in order', () => {
  const reads = new Reads();
  const ahead = new ReadAhead([4, 5, 6], reads.read);
  const taken: number[] = [];
  const take = (): void => ahead.take((_error, bytes) => taken.push(bytes[0] ?? 0));
  take();
  assert.equal(reads.begun, [4]);
  reads.end();
  assert.equal([taken, reads.begun], [[4], [4, 5]]);
  reads.end();
  assert.equal([taken, reads.begun], [[4], [4, 5]], 'no more than one ahead');
  take();
  assert.equal(
    [taken, reads.begun],
    [
      [4, 5],
      [4, 5, 6],
    ],
  );
  take();
  reads.end();
  assert.equal(taken, [4, 5, 6]);
});

test('it ends when nothing is being read any more', () => {
  const reads = new Reads();
  const ahead = new ReadAhead([1, 2], reads.read);
  let isClosed = false;
  ahead.take(() => {});
  reads.end();
  ahead.end(() => {
    isClosed = true;
  });
  assert.not(isClosed);
  reads.end();
  assert.ok(isClosed);
});

test.run();
