/**
 * How long a snapshot takes while commands come, and while none do: over a disk in memory that
 * takes 2 ms for each of its steps.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ServerRun } from './snapshot-life.js';

/** Has a snapshot of some chunks written. @returns the time that took, milliseconds */
function millisOfSnapshot(meanwhile: (run: ServerRun) => void): number {
  const run = new ServerRun(50);
  run.apply(50, new Uint8Array(16 * 1024));
  const begunAt = run.clock.monotonicMillis();
  for (let step = 0; !run.fixture.log.events.includes('snapshot written'); step++) {
    assert.ok(step < 10_000, 'it never ended');
    run.clock.pass(2);
    meanwhile(run);
    run.fixture.disk.drain(1);
  }
  return run.clock.monotonicMillis() - begunAt;
}

test('a snapshot rests while commands come', () => {
  const alone = millisOfSnapshot(() => {});
  const beside = millisOfSnapshot((run) => run.apply(1));
  assert.ok(beside > alone * 2, `${beside} ms, and ${alone} ms alone`);
});

test.run();
