/**
 * An inspection tells every record in order, and what is wrong, and changes nothing.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { HardState } from '../../../../../src/core/raft/types.ts';
import { inspectLog, type Row } from '../../../../../src/service/tools/verify/inspect.ts';
import { MemoryDisk } from '../../../../support/storage/memory-disk.ts';
import { untilIdle } from '../../../../support/storage/until-idle.ts';
import { checksum, commands, WalFixture } from '../../../../support/storage/wal-fixture.ts';

async function inspect(disk: MemoryDisk): Promise<string[]> {
  const reported: string[] = [];
  const operations = disk.operations;
  const report = ({ type, file, offset, index, term, from, hardState, code, message }: Row) => {
    if (type === 'entry') reported.push(`entry ${index} of term ${term}`);
    else if (type === 'truncate') reported.push(`truncate from ${from}`);
    else if (type === 'hardState') reported.push(`hardState ${(hardState as HardState).term}`);
    else if (type === 'damage') reported.push(`${code}: ${message}`);
    else reported.push(`${type} ${String(file).slice(-7)} ${offset}`);
  };
  const log = { disk, directory: 'data/wal', checksum };
  assert.is.not(await untilIdle(disk, () => inspectLog(log, report)), 'none');
  assert.is(disk.operations, operations);
  return reported;
}

function makeLog(): WalFixture {
  const fixture = new WalFixture(new MemoryDisk(), { segmentBytesMax: 4096 });
  const { store } = fixture.create();
  const append = (truncateFrom: number | null, term: number, first: number, last: number) => {
    const entries = commands(first, last, term, 700);
    // The second segment repeats the hard state though nobody sets it again.
    const hardState = term === 1 ? { term, vote: 1 } : null;
    store.append({ truncateFrom, hardState, entries }, () => {});
    fixture.settle();
  };
  append(null, 1, 4, 5);
  append(5, 2, 5, 6);
  fixture.close(store);
  return fixture;
}

const records = [
  'segment 001.wal 0',
  'base 001.wal 512',
  'hardState 0',
  'cleanStop 001.wal 512',
  'hardState 1',
  'entry 4 of term 1',
  'entry 5 of term 1',
];
const later = [
  'segment 002.wal 0',
  'hardState 1',
  'truncate from 5',
  'entry 5 of term 2',
  'entry 6 of term 2',
  'cleanStop 002.wal 2560',
];

test('every record is told in the order of writing', async () => {
  assert.equal(await inspect(makeLog().disk), [...records, ...later]);
});

test('damage is told with its place, and what lies behind it as well', async () => {
  const { disk } = makeLog();
  const bytes = disk.peek('data/wal/000000000001.wal');
  bytes[1600] = 0xff;
  const reported = await inspect(disk);
  assert.equal(reported.slice(0, 4), records.slice(0, 4));
  assert.ok(reported.some((line) => line.startsWith('tornTail 001.wal 1024')));
  assert.ok(reported.some((line) => line.includes('001.wal: damaged at byte 1024, entries 4 … 5')));
  assert.equal(
    reported.filter((line) => later.includes(line)),
    later,
  );
});

test.run();
