/**
 * Reads of keys on a server that is behind: what it has not come to yet it waits for, and what
 * nobody has it rejects.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ErrorInfo } from '../../../../../src/core/base/errors.ts';
import type { Consistency } from '../../../../../src/service/proto/client/client-messages.ts';
import { localReads } from '../../../../../src/service/serving/reads/local-reads.ts';
import type { ServedReplica } from '../../../../../src/service/serving/served-replica.ts';
import type { RangeOp, TxnOp } from '../../../../../src/service/state/commands/key-commands.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { Bench } from '../../../../support/state/fixtures.ts';
import { range, txn } from '../../../../support/state/key-ops.ts';

/** A server that has applied one put, and a barrier that opens by hand. */
class Stage {
  readonly clock = new FakeClock();
  readonly bench = new Bench();
  /** What each barrier that was asked for allows, and how it is opened. */
  readonly barriers: { readonly age: number; readonly open: (error: ErrorInfo | null) => void }[] =
    [];
  readonly reported: string[] = [];
  readonly reads: ReturnType<typeof localReads>;

  constructor(isBehindJoin = false) {
    this.bench.put('a', '1');
    const within = (age: number, open: (error: ErrorInfo | null) => void): void =>
      void this.barriers.push({ age, open });
    const { machine } = this.bench;
    const replica = {
      machine,
      reads: { within },
      stopped: null,
      isBehindJoin,
    } as unknown as ServedReplica;
    this.reads = localReads({
      clock: this.clock,
      serving: () => ({ ok: true, value: replica }),
    });
  }

  ask(op: RangeOp | TxnOp, consistency: Consistency): void {
    this.reads.readKeys(op, consistency, (outcome) => {
      this.reported.push(outcome.ok ? `read at ${outcome.value.revision}` : outcome.error.code);
    });
  }
}

const questions: [string, RangeOp | TxnOp][] = [
  ['a range', range('a', { revision: 3 })],
  ['a transaction', txn([], [txn([], [range('a', { revision: 3 })])])],
];

for (const [name, op] of questions) {
  test(`${name} of a revision that this server has not come to waits for it`, () => {
    const stage = new Stage();
    stage.ask(op, 'stale');
    assert.equal([stage.reported, stage.barriers.map(({ age }) => age)], [[], [0]]);
    stage.bench.put('a', '2');
    stage.barriers[0]?.open(null);
    assert.equal([stage.reported, stage.barriers.length], [['read at 3'], 1]);
    stage.ask(op, 'stale');
    assert.equal(
      [stage.reported.length, stage.barriers.length],
      [2, 1],
      'and is not waited for again',
    );
  });

  test(`${name} of a revision that nobody has is rejected once that is sure`, () => {
    const stage = new Stage();
    stage.ask(op, { maxStalenessMillis: 500 });
    stage.barriers[0]?.open(null);
    assert.equal([stage.reported, stage.barriers.map(({ age }) => age)], [[], [500, 0]]);
    stage.barriers[1]?.open(null);
    assert.equal([stage.reported, stage.barriers.length], [['FUTURE_REVISION'], 2]);
  });
}

test('where nobody can say whether a revision exists, the client is told to ask elsewhere', () => {
  const stage = new Stage();
  stage.ask(range('a', { revision: 3 }), 'stale');
  stage.barriers[0]?.open({ code: 'NO_LEADER', message: 'there is no leader' });
  assert.equal(stage.reported, ['NO_LEADER']);
});

type Reads = ReturnType<typeof localReads>;
const lists: Record<string, (reads: Reads, answer: () => void) => void> = {
  'users and roles': (reads, answer) => reads.readState(answer, () => true),
  leases: (reads, answer) => reads.leases({ after: 0, limit: 1 }, 'linearizable', answer),
  streams: (reads, answer) =>
    reads.streams({ prefix: '', after: '', limit: 1 }, 'linearizable', answer),
  groups: (reads, answer) => reads.groups('s', 'linearizable', answer),
};

for (const [name, list] of Object.entries(lists)) {
  test(`lists that pass one barrier pause for the event loop: ${name}`, () => {
    const { clock, reads, barriers } = new Stage();
    let answers = 0;
    clock.monotonicMillis = () => answers * 4;
    for (let n = 0; n < 7; n++) list(reads, () => answers++);
    for (const { open } of barriers) open(null);
    assert.is(answers, 3);
    clock.settle();
    assert.is(answers, 7);
  });
}

test('a server that is joining does not answer a stale read from its empty state', () => {
  const stage = new Stage(true);
  stage.ask(range('a'), 'stale');
  assert.equal(stage.reported, ['BEHIND']);
});

test.run();
