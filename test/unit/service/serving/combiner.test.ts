/**
 * The combiner, with the real state machine behind it.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ErrorCode } from '../../../../src/core/base/errors.ts';
import { Combiner, isOfCrowd } from '../../../../src/service/serving/combiner.ts';
import {
  type UntaggedCommand,
  withTag,
} from '../../../../src/service/state/commands/built-commands.ts';
import {
  decodeCommand,
  encodeCommand,
} from '../../../../src/service/state/commands/command-codec.ts';
import type { Command } from '../../../../src/service/state/commands/commands.ts';
import { encodeShared } from '../../../../src/service/state/commands/shared-entry.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { Bench, outcome, text } from '../../../support/state/fixtures.ts';

const put = { op: 'put', key: text('k'), value: text('v'), lease: 0, prevKv: false } as const;
const deletion = { op: 'deleteRange', key: put.key, end: null, prevKv: false } as const;
const append = (stream: string) => ({ op: 'append', stream, records: [text('r')] }) as const;

class Stage {
  readonly clock = new FakeClock();
  readonly bench = new Bench();
  /** The number of writes in each command that was sent. */
  readonly sizes: number[] = [];
  readonly outcomes: string[] = [];
  isNear = true;
  /** Why the leader refuses a command; null: it does not. */
  refusal: (command: Command) => ErrorCode | null = () => null;
  readonly #open: (() => void)[] = [];
  readonly #sessions = new Map<number, { session: number; sequence: number }>();
  readonly combiner = new Combiner({
    clock: this.clock,
    isNear: () => this.isNear,
    send: (bytes, answer) => {
      const command = decodeCommand(bytes);
      this.sizes.push(command.op === 'shared' ? command.writes.length : 1);
      this.#open.push(() => {
        const code = this.refusal(command);
        if (code !== null) return answer({ ok: false, error: { code, message: '' } });
        const entry = this.bench.meta();
        answer({ ok: true, value: this.bench.apply(command), entry });
      });
    },
  });

  write(command: UntaggedCommand, client = 0): void {
    const own = this.#sessions.get(client) ?? { session: this.bench.register(), sequence: 0 };
    this.#sessions.set(client, own);
    own.sequence += 1;
    const bytes = encodeCommand(withTag(command, { ...own, acknowledgedBelow: 1 }));
    this.combiner.execute(bytes, (result) => {
      this.outcomes.push(
        result.ok ? outcome(result.value) : `not in the log: ${result.error.code}`,
      );
    });
  }

  /** Ends the turn, and lets the leader answer all that was sent. */
  commit(): void {
    this.clock.settle();
    while (this.#open.length > 0) this.#open.shift()?.();
  }
}

test('a lone write leaves at once, and the next ones of the turn share an entry', () => {
  const stage = new Stage();
  stage.write(put);
  assert.equal(stage.sizes, [1]);
  stage.write({ ...put, lease: 7 }, 1);
  stage.write(append('a'), 2);
  stage.write(deletion, 1);
  assert.is(stage.combiner.waiting, 3);
  stage.commit();
  assert.equal([stage.sizes, stage.combiner.waiting], [[1, 3], 0]);
  assert.equal(stage.outcomes, ['put', 'LEASE_NOT_FOUND', 'appended', 'deleted']);
});

test('a write that cannot share does not overtake the collected ones', () => {
  const stage = new Stage();
  for (const write of [put, put, put, { ...put, value: new Uint8Array(3000) }, put])
    stage.write(write);
  stage.commit();
  assert.equal([stage.sizes, stage.outcomes], [[1, 2, 1, 1], Array(5).fill('put')]);
});

test('within an entry, the appends of a session go to streams of rising names', () => {
  const stage = new Stage();
  for (const stream of 'zabb') stage.write(append(stream));
  stage.write(append('a'), 1);
  stage.write(put);
  stage.write(append('a'));
  stage.commit();
  assert.equal(stage.sizes, [1, 5, 1]);
});

test('an entry is limited by its writes and by its bytes', () => {
  for (const [bytes, sizes] of [
    [1, [1, 256, 43]],
    [1000, [1, 62, 62, 62, 62, 51]],
  ] as const) {
    const stage = new Stage();
    for (let count = 0; count < 300; count++) stage.write({ ...put, value: new Uint8Array(bytes) });
    stage.commit();
    assert.equal(stage.sizes, sizes);
  }
});

test('a deletion succeeds beside a write for which there is no space', () => {
  for (const code of ['STATE_FULL', 'DISK_FAILED'] as const) {
    const stage = new Stage();
    stage.refusal = ({ op }) => (op === 'deleteRange' ? null : code);
    for (const [client, write] of [put, put, deletion].entries()) stage.write(write, client);
    stage.commit();
    const refused = `not in the log: ${code}`;
    assert.equal(stage.outcomes, [refused, refused, 'deleted']);
  }
});

test('the writes of an entry that may be in the log are not sent again', () => {
  const stage = new Stage();
  stage.refusal = () => 'LEADER_CHANGED';
  for (const client of [0, 1, 2]) stage.write(put, client);
  stage.commit();
  assert.equal(stage.sizes, [1, 2]);
  assert.equal(stage.outcomes, Array(3).fill('not in the log: LEADER_CHANGED'));
});

/** A stage whose last entry has 20 writes of so many clients, and is not answered yet. */
function crowded(clients: number): Stage {
  const stage = new Stage();
  for (let count = 0; count <= 20; count++) stage.write(put, count % clients);
  stage.clock.settle();
  assert.equal(stage.sizes.splice(0), [1, 20]);
  return stage;
}

test('writes wait for an answer only among many sessions and near voters, and not long', () => {
  for (const [clients, isNear, waits] of [
    [1, true, false],
    [20, false, false],
    [20, true, true],
  ] as const) {
    const stage = crowded(clients);
    stage.isNear = isNear;
    stage.write(put);
    stage.clock.settle();
    assert.equal(stage.sizes, waits ? [] : [1]);
    stage.clock.pass(60);
    assert.equal(stage.sizes, [1]);
  }
});

test('the next entry waits for the answered sessions, for one round and at most 8 ms', () => {
  for (const [returning, roundMillis, waitMillis] of [
    [20, 3, 0],
    [5, 3, 3],
    [5, 30, 8],
  ] as const) {
    const stage = crowded(20);
    stage.clock.pass(roundMillis);
    stage.write(put, 99);
    stage.commit();
    for (let client = 0; client < returning; client++) stage.write(put, client);
    if (waitMillis > 0) {
      stage.clock.pass(waitMillis - 1);
      assert.equal(stage.sizes, []);
      stage.clock.pass(1);
    }
    stage.clock.settle();
    assert.equal(stage.sizes, [returning + 1]);
  }
});

test('an entry is of a crowd by its sessions, and not by its writes', () => {
  const entryOf = (sessions: number): Command => {
    const writes = Array.from({ length: 20 }, (_, n) => {
      const tag = { session: 1 + (n % sessions), sequence: 1 + n, acknowledgedBelow: 1 };
      return encodeCommand(withTag(put, tag));
    });
    return decodeCommand(encodeShared(writes));
  };
  assert.equal([1, 7, 8].map(entryOf).map(isOfCrowd), [false, false, true]);
});

test.run();
