/**
 * The leader: proposals, commit, answers, back-pressure, pace. Rows over one core.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { commandBytesMax } from '../../../../src/core/base/limits.ts';
import type { RaftCore } from '../../../../src/core/raft/core.ts';
import type { Effect } from '../../../../src/core/raft/effects.ts';
import type { AppendReply, Message } from '../../../../src/core/raft/messages.ts';
import { elect, entry, type LoneInit, loneCore, persistAll, report, sent } from './lone-core.ts';

/**
 * Server 1 as the leader of term 1, its first entry (index members + 1) acknowledged by everyone.
 */
function leader(init: LoneInit = {}): RaftCore {
  const core = loneCore(init);
  persistAll(core, elect(core));
  const { lastIndex, term, progress } = core.status();
  for (const id of progress.keys()) {
    report(core, ok(id, lastIndex, 1, term));
  }
  core.step({ type: 'applied', index: core.status().commit });
  return core;
}

function ok(from: number, index: number, sequence: number, term = 1): AppendReply {
  return { ...error(from, index, sequence, 0), ok: true, term };
}

function error(from: number, index: number, sequence: number, hintIndex: number): AppendReply {
  return {
    type: 'appendReply',
    hasListeners: false,
    from,
    to: 1,
    term: 1,
    sequence,
    ok: false,
    index,
    hintIndex,
    hintTerm: hintIndex > 3 ? 1 : 0,
  };
}

function propose(core: RaftCore, count: number, bytes = 1): readonly Effect[] {
  const proposals = Array.from({ length: count }, (_, i) => ({
    ref: i + 1,
    timeMillis: 5,
    data: new Uint8Array(bytes),
  }));
  return core.step({ type: 'propose', proposals });
}

function appends(effects: readonly Effect[]): Extract<Message, { type: 'append' }>[] {
  return sent(effects).filter((message) => message.type === 'append');
}

test('a read asks only the voters, and learners still get their heartbeats', () => {
  const core = leader({ members: 5, learners: 2, options: { heartbeatTicks: 2 } });
  const beats = (effects: readonly Effect[]): readonly number[] =>
    sent(effects).flatMap(({ type, to }) => (type === 'heartbeat' ? [to] : []));
  assert.equal(beats(core.step({ type: 'tick' })), []);
  assert.equal(beats(core.step({ type: 'read', ref: 1 })), [2, 3]);
  assert.equal(beats(core.step({ type: 'tick' })), [2, 3, 4, 5]);
});

test('commands of one turn are one write and one append to each follower', () => {
  const effects = propose(leader(), 3);
  const types = effects.map(({ type }) => type);
  assert.equal(types, ['accepted', 'accepted', 'accepted', 'persist', 'send', 'send']);
  const [first, second] = appends(effects);
  assert.is(first?.entries.length, 3);
  assert.is(first?.entries, second?.entries, 'one array for both');
  const sends = effects.filter((effect) => effect.type === 'send');
  assert.ok(
    sends.every(({ after }) => after === 'now'),
    'beside the own disk',
  );
});

test('trap 38: two followers commit without the leader, one and its unsynced disk do not', () => {
  const core = leader();
  propose(core, 1);
  report(core, ok(2, 5, 2));
  assert.is(core.status().commit, 4);
  const all = persistAll(core, report(core, ok(3, 5, 2)));
  assert.is(core.status().commit, 5);
  assert.is(core.status().persisted, 4);
  assert.ok(all.some((effect) => effect.type === 'apply' && effect.upTo === 5));
});

test('an entry of an older term is committed only with one of this term', () => {
  const core = loneCore({ terms: [1, 1] });
  persistAll(core, elect(core));
  const { term } = core.status();
  report(core, ok(2, 5, 1, term));
  report(core, ok(3, 5, 1, term));
  assert.is(core.status().commit, 3, 'two of term 1 are on all disks');
  report(core, ok(2, 6, 2, term));
  assert.is(core.status().commit, 6);
});

test('times in the log rise, but for a clock that was corrected', () => {
  const core = leader();
  const stamped = [50, 20, 70, 90_000, 89_000, 88_999, 1000].map((timeMillis, i) => {
    const proposals = [{ ref: i, timeMillis, data: new Uint8Array(1) }];
    return appends(core.step({ type: 'propose', proposals }))[0]?.entries[0]?.timeMillis;
  });
  assert.equal(stamped, [50, 50, 70, 90_000, 90_000, 88_999, 1000]);
});

