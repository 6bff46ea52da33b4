/**
 * The console's server must not pass old or incomplete data off as current.
 */

import { setImmediate } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { silentLog } from '../../../src/base/log.ts';
import { Meters } from '../../../src/base/metrics/meters.ts';
import { oldBecause } from '../../../src/console/backend/console-methods.ts';
import { EventStreams, type Reader } from '../../../src/console/backend/event-streams.ts';
import { clusterLoad, LoadHistory } from '../../../src/console/backend/load-history.ts';
import { findingOf } from '../../../src/proto/client/verdict.ts';
import type { Update } from '../../../src/proto/generated/quorate/console/v1/console.ts';
import { FakeClock } from '../../support/fake-clock.ts';

test('an action ends the pause of a slow query, also while that query runs', async () => {
  const clock = new FakeClock();
  const runs: { reply(locks: object): void }[] = [];
  const updates: Update[] = [];
  const send = (update: Update) => update.result && updates.push(update);
  const reader = {
    call: { send, onCancelled: () => {}, queuedBytes: 0 },
    isAdmitted: () => true,
    methodOf: () => ({ handle: (_: unknown, call: never) => runs.push(call) }),
  } as unknown as Reader;
  const streams = new EventStreams({ clock, log: silentLog, stamp: () => `${runs.length}` });
  const pass = async (millis: number): Promise<void> => {
    clock.pass(millis);
    await setImmediate();
  };
  streams.add(reader, [{ query: { $case: 'getLocks', value: {} as never } }]);
  await pass(200);
  runs[0]?.reply({ isComplete: true });
  await pass(3000);
  assert.equal([runs.length, updates[0]?.isSlow], [1, true]);
  streams.refresh();
  await pass(200);
  streams.refresh();
  await pass(0);
  assert.is(runs.length, 2);
  runs[1]?.reply({});
  assert.is(runs.length, 3);
});

test('the load is partial for the time of a member that was removed', () => {
  const history = new LoadHistory(new Meters(new FakeClock()));
  for (const [at, ids] of [[1], [1], [1, 2], [1, 2], [1], [1], [1]].entries()) {
    const times = { time: at * 5000, monotonicMillis: at * 5000 };
    history.add({ ...times, revision: 0, appliedIndex: 0, dataBytes: null, isCurrent: true });
    history.noteMembers(ids);
  }
  const partial = (step: number) =>
    clusterLoad([history.recent(1, step)], false).map(({ isPartial }) => Number(isPartial));
  assert.equal(partial(1), [0, 1, 1, 1, 0, 0]);
  assert.equal(partial(2), [1, 1, 0]);
});

test('locks are not current while a leader can commit nothing', () => {
  const reasons = ['majority', 'stalled', 'leader', 'limit', 'raised'].map((kind) => {
    const verdict = { findings: [findingOf(kind, 'outage', ['', ''])] };
    const status = () => ({ leader: {}, members: [], self: {}, verdict });
    return oldBecause({ replica: { status }, local: {} } as never);
  });
  assert.equal(reasons, [...Array(3).fill('gets no writes'), '', '']);
});

test.run();
