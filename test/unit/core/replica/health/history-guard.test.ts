/**
 * What a member remembers of its committed entries over a restart, and which leader it trusts. Real
 * servers: test/integration/process/members/diverged-members.long.test.ts.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Outcome } from '../../../../../src/core/base/outcome.ts';
import type { Message } from '../../../../../src/core/raft/messages.ts';
import type { Entry } from '../../../../../src/core/raft/types.ts';
import { HistoryGuard } from '../../../../../src/core/replica/health/history-guard.ts';
import {
  type MemberNotes,
  type NotesStore,
  noNotes,
} from '../../../../../src/core/storage/codecs/notes-codec.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

/** A member whose log has entries of these terms, from index 1 on. Member 1 leads. */
class Stage {
  readonly losses: string[] = [];
  readonly file = {
    notes: noNotes,
    change(change: Partial<MemberNotes>): void {
      this.notes = { ...this.notes, ...change };
    },
  };
  terms: readonly number[];
  guard: HistoryGuard;
  /** Answers the last request to the leader. */
  answer: (outcome: Outcome<Uint8Array>) => void = () => assert.unreachable('nobody was asked');
  readonly #self: number;

  constructor(self: number, terms: readonly number[], timeMillis = 100) {
    this.#self = self;
    this.terms = terms;
    this.guard = this.restart();
    for (const [at, term] of terms.entries()) {
      this.guard.applied({ index: at + 1, term, timeMillis } as Entry);
    }
    this.guard.ticked();
  }

  /** Starts again without a checkpoint. */
  restart(): HistoryGuard {
    const term = this.terms.at(-1) as number;
    const termAt = (index: number) => (index === 0 ? 0 : (this.terms[index - 1] ?? null));
    return new HistoryGuard(0, 0, {
      clock: new FakeClock(),
      self: this.#self,
      core: { term, leader: 1, lastIndex: this.terms.length, termAt },
      durableTerm: () => term,
      file: this.file as unknown as NotesStore,
      askMember: (...[, , , answer]) => {
        this.answer = answer;
      },
      lost: (reason) => this.losses.push(reason),
    });
  }
}

/** An append that replaces entry 3. */
function appendOf(term: number): Message {
  const entries = [{ index: 3, term }];
  return { type: 'append', term, prevIndex: 2, prevTerm: 1, entries } as unknown as Message;
}

test('after a restart, no append replaces an entry that was committed', () => {
  const stage = new Stage(2, [1, 1, 3, 3]);
  const guard = stage.restart();
  assert.ok(guard.admits(appendOf(2)), 'the core rejects a deposed leader');
  assert.not(guard.admits(appendOf(4)));
  assert.match(stage.losses.join(), /has lost committed entries .* up to entry 4/);
});

test('a noted entry that did not reach the log protects nothing', () => {
  const stage = new Stage(2, [1, 1, 3, 3]);
  stage.terms = [1, 1, 2, 2];
  assert.ok(stage.restart().admits(appendOf(4)));
});

test('a leader is trusted only if it has the committed entries', () => {
  const rows: readonly (readonly [string, Stage, boolean])[] = [
    ['the same log', new Stage(1, [1, 2, 2, 2]), true],
    ['a longer log', new Stage(1, [1, 2, 2, 2, 2]), true],
    ['a shorter log', new Stage(1, [1, 2]), false],
    ['another leader of the same term', new Stage(1, [1, 2, 2, 2], 200), false],
    ['a term that began too early', new Stage(1, [1, 2, 2, 3, 3]), false],
  ];
  for (const [what, leader, isTrusted] of rows) {
    const own = new Stage(2, [1, 2, 2, 2]);
    assert.not(own.guard.trustsLeader, what);
    own.answer({ ok: true, value: leader.guard.answer() });
    assert.equal([own.guard.trustsLeader, own.losses.length], [isTrusted, isTrusted ? 0 : 1], what);
  }
});

test('a new leader is trusted before it has applied an entry of its term', () => {
  const [own, leader] = [new Stage(2, [1, 1]), new Stage(1, [1, 1, 1])];
  for (const stage of [own, leader]) stage.terms = [...stage.terms, 2];
  const guard = own.restart();
  guard.ticked();
  own.answer({ ok: true, value: leader.restart().answer() });
  assert.ok(guard.trustsLeader, 'it may need this member, and a snapshot, for its majority');
});

test('a leader that rejects the request, or is silent, is not trusted', () => {
  for (const code of ['NOT_MEMBER', 'TIMEOUT'] as const) {
    const own = new Stage(2, [1, 1]);
    own.answer({ ok: false, error: { code, message: '' } });
    assert.equal([own.guard.trustsLeader, own.losses], [false, []]);
  }
});

test.run();
