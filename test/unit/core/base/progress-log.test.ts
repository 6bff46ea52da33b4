/**
 * What a start says while it takes long, and that it says nothing when it does not.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ProgressLog } from '../../../../src/core/base/progress-log.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { EventLog } from '../../../support/storage/wal-fixture.ts';

test('work that takes long is told every two seconds, and other work not at all', () => {
  const clock = new FakeClock();
  const log = new EventLog();
  const work = new ProgressLog('reading the log', { clock, log });
  for (let segment = 1; segment <= 20; segment++) {
    work.moved({ segment, of: 20 });
    if (segment === 4) assert.equal(log.events, []);
    clock.pass(500);
  }
  assert.equal(log.events, Array(4).fill('reading the log'));
});

test.run();
