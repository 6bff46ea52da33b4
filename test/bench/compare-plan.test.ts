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

test('the parts together take as long as everything', () => {
  const parts = [
    'goals,writes,reads,sizes',
    'idle',
    'memory',
    'keys',
    'stream',
    'joins',
    'failover',
  ];
  const sum = parts.reduce((minutes, part) => minutes + minutesOf({ ONLY: part }), 0);
  assert.ok(Math.abs(sum - minutesOf({})) < 0.001, `${sum} and ${minutesOf({})}`);
});

test('each round of each load has its seconds', () => {
  const [short, long] = [{ SECONDS: '1' }, { SECONDS: '2' }].map((one) => {
    return planOf(readRoundOptions(new Settings({ ...one, ONLY: 'sizes' })), contenders);
  });
  // Two loads and three rounds, of three systems in three sizes and of the skeleton.
  assert.is(long?.loads, 60);
  assert.ok(Math.abs((long?.seconds ?? 0) - (short?.seconds ?? 0) - 60) < 0.001);
});

test.run();
