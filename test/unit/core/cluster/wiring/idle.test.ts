/**
 * An idle server sleeps through ticks, but sends the same messages at the same times as one that
 * wakes for each tick. The core is real, and the test plays the other servers.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import type { Message } from '../../../../../src/core/raft/messages.ts';
import { Driver, type DriverEvents } from '../../../../../src/core/replica/consensus/driver.ts';
import type { LogStore } from '../../../../../src/core/storage/log/log-store.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { elect, loneCore, persistAll, report, sent } from '../../raft/lone-core.ts';

const tickMillis = 10;

interface Play {
  readonly seed: number;
  readonly leads: boolean;
  readonly sleeps: boolean;
}

/** The others take part for about two seconds, and then fall silent. */
function play({ seed, leads, sleeps }: Play) {
  const rng = new Rng(seed);
  const heartbeatTicks = rng.between(2, 6);
  const electionTicksMin = heartbeatTicks + rng.between(1, 12);
  const electionTicksMax = electionTicksMin + rng.between(5, 16);
  const core = loneCore({ seed, options: { heartbeatTicks, electionTicksMin, electionTicksMax } });
  if (leads) elect(core);
  if (!sleeps) Object.defineProperty(core, 'idleTicks', { value: 1 });
  const clock = new FakeClock();
  const [delayMillis, silentAtMillis] = [rng.between(1, 40), rng.between(2000, 2100)];
  const hear = (message: Message, afterMillis: number): void => {
    // Not at the time of a tick, where either may come first.
    const atMillis = clock.monotonicMillis() + afterMillis;
    const millis = afterMillis + (atMillis % tickMillis === 0 ? 1 : 0);
    if (atMillis < silentAtMillis) clock.after(millis, () => driver.message(message));
  };
  const deeds: string[] = [];
  const did = (what: string): number => deeds.push(`${clock.monotonicMillis()} ${what}`);
  let turns = 0;
  const events: Partial<DriverEvents> = {
    send: ({ type, to: from, term }) => {
      if (type === 'heartbeat') {
        hear({ type: 'heartbeatReply', from, to: 1, term, round: 0, lastIndex: 3 }, delayMillis);
      }
      return did(type) > 0;
    },
    roleChanged: did,
    ticked: () => {
      if (clock.monotonicMillis() > 1000 && clock.monotonicMillis() <= 2000) turns += 1;
    },
    hasListeners: () => false,
    note: () => undefined,
    configured: () => undefined,
    fatal: assert.unreachable,
  };
  const store = { append: (_: unknown, done: () => void) => clock.afterTurn(done) } as LogStore;
  const driver = new Driver(tickMillis, { core, store, clock, events: events as DriverEvents });
  const heartbeatMillis = heartbeatTicks * tickMillis;
  for (let at = delayMillis; !leads && at < silentAtMillis; at += heartbeatMillis) {
    hear({ type: 'heartbeat', from: 2, to: 1, term: 1, commit: 3, round: 0, isIdle: false }, at);
  }
  driver.start();
  while (clock.monotonicMillis() < 3000) clock.pass(1);
  return { deeds, turnsPerHeartbeat: (turns * heartbeatMillis) / 1000 };
}

for (const leads of [false, true]) {
  test(`a sleeping ${leads ? 'leader' : 'follower'} notices a failure at the same time`, () => {
    for (let seed = 1; seed <= 100; seed++) {
      const [awake, asleep] = [false, true].map((sleeps) => play({ seed, leads, sleeps }));
      assert.match(String(awake?.deeds), /2\d\d\d voteRequest/, `seed ${seed}`);
      assert.equal(asleep?.deeds, awake?.deeds, `seed ${seed}`);
      // A leader also wakes for the replies.
      assert.ok(Number(asleep?.turnsPerHeartbeat) < (leads ? 2.1 : 1.1), `seed ${seed}`);
    }
  });
}

test('with a long heartbeat interval, the parts of a member still see the time pass', () => {
  const options = { heartbeatTicks: 5, electionTicksMin: 15, electionTicksMax: 30 };
  const [clock, core] = [new FakeClock(), loneCore({ members: 1, options })];
  let ticks = 0;
  const events = { ticked: () => (ticks += 1), fatal: assert.unreachable };
  const deps = { core, store: {} as LogStore, clock, events: events as unknown as DriverEvents };
  core.start = () => [];
  new Driver(600, deps).start();
  while (clock.monotonicMillis() < 60_000) clock.pass(100);
  assert.is(ticks, 100);
});

test('a leader whose thread is busy ends its pauses in time, whatever else it is told', () => {
  const turnMillis = 40;
  const options = {
    heartbeatTicks: 5,
    electionTicksMin: 30,
    electionTicksMax: 60,
    idlePauseTicks: 20,
  };
  const [clock, core] = [new FakeClock(), loneCore({ options })];
  const appends = sent(persistAll(core, elect(core))).filter((one) => one.type === 'append');
  const { term, lastIndex: index } = core.status();
  for (const { to: from, sequence } of appends) {
    const rest = { index, hintIndex: 0, hintTerm: 0, hasListeners: false };
    report(core, { type: 'appendReply', from, to: 1, term, sequence, ok: true, ...rest });
  }
  const pausesAt: number[] = [];
  const events: Partial<DriverEvents> = {
    send: (message) => {
      if (message.type !== 'heartbeat') return true;
      if (message.isIdle && message.to === 2) pausesAt.push(clock.monotonicMillis());
      const from = message.to;
      driver.message({ type: 'heartbeatReply', from, to: 1, term, round: 0, lastIndex: index });
      return true;
    },
    ticked: () => driver.input({ type: 'roundTrip', ticks: 0 }),
    hasListeners: () => false,
    fatal: assert.unreachable,
  };
  const deps = { core, store: {} as LogStore, clock, events: events as DriverEvents };
  const driver = new Driver(tickMillis, deps);
  core.start = () => [];
  driver.start();
  while (clock.monotonicMillis() < 20_000) clock.pass(turnMillis);
  const gaps = pausesAt.slice(1).map((at, i) => at - pausesAt[i]!);
  assert.ok(gaps.length > 10 && Math.max(...gaps) <= 250 + turnMillis, String(gaps));
});

test.run();
