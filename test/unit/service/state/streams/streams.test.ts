/**
 * Streams by name, how they are listed, what they keep, and what a stream may be called.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { streamNameBytesMax } from '../../../../../src/service/model/limits.ts';
import { validateStreamName } from '../../../../../src/service/state/commands/stream-name.ts';
import { MachineParts } from '../../../../../src/service/state/machine.ts';
import { streamViewsMax } from '../../../../../src/service/state/streams/stream-views.ts';
import { locatedRecordsMax } from '../../../../../src/service/state/streams/streams.ts';
import { StreamBench, word } from './stream-bench.ts';

const entry = (index: number, timeMillis = 0) => ({ index, term: 1, timeMillis });

test('streams count by themselves', () => {
  const { streams } = new MachineParts();
  const a = streams.make('a', 1);
  const b = streams.make('b', 1);
  assert.is(a.append(entry(2), 3, 3), 1);
  assert.is(b.append(entry(3), 1, 1), 1);
  assert.is(a.append(entry(4), 1, 1), 4);
  assert.equal([streams.find('a'), streams.find('b'), streams.find('c')], [a, b, undefined]);
  assert.equal([a.nextSeq, b.nextSeq], [5, 2]);
  assert.equal(streams.locate('a', 3, 9), [
    { seq: 3, index: 2, offset: 2 },
    { seq: 4, index: 4, offset: 0 },
  ]);
  assert.equal(streams.locate('c', 1, 9), []);
});

test('one question is answered with a bounded list', () => {
  const { streams } = new MachineParts();
  const a = streams.make('a', 1);
  for (let index = 1; index <= 3; index++) a.append(entry(index), 9000, 9000);
  assert.is(streams.locate('a', 1, 2 ** 53 - 1).length, locatedRecordsMax);
  assert.is(streams.locate('a', 2 ** 53 - 1, 2 ** 53 - 1).length, 0);
});

const named = ['a', 'a/1', 'a/2', 'ab', 'b', 'log', 'é', '\uffee', '😀'].sort();
const pages: [string, string, number, readonly string[], boolean][] = [
  ['', '', 99, named, false],
  ['', '', 2, named.slice(0, 2), true],
  ['', 'a/1', 2, ['a/2', 'ab'], true],
  ['', 'a/15', 1, ['a/2'], true],
  ['', named.at(-1) as string, 9, [], false],
  ['a', '', 9, ['a', 'a/1', 'a/2', 'ab'], false],
  ['a', '', 4, ['a', 'a/1', 'a/2', 'ab'], false],
  ['a', 'a', 9, ['a/1', 'a/2', 'ab'], false],
  ['a/', 'a/1', 9, ['a/2'], false],
  ['b', 'a', 9, ['b'], false],
  ['a', 'b', 9, [], false],
  ['x', '', 9, [], false],
];

for (const [prefix, after, limit, names, more] of pages) {
  test(`streams "${prefix}…" behind "${after}", at most ${limit}`, () => {
    const { streams } = new MachineParts();
    for (const name of [...named].reverse()) streams.make(name, 1);
    const page = streams.list({ prefix, after, limit });
    assert.equal(
      page.streams.map(({ name }) => name),
      names,
    );
    assert.is(page.more, more);
  });
}

test('a trim never goes back, and never beyond the end', () => {
  const bench = new StreamBench();
  bench.add(5);
  bench.add(5);
  for (const [beforeSeq, firstSeq] of [
    [0, 1],
    [4, 4],
    [4, 4],
    [2, 4],
    [7, 7],
    [99, 11],
    [1, 11],
  ] as const) {
    const reply = bench.trim(beforeSeq);
    assert.is(reply.kind === 'streamChanged' && reply.state.firstSeq, firstSeq);
    assert.equal(bench.bounds, [firstSeq, 11]);
  }
  assert.is(bench.machine.streams.find('s')?.state().bytes, 0);
  assert.equal(bench.machine.streams.locate('s', 0, 99), []);
  bench.add(2);
  assert.equal(
    bench.machine.streams.locate('s', 0, 99).map(({ seq }) => seq),
    [11, 12],
    'sequences go on',
  );
});

test('retention by records keeps the newest, from within a batch too', () => {
  const bench = new StreamBench();
  bench.add(6);
  bench.retain({ recordsMax: 4 });
  assert.equal(bench.bounds, [3, 7], 'what is over goes at once: a full store accepts no append');
  bench.add(1);
  assert.equal(bench.bounds, [4, 8]);
  bench.add(9);
  assert.equal(bench.bounds, [13, 17]);
  bench.retain({});
  bench.add(9);
  assert.equal(bench.bounds, [13, 26], 'without a limit everything is kept');
});

test('retention by bytes goes by whole intervals and keeps the last', () => {
  const bench = new StreamBench();
  bench.retain({ bytesMax: 200_000 });
  for (let i = 0; i < 50; i++) {
    bench.add(1, null, { bytes: 10_000 });
    const { bytes = 0, firstSeq = 0, nextSeq = 0 } = bench.machine.streams.find('s')?.state() ?? {};
    assert.ok(bytes <= 200_000, `${bytes}`);
    assert.ok(bytes >= (nextSeq - firstSeq) * 10_000, 'no record kept is left out');
    if (i > 20) assert.ok(nextSeq - firstSeq >= 13, 'no more goes than one interval');
  }
  bench.retain({ bytesMax: 1 });
  bench.add(1, null, { bytes: 1_000_000 });
  bench.add(1, null, { bytes: 1_000_000 });
  assert.equal(bench.bounds, [52, 53], 'the newest record stays however large');
});

test('retention by age: no record goes before its age has passed, whatever clocks show', () => {
  const bench = new StreamBench();
  const day = 86_400_000;
  bench.retain({ ageMillisMax: 10_000 });
  /** How late it was when each record came, and what was read then. */
  const appended: number[] = [];
  let now = 0;
  for (let i = 0; i < 600; i++) {
    // Now and then a clock is two days ahead, years behind, or right again.
    bench.timeMillis = [now, now + 2 * day, 1000][Math.floor(i / 7) % 3] ?? now;
    if (i < 300) {
      bench.add(1);
      appended.push(now);
    }
    const passed = (i * 37) % 400;
    now += passed;
    // A time checkpoint is taken here, and another one only later.
    if (i % 3 === 0) bench.pass(now - bench.machine.leases.time.leaseMillis);
    const [firstSeq = 0] = bench.bounds ?? [];
    const gone = appended[firstSeq - 2] ?? Number.NEGATIVE_INFINITY;
    assert.ok(now - gone > 10_000, `a record of ${gone} is gone at ${now}`);
    const kept = appended[firstSeq - 1] ?? Number.POSITIVE_INFINITY;
    assert.ok(now - kept < 13_000, `a record of ${kept} is here at ${now}`);
  }
  assert.equal(bench.bounds, [301, 301], 'all of it is gone');
});

