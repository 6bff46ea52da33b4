/**
 * The commands about streams against a cluster in memory: what they print, for people and as JSON,
 * and what an error says.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { readAge, readSince } from '../../../../src/service/cli/common/arguments.ts';
import { appendLines } from '../../../../src/service/cli/streams/append.ts';
import { CommandStage, closeStages } from '../../../support/cli/command-stage.ts';

test.after(closeStages);

async function withRecords(count: number): Promise<CommandStage> {
  const stage = new CommandStage();
  const records = Array.from({ length: count }, (_, i) => `r${i + 1}`);
  await stage.client.appendBatch(records);
  return stage;
}

/** The sequences at the begin of lines. */
function seqs(lines: readonly string[]): number[] {
  return lines.map((line) => Number(/^\d+/.exec(line)?.[0]));
}

test('read prints sequence, time and data, in either direction', async () => {
  const stage = await withRecords(3);
  const lines = await stage.command('read');
  assert.match(lines[0] ?? '', /^1 {2}\d{4}-\d\d-\d\dT[\d:.]+Z {2}r1$/);
  assert.equal(seqs(lines), [1, 2, 3]);
  assert.equal(seqs(await stage.command('read --reverse')), [3, 2, 1]);
  assert.equal(seqs(await stage.command('read --from 2')), [2, 3]);
  assert.equal(seqs(await stage.command('read --from 2 --reverse')), [2, 1]);
  assert.equal(seqs(await stage.command('read --limit 2')), [1, 2]);
  assert.equal(
    await stage.command(`read --since ${new Date(Date.now() + 60_000).toISOString()}`),
    [],
  );
  const row = JSON.parse((await stage.command('read --limit 1 --json'))[0] ?? '') as object;
  assert.equal(Object.keys(row), ['seq', 'index', 'term', 'time', 'data']);
});

test('read goes on page by page in both directions, and ends where the stream ended', async () => {
  const stage = await withRecords(2500);
  const all = Array.from({ length: 2500 }, (_, i) => i + 1);
  assert.equal(seqs(await stage.command('read')), all);
  assert.equal(seqs(await stage.command('read --reverse')), all.toReversed());
  assert.equal(seqs(await stage.command('read --limit 1500')), all.slice(0, 1500));
  await stage.client.trim(1001);
  assert.equal(seqs(await stage.command('read')), all.slice(1000));
  assert.equal(seqs(await stage.command('read --reverse')), all.slice(1000).toReversed());
});

test('follow begins at the first record kept and ends at its limit', async () => {
  const stage = await withRecords(3);
  await stage.client.trim(2);
  const listed = stage.command('follow --limit 3');
  await stage.client.append('r4');
  assert.equal(seqs(await listed), [2, 3, 4]);
});

test('query counts what is kept, and says where it begins', async () => {
  const stage = await withRecords(3);
  await stage.client.trim(3);
  assert.equal(await stage.command('query'), [
    'Log entries (1 total, below 3 trimmed):',
    '  3  term 1  r3',
  ]);
});

test('below what is trimmed a line says where to read from', async () => {
  const stage = await withRecords(3);
  await stage.client.trim(3);
  const [line] = await stage.command('read --from 1');
  assert.match(
    line ?? '',
    /^error: record 1 of the stream "log" .*first available one is 3; omit --from/,
  );
});

test('append under conditions, and what it says when they do not hold', async () => {
  const stage = await withRecords(1);
  const append = (conditions: string) => stage.command(`append x ${conditions}`);
  assert.equal(await append('--expect-seq 2'), ['2']);
  assert.match((await append('--expect-seq 2'))[0] ?? '', /^error: .*3.*read the current state/);
  assert.equal(await append('--fence 5'), ['3']);
  assert.match((await append('--fence 4'))[0] ?? '', /^error: .*fence is 5.*--fence/);
  await stage.client.seal();
  assert.match((await append('--view 1'))[0] ?? '', /^error: view 1 .*4.*stream open-view/);
});

