/**
 * Shared entries: a write has the same effect and the same reply as in an entry of its own.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { WireError } from '../../../../../src/core/base/encoding/wire-error.ts';
import { Rng } from '../../../../../src/core/base/rng.ts';
import {
  decodeCommand,
  encodeCommand,
  onlyRecords,
  recordsIn,
} from '../../../../../src/service/state/commands/command-codec.ts';
import type {
  Command,
  RecordPosition,
  Reply,
  SharedWrite,
} from '../../../../../src/service/state/commands/commands.ts';
import { encodeShared } from '../../../../../src/service/state/commands/shared-entry.ts';
import type { Machine } from '../../../../../src/service/state/machine.ts';
import { machineVersions } from '../../../../../src/service/state/versions.ts';
import { sample } from '../../../../soak.ts';
import { Bench, outcome, restored, text } from '../../../../support/state/fixtures.ts';

const streams = ['a', 'b', 'short'];
const put = {
  op: 'put',
  tag: null,
  key: text('k'),
  value: text('v'),
  lease: 0,
  prevKv: false,
} as const;

/** A machine that keeps its log, to read records from it. */
class Logged extends Bench {
  readonly log = new Map<number, Uint8Array>();

  override apply(command: Command): Reply {
    const bytes = encodeCommand(command);
    this.log.set(this.meta().index, bytes);
    return super.apply(decodeCommand(bytes));
  }

  share(writes: readonly SharedWrite[]): readonly Reply[] {
    const reply = this.apply({ op: 'shared', writes });
    return reply.kind === 'shared' ? reply.replies : [];
  }

  /** What readers get: all records of a stream, and those with the key `x`.
   * @param isCleaned reads the entries as the segment cleaner leaves them for this stream */
  read(stream: string, machine: Machine = this.machine, isCleaned = false): string[][] {
    const found = machine.streams.find(stream);
    const query = { key: 'x', range: [1, 9999], limit: 9999, backwards: false } as const;
    const show = ({ seq, index, offset }: RecordPosition): string => {
      const bytes = this.log.get(index) as Uint8Array;
      const [entry] = machine.retainedRecords().entries({ first: index, last: index });
      const kept = entry?.streams?.filter((one) => one.stream === stream) ?? [];
      const record = recordsIn(isCleaned ? onlyRecords(bytes, kept) : bytes)(stream, offset);
      return `${seq} ${record?.key} ${Buffer.from(record?.data ?? [])}`;
    };
    return [machine.streams.locate(stream, 1, 9999), found?.locateKey(query) ?? []].map((all) =>
      all.map(show),
    );
  }
}

function prepared(): { bench: Logged; sessions: number[] } {
  const bench = new Logged();
  const sessions = [bench.register(), bench.register(), bench.register()];
  const change = {
    kind: 'setRetention',
    recordsMax: 3,
    bytesMax: null,
    ageMillisMax: null,
  } as const;
  bench.apply({ op: 'changeStream', tag: null, stream: 'short', change });
  return { bench, sessions };
}

/** Random writes, among them repeats, gaps in sessions, unknown sessions and failing conditions. */
function* randomWrites(rng: Rng, sessions: readonly number[]): Generator<SharedWrite, never> {
  const sent = sessions.map((): SharedWrite[] => []);
  for (let count = 0; ; count++) {
    const at = rng.below(sessions.length);
    const own = sent[at] as SharedWrite[];
    const tag = { session: sessions[at] as number, sequence: own.length + 1, acknowledgedBelow: 1 };
    const key = text(`k${rng.below(3)}`);
    const append: SharedWrite = {
      op: 'append',
      tag,
      stream: streams[rng.below(streams.length)] as string,
      records: Array.from({ length: rng.below(4) }, (_, n) => text(`${count}.${n}`)),
      ...(rng.below(3) === 0 && { key: 'x' }),
      ...(rng.below(5) === 0 && { delayMillis: 50 }),
      ...(rng.below(3) === 0 && {
        conditions: { expectSeq: null, fence: 1 + rng.below(3), view: null },
      }),
    };
    const others: SharedWrite[] = [
      { ...put, tag, key, lease: rng.below(4) === 0 ? 9999 : 0 },
      { op: 'add', tag, key, amount: 1 },
      { op: 'deleteRange', tag, key, end: null, prevKv: false },
    ];
    const write = others[rng.below(8)] ?? append;
    const odd = [
      own[rng.below(own.length + 1)],
      { ...write, tag: { ...tag, sequence: tag.sequence + 1 } },
      { ...write, tag: { ...tag, session: 9999 } },
    ][rng.below(12)];
    if (odd === undefined) own.push(write);
    yield odd ?? write;
  }
}

