/**
 * The hash of a run distinguishes worlds that differ only in the content of messages.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Scheduler } from './env/scheduler.ts';
import { Trace } from './trace.ts';

function hashOf(...frames: readonly Uint8Array[]): string {
  const trace = new Trace(new Scheduler(), 0);
  const bytes = frames.reduce((sum, { length }) => sum + length, 0);
  trace.packet(1, 2, { kind: 'frames', channel: 'consensus', frames, bytes });
  return trace.hash;
}

test('the same frames give the same hash, and a byte that differs another one', () => {
  const frame = Uint8Array.from({ length: 16 }, (_, i) => i);
  assert.is(hashOf(frame), hashOf(frame.slice()));
  for (let at = 0; at < frame.length; at++) {
    const other = frame.slice();
    other[at] = 99;
    assert.is.not(hashOf(other), hashOf(frame), `byte ${at}`);
  }
});

test('the same bytes in other frames are something else', () => {
  const [a, b] = [Uint8Array.of(1, 2), Uint8Array.of(3)];
  assert.is.not(hashOf(a, b), hashOf(Uint8Array.of(1), Uint8Array.of(2, 3)));
});

test.run();