test('lines under --expect-seq stand together, from that sequence on', async () => {
  const stage = await withRecords(1);
  async function* input(text: string): AsyncGenerator<Uint8Array> {
    yield Buffer.from(text);
  }
  const lines = (text: string, expectSeq: number) =>
    stage.run((context) => appendLines(context, input(text), { expectSeq }));
  assert.equal(await lines('a\nb\nc\n', 2), ['3 records appended, sequence 2 to 4']);
  assert.match((await lines('d\ne\n', 9))[0] ?? '', /^error: line 1 \(0 other lines were/);
  assert.equal(stage.cluster.texts(), ['r1', 'a', 'b', 'c']);
});

test('stream ls and info tell the state of streams', async () => {
  const stage = await withRecords(3);
  const { client } = stage;
  assert.equal(await new CommandStage().command('stream ls'), ['no streams']);
  await client.append('x', { stream: 'orders', fence: 7 });
  await client.setRetention({ recordsMax: 10, ageMillisMax: 7_200_000 }, { stream: 'orders' });
  await client.trim(3);
  await client.seal();
  const rows = await stage.command('stream ls');
  assert.equal(
    rows.map((row) => row.split(/ {2,}/)),
    [
      ['NAME', 'RECORDS', 'FIRST', 'NEXT', 'BYTES', 'VIEW', 'FENCE', 'KEEPS'],
      ['log', '1', '3', '4', rows[1]?.split(/ {2,}/)[4] ?? '', '1, sealed', '-', '-'],
      ['orders', '1', '1', '2', '1', '1', '7', '10 records, 2h'],
    ],
  );
  const one = await stage.command('stream ls o --json');
  const { name, ...state } = JSON.parse(one[0] ?? '') as { name: string };
  assert.is(name, 'orders');
  assert.equal(state, await client.tail({ stream: 'orders' }));
  await client.openView(1);
  assert.equal((await stage.command('stream info log')).slice(2), [
    'sequences  oldest 3, next 4',
    'fence      none',
    'keeps      everything',
    'views      1: from 1, sealed at 4',
    '           2: from 4, open',
  ]);
  const none = await stage.command('stream info none');
  assert.match(none[0] ?? '', /^error: /);
});

test('stream ls reads page by page', async () => {
  const stage = new CommandStage();
  const names = Array.from({ length: 1200 }, (_, i) => `s${String(i).padStart(4, '0')}`);
  await Promise.all(names.map((stream) => stage.client.append('x', { stream })));
  const listed = async (options: string) => {
    const rows = await stage.command(`stream ls --json ${options}`);
    return rows.map((row) => (JSON.parse(row) as { name: string }).name);
  };
  assert.equal(await listed(''), names);
  assert.equal(await listed('--limit 1100'), names.slice(0, 1100));
});

test('seal, open-view, trim and retention say what came of it, as JSON all of it', async () => {
  const stage = await withRecords(3);
  const run = (line: string) => stage.command(`stream ${line}`);
  assert.equal(await run('trim log --before 2'), ['the oldest record is now 2']);
  assert.equal(await run('seal log'), ['view 1 is sealed and ends before 4']);
  assert.equal(await run('open-view log --after 1'), ['view 2 is open and begins at 4']);
  assert.match((await run('open-view log --after 1'))[0] ?? '', /^error: .*view/);
  assert.match((await run('seal log --view 1'))[0] ?? '', /^error: .*2, not 1/);
  assert.equal(await run('retention log --records 1 --bytes 500 --age 90s'), [
    'keeps 1 records, 500 bytes, 90s',
  ]);
  assert.equal(await run('retention log'), ['keeps 1 records, 500 bytes, 90s']);
  assert.equal(await run('retention log --none'), ['keeps everything']);
  const [json] = await run('trim log --before 3 --json');
  const { name, firstSeq } = JSON.parse(json ?? '') as { name: string; firstSeq: number };
  assert.equal([name, firstSeq], ['log', 3]);
});

test('delete says what it has deleted, and fails for a stream that does not exist', async () => {
  const stage = await withRecords(3);
  const remove = (options = '') => stage.command(`stream delete log ${options}`);
  assert.match((await remove())[0] ?? '', /^deleted .*log.*records: 3, groups: 0/);
  assert.equal(await remove(), ['error: the stream does not exist']);
  await stage.client.append('again');
  assert.equal(await remove('--json'), ['{"deleted":"log","records":1,"groups":0}']);
});

test('times that have passed, and ages', () => {
  assert.is(readSince('2026-11-20T06:00Z'), Date.UTC(2026, 10, 20, 6));
  assert.is(readSince('2026-11-20T06:00:01.5+01:00'), Date.UTC(2026, 10, 20, 5, 0, 1, 500));
  assert.is(readSince('2026-11-20'), Date.UTC(2026, 10, 20));
  const before = Date.now();
  const since = readSince('10m');
  assert.ok(since >= before - 600_000 && since <= Date.now() - 600_000);
  for (const text of [
    '',
    '10',
    'yesterday',
    '10 m',
    '2026-13-40',
    '1',
    '2026',
    '-5m',
    '1999999d',
  ]) {
    if (text === '1999999d') assert.is(readSince(text), 0);
    else assert.throws(() => readSince(text), /10m/, text);
  }
  assert.is(readAge('90s'), 90_000);
  assert.is(readAge('7d'), 604_800_000);
  assert.is(readAge('1.5h'), 5_400_000);
  for (const text of ['', '0s', '5', '1y', '9999999999999d']) {
    assert.throws(() => readAge(text), /90s/, text);
  }
});

test.run();
