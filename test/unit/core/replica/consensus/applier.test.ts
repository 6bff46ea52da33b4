/**
 * The applier: committed entries into the machine, each once and in order, from memory or from
 * disk; an entry that nobody can read halts the server.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { RaftCore } from '../../../../../src/core/raft/core.ts';
import type { Entry } from '../../../../../src/core/raft/types.ts';
import { Applier } from '../../../../../src/core/replica/consensus/applier.ts';
import type { LogStore } from '../../../../../src/core/storage/log/log-store.ts';
import { encodeCommand } from '../../../../../src/service/state/commands/command-codec.ts';
import { Machine } from '../../../../../src/service/state/machine.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { base } from '../../../../support/storage/wal-fixture.ts';
import { entry } from '../../raft/lone-core.ts';

const append = encodeCommand({
  op: 'append',
  tag: null,
  stream: 'log',
  records: [new Uint8Array([1])],
});

function record(index: number): Entry {
  return { ...entry(index, 1, 'x'), data: append };
}

/** An applier over a log of these entries; `inMemory`: the first index that is. */
class Stage {
  readonly clock = new FakeClock();
  readonly machine = new Machine(base);
  readonly applied: number[] = [];
  readonly slices: number[] = [];
  readonly fatals: string[] = [];
  reads = 0;
  readonly applier: Applier;

  constructor(entries: readonly Entry[], inMemory = 4) {
    const core = {
      entriesInMemory: (first: number, last: number) =>
        first < inMemory ? null : entries.slice(first - 4, last - 3),
    };
    const store = {
      read: (first: number, last: number, _bytes: number, done: (...args: unknown[]) => void) => {
        this.reads++;
        this.clock.afterTurn(() => done(null, entries.slice(first - 4, last - 3)));
      },
    };
    this.applier = new Applier({
      machine: this.machine,
      core: core as unknown as RaftCore,
      store: store as unknown as LogStore,
      clock: this.clock,
      newestVersion: 2,
      listener: {
        applied: ({ index }) => void this.applied.push(index),
        sliceEnded: (index) => void this.slices.push(index),
        fatal: (reason) => void this.fatals.push(reason),
      },
    });
  }

  commit(index: number): void {
    this.applier.applyUpTo(index);
    this.clock.settle();
  }
}

test('entries are applied in order, each once, as far as they are committed', () => {
  const stage = new Stage([entry(4, 1), record(5), record(6), record(7)]);
  stage.commit(6);
  stage.commit(6);
  assert.equal(stage.applied, [4, 5, 6]);
  stage.commit(7);
  assert.equal(stage.applied, [4, 5, 6, 7]);
  assert.is(stage.machine.stream('log')?.nextSeq, 4);
});

test('what is not in memory is read from disk, and nothing is applied twice', () => {
  const stage = new Stage([record(4), record(5), record(6)], 9);
  stage.commit(6);
  assert.equal(stage.applied, [4, 5, 6]);
  assert.is(stage.reads, 1);
});

test('trap 46: an unreadable entry halts the server, and nothing after it is applied', () => {
  const unknown = { ...record(5), data: new Uint8Array([0xee, 0xee, 0xee]) };
  const stage = new Stage([record(4), unknown, record(6)]);
  stage.commit(6);
  assert.equal(stage.applied, [4]);
  assert.is(stage.machine.appliedIndex, 4);
  assert.is(stage.fatals.length, 1);
  assert.match(stage.fatals[0]!, /log entry 5 cannot be applied .*install a newer version/);
  stage.commit(6);
  assert.equal(stage.applied, [4], 'it stays halted');
});

test('trap 46: an unreadable entry from the disk halts the server likewise', () => {
  const unknown = { ...record(5), data: new Uint8Array([0xee, 0xee, 0xee]) };
  const stage = new Stage([record(4), unknown, record(6)], 9);
  stage.commit(6);
  assert.equal(stage.applied, [4]);
  assert.is(stage.machine.appliedIndex, 4);
  assert.is(stage.fatals.length, 1);
});

test('trap 46: a server ends before it applies a version that it does not know', () => {
  const raise = (index: number, version: number): Entry => {
    return { ...record(index), data: encodeCommand({ op: 'raiseVersion', version }) };
  };
  const stage = new Stage([record(4), raise(5, 2), record(6), raise(7, 3), record(8)]);
  stage.commit(8);
  assert.equal(stage.applied, [4, 5, 6]);
  assert.is(stage.machine.version, 2);
  const word = 'it brings version 3 of the state machine, this program knows 2';
  assert.equal(stage.fatals, [`log entry 7 cannot be applied (${word}): install a newer version`]);
});

test('a long command is prepared over several turns, and later entries wait for it', () => {
  const stage = new Stage([record(4), record(5), record(6)]);
  const { machine, clock } = stage;
  const seen: string[] = [];
  function* steps(): Generator<void> {
    for (let step = 0; step < 4; step++, yield) {
      seen.push(`step at ${machine.appliedIndex}`);
      clock.pass(5);
    }
  }
  machine.prepare = () => (machine.appliedIndex === 4 ? steps() : null);
  stage.applier.applyUpTo(6);
  assert.equal([seen.length, stage.slices], [2, [4]]);
  clock.settle();
  assert.equal(seen, Array(4).fill('step at 4'));
  assert.equal(stage.applied, [4, 5, 6]);
});

test('the commit index never falls', () => {
  const stage = new Stage([record(4), record(5)]);
  stage.commit(5);
  assert.throws(() => stage.commit(4), /never falls/);
});

test.run();