test('too much that waits is rejected, and after the first error all the rest of its turn', () => {
  const core = leader({ options: { uncommittedBytesMax: 300 } });
  const big = { ref: 2, timeMillis: 0, data: new Uint8Array(290) };
  const small = (ref: number) => ({ ref, timeMillis: 0, data: new Uint8Array(1) });
  const effects = core.step({ type: 'propose', proposals: [small(1), big, small(3)] });
  const answers = effects.flatMap((effect): string[] => {
    if (effect.type === 'accepted') return [`${effect.ref} accepted`];
    return effect.type === 'rejected' ? [`${effect.ref} ${effect.code}`] : [];
  });
  assert.equal(answers, ['1 accepted', '2 OVERLOADED', '3 OVERLOADED']);
  persistAll(core, effects);
  report(core, ok(2, 5, 2));
  assert.is(core.status().uncommittedBytes, 0);
  const alone = core.step({ type: 'propose', proposals: [{ ...big, data: new Uint8Array(999) }] });
  assert.is(alone[0]?.type, 'accepted', 'one alone always goes');
});

test('a command over the limit is rejected, and its neighbours are not', () => {
  const core = leader();
  const proposals = [commandBytesMax + 1, commandBytesMax].map((bytes, ref) => {
    return { ref, timeMillis: 0, data: new Uint8Array(bytes) };
  });
  const effects = core.step({ type: 'propose', proposals });
  assert.ok(effects[0]?.type === 'rejected' && effects[0].code === 'TOO_LARGE');
  assert.is(effects[1]?.type, 'accepted');
});

test('anyone who does not lead says who does', () => {
  const core = loneCore({});
  report(core, { type: 'heartbeat', from: 2, to: 1, term: 1, commit: 0, round: 0, isIdle: false });
  const [rejected] = propose(core, 1);
  assert.ok(rejected?.type === 'rejected');
  assert.is(rejected.code, 'NOT_LEADER');
  assert.is(rejected.leader, 2);
});

test('appends are pipelined within the window, and go on as answers come', () => {
  const core = leader({ options: { inflightMessagesMax: 2 } });
  const counts = [1, 2, 3].map(() => appends(propose(core, 1)).length);
  assert.equal(counts, [2, 2, 0]);
  const more = appends(report(core, ok(2, 5, 2)));
  assert.equal(
    more.map(({ to, prevIndex, entries }) => [to, prevIndex, entries.length]),
    [[2, 6, 1]],
  );
});

test('an error goes back by the hint; its double and its elders change nothing', () => {
  const core = leader();
  for (let i = 0; i < 3; i++) propose(core, 1);
  const [again] = appends(report(core, error(2, 5, 3, 4)));
  assert.is(again?.prevIndex, 4);
  assert.is(again?.entries.length, 3, 'everything at once');
  assert.equal(appends(report(core, error(2, 5, 3, 4))), []);
  assert.equal(appends(report(core, error(2, 6, 4, 4))), []);
});

test('doubled answers move nothing backwards and send nothing', () => {
  const core = leader();
  propose(core, 2);
  report(core, ok(2, 5, 2));
  assert.equal(appends(report(core, ok(2, 5, 2))), []);
  assert.equal(appends(report(core, ok(2, 4, 2))), []);
  assert.is(core.status().progress.get(2)?.match, 5);
});

test('impossible answers are noted and change nothing', () => {
  const core = leader();
  for (const message of [ok(2, 99, 1), ok(2, 4, 99)]) {
    const effects = report(core, message);
    assert.equal(
      effects.map(({ type }) => type),
      ['note'],
    );
  }
  assert.is(core.status().commit, 4);
});

test('a server that is no member deposes nobody, whatever term it claims', () => {
  const core = leader();
  for (const type of ['appendReply', 'heartbeatReply', 'readRequest'] as const) {
    const unknownPeer = { ...ok(9, 4, 1, 50), type, round: 0, lastIndex: 4, ref: 1 } as Message;
    report(core, unknownPeer);
    assert.is(core.status().role, 'leader', type);
  }
  report(core, ok(2, 4, 1, 50));
  assert.is(core.status().role, 'follower', 'a member does');
  assert.is(core.status().term, 50);
});

