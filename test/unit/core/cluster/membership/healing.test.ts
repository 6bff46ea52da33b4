/**
 * What becomes of the dead: swaps, shrinks, who is evicted, and wiped servers that come back under
 * their old name.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  evictFull,
  evictLearner,
} from '../../../../../src/core/cluster/membership/planner/eviction.ts';
import { sharedNames } from '../../../../../src/core/cluster/membership/planner/member-health.ts';
import type {
  Plan,
  PlannerInput,
} from '../../../../../src/core/cluster/membership/planner/plan.ts';
import { defaultPolicy } from '../../../../../src/core/cluster/membership/planner/policy.ts';
import { placeVoters } from '../../../../../src/core/cluster/membership/planner/voters.ts';
import { mayRejoin } from '../../../../../src/core/machine/may-rejoin.ts';
import type { MemberChange, MemberId } from '../../../../../src/core/raft/types.ts';
import { dead, deadFor, longDead, reporting, silent, well, world } from './planner-world.ts';

const promote = (id: MemberId): MemberChange => ({ op: 'promote', id });
const demote = (id: MemberId): MemberChange => ({ op: 'demote', id });
const remove = (id: MemberId): MemberChange => ({ op: 'remove', id });
const young = { ...well, healthyForMillis: 4999 };

type Row = readonly [string, PlannerInput, readonly MemberChange[] | RegExp | null];

function validate(rule: (input: PlannerInput) => Plan | null, rows: readonly Row[]): void {
  for (const [what, input, expected] of rows) {
    const made = rule(input);
    if (expected === null) assert.is(made, null, what);
    else if (expected instanceof RegExp) {
      assert.is(made?.kind, 'rest', what);
      if (made?.kind === 'rest') assert.match(made.rule, expected, what);
    } else assert.equal(made?.kind === 'change' ? made.changes : made, expected, what);
  }
}

test('a ready standby takes the place of a dead voter, in one change', () => {
  validate(placeVoters, [
    ['nobody is dead', world([1, 2, 3], [4]), /is kept odd/],
    ['silent is not dead', world([1, 2, 3], [4], { 3: silent }), /is kept odd/],
    ['almost dead', world([1, 2, 3], [4], { 3: deadFor(9999) }), /is kept odd/],
    ['dead', world([1, 2, 3], [4], { 3: dead }), [demote(3), promote(4)]],
    ['the eldest standby', world([1, 2, 3], [4, 5], { 3: dead }), [demote(3), promote(4)]],
    ['a ready one', world([1, 2, 3], [4, 5], { 3: dead, 4: young }), [demote(3), promote(5)]],
    [
      'none is ready',
      world([1, 2, 3], [4], { 3: dead, 4: young }),
      /no standby is ready to replace s3/,
    ],
    ['none at all', world([1, 2, 3], [], { 3: dead }), /no standby is ready to replace s3/],
    [
      'two at once',
      world([1, 2, 3, 4, 5], [6, 7], { 2: dead, 5: dead }),
      [demote(2), promote(6), demote(5), promote(7)],
    ],
    [
      'two dead, one standby',
      world([1, 2, 3, 4, 5], [6], { 2: dead, 5: dead }),
      [demote(5), promote(6)],
    ],
    [
      'one dead, another silent',
      world([1, 2, 3, 4, 5], [6], { 2: dead, 5: silent }),
      [demote(2), promote(6)],
    ],
    ['two of three', world([1, 2, 3], [4], { 2: dead, 3: silent }), /paused: 2 of 3 voters/],
    [
      'the leader is unwell',
      world([1, 2, 3], [4], { 3: dead }, { localHealthGood: false }),
      /paused: the leader itself/,
    ],
  ]);
});

test('a wiped server that came back takes its own place, and its old self goes for good', () => {
  const names = { 2: 's2', 9: 's2' };
  const views = { 2: dead, 9: { ...well, matchIndex: 100 } };
  validate(placeVoters, [
    ['ready', world([1, 2, 3], [9], views, { names }), [remove(2), promote(9)]],
    [
      'its own place, not that of another dead one, though an elder waits',
      world([1, 2, 3, 4, 5], [8, 9], { ...views, 3: dead }, { names }),
      [remove(2), promote(9), demote(3), promote(8)],
    ],
    [
      'not ready: another takes the place, and the old self goes all the same',
      world([1, 2, 3], [8, 9], { 2: dead, 9: young }, { names }),
      [remove(2), promote(8)],
    ],
    [
      'the joining server is dead too: who knows',
      world([1, 2, 3], [8, 9], { 2: dead, 9: dead }, { names }),
      [demote(2), promote(8)],
    ],
    ['the old one lives: two have one name', world([1, 2, 3], [9], {}, { names }), /is kept odd/],
    [
      'the old one is silent for a moment',
      world([1, 2, 3], [9], { 2: silent }, { names }),
      /is kept odd/,
    ],
  ]);
  const made = placeVoters(world([1, 2, 3], [9], views, { names }));
  assert.is(made?.kind, 'change');
  if (made?.kind === 'change') {
    assert.is(
      made.reason,
      's2 (member 9) replaces s2 (member 2): dead for 12s (silent for 12s, and ' +
        'gossip says dead for 12s); its machine returned with an empty data directory; it may join again',
    );
  }
  const evicted = evictLearner(world([1, 3], [2, 9], { 2: dead }, { names }));
  assert.ok(evicted?.kind === 'change' && mayRejoin(evicted.reason));
  validate(evictLearner, [
    ['an old learner', world([1, 3], [2, 9], { 2: dead, 9: young }, { names }), [remove(2)]],
    ['one that lives', world([1, 3], [2, 9], {}, { names }), null],
  ]);
  assert.equal(sharedNames(world([1, 2, 3], [9], {}, { names })), [
    'members 2 and 9 are both named s2: give them different names',
  ]);
  assert.equal(sharedNames(world([1, 2, 3], [9], views, { names })), []);
  assert.equal(sharedNames(world([1, 2, 3], [9], { 2: silent }, { names })), []);
  const justLeft = { ...well, update: 'left' } as const;
  assert.equal(sharedNames(world([1, 2, 3], [9], { 2: justLeft }, { names })), []);
});

test('voters shrink late, to live ones, not below the least, and only for the better', () => {
  const least1 = { policy: { ...defaultPolicy, votersLeast: 1 } };
  const seven = { policy: { ...defaultPolicy, votersWanted: 7 } };
  const least5 = { policy: { ...defaultPolicy, votersLeast: 5 } };
  const [a, b, c] = [{ 2: longDead }, { 3: longDead }, { 4: longDead }];
  validate(placeVoters, [
    ['nobody dead', world([1, 2, 3], []), /no learner to promote/],
    ['two of five, for long', world([1, 2, 3, 4, 5], [], { ...a, ...b }), [demote(2), demote(3)]],
    [
      'one of them not for long',
      world([1, 2, 3, 4, 5], [], { ...a, 3: dead }),
      /before the number of voters is reduced, s2, s3 must have been dead for 1h/,
    ],
    [
      'one of them silent alone',
      world([1, 2, 3, 4, 5], [], { ...a, 3: silent }),
      /before the number of voters is reduced, /,
    ],
    ['one of five: no gain', world([1, 2, 3, 4, 5], [], a), /keeping 5 voters: without s2/],
    ['one of three: the least', world([1, 2, 3], [], a), /keeping 3 voters: the minimum is 3/],
    [
      'one of three when one is enough: no gain',
      world([1, 2, 3], [], a, least1),
      /keeping 3 voters: without s2/,
    ],
    ['five are the least', world([1, 2, 3, 4, 5], [], { ...a, ...b }, least5), /the minimum is 5/],
    [
      'three of seven: five voters with a dead one are as safe as three',
      world([1, 2, 3, 4, 5, 6, 7], [], { ...a, ...b, ...c }, seven),
      [demote(3), demote(4)],
    ],
    [
      'two of seven',
      world([1, 2, 3, 4, 5, 6, 7], [], { ...a, ...b }, seven),
      [demote(2), demote(3)],
    ],
    [
      'three of five: a partition',
      world([1, 2, 3, 4, 5], [], { ...a, ...b, ...c }),
      /detection paused/,
    ],
    [
      'one of five whose successor votes: at once, though no more is survived',
      world([1, 2, 3, 4, 5], [], { 2: dead }, { names: { 2: 'x', 4: 'x' } }),
      [remove(2), demote(5)],
    ],
    [
      'and another that is just dead is waited for',
      world([1, 2, 3, 4, 5], [], { 2: dead, 3: dead }, { names: { 2: 'x', 4: 'x' } }),
      /have been dead for 1h/,
    ],
    [
      'one of three whose successor votes: the least',
      world([1, 2, 3], [], { 2: dead }, { names: { 2: 'x', 3: 'x' } }),
      /the minimum is 3/,
    ],
  ]);
});

test('dead and stuck learners are evicted, one at a time', () => {
  const stuck = { ...well, matchIndex: 5, stalledForMillis: 300_000 };
  validate(evictLearner, [
    ['all well', world([1, 2, 3], [4]), null],
    ['dead', world([1, 2, 3], [4], { 4: deadFor(3_599_999) }), null],
    ['dead for long', world([1, 2, 3], [4, 5], { 4: longDead, 5: longDead }), [remove(4)]],
    ['stuck', world([1, 2, 3], [4], { 4: stuck }), [remove(4)]],
    ['almost stuck', world([1, 2, 3], [4], { 4: { ...stuck, stalledForMillis: 299_999 } }), null],
    [
      'stuck, and silent now',
      world([1, 2, 3], [4], { 4: { ...silent, ...{ stalledForMillis: 1e6 } } }),
      null,
    ],
    [
      'the leader is unwell',
      world([1, 2, 3], [4], { 4: stuck }, { localHealthGood: false }),
      /detection paused/,
    ],
    ['a voter is never put out', world([1, 2, 3], [], { 3: longDead }), null],
  ]);
});

test('a member that is full of deleted data loses its vote, and is then evicted', () => {
  const behind = { ...well, matchIndex: 5, behindForMillis: defaultPolicy.deadAfterMillis };
  const full = reporting({ disk: 'full', freeableBytes: 3001, isStranded: true }, behind);
  const five = [1, 2, 3, 4, 5];
  const offering = (disk: 'full' | 'well', isStranded: boolean) => {
    return world([1, 2, 3], [], {
      3: reporting({ disk, freeableBytes: 3001, isStranded }, behind),
    });
  };
  validate(evictFull, [
    ['it may still catch up', offering('full', false), null],
    ['its snapshot does not fit', offering('well', true), [demote(3)]],
    ['a voter', world([1, 2, 3], [], { 3: full }), [demote(3)]],
    ['a learner', world([1, 2], [3], { 3: full }), [remove(3)]],
    ['a standby takes its vote', world([1, 2, 3], [4], { 3: full }), [demote(3), promote(4)]],
    ['one of five', world(five, [], { 3: full, 4: dead }), [demote(3), demote(4)]],
    ['the state would not fit', world([1, 2, 3], [], { 3: full }, { joinBytes: 3001 }), null],
    ['not for long', world([1, 2, 3], [], { 3: { ...full, behindForMillis: 100 } }), null],
    ['it is silent', world([1, 2, 3], [], { 3: { ...full, alive: false } }), null],
    ['it is drained', world([1, 2, 3], [], { 3: full }, { drained: [3] }), null],
    ['it leads', world([1, 2, 3], [], { 1: full }), null],
    ['it gets deletions', world([1, 2], [], { 2: reporting({ disk: 'full' }, behind) }), null],
    ['the majority needs it', world([1, 2, 3], [], { 2: silent, 3: full }), /only 1 of the 2/],
    [
      'the leader is unwell',
      world([1, 2, 3], [], { 3: full }, { localHealthGood: false }),
      /detection paused/,
    ],
  ]);
  const evicted = evictFull(world([1, 2], [3], { 3: full }));
  assert.ok(evicted?.kind === 'change' && mayRejoin(evicted.reason));
});

test.run();
