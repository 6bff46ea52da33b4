/**
 * The states of members: rows of what was heard and what it came to, and the timing of suspicion.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Liveness } from '../../../../../src/core/cluster/gossip/rules/liveness.ts';
import type { MembershipUpdate } from '../../../../../src/core/transport/messages/member-record.ts';

const options = { suspicionMillisMin: 1000, suspicionMillisMax: 4000 };

function update(given: Partial<MembershipUpdate> = {}): MembershipUpdate {
  return { kind: 'suspect', subject: 'p1', sequence: 10, reporter: 'p2', ...given };
}

/** Members p1 … p`count` beside this server, each with the record 10. */
function statuses(count = 4): Liveness {
  const made = new Liveness('self', options);
  const members = Array.from(
    { length: count },
    (_, i): [string, { sequence: number; leaving: boolean }] => [
      `p${i + 1}`,
      { sequence: 10, leaving: false },
    ],
  );
  made.configured(new Map(members), 0);
  return made;
}

// [what, what was heard before, the update, verdict, state after]
const rows: readonly [string, readonly MembershipUpdate[], MembershipUpdate, string, string][] = [
  ['a first reporter', [], update(), 'accepted', 'suspect'],
  ['the same reporter again', [update()], update(), 'known', 'suspect'],
  ['a second reporter', [update()], update({ reporter: 'p3' }), 'accepted', 'suspect'],
  ['against an older record', [], update({ sequence: 9 }), 'refuted', 'alive'],
  ['against a newer record', [], update({ sequence: 11 }), 'ahead', 'alive'],
  ['of nobody known', [], update({ subject: 'p9' }), 'unknownPeer', 'alive'],
  ['a death', [], update({ kind: 'dead' }), 'accepted', 'dead'],
  ['a death after suspicion', [update()], update({ kind: 'dead' }), 'accepted', 'dead'],
  ['suspicion after death', [update({ kind: 'dead' })], update(), 'known', 'dead'],
  ['a death of an older record', [], update({ kind: 'dead', sequence: 9 }), 'refuted', 'alive'],
];

test('an update counts against the record that it names, and no other', () => {
  for (const [what, before, heard, verdict, state] of rows) {
    const made = statuses();
    for (const each of before) made.received(each, 0);
    assert.is(made.received(heard, 1), verdict, what);
    assert.is(made.stateOf('p1'), state, what);
  }
});

test('a newer record refutes suspicion and death; the same one does not', () => {
  for (const kind of ['suspect', 'dead'] as const) {
    const made = statuses();
    made.received(update({ kind }), 0);
    assert.not.ok(made.recorded('p1', { sequence: 10, leaving: false }, 1));
    assert.is(made.stateOf('p1'), kind);
    assert.ok(made.recorded('p1', { sequence: 11, leaving: false }, 1));
    assert.is(made.stateOf('p1'), 'alive');
    assert.is(made.received(update({ kind }), 2), 'refuted');
  }
});

test('who stopped in order has left, and nobody suspects him', () => {
  const made = statuses();
  assert.not.ok(made.recorded('p1', { sequence: 11, leaving: true }, 5));
  assert.is(made.stateOf('p1'), 'left');
  assert.is(made.received(update({ sequence: 11 }), 6), 'known');
  assert.is(made.deadForMillis('p1', 105), 100);
});

// [members beside this server, reporters, local health, dead at]
const timings: readonly [number, number, number, number][] = [
  [4, 1, 0, 4000],
  [4, 2, 0, 2110],
  [4, 3, 0, 1000],
  [4, 3, 2, 3000],
  [2, 1, 0, 4000],
  [2, 2, 0, 1000],
  [1, 1, 0, 1000],
  [1, 1, 1, 2000],
];

test('a suspicion lasts the shorter the more suspect, the longer the worse this server is', () => {
  for (const [members, reporters, localHealth, atMillis] of timings) {
    const made = statuses(members);
    for (let i = 0; i < reporters; i++) made.received(update({ reporter: `a${i}` }), 0);
    const what = `${members} members, ${reporters} reporters, local health ${localHealth}`;
    assert.equal(made.expire(atMillis - 1, localHealth), [], what);
    const dead = { kind: 'dead', subject: 'p1', sequence: 10, reporter: 'self' };
    assert.equal(made.expire(atMillis, localHealth), [dead], what);
    assert.is(made.stateOf('p1'), 'dead', what);
  }
});

test('time in which this server was paused is not counted', () => {
  const made = statuses(1);
  made.received(update(), 0);
  made.excludePause(5000);
  assert.equal(made.expire(5999, 0), []);
  assert.is(made.expire(6000, 0).length, 1);
});

test('the dead cannot confirm: with fewer to ask fewer are wanted', () => {
  const made = statuses(3);
  made.received(update({ kind: 'dead', subject: 'p2' }), 0);
  made.received(update({ kind: 'dead', subject: 'p3' }), 0);
  made.received(update(), 0);
  assert.is(made.expire(1000, 0).length, 1);
});

test('nobody suspects a member that has said nothing as one yet', () => {
  const made = new Liveness('self', options);
  made.configured(new Map([['p1', { sequence: 0, leaving: false }]]), 0);
  assert.is(made.received(update({ sequence: 0 }), 0), 'known');
  assert.is(made.received(update(), 0), 'ahead');
  assert.is(made.stateOf('p1'), 'unknown');
  assert.not.ok(made.recorded('p1', { sequence: 10, leaving: false }, 1));
  assert.is(made.stateOf('p1'), 'alive');
  assert.is(made.received(update(), 2), 'accepted');
});

test('who leaves the configuration is forgotten; who stays keeps his state', () => {
  const made = statuses();
  made.received(update(), 0);
  made.configured(new Map([['p1', { sequence: 10, leaving: false }]]), 1);
  assert.is(made.stateOf('p1'), 'suspect');
  assert.is(made.stateOf('p2'), 'unknown');
  made.configured(new Map(), 2);
  assert.not.ok(made.hasSuspects);
});

test('what is notified of a member is what is said against it now', () => {
  const made = statuses();
  assert.is(made.updateOf('p1'), null);
  made.received(update({ reporter: 'p3' }), 0);
  assert.equal(made.updateOf('p1'), update({ reporter: 'p3' }));
});

test.run();