test('heartbeats never tell a commit beyond what the follower is known to hold', () => {
  const core = leader();
  persistAll(core, propose(core, 2));
  report(core, ok(2, 6, 2));
  assert.is(core.status().commit, 6);
  const beats = sent(core.step({ type: 'tick' })).filter(({ type }) => type === 'heartbeat');
  const reported = beats.map(
    (message) => message.type === 'heartbeat' && [message.to, message.commit],
  );
  assert.equal(reported, [
    [2, 6],
    [3, 4],
  ]);
});

/** The notices of commits among effects, as `to: index`. */
function notices(effects: readonly Effect[]): readonly string[] {
  return sent(effects).flatMap((one) =>
    one.type === 'commitNotice' ? `${one.to}: ${one.index}` : [],
  );
}

test('followers learn of a commit with the next append, or at the next tick, and once', () => {
  const core = leader({ options: { heartbeatTicks: 5 } });
  persistAll(core, propose(core, 1));
  assert.equal(sent(report(core, ok(2, 5, 2))), [], 'nobody waits for the news');
  assert.is(core.status().commit, 5);
  assert.equal(notices(core.step({ type: 'tick' })), ['2: 5', '3: 5']);
  assert.equal(sent(core.step({ type: 'tick' })), []);
});

test('a follower with listeners learns of the last commit at once, also if it answers late', () => {
  const core = leader({ options: { heartbeatTicks: 5 } });
  for (const count of [1, 1]) persistAll(core, propose(core, count));
  const listening = (reply: AppendReply) => notices(report(core, { ...reply, hasListeners: true }));
  assert.equal(listening(ok(2, 5, 2)), [], 'the next commit follows soon');
  assert.equal(listening(ok(2, 6, 3)), ['2: 6']);
  assert.equal(listening(ok(3, 6, 3)), ['3: 6']);
  assert.equal(sent(core.step({ type: 'tick' })), []);
});

for (const [says, init, from, isAtOnce] of [
  ['a voter of three', {}, 2, true],
  ['a voter of four', { members: 4 }, 2, false],
  ['a learner beside three voters', { members: 4, learners: 1 }, 4, false],
] as const) {
  test(`the read of ${says} needs ${isAtOnce ? 'no' : 'a'} round of heartbeats`, () => {
    const core = leader(init);
    const types = sent(report(core, { type: 'readRequest', from, to: 1, term: 1, ref: 9 }));
    assert.is(types[0]?.type, isAtOnce ? 'readReply' : 'heartbeat');
  });
}

test('a leader answers the read of a follower only when its own term has a commit', () => {
  const core = loneCore({ terms: [1] });
  elect(core);
  assert.equal(sent(report(core, { type: 'readRequest', from: 2, to: 1, term: 2, ref: 9 })), []);
});

test('a leader that hears no quorum for an election timeout resigns and rejects its reads', () => {
  const core = leader({ members: 5 });
  core.step({ type: 'read', ref: 8 });
  const rejected: Effect[] = [];
  for (let tick = 1; tick <= 12; tick++) {
    // One of four still answers: with the leader that is no majority of five.
    const beat = {
      type: 'heartbeatReply',
      from: 2,
      to: 1,
      term: 1,
      round: 0,
      lastIndex: 6,
    } as const;
    report(core, beat);
    rejected.push(...core.step({ type: 'tick' }).filter(({ type }) => type === 'rejected'));
  }
  assert.is(core.status().role, 'follower');
  assert.is(rejected.length, 1);
});

test('status tells who was heard, and a joining server counts as silent until it spoke', () => {
  const core = leader();
  const member = { peerId: 'n', incarnation: 'n', name: 'n' };
  const changes = [{ op: 'addLearner', member }] as const;
  const request = {
    type: 'change',
    ref: 1,
    expected: 3,
    timeMillis: 0,
    reason: '',
    changes,
  } as const;
  core.step(request);
  const { progress } = core.status();
  assert.equal(
    [...progress].map(([id, of]) => [id, of.recentlyActive]),
    [
      [2, true],
      [3, true],
      [5, false],
    ],
  );
  assert.is(progress.get(5)?.ticksSinceContact, Number.POSITIVE_INFINITY);
});