test('an age limit is active at once, also for records from before it', () => {
  const bench = new StreamBench();
  for (let i = 0; i < 10; i++) {
    bench.add(1);
    bench.pass(60_000);
  }
  bench.retain({ ageMillisMax: 300_000 });
  bench.pass(1000);
  assert.equal(bench.bounds, [6, 11]);
});

test('a reading is due after a hundredth of the shortest age limit, and never without need', () => {
  const bench = new StreamBench();
  const { machine } = bench;
  const dueIn = (): number | null => {
    const { checkpointDueMillis } = machine;
    return checkpointDueMillis === null
      ? null
      : checkpointDueMillis - machine.leases.time.leaseMillis;
  };
  bench.put('k', 'v');
  assert.is(dueIn(), null, 'there is no stream');
  bench.add(1);
  assert.is(dueIn(), 600_000, 'it may be given a limit later');
  bench.pass(600_000);
  assert.is(dueIn(), null, 'nothing came since');
  bench.retain({ ageMillisMax: 3_600_000 });
  assert.is(dueIn(), 36_000);
  bench.pass(1000);
  assert.is(dueIn(), 36_000, 'a record has yet to go');
  bench.retain({ ageMillisMax: 5000 });
  assert.is(dueIn(), 1000);
  bench.pass(4001);
  assert.equal(bench.bounds, [2, 2]);
  assert.is(dueIn(), null, 'it is gone');
});

