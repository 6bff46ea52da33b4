/**
 * How long `make bench-compare` says it will take.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { planOf, readRoundOptions } from './compare-plan.js';
import { parts } from './compare-points.js';
import { everyContender as contenders } from './contenders.js';
import { Settings } from './settings.js';

function minutesOf(environment: Readonly<Record<string, string>>): number {
  return planOf(readRoundOptions(new Settings(environment)), contenders).seconds / 60;
}

test('the comparison, as it is without settings, fits into 35 minutes', () => {
  assert.ok(minutesOf({}) < 35, `${minutesOf({})} minutes`);
});

test('the parts together take as long as everything', () => {
  // The first four share their clusters of three servers.
  const runs = [parts.slice(0, 4).join(), ...parts.slice(4)];
  const sum = runs.reduce((minutes, part) => minutes + minutesOf({ ONLY: part }), 0);
  const whole = minutesOf({ ONLY: parts.join() });
  assert.ok(Math.abs(sum - whole) < 0.001, `${sum} and ${whole}`);
});

test('each round of each load has its seconds', () => {
  const [short, long] = [{ SECONDS: '1' }, { SECONDS: '2' }].map((one) => {
    return planOf(readRoundOptions(new Settings({ ...one, ONLY: 'sizes' })), contenders);
  });
  // Two loads and three rounds, of three systems in three sizes, and of three more in one.
  assert.is(long?.loads, 72);
  assert.ok(Math.abs((long?.seconds ?? 0) - (short?.seconds ?? 0) - 72) < 0.001);
});

test.run();
