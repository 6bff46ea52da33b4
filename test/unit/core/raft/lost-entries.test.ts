/**
 * A server notices that a leader lacks its committed entries, and never suspects a leader that has
 * them.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Append } from '../../../../src/core/raft/messages.ts';
import {
  contradictsCommitted,
  hasForked,
  type TermStart,
} from '../../../../src/core/raft/replication/lost-entries.ts';

/** A log is written as the terms of its entries, from index 1 on. A letter is term 2 under another
 * leader. */
function startsOf(log: string): readonly TermStart[] {
  const terms = [...log.replaceAll('b', '2')].map(Number);
  return terms.flatMap((term, at) => {
    const previousTerm = terms[at - 1] ?? 0;
    const timeMillis = log.charCodeAt(at);
    return term === previousTerm ? [] : [{ term, index: at + 1, previousTerm, timeMillis }];
  });
}

function committedOf(log: string) {
  return { index: log.length, term: Number(log.at(-1)) };
}

test('committed terms show a fork, also if only the term after it is remembered', () => {
  const rows: readonly (readonly [own: string, leader: string, isFork: boolean])[] = [
    ['1122', '1122', false],
    ['1122', '112', false],
    ['1122', '1', false],
    ['1122', '112233', false],
    ['1122', '1122223', false],
    ['1122', '1123', true],
    ['1122', '113', true],
    ['1122', '1111113', true],
    ['1122', '1111112', true],
    ['1122', '11bbbbb', true],
    ['1122', '12', true],
  ];
  for (const [own, leader, isFork] of rows) {
    const history = { committed: committedOf(own), termStarts: startsOf(own) };
    assert.is(hasForked(history, startsOf(leader)), isFork, `${own} and ${leader}`);
    assert.is(hasForked(history, startsOf(leader).slice(-1)), isFork, `${own} and ${leader}`);
    if (!isFork) assert.not(hasForked({ ...history, termStarts: [] }, startsOf(leader)));
  }
  assert.ok(hasForked({ committed: committedOf('1122'), termStarts: [] }, startsOf('1111112')));
});

test('an append that differs in a committed entry is found, and no other', () => {
  const own = '112224';
  const committed = { index: 4, term: 2 };
  const rows: readonly (readonly [leader: string, prev: number, base: number, isLoss: boolean])[] =
    [
      ['11225', 0, 0, false],
      ['11225', 4, 0, false],
      ['11225', 5, 0, false],
      ['11225', 1, 4, false],
      ['1125', 3, 0, true],
      ['1125', 4, 0, true],
      ['115', 3, 0, true],
      ['115', 2, 4, true],
      ['1111', 2, 0, true],
    ];
  for (const [leader, prevIndex, base, isLoss] of rows) {
    const all = [...leader].map((term, at) => ({ index: at + 1, term: Number(term) }));
    const prevTerm = all[prevIndex - 1]?.term ?? 0;
    const append = { prevIndex, prevTerm, entries: all.slice(prevIndex) } as unknown as Append;
    const termAt = (index: number) => (index < base ? null : Number(own[index - 1] ?? 0));
    assert.is(contradictsCommitted(append, committed, termAt), isLoss, `${leader}, ${prevIndex}`);
  }
});

test.run();
