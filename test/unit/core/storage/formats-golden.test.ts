/**
 * A segment of the log and its manifest of format 1, and a backup of 3, byte for byte. They must be
 * written so for ever, or the format's number must rise; and whatever number it has by then, these
 * files must be read. Of snapshots there is one in snapshot-golden.test.ts.
 */

import { Readable } from 'node:stream';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Entry, LogBase } from '../../../../src/core/raft/types.ts';
import { encodeBackup } from '../../../../src/core/storage/backup/backup-format.ts';
import { type ReadBackup, readBackup } from '../../../../src/core/storage/backup/backup-reader.ts';
import type { Done } from '../../../../src/core/storage/disk/disk.ts';
import { writeOutput } from '../../../../src/core/storage/offline/output-file.ts';
import {
  type Manifest,
  readManifest,
  saveManifest,
} from '../../../../src/core/storage/segments/manifest.ts';
import { MemoryDisk } from '../../../support/storage/memory-disk.ts';
import { headerAt, newHash } from '../../../support/storage/snapshot-fixture.ts';
import { untilIdle } from '../../../support/storage/until-idle.ts';
import {
  base,
  checksum,
  command,
  commands,
  WalFixture,
} from '../../../support/storage/wal-fixture.ts';
import { configurationOf, entry } from '../raft/lone-core.ts';
import { goldenBackup, goldenManifest, goldenSegment } from './golden-files.ts';
import { goldenSnapshot } from './snapshot-golden.ts';

const rowBytes = 32;

/** Rows of an offset and bytes, without those that are all zeros, then the length. */
function dumpOf(bytes: Uint8Array): string {
  const rows: string[] = [];
  const offsetOf = (at: number): string => at.toString(16).padStart(6, '0');
  for (let at = 0; at < bytes.length; at += rowBytes) {
    const row = bytes.subarray(at, at + rowBytes);
    if (row.some((byte) => byte !== 0)) {
      rows.push(`${offsetOf(at)} ${Buffer.from(row).toString('hex')}`);
    }
  }
  return [...rows, offsetOf(bytes.length)].join('\n');
}

function bytesOf(dump: string): Uint8Array {
  const rows = dump.split('\n').map((row) => row.split(' '));
  const bytes = Buffer.alloc(Number.parseInt(rows.pop()?.[0] ?? '', 16));
  for (const [offset = '', row = ''] of rows) bytes.write(row, Number.parseInt(offset, 16), 'hex');
  return new Uint8Array(bytes);
}

const segmentPath = 'data/wal/000000000001.wal';
const segmentOptions = { segmentBytesMax: 8 * 1024 };
const hardState = { term: 3, vote: 1 };

/** One of each kind, and some that take the place of others. */
const entries: readonly Entry[] = [
  entry(4, 1),
  command(5, 1, 50),
  { ...entry(6, 3, configurationOf(4, 1)), timeMillis: 1_700_000_000_000 },
  ...commands(7, 8, 3, 5),
];

test('a segment of the log is written byte for byte as in format 1', () => {
  const fixture = new WalFixture(new MemoryDisk(), segmentOptions);
  const { store } = fixture.create();
  const write = (truncateFrom: number | null, term: number, added: readonly Entry[]): void => {
    store.append({ truncateFrom, hardState: { term, vote: 1 }, entries: added }, () => {});
    fixture.settle();
  };
  write(null, 1, [...entries.slice(0, 2), ...commands(6, 7, 1, 20)]);
  write(6, hardState.term, entries.slice(2));
  fixture.close(store);
  assert.is(dumpOf(fixture.disk.peek(segmentPath)), goldenSegment);
});

test('the segment of format 1 is read', () => {
  const disk = new MemoryDisk();
  disk.put(segmentPath, bytesOf(goldenSegment));
  const fixture = new WalFixture(disk, segmentOptions);
  const { store, recovered } = fixture.open();
  assert.equal(recovered.base, base);
  assert.equal(recovered.hardState, hardState);
  assert.is(recovered.tornBytes, 0);
  const found = fixture.read(store, 4, 8).map((one) => ({ ...one, encoded: null }));
  assert.equal(found.map(contentOf), entries.map(contentOf));
});

/** What an entry says; of a configuration the payload is what its fields make. */
function contentOf({ index, term, kind, timeMillis, data, configuration }: Entry): unknown {
  const content = configuration ?? Buffer.from(data).toString('hex');
  return { index, term, kind, timeMillis, content };
}

const at = (index: number): LogBase => ({ ...base, index, term: 2 });
const manifest: Manifest = {
  origin: base,
  base: at(90),
  firstSegment: 7,
  archive: [
    { segmentId: 3, first: 4, last: 40 },
    { segmentId: 500_000_000_000, first: 41, last: 80 },
  ],
  begins: { hardState, sequence: 12 },
};

test('a manifest is written byte for byte as in format 1, and that one is read', () => {
  const disk = new MemoryDisk();
  disk.isManual = true;
  const directory = { disk, directory: 'data/wal', checksum };
  saveManifest(directory, manifest, (error) => assert.is(error, null));
  disk.drain();
  const path = 'data/wal/manifest';
  assert.is(Buffer.from(disk.peek(path)).toString(), goldenManifest);
  disk.put(path, new Uint8Array(Buffer.from(goldenManifest)));
  let found: Manifest | null = null;
  readManifest(directory, (_error, read) => {
    found = read;
  });
  disk.drain();
  assert.equal(found, manifest);
});

const backupPath = 'backups/one';
const about = {
  cluster: 'grün',
  clusterId: 'cluster-1',
  index: 20,
  term: 7,
  time: '2026-12-18T00:00:00.000Z',
  server: 'a',
  version: '0.1.0',
};

test('a backup is written byte for byte as in format 3', async () => {
  const disk = new MemoryDisk();
  const state = new Uint8Array(Buffer.from(goldenSnapshot, 'hex'));
  const sent = Readable.from([
    { after: 0, upTo: 8, entries },
    { after: 8, upTo: 20, entries: [] },
    { bytes: state },
  ]);
  const output = { parts: encodeBackup(about, sent, { checksum, newHash }), check: () => null };
  await untilIdle(disk, () => writeOutput(disk, { directory: 'backups', name: 'one' }, output));
  assert.is(dumpOf(disk.peek(backupPath)), goldenBackup);
});

test('the backup of format 3 is read', () => {
  const disk = new MemoryDisk();
  disk.isManual = true;
  disk.put(backupPath, bytesOf(goldenBackup));
  const found: unknown[] = [];
  let backup: ReadBackup | null = null;
  const sink = {
    // They are views, good until `done`.
    entries: (some: readonly Entry[], done: Done): void => {
      found.push(...some.map(contentOf));
      done(null);
    },
    // The snapshot of snapshot-golden.ts was written with one row counted for each chunk.
    state: () => ({ chunk: () => 1, end: () => {} }),
    progress: () => {},
  };
  readBackup(backupPath, { disk, checksum, newHash }, sink, (error, read) => {
    assert.is(error, null);
    backup = read;
  });
  disk.drain();
  assert.equal(found, entries.map(contentOf));
  const { about: said, state } = backup as unknown as ReadBackup;
  assert.equal(said, about);
  assert.equal(state.header, headerAt(20));
});

test.run();