// [what, the request, code]
const changeRows: [string, (core: RaftCore) => void, number, string][] = [
  ['an outdated plan', () => {}, 2, 'CONFLICT'],
  [
    'trap 9: another change in flight',
    (core) => {
      core.step(change(3, 'n'));
    },
    5,
    'CHANGE_IN_PROGRESS',
  ],
  [
    'while handing over',
    (core) => {
      propose(core, 1);
      core.step({ type: 'transfer', ref: 3, to: 2 });
    },
    3,
    'CHANGE_IN_PROGRESS',
  ],
];

function change(expected: number, name: string) {
  const member = { peerId: name, incarnation: name, name };
  const changes = [{ op: 'addLearner', member }] as const;
  return { type: 'change', ref: 1, expected, timeMillis: 0, reason: '', changes } as const;
}

test('changes are rejected when they may not begin', () => {
  for (const [what, prepare, expected, code] of changeRows) {
    const core = leader();
    prepare(core);
    const [rejected] = core.step(change(expected, 'm'));
    assert.ok(rejected?.type === 'rejected', what);
    assert.is(rejected.code, code, what);
  }
});

test('trap 8: no change before an entry of the own term is committed', () => {
  const core = loneCore({});
  persistAll(core, elect(core));
  const [rejected] = core.step(change(3, 'm'));
  assert.ok(rejected?.type === 'rejected' && rejected.code === 'CHANGE_IN_PROGRESS');
  report(core, ok(2, 4, 1));
  assert.is(core.step(change(3, 'm'))[0]?.type, 'accepted');
});

test('entries in memory are handed out whole or not at all', () => {
  const core = leader({ options: { tailBytesMax: 0 } });
  persistAll(core, propose(core, 3));
  report(core, ok(2, 7, 2));
  core.step({ type: 'applied', index: 7 });
  assert.is(core.entriesInMemory(5, 7), null);
  assert.is(core.entriesInMemory(7, 7)?.length, 1);
  assert.equal(
    [3, 4, 7, 8].map((index) => core.termAt(index)),
    [0, 1, 1, null],
  );
});

test('a laggard waits for its fetch, and gets a snapshot when the entries are gone', () => {
  const core = leader({ options: { tailBytesMax: 0 } });
  persistAll(core, propose(core, 3));
  report(core, ok(2, 7, 2));
  core.step({ type: 'applied', index: 7 });
  core.step({ type: 'unreachable', peer: 3 });
  const probe = appends(propose(core, 1)).find(({ to }) => to === 3);
  assert.equal(
    [probe?.prevIndex, probe?.entries.length],
    [4, 0],
    'a probe does not wait for a disk',
  );
  const effects = report(core, ok(3, 4, probe?.sequence ?? 0));
  const fetch = effects.find((effect) => effect.type === 'fetch');
  assert.ok(fetch?.type === 'fetch' && fetch.to === 3 && fetch.firstIndex === 5);
  assert.is(core.status().progress.get(3)?.state, 'fetching');
  assert.equal(
    appends(propose(core, 1)).map(({ to }) => to),
    [2],
  );
  const gone = core.step({ type: 'fetched', to: 3, entries: [] });
  assert.ok(gone.some((effect) => effect.type === 'sendSnapshot' && effect.to === 3));
  const late = core.step({ type: 'fetched', to: 3, entries: [entry(5, 1, 'x')] });
  assert.equal(late, []);
  core.step({ type: 'snapshotFailed', to: 3 });
  assert.is(core.status().progress.get(3)?.state, 'probe');
});

/** A thrifty leader of five, whose last entry was committed with followers 2 and 3. */
function thriftyLeader(hasListeners = false) {
  const core = leader({ members: 5 });
  const proposeAt = (from?: number): readonly Effect[] => {
    const proposals = [{ ref: 1, timeMillis: 5, data: new Uint8Array(1), from }];
    return persistAll(core, core.step({ type: 'propose', proposals, isThrifty: true }));
  };
  report(core, { ...ok(5, 6, 1), hasListeners });
  assert.equal(receivers(proposeAt()), [2, 3, 4, 5]);
  for (const id of [2, 3, 4]) report(core, ok(id, 7, 2));
  return { core, proposeAt };
}

