/**
 * When a joining server says again what it waits for: soon what is new, answers that alternate
 * now and then, and never the same line twice in a row.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  ClusterFormation,
  type ClusterFormationDeps,
} from '../../../../../src/core/cluster/bootstrap/cluster-formation.ts';
import { WaitingMessage } from '../../../../../src/core/cluster/bootstrap/waiting-message.ts';
import { AddressProber } from '../../../../../src/core/cluster/discovery/address-prober.ts';
import { Seeds } from '../../../../../src/core/cluster/discovery/seeds.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { intentWith, secrets } from '../discovery/starts.ts';

// [seconds, the parts, said?], told one after the other
const rows: readonly (readonly [string, readonly (readonly [number, string, boolean])[]])[] = [
  [
    'the same is said once',
    [
      [0, 'a', true],
      [1, 'a', false],
      [60, 'a', false],
    ],
  ],
  [
    'what was never said is said within four seconds',
    [
      [0, 'a', true],
      [0.1, 'a,b', false],
      [3.9, 'a,c', false],
      [4, 'a,c', true],
      [8, 'd', true],
    ],
  ],
  [
    'what alternates is said every ten seconds',
    [
      [0, 'a', true],
      [4, 'b', true],
      [6, 'a', false],
      [8, 'b', false],
      [10, 'a', false],
      [13.9, 'a', false],
      [14, 'a', true],
      [19, 'b', false],
      [24, 'b', true],
    ],
  ],
  [
    'so is what went away, and what is back where it was is not said at all',
    [
      [0, 'a,b', true],
      [3, 'a', false],
      [5, 'a,b', false],
      [20, 'a,b', false],
      [30, 'a', true],
    ],
  ],
  [
    'two addresses that alternate are no news in any combination',
    [
      [0, 'a,x', true],
      [4, 'b,y', true],
      [8, 'a,y', false],
      [12, 'b,x', false],
      [14, 'a,y', true],
    ],
  ],
];

for (const [what, steps] of rows) {
  test(what, () => {
    const line = new WaitingMessage(-4000);
    for (const [seconds, parts, isSaid] of steps) {
      const isDue = line.isDue(parts, parts.split(','), seconds * 1000);
      assert.is(isDue, isSaid, `${parts} after ${seconds} s`);
    }
  });
}

test('a start that takes under four seconds logs no line', () => {
  assert.not(new WaitingMessage(0).isDue('a', ['a'], 3999));
});

test('what is remembered has a bound, and the oldest gives way', () => {
  const line = new WaitingMessage(-4000);
  for (let i = 0; i <= 256; i++) assert.ok(line.isDue(`${i}`, [`${i}`], i * 4000));
  assert.not(line.isDue('1', ['1'], 257 * 4000));
  assert.ok(line.isDue('0', ['0'], 257 * 4000));
});

test('a newcomer whose address answers now this, now that, says so every ten seconds', async () => {
  const clock = new FakeClock();
  const said: number[] = [];
  let asked = 0;
  const probe = (): Promise<never> => {
    asked += 1;
    return Promise.reject(new Error(asked % 2 === 0 ? 'a:1: silent' : 'a:1: closed'));
  };
  const deps = {
    clock,
    secrets,
    log: { warn: () => void said.push(clock.monotonicMillis()), info: () => {} },
    transport: { probe, resolve: async () => [], addresses: () => [] },
    peers: { self: { clusterId: null } },
  } as unknown as ClusterFormationDeps;
  const prober = new AddressProber({ ...deps, ownKeyAt: () => {} });
  const joiningServer = new ClusterFormation(
    { seeds: new Seeds(['a:1']), intent: intentWith({ peers: 'changing' }) },
    { ...deps, prober },
  );
  joiningServer.start();
  for (let i = 0; i < 600; i++) {
    await new Promise((resolve) => setImmediate(resolve));
    clock.pass(100);
  }
  joiningServer.stop();
  assert.ok(asked > 25, `${asked} times asked`);
  const pauses = said.slice(1).map((millis, at) => millis - (said[at] as number));
  assert.ok(said.length >= 6, `said ${said.length} times`);
  assert.ok(
    pauses.slice(1).every((millis) => millis >= 10_000 && millis <= 14_000),
    said.join(),
  );
});

test.run();
