/**
 * No way of deleting old records takes one that a consumer group has not acknowledged, unless it is
 * forced. The simulator checks the same under faults (test/sim/checkers/queue-checker.ts).
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Retention } from '../../../../../src/service/model/data.ts';
import { RetentionAlarm } from '../../../../../src/service/serving/quota/retention-alarm.ts';
import {
  decodeCommand,
  encodeCommand,
} from '../../../../../src/service/state/commands/command-codec.ts';
import type {
  Command,
  Reply,
  StreamChange,
} from '../../../../../src/service/state/commands/commands.ts';
import type { Consume } from '../../../../../src/service/state/commands/group-commands.ts';
import { Machine } from '../../../../../src/service/state/machine.ts';
import { machineVersions } from '../../../../../src/service/state/versions.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { base, outcome, restored } from '../../../../support/state/fixtures.ts';
import { timeCheckpoint } from '../../../../support/state/time-checkpoint.ts';

const stream = 'mails';
const lease = 77;
const unlimited: Retention = { recordsMax: null, bytesMax: null, ageMillisMax: null };

/** Each of these limits allows to keep only the newest of the records that `append` makes. */
const limits = [{ recordsMax: 1 }, { bytesMax: 100_000 }, { ageMillisMax: 1000 }];

class Mails {
  machine = new Machine(base);
  #uptimeMillis = 0;

  constructor(groups: readonly string[], version = 2) {
    this.apply({ op: 'raiseVersion', version });
    this.apply({ op: 'grantLease', tag: null, lease, ttlMillis: 1e9 });
    for (const group of groups) this.consume(group, { limit: 0 });
  }

  get firstSeq(): number | undefined {
    return this.machine.stream(stream)?.firstSeq;
  }

  apply(command: Command): Reply {
    const meta = { index: this.machine.appliedIndex + 1, term: 1, timeMillis: 0 };
    return this.machine.apply(meta, decodeCommand(encodeCommand(command)));
  }

  change(change: StreamChange): Reply {
    return this.apply({ op: 'changeStream', tag: null, stream, change });
  }

  retain(given: Partial<Retention>): void {
    assert.is(
      outcome(this.change({ kind: 'setRetention', ...unlimited, ...given })),
      'streamChanged',
    );
  }

  /** Appends records of 70 KB, two seconds apart. */
  append(count: number, delayMillis?: number): void {
    for (let made = 0; made < count; made++) {
      this.#uptimeMillis += 2000;
      const delay = delayMillis === undefined ? {} : { delayMillis };
      this.apply({ op: 'append', tag: null, stream, records: [new Uint8Array(70_000)], ...delay });
      this.tick();
    }
  }