const receivers = (effects: readonly Effect[]): number[] => appends(effects).map(({ to }) => to);

test('a thrifty leader sends to its last quorum at once, and to the others at the tick', () => {
  const { core, proposeAt } = thriftyLeader();
  assert.equal(receivers([...proposeAt(), ...proposeAt()]), [2, 3, 2, 3]);
  assert.equal(receivers(report(core, ok(5, 7, 2))), []);
  const late = appends(core.step({ type: 'tick' }));
  assert.equal(
    late.map(({ to, entries }) => `${to}: ${entries.length}`),
    ['4: 2', '5: 2'],
  );
  // Followers 2 and 3 do not answer, so the others take their place.
  for (const id of [4, 5]) report(core, ok(id, 9, 3));
  assert.equal([core.status().commit, receivers(proposeAt())], [9, [4, 5]]);
});

test('a thrifty leader defers no follower whose clients wait, and no next leader', () => {
  assert.equal(receivers(thriftyLeader(true).proposeAt()), [2, 3, 5]);
  assert.equal(receivers(thriftyLeader().proposeAt(4)), [2, 3, 4]);
  const { core, proposeAt } = thriftyLeader();
  proposeAt();
  const read = { type: 'readRequest', from: 4, to: 1, term: 1, ref: 1 } as const;
  assert.equal(receivers(report(core, read)), [4]);
  assert.equal(receivers(core.step({ type: 'transfer', ref: 2, to: 5 })), [5]);
  assert.equal(receivers(propose(thriftyLeader().core, 1)), [2, 3, 4, 5]);
});

/** A thrifty leader of three, whose last entry was committed with follower 2. */
function thriftyOfThree() {
  const core = leader({ options: { heartbeatTicks: 3 } });
  const proposeAt = (from?: number): number[] => {
    const proposals = [{ ref: 1, timeMillis: 5, data: new Uint8Array(1), from }];
    return receivers(persistAll(core, core.step({ type: 'propose', proposals, isThrifty: true })));
  };
  const stores = (id: number) => report(core, ok(id, core.lastIndex, 2));
  const overdue = () => receivers(core.step({ type: 'overdue', index: core.lastIndex }));
  const tick = () => receivers(core.step({ type: 'tick' }));
  assert.equal(proposeAt(), [2, 3]);
  for (const id of [2, 3]) stores(id);
  return { proposeAt, stores, overdue, tick };
}

test('an overdue commit asks the other follower, and a rescue ends thrift for a while', () => {
  const { proposeAt, stores, overdue } = thriftyOfThree();
  assert.equal([proposeAt(), overdue()], [[2], [3]]);
  for (const id of [2, 3]) stores(id);
  assert.equal([overdue(), proposeAt(), overdue()], [[], [2], [3]], 'that was no rescue');
  stores(3);
  let races = 0;
  for (; proposeAt().length === 2; races++) for (const id of [3, 2]) stores(id);
  assert.is(races, 799);
});

test('a follower stays deferred while the leader is busy, but not beyond a heartbeat', () => {
  const { proposeAt, stores, tick } = thriftyOfThree();
  const rounds = Array.from({ length: 6 }, () => {
    const first = proposeAt();
    for (const id of first) stores(id);
    for (const id of proposeAt()) stores(id);
    return `${first} then ${tick()}`;
  });
  assert.equal(rounds.slice(3).sort(), ['2 then 3', '2 then 3', '2,3 then 3']);
  const calm = thriftyOfThree();
  assert.equal([calm.tick(), calm.proposeAt()], [[], [2, 3]]);
});

test('a follower that forwards a write takes the place of the other, unless it is slower', () => {
  assert.equal(thriftyOfThree().proposeAt(3), [3]);
  const { proposeAt, stores, tick } = thriftyOfThree();
  for (let race = 0; race < 7; race++) {
    tick();
    proposeAt();
    for (const id of [2, 3]) stores(id);
  }
  assert.equal(proposeAt(3), [2, 3]);
});

test.run();
