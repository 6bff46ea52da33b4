/**
 * How long `make bench-compare` says it will take.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { planOf, readRoundOptions } from './compare-plan.js';
import type { Contender } from './peers/cluster.js';
import { Settings } from './settings.js';
import { skeleton } from './skeleton/cluster.js';

const complete: Pick<Contender, 'takes'> = { takes: () => true };
const contenders = [complete, complete, complete, skeleton];

function minutesOf(environment: Readonly<Record<string, string>>): number {
  return planOf(readRoundOptions(new Settings(environment)), contenders).seconds / 60;
}

test('everything, as it is without settings, fits into 35 minutes', () => {
  assert.ok(minutesOf({}) < 35, `${minutesOf({})} minutes`);
});

test('the parts together take as long as everything', () => {
  const parts = ['writes,reads,spread', 'memory', 'keys', 'sizes', 'joins', 'failover'];
  const sum = parts.reduce((minutes, part) => minutes + minutesOf({ ONLY: part }), 0);
  assert.ok(Math.abs(sum - minutesOf({})) < 0.001, `${sum} and ${minutesOf({})}`);
});

test('each round of each load has its seconds', () => {
  const [short, long] = [{ SECONDS: '1' }, { SECONDS: '2' }].map((one) => {
    return planOf(readRoundOptions(new Settings({ ...one, ONLY: 'sizes' })), contenders);
  });
  // Three systems, two sizes, two loads, three rounds.
  assert.is(long?.loads, 36);
  assert.ok(Math.abs((long?.seconds ?? 0) - (short?.seconds ?? 0) - 36) < 0.001);
});

test.run();