  tick(): void {
    this.apply(timeCheckpoint(this.#uptimeMillis));
  }

  consume(group: string, given: Partial<Consume>): void {
    const nothing = { acknowledged: [], returned: [], retries: [], trims: false, limit: 0 };
    const asked = { stream, group, lease, createAt: 1, ...nothing, ...given };
    assert.is(outcome(this.apply({ op: 'consume', tag: null, ...asked })), 'delivered');
  }

  finish(group: string, acknowledged: readonly number[]): void {
    this.consume(group, { limit: 10 });
    this.consume(group, { acknowledged });
  }

  heldBack(): readonly string[] {
    return this.machine.streams.heldBack(9).map(({ group }) => group);
  }
}

test('a retention keeps what any group has not acknowledged, and no longer', () => {
  for (const limit of limits) {
    for (const isSetLate of [false, true]) {
      const mails = new Mails(['send', 'audit']);
      const seen: unknown[] = [];
      const look = (): void => {
        if ('ageMillisMax' in limit) mails.tick();
        seen.push([mails.firstSeq, ...mails.heldBack()]);
      };
      if (!isSetLate) mails.retain(limit);
      mails.append(5);
      if (isSetLate) mails.retain(limit);
      look();
      mails.finish('audit', [1, 2, 3, 4, 5]);
      mails.machine = restored(mails.machine);
      look();
      mails.finish('send', [1, 3]);
      look();
      const success = [{ op: 'acknowledge', stream, group: 'send', lease, seq: 2 }] as const;
      mails.apply({ op: 'txn', tag: null, compares: [], success, failure: [] });
      look();
      mails.apply({ op: 'deleteGroup', tag: null, stream, group: 'send' });
      look();
      const wanted = [[1, 'audit'], [1, 'send'], [2, 'send'], [4, 'send'], [5]];
      assert.equal(seen, wanted, JSON.stringify({ limit, isSetLate }));
    }
  }
});

test('a record is kept while it is delayed, retried, lost with its lease, or paused', () => {
  const ways: ((mails: Mails) => unknown)[] = [
    (mails) => mails.consume('send', { retries: [{ seq: 1, delayMillis: 1e8 }] }),
    (mails) => mails.consume('send', { returned: [1] }),
    (mails) => mails.apply({ op: 'revokeLease', tag: null, lease }),
    (mails) => mails.apply({ op: 'pauseGroup', tag: null, stream, group: 'send' }),
  ];
  for (const delayMillis of [undefined, 1e8]) {
    for (const way of ways) {
      const mails = new Mails(['send']);
      mails.retain({ recordsMax: 1, ageMillisMax: 1000 });
      mails.append(1, delayMillis);
      mails.append(1);
      mails.finish('send', [2]);
      way(mails);
      mails.append(2);
      assert.is(mails.firstSeq, 1, String(way));
    }
  }
});

test('a trim is refused whole if it would take a job, unless it is forced', () => {
  const mails = new Mails(['send']);
  mails.append(4);
  mails.finish('send', [1, 2, 4]);
  const refused = mails.change({ kind: 'trim', beforeSeq: 99 });
  assert.equal(refused.kind === 'rejected' && [refused.error.code, refused.error.expected], [
    'CONFLICT',
    3,
  ]);
  assert.is(mails.firstSeq, 1);
  assert.is(outcome(mails.change({ kind: 'trim', beforeSeq: 3 })), 'streamChanged');
  assert.is(outcome(mails.change({ kind: 'trim', beforeSeq: 99, force: true })), 'streamChanged');
  assert.is(mails.firstSeq, 5);
  assert.is(outcome(mails.change({ kind: 'trim', beforeSeq: 99 })), 'streamChanged');
});

test('a forced retention waits for no group, also after a snapshot', () => {
  for (const limit of limits) {
    const mails = new Mails(['send']);
    mails.retain({ ...limit, force: true });
    mails.machine = restored(mails.machine);
    mails.append(3);
    assert.equal([mails.firstSeq, mails.heldBack()], [3, []]);
  }
});

test('entries of version 1 keep their meaning, and force waits for version 2', () => {
  for (const limit of limits) {
    const mails = new Mails(['send'], 1);
    mails.retain(limit);
    mails.append(3);
    assert.is(mails.firstSeq, 3);
    assert.is(outcome(mails.change({ kind: 'trim', beforeSeq: 4 })), 'streamChanged');
  }
  const needed = [{}, { force: true }].map((more) => {
    const change = { kind: 'trim', beforeSeq: 1, ...more } as const;
    return machineVersions.neededBy({ op: 'changeStream', tag: null, stream, change });
  });
  assert.equal(needed, [1, 2]);
});

test("only a head or force deletes the records of a program's machine, from version 3 on", () => {
  const [log, snapshots] = ['machine/bank//log', 'machine/bank//snapshots'];
  for (const limit of limits) {
    const mails = new Mails([]);
    const change = (name: string, change: StreamChange) =>
      outcome(mails.apply({ op: 'changeStream', tag: null, stream: name, change }));
    const append = (name: string, text: string, key = 'piece') =>
      mails.apply({ op: 'append', tag: null, stream: name, records: [Buffer.from(text)], key });
    const firstSeqs = () => [log, snapshots].map((name) => mails.machine.stream(name)?.firstSeq);
    const retention = { kind: 'setRetention', ...unlimited, ...limit } as const;
    for (const name of [log, snapshots]) assert.is(change(name, retention), 'streamChanged');
    mails.apply({ op: 'raiseVersion', version: 3 });
    for (const name of [log, snapshots]) {
      for (const _ of 'abcde') append(name, 'x'.repeat(70_000));
      mails.append(2);
      assert.equal(
        [change(name, retention), change(name, { kind: 'trim', beforeSeq: 2 })],
        ['CONFLICT', 'CONFLICT'],
      );
      assert.is(change(name, { kind: 'setRetention', ...unlimited }), 'streamChanged');
    }
    mails.consume('audit', { stream: log, limit: 10 });
    mails.consume('audit', { stream: log, acknowledged: [1, 2], trims: true });
    for (const text of ['no head', 'null', '{"seq":"4","first":4}'])
      append(snapshots, text, 'head');
    assert.equal([firstSeqs(), mails.heldBack()], [[1, 1], []]);
    append(snapshots, '{"seq":3,"first":4}', 'head');
    assert.equal(firstSeqs(), [3, 4]);
    // Programs trim after their head, and must not get an error.
    assert.is(change(snapshots, { kind: 'trim', beforeSeq: 4 }), 'streamChanged');
    assert.is(change(snapshots, { kind: 'trim', beforeSeq: 6, force: true }), 'streamChanged');
    assert.equal(firstSeqs(), [3, 6]);
  }
});

test('the alarm names the group, warns once, and ends when the group has caught up', () => {
  const mails = new Mails(['send']);
  const warnings: unknown[] = [];
  const log = { info: () => {}, warn: (fields: object) => warnings.push(fields) } as never;
  const alarm = new RetentionAlarm({ machine: mails.machine, clock: new FakeClock(), log });
  const line = (): string | null => {
    alarm.ticked();
    return alarm.line;
  };
  mails.retain({ recordsMax: 2 });
  mails.append(2);
  assert.is(line(), null);
  mails.append(1);
  for (const _ of [1, 2]) assert.match(line() ?? '', '"send" of "mails"');
  mails.finish('send', [1]);
  assert.equal([line(), warnings.length], [null, 1]);
});

test.run();