test('a write that shares an entry has the reply and the effect that it has alone', () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= sample(20, 500); seed++) {
    const rng = new Rng(seed);
    const [{ bench: alone, sessions }, { bench: together }] = [prepared(), prepared()];
    const all = randomWrites(rng, sessions);
    const withoutIndex = (reply: Reply) => ({ ...reply, index: 0 });
    for (let entry = 0; entry < 60; entry++) {
      const writes = Array.from(
        { length: 1 + rng.below(rng.below(2) * 12 + 2) },
        () => all.next().value,
      );
      const replies = together.share(writes);
      const expected = writes.map((write) => alone.apply(write));
      assert.equal(replies.map(withoutIndex), expected.map(withoutIndex), `seed ${seed}`);
      for (const reply of replies) seen.add(outcome(reply));
    }
    const { machine } = together;
    for (const stream of streams) {
      const expected = alone.read(stream);
      assert.equal(together.read(stream), expected, `seed ${seed}`);
      assert.equal(together.read(stream, restored(machine), true), expected, `seed ${seed}`);
      const places = machine.streams.locate(stream, 1, 9999);
      for (let index = 1; index <= machine.appliedIndex; index++) {
        const next = places.find((place) => place.index > index)?.seq;
        assert.is(machine.firstSeqAfter(stream, index), next ?? machine.stream(stream)?.nextSeq);
      }
    }
  }
  for (const kind of ['appended', 'FENCED', 'OUT_OF_ORDER', 'SESSION_EXPIRED', 'LEASE_NOT_FOUND']) {
    assert.ok(seen.has(kind), kind);
  }
});

test('a restore to a revision applies no later write of its entry', () => {
  const { bench, sessions } = prepared();
  const tag = { session: sessions[0] as number, sequence: 1, acknowledgedBelow: 1 };
  const append = { op: 'append', tag: null, stream: 'a', records: [text('r')] } as const;
  bench.machine.stopAt(2);
  const replies = bench.share([append, put, { ...append, tag }, put]);
  assert.equal(replies.map(outcome), ['appended', 'put', 'STOPPING', 'STOPPING']);
  assert.equal([bench.machine.revision, bench.machine.stream('a')?.nextSeq], [2, 2]);
  const later = restored(bench.machine);
  assert.is(outcome(later.apply(bench.meta(), { ...append, tag })), 'appended');
});

test('a small write does not get the large reply of another write with its number', () => {
  const { bench, sessions } = prepared();
  const tag = { session: sessions[0] as number, sequence: 1, acknowledgedBelow: 1 };
  bench.put('k', 'v'.repeat(100_000));
  bench.apply({ ...put, tag, prevKv: true });
  assert.equal(bench.share([{ ...put, tag }, put]).map(outcome), ['BAD_REQUEST', 'put']);
});

test('a shared entry needs version 2, and is made of the bytes of its writes', () => {
  const entry = { op: 'shared', writes: [put, put, put] } as const;
  const bytes = encodeShared(entry.writes.map(encodeCommand));
  assert.equal(bytes, encodeCommand(entry));
  assert.is(machineVersions.neededBy(entry), 2);
});

test('a write of unbounded work, or one that needs its own index, cannot share', () => {
  const append = { op: 'append', stream: 'a', records: [text('r')] } as const;
  const txn = { op: 'txn', tag: null, compares: [], success: [], failure: [] } as const;
  const commands: Command[] = [
    { ...put, prevKv: true },
    { ...put, value: null },
    { op: 'deleteRange', tag: null, key: text('a'), end: text('z'), prevKv: false },
    { ...append, tag: null, records: Array(33).fill(text('')) },
    txn,
    { ...txn, success: [append] },
    { op: 'writeOnce', tag: null, key: text('id'), ttlMillis: 1000, write: put },
    { op: 'registerSession' },
    { op: 'shared', writes: [put] },
  ];
  for (const command of commands) {
    const bytes = encodeShared([encodeCommand(put), encodeCommand(command)]);
    assert.throws(
      () => decodeCommand(bytes),
      (error: unknown) => error instanceof WireError,
    );
  }
});

test('a cleaned entry has neither refused nor trimmed records, and reports them missing', () => {
  const bench = new Logged();
  const writes = [1, 1, 1, 2, 9, 3, 9].map((expectSeq, at): SharedWrite => {
    const conditions = { expectSeq, fence: null, view: null };
    const records = [new Uint8Array(1000).fill(at)];
    return { op: 'append', tag: null, stream: 's', key: `k${at}`, records, conditions };
  });
  bench.share(writes);
  const index = bench.machine.appliedIndex;
  bench.apply({
    op: 'changeStream',
    tag: null,
    stream: 's',
    change: { kind: 'trim', beforeSeq: 2 },
  });
  const [entry] = bench.machine.retainedRecords().entries({ first: index, last: index });
  const cleaned = onlyRecords(bench.log.get(index) as Uint8Array, entry?.streams ?? []);
  const found = writes.map((_, offset) => recordsIn(cleaned)('s', offset));
  const shown = found.map((record) => record && `${record.key} ${record.data[999]}`);
  assert.equal(shown, [null, null, null, 'k3 3', null, 'k5 5', null]);
  assert.ok(cleaned.length < 2200, `${cleaned.length} bytes`);
  assert.is(onlyRecords(cleaned, entry?.streams ?? []), cleaned);
});

test.run();
