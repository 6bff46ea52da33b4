/**
 * What a program reports of its own work, and which reports `top` shows.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Clock } from '../../../../src/core/base/clock.ts';
import { slowPrograms } from '../../../../src/service/api/quorate/methods/top-report.ts';
import { Workload } from '../../../../src/service/client/fleet/workload.ts';

const idle = { runs: 0, meanMillis: 0, slowest: '', slowestMillis: 0, delayMillis: 0 };

test('a report forgets a run and a delay after one to two periods', () => {
  let nowMillis = 0;
  const workload = new Workload({ monotonicMillis: () => nowMillis } as Clock);
  workload.ran('a', 300);
  workload.tick(40);
  nowMillis = 30_000;
  workload.tick(0);
  workload.ran('b', 100);
  const both = { runs: 2, meanMillis: 200, slowest: 'a', slowestMillis: 300, delayMillis: 40 };
  assert.equal(workload.report(), both);
  nowMillis = 60_000;
  workload.tick(0);
  const second = { ...idle, runs: 1, meanMillis: 100, slowest: 'b', slowestMillis: 100 };
  assert.equal(workload.report(), second);
});

test('top has the slow programs in order, and bounds what they report', () => {
  const reports = {
    fast: { slowestMillis: 99, delayMillis: 99 },
    blocked: { delayMillis: 200 },
    wordy: { slowestMillis: 300, slowest: 'x\n'.repeat(100_000) },
    endless: { delayMillis: Number.POSITIVE_INFINITY },
    odd: { delayMillis: 500, meanMillis: Number.NaN },
  };
  const all = Object.entries(reports).map(([name, own]) => {
    return { name, user: '', workload: { ...idle, ...own } };
  });
  const slow = slowPrograms(all, 's1');
  assert.equal(
    slow.map(({ name }) => name),
    ['wordy', 'blocked'],
  );
  assert.ok((slow[0]?.workload?.slowest.length ?? 0) <= 256);
});

test.run();