test('streams without an age limit are not touched by time', () => {
  const bench = new StreamBench();
  bench.add(3);
  bench.retain({ recordsMax: 3 });
  bench.pass(2 ** 40);
  assert.equal(bench.bounds, [1, 4]);
  bench.retain({ ageMillisMax: 1000 });
  bench.retain({});
  bench.pass(2 ** 40);
  assert.equal(bench.bounds, [1, 4], 'nor where it was taken back');
});

test('a stream has ten thousand views at most, and more once the oldest are trimmed away', () => {
  const bench = new StreamBench();
  for (let view = 1; view < streamViewsMax; view++) {
    bench.add(1);
    bench.seal();
    assert.is(word(bench.openView(view)), 'streamChanged');
  }
  bench.seal();
  assert.is(word(bench.openView(streamViewsMax)), 'TOO_LARGE');
  const { views = [] } = bench.machine.streams.find('s')?.state() ?? {};
  assert.is(views.length, 100, 'its state tells the newest');
  assert.is(views.at(-1)?.view, streamViewsMax);
  bench.trim(2);
  assert.is(word(bench.openView(streamViewsMax)), 'streamChanged');
  assert.is(word(bench.add(1, { view: streamViewsMax + 1 })), 'appended');
});

test('a million records take less than 7 MB of rows and 6 KB of heap, alone and in turns', () => {
  const alone = new MachineParts().streams.make('a', 1);
  const inTurns = new MachineParts().streams.make('b', 1);
  const records = 1_000_000;
  for (let i = 1; i <= records; i++) {
    const timeMillis = Math.floor(i / 75);
    alone.append(entry(i, timeMillis), 1, 256);
    inTurns.append(entry(i * 2, timeMillis), 1, 256);
  }
  assert.ok(alone.rowBytes < 100_000, `${alone.rowBytes}`);
  assert.ok(inTurns.rowBytes < 7_000_000, `${inTurns.rowBytes}`);
  for (const stream of [alone, inTurns]) {
    assert.ok(stream.heapBytes < 6000, `${stream.heapBytes}`);
    stream.trim(records - 100, 2 * records);
    assert.ok(stream.rowBytes < 30_000, `${stream.rowBytes} once trimmed`);
    stream.trim(records + 1, 2 * records);
    assert.is(stream.rowBytes, 0);
  }
});

test('a stream that keeps few records keeps little, however many go through it', () => {
  const { streams } = new MachineParts();
  const stream = streams.make('a', 1);
  stream.setRetention({ recordsMax: 10, bytesMax: null, ageMillisMax: null });
  const empty = stream.heapBytes;
  const append = { op: 'append', tag: null, stream: 'a', records: [new Uint8Array(1000)] } as const;
  for (let i = 1; i <= 100_000; i++) {
    streams.apply({ index: i * 2, term: 1, timeMillis: i * 500 }, append);
  }
  assert.ok(stream.heapBytes - empty + stream.rowBytes < 1500, `${stream.heapBytes}`);
});

const good = ['log', 'a b', 'ä/ö', '😀', '__proto__', 'x'.repeat(255), '😀'.repeat(63)];
const bad = ['', 'x'.repeat(256), '😀'.repeat(64), 'a\n', '\u0000', '\u007f', '\u0085', '\u2028'];
const broken = ['\ud800', 'a\udc00', '\ud83d', '\udc00\ud800'];

for (const name of good) {
  test(`${JSON.stringify(name.slice(0, 20))} of ${name.length} names a stream`, () => {
    assert.is(validateStreamName(name), null);
  });
}

for (const name of [...bad, ...broken]) {
  test(`${JSON.stringify(name.slice(0, 20))} of ${name.length} names no stream`, () => {
    assert.type(validateStreamName(name), 'string');
  });
}

test('the limit is in bytes, not in characters', () => {
  assert.is(validateStreamName('ä'.repeat(Math.floor(streamNameBytesMax / 2))), null);
  assert.type(validateStreamName('ä'.repeat(Math.ceil(streamNameBytesMax / 2))), 'string');
});

test.run();
