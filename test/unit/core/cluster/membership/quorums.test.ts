/**
 * The rule of the two quorums.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  hasEvidence,
  oddAtMost,
  votersAfter,
  votersLeast,
} from '../../../../../src/core/cluster/membership/planner/quorums.ts';
import {
  toleranceOf,
  tolerated,
} from '../../../../../src/core/cluster/membership/planner/tolerance.ts';
import type { MemberChange, MemberId } from '../../../../../src/core/raft/types.ts';
import { well, world } from './planner-world.ts';

const promote = (id: MemberId): MemberChange => ({ op: 'promote', id });
const demote = (id: MemberId): MemberChange => ({ op: 'demote', id });
const remove = (id: MemberId): MemberChange => ({ op: 'remove', id });

test('the largest odd number that is at most n', () => {
  const rows = [
    [-1, 0],
    [0, 0],
    [1, 1],
    [2, 1],
    [3, 3],
    [4, 3],
    [7, 7],
  ] as const;
  for (const [count, odd] of rows) assert.is(oddAtMost(count), odd, `n = ${count}`);
});

test('the least is never more than is wanted', () => {
  const least = (votersWanted: number, votersLeastRequested: number): number => {
    const input = world([1], []);
    const policy = { ...input.policy, votersWanted, votersLeast: votersLeastRequested };
    return votersLeast({ ...input, policy });
  };
  assert.equal([least(5, 3), least(1, 3), least(5, 5), least(5, 4)], [3, 1, 5, 3]);
});

test('failures that are survived', () => {
  const rows = [
    [1, 1, 0],
    [3, 3, 1],
    [2, 3, 0],
    [1, 3, -1],
    [5, 5, 2],
    [3, 5, 0],
    [4, 4, 1],
    [2, 5, -1],
  ] as const;
  for (const [live, voters, spare] of rows) assert.is(tolerated(live, voters), spare);
});

test('the voters after a change', () => {
  const { configuration } = world([1, 2, 3], [4, 5]);
  const member = { peerId: 'p', incarnation: 'i', name: 'n' };
  const rows: readonly [MemberChange[], number[]][] = [
    [[], [1, 2, 3]],
    [
      [promote(4), demote(2)],
      [1, 3, 4],
    ],
    [
      [remove(3), promote(4)],
      [1, 2, 4],
    ],
    [[remove(5)], [1, 2, 3]],
    [[{ op: 'drain', id: 2 }], [1, 2, 3]],
    [[{ op: 'addLearner', member }], [1, 2, 3]],
  ];
  for (const [changes, after] of rows) assert.equal(votersAfter(configuration, changes), after);
});

test('a majority counts only if its voters have links to each other', () => {
  // Each letter is a voter in the zone of that name. Capitals are behind NATs.
  const rows = [
    ['abc', 1, 1],
    ['aBC', 0, 0],
    ['abC', 1, 1],
    ['ABC', -1, 0],
    ['abcDE', 1, 1],
    ['aacDE', 1, 0],
    ['aBCDE', -1, 0],
  ] as const;
  for (const [letters, servers, zones] of rows) {
    const hidden = [...letters].flatMap((letter, id) => (letter < 'a' ? id : []));
    const working = [...letters].map((zone, id) => {
      const unlinked = hidden.includes(id) ? hidden.filter((other) => other > id) : [];
      return { id, zone, host: `${id}`, unlinked };
    });
    assert.equal(
      toleranceOf(working, letters.length),
      { servers, hosts: Math.max(0, servers), zones },
      letters,
    );
  }
});

test('a change needs the probe on both majorities, and on every new voter', () => {
  const rows: readonly [string, MemberId[], MemberId[], boolean][] = [
    ['all have it', [1, 2, 4], [], true],
    ['an old voter lacks it', [1, 2, 4], [2], true],
    ['the leader lacks it', [1, 2, 4], [1], true],
    ['the new voter lacks it', [1, 2, 4], [4], false],
    ['the old majority lacks it', [1, 4, 5], [2, 3], false],
    ['the new majority lacks it', [1, 3], [3], false],
  ];
  for (const [what, next, late, expected] of rows) {
    const views = Object.fromEntries(late.map((id) => [id, { ...well, matchIndex: 99 }]));
    assert.is(hasEvidence(world([1, 2, 3], [4, 5], views), next, 100), expected, what);
  }
});

test.run();
