/**
 * The log tells of users that limit nobody, but not while a script is about to turn them on.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { warnOfUsers } from '../../../../../src/service/server/process/exposure.ts';
import type { ReplicaApi } from '../../../../../src/service/serving/api.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { CollectedLog } from '../../../../support/transport/transport-world.ts';

test('users are reported once if authentication stays off, also after a start', () => {
  const [clock, log] = [new FakeClock(), new CollectedLog()];
  const state = { tokenKey: null, users: { size: 1 } };
  let changed = (): void => {};
  const onAuthChanged = (listener: () => void): void => {
    changed = listener;
  };
  warnOfUsers({ auth: { state }, onAuthChanged } as unknown as ReplicaApi, clock, log);
  clock.pass(60_000);
  assert.is(log.lines.length, 1);
  for (const [change, millis, lines] of [
    [{ users: { size: 0 } }, 60_000, 1],
    [{ users: { size: 2 } }, 1000, 1],
    [{ tokenKey: Uint8Array.of(1) }, 60_000, 1],
    [{ tokenKey: null }, 60_000, 2],
  ] as const) {
    Object.assign(state, change);
    changed();
    clock.pass(millis);
    assert.is(log.lines.length, lines);
  }
});

test.run();
