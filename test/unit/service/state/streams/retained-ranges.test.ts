/**
 * In which parts of the log records stand that are kept, found out while commands go on.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import type { EntryRange } from '../../../../../src/core/machine/retention.ts';
import { RetainedRanges } from '../../../../../src/service/state/streams/retained-ranges.ts';
import { Bench } from '../../../../support/state/fixtures.ts';

/** The log in parts of ten entries, up to the last applied. */
function parts(lastIndex: number): EntryRange[] {
  const ranges: EntryRange[] = [];
  for (let first = 1; first + 9 <= lastIndex; first += 10) ranges.push({ first, last: first + 9 });
  return ranges;
}

function trim(bench: Bench, stream: string, beforeSeq: number): void {
  const change = { kind: 'trim', beforeSeq } as const;
  bench.apply({ op: 'changeStream', tag: null, stream, change });
}

test('a part is empty when none of many streams keeps a record in it', () => {
  const bench = new Bench();
  const rng = new Rng(3);
  const names = Array.from({ length: 300 }, (_, i) => `stream ${i}`);
  for (let i = 0; i < 3000; i++) {
    const name = names[rng.below(names.length)] as string;
    if (rng.below(3) > 0) bench.append(name, 1);
    else trim(bench, name, bench.machine.stream(name)?.nextSeq ?? 1);
  }
  const { machine } = bench;
  const ranges = parts(machine.appliedIndex);
  const retainedRanges = machine.countRecords(ranges);
  assert.is(retainedRanges.look(10), false);
  while (!retainedRanges.look(10));
  const held = new Set<number>();
  for (const name of names) {
    for (const { index } of machine.streams.locate(name, 1, 9999))
      held.add(Math.floor((index - 1) / 10));
  }
  const expected = ranges.filter((_, i) => held.has(i));
  assert.ok(ranges.length - expected.length > 5 && held.size > 5);
  assert.equal(ranges.filter(retainedRanges.holdsRecords()), expected);
});

test('what is appended and trimmed meanwhile changes nothing that was found', () => {
  const bench = new Bench();
  for (let i = 0; i < 40; i++) bench.append(`stream ${i % 4}`, 1);
  const retainedRanges = bench.machine.countRecords(parts(40));
  retainedRanges.look(2);
  trim(bench, 'stream 0', 11);
  trim(bench, 'stream 3', 11);
  bench.append('new', 1);
  bench.append('stream 0', 1);
  while (!retainedRanges.look(1));
  assert.ok(
    parts(40).every(retainedRanges.holdsRecords()),
    'two of the streams keep records everywhere',
  );
});

test('a merged file may hold records, although it begins like a part that was empty', () => {
  const bench = new Bench();
  while (bench.machine.appliedIndex < 15) bench.put('k', 'v');
  bench.append('s', 1);
  const retainedRanges = bench.machine.countRecords(parts(20));
  retainedRanges.look(10);
  const holdsRecords = retainedRanges.holdsRecords();
  assert.is(holdsRecords({ first: 1, last: 10 }), false);
  assert.is(holdsRecords({ first: 1, last: 16 }), true);
});

test('nothing is looked at when there is nothing to find out', () => {
  const streams = { next: () => assert.unreachable() as never };
  assert.is(new RetainedRanges(streams, []).look(1), true);
});

test.run();
