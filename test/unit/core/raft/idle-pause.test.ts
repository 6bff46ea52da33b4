/**
 * The leader of an idle cluster pauses between its heartbeats, and all timeouts wait for that.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { RaftCore } from '../../../../src/core/raft/core.ts';
import type { Message } from '../../../../src/core/raft/messages.ts';
import { elect, loneCore, persistAll, report, sent } from './lone-core.ts';

const options = {
  heartbeatTicks: 2,
  idlePauseTicks: 20,
  electionTicksMin: 6,
  electionTicksMax: 12,
};

/** Lets a leader tick while these followers answer. @returns the ticks between its heartbeats */
function intervalsOf(core: RaftCore, ticks: number, answering = [2, 3]): readonly number[] {
  const intervals: number[] = [];
  for (let now = 1, last = 0; now <= ticks; now++) {
    const messages = sent(core.step({ type: 'tick' }));
    if (messages.some(({ type }) => type === 'heartbeat')) {
      intervals.push(now - last);
      last = now;
    }
    answer(core, messages, answering);
  }
  return intervals;
}

function answer(core: RaftCore, messages: readonly Message[], answering = [2, 3]): void {
  for (const message of messages.filter(({ to }) => answering.includes(to))) {
    const [head, lastIndex] = [{ from: message.to, to: 1, term: 1 }, core.lastIndex];
    if (message.type === 'heartbeat') {
      report(core, { ...head, type: 'heartbeatReply', round: message.round, lastIndex });
    } else if (message.type === 'append') {
      const rest = { ok: true, index: lastIndex, hintIndex: 0, hintTerm: 0, hasListeners: false };
      report(core, { ...head, type: 'appendReply', sequence: message.sequence, ...rest });
    }
  }
}

/** A leader that has just sent the heartbeats before a pause. */
function idleLeader(): RaftCore {
  const core = loneCore({ options });
  answer(core, sent(persistAll(core, elect(core))));
  assert.equal(intervalsOf(core, 200 + 3 * 22).slice(-4), [2, 22, 22, 22]);
  return core;
}

test('an idle leader pauses for longer than an election timeout, and stays', () => {
  const core = idleLeader();
  assert.equal(intervalsOf(core, 21), []);
  assert.is(core.status().role, 'leader');
  assert.ok([...core.status().progress.values()].every(({ recentlyActive }) => recentlyActive));
});

const proposals = [{ ref: 1, timeMillis: 0, data: new Uint8Array(1) }];
const request = { type: 'readRequest', from: 2, to: 1, term: 1, ref: 1 } as const;

for (const [work, input] of [
  ['a write', { type: 'propose', proposals }],
  ['a read', { type: 'read', ref: 1 }],
  ["a follower's read", { type: 'message', message: request }],
] as const) {
  test(`${work} ends the pause`, () => {
    const core = idleLeader();
    answer(core, sent(persistAll(core, core.step(input))));
    assert.equal(intervalsOf(core, 8), [2, 2, 2, 2]);
  });
}

test('a leader does not pause while a follower is silent', () => {
  assert.equal(intervalsOf(idleLeader(), 50, [2]), [22, 22, 2, 2, 2]);
});

test('an idle leader without a majority resigns one election timeout after its pause', () => {
  const core = idleLeader();
  intervalsOf(core, 20 + 11, []);
  assert.is(core.status().role, 'leader');
  intervalsOf(core, 1, []);
  assert.is(core.status().role, 'follower');
});

for (const isIdle of [false, true]) {
  test(`a follower waits ${isIdle ? 'for the pause and' : 'only for'} its timeout`, () => {
    const core = loneCore({ options, term: 1 });
    report(core, { type: 'heartbeat', from: 2, to: 1, term: 1, commit: 0, round: 0, isIdle });
    let ticks = isIdle ? -20 : 0;
    for (; core.status().role === 'follower' && ticks < 100; ticks++) core.step({ type: 'tick' });
    assert.ok(ticks >= 6 && ticks <= 12, `${ticks} ticks`);
  });
}

/** @returns how many ticks a follower waits after heartbeats with these intervals */
function patienceAfter(intervals: readonly number[]): number {
  const core = loneCore({ options, term: 1 });
  for (const ticks of [0, ...intervals]) {
    for (let tick = 0; tick < ticks; tick++) core.step({ type: 'tick' });
    assert.is(core.status().role, 'follower');
    report(core, {
      type: 'heartbeat',
      from: 2,
      to: 1,
      term: 1,
      commit: 0,
      round: 0,
      isIdle: false,
    });
  }
  let ticks = 0;
  for (; core.status().role === 'follower'; ticks++) core.step({ type: 'tick' });
  return ticks;
}

test('a follower waits longer for a leader that has recently been late, up to a limit', () => {
  const usual = patienceAfter([2, 2]);
  assert.is(patienceAfter([5, 2]), usual + 6);
  assert.is(patienceAfter([5, 11, 17, 2]), usual + 12);
  assert.is(patienceAfter([5, ...Array(120).fill(2)]), usual);
});

test.run();
