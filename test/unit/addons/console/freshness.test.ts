/**
 * The console's server must not pass old or incomplete data off as current.
 */

import { setImmediate } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { clusterLoad } from '../../../../src/addons/console/backend/cluster-load.ts';
import { oldBecause } from '../../../../src/addons/console/backend/console-methods.ts';
import { EventStreams, type Reader } from '../../../../src/addons/console/backend/event-streams.ts';
import { LoadHistory } from '../../../../src/addons/console/backend/load-history.ts';
import { silentLog } from '../../../../src/core/base/log.ts';
import { Meters } from '../../../../src/core/base/metrics/meters.ts';
import { findingOf } from '../../../../src/core/wire/status/verdict.ts';
import type { Update } from '../../../../src/proto/generated/quorate/console/v1/console.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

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

/** The load as `a` shows it after a minute. For each other server, the seconds at which it became a
 * member, began to measure, and was removed. */
function loadWith(others: Readonly<Record<string, readonly number[]>>, step = 1): string {
  const all = Object.entries({ a: [0, 0], ...others });
  const answerOf = (server: string, begun: number) => {
    const history = new LoadHistory(new Meters(new FakeClock()));
    for (let seconds = begun; seconds <= 60; seconds += 5) {
      const times = { time: seconds * 1000, monotonicMillis: seconds * 1000 };
      history.add({ ...times, revision: 0, appliedIndex: 0, dataBytes: null, isCurrent: true });
      const members = all.flatMap(([name, [joined = 0, , removed = 99]], memberId) =>
        joined <= seconds && seconds < removed ? { name, memberId } : [],
      );
      history.noteMembers(members, seconds * 1000);
    }
    return { server, samples: history.recent(15, step), ...history.coverage(60_000) };
  };
  const answers = all.flatMap(([name, [, begun = 0, removed]]) =>
    removed === undefined ? answerOf(name, begun) : [],
  );
  const { samples, gaps } = clusterLoad(answers, [], step);
  const names = gaps.map(({ server, reason }) => ` ${server} ${reason}`);
  return samples.map(({ isPartial }) => Number(isPartial)).join('') + names.join('');
}

test('the load is partial only for the time of a member that has lost it, and names it', () => {
  assert.is(loadWith({ late: [30, 31], founder: [0, 2] }), '000000000000');
  assert.is(loadWith({ b: [20, 40] }), '000011111000 b restarted');
  assert.is(loadWith({ b: [20, 20, 40] }), '000011111000 b removed');
  assert.is(loadWith({ b: [20, 20, 40], c: [50, 50] }, 2), '001110 b removed');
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
