/**
 * Snapshots on disk: they come back whole or not at all, whenever a crash or a failure comes, and
 * damage is always seen.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import type { DiskFile } from '../../../../../src/core/storage/disk/disk.ts';
import {
  listSnapshots,
  snapshotName,
} from '../../../../../src/core/storage/snapshots/snapshot-files.ts';
import { SnapshotReading } from '../../../../../src/core/storage/snapshots/snapshot-reader.ts';
import type { SnapshotSink } from '../../../../../src/core/storage/snapshots/snapshot-store.ts';
import { type Fate, MemoryDisk } from '../../../../support/storage/memory-disk.ts';
import {
  chunksOf,
  headerAt,
  SnapshotFixture,
} from '../../../../support/storage/snapshot-fixture.ts';
import { checksum } from '../../../../support/storage/wal-fixture.ts';

const pathOf = (index: number): string => `data/snapshots/${snapshotName(index)}`;

/** A disk with a snapshot at each index. */
function diskWith(indexes: readonly number[], chunks = 3, bytes = 700): MemoryDisk {
  const fixture = new SnapshotFixture(new MemoryDisk());
  for (const index of indexes)
    assert.is(fixture.write(index, chunksOf(index, chunks, bytes)), null);
  return fixture.disk;
}

/** Loads the snapshot at entry 9. @returns 'good' if it is as it was written, or the error's
 * code */
function loadFrom(disk: MemoryDisk): string {
  const { code, header, chunks } = new SnapshotFixture(disk).load(9);
  assert.equal(header, code === 'good' ? headerAt(9) : null);
  if (code === 'good') assert.equal(chunks, chunksOf(9, chunks.length, chunks[0]?.length ?? 0));
  return code;
}

test('a snapshot comes back as it was written; without one there is none', () => {
  assert.is(loadFrom(new MemoryDisk()), 'ENOENT');
  assert.is(loadFrom(diskWith([5, 9, 17])), 'good');
  assert.is(loadFrom(diskWith([9], 0)), 'good', 'one without a chunk');
  assert.is(loadFrom(diskWith([9], 40, 60_000)), 'good', 'one that is read in parts');
});

test('many tiny chunks do not overflow the stack', () => {
  const fixture = new SnapshotFixture(new MemoryDisk());
  const chunks = Array.from({ length: 10_000 }, (_, at) => Uint8Array.of(at));
  assert.is(fixture.write(9, chunks), null);
  assert.equal(fixture.load(9), { code: 'good', header: headerAt(9), chunks });
});

// The hash of a backup takes the bytes of its snapshot as they are read.
test('a snapshot is read in few parts, each byte once and in order', () => {
  const disk = diskWith([9], 40, 60_000);
  const bytes = disk.peek(pathOf(9));
  let [reads, readBytes] = [0, 0];
  const read: DiskFile['read'] = (into, position, done) => {
    assert.is(position, readBytes);
    into.set(bytes.subarray(position, position + into.length));
    reads += 1;
    readBytes += into.length;
    done(null, into.length);
  };
  const source = { file: { path: pathOf(9), read }, size: bytes.length };
  const admit = (): SnapshotSink => ({ chunk: () => 1, end: () => {} });
  const errors: unknown[] = [];
  new SnapshotReading(source, { disk, checksum }, admit).run((one) => errors.push(one));
  assert.equal([errors, reads, readBytes], [[null], 5, bytes.length]);
});

test('clearing removes all snapshots, and what a crash has left', () => {
  const fixture = new SnapshotFixture(diskWith([5, 9]));
  fixture.disk.put(`${pathOf(11)}.tmp`, new Uint8Array(3));
  fixture.files.clear(() => {});
  fixture.disk.drain();
  assert.equal(fixture.names(), []);
});

test('every turned bit of a small snapshot is seen', () => {
  const disk = diskWith([5, 9], 2, 20);
  const bytes = disk.peek(pathOf(9)).length;
  for (let bit = 0; bit < bytes * 8; bit++) {
    const rotten = disk.clone();
    const content = rotten.peek(pathOf(9));
    content[bit >> 3] = (content[bit >> 3] as number) ^ (1 << (bit & 7));
    assert.is(loadFrom(rotten), 'DAMAGED', `bit ${bit} of ${bytes * 8}`);
  }
});

test('a snapshot cut at any byte is seen, and one with a byte more', () => {
  const disk = diskWith([5, 9], 2, 20);
  const whole = disk.peek(pathOf(9)).slice();
  for (let length = 0; length < whole.length; length++) {
    const cut = disk.clone();
    cut.put(pathOf(9), whole.subarray(0, length));
    assert.is(loadFrom(cut), 'DAMAGED', `cut at ${length} of ${whole.length}`);
  }
  const longer = disk.clone();
  longer.put(pathOf(9), new Uint8Array([...whole, 0]));
  assert.is(loadFrom(longer), 'DAMAGED');
});

test('a file that grows shorter while it is read is damaged, and nobody waits for the rest', () => {
  for (const lost of [1, 40, 1000]) {
    const disk = diskWith([5, 9]);
    const whole = disk.peek(pathOf(9)).slice();
    disk.put(pathOf(9), whole.subarray(0, whole.length - lost));
    const { size } = disk;
    disk.size = (path, done) => {
      if (path === pathOf(9)) done(null, whole.length);
      else size.call(disk, path, done);
    };
    assert.is(loadFrom(disk), 'DAMAGED', `${lost} bytes lost`);
  }
});

test('random bytes behind a true preamble are damage, and never throw', () => {
  const disk = diskWith([5, 9], 3, 50);
  const whole = disk.peek(pathOf(9)).slice();
  const rng = new Rng(5);
  for (let run = 0; run < 3000; run++) {
    const bytes = whole.slice();
    const from = 20 + rng.below(whole.length - 20);
    for (let i = from; i < whole.length && rng.below(9) > 0; i++) bytes[i] = rng.below(256);
    const rotten = disk.clone();
    rotten.put(pathOf(9), bytes);
    const same = bytes.every((byte, i) => byte === whole[i]);
    assert.is(loadFrom(rotten), same ? 'good' : 'DAMAGED', `run ${run}`);
  }
});

test('a snapshot that goes on as another one is seen, wherever that begins', () => {
  const disk = diskWith([9], 3, 50);
  const other = new SnapshotFixture(new MemoryDisk());
  assert.is(other.write(9, chunksOf(77, 3, 50)), null);
  const [own, strange] = [disk.peek(pathOf(9)).slice(), other.disk.peek(pathOf(9))];
  const firstDifference = own.findIndex((byte, at) => byte !== strange[at]);
  const lastDifference = own.findLastIndex((byte, at) => byte !== strange[at]);
  assert.ok(lastDifference >= own.length - 4, 'the CRCs of the two ends differ');
  for (let at = firstDifference + 1; at <= lastDifference; at++) {
    disk.put(pathOf(9), new Uint8Array([...own.subarray(0, at), ...strange.subarray(at)]));
    assert.is(new SnapshotFixture(disk).load(9).code, 'DAMAGED', `from byte ${at}`);
  }
});

test('a file that is not what its name says, or not admitted, is not loaded', () => {
  const disk = diskWith([9]);
  disk.put(pathOf(8000), disk.peek(pathOf(9)).slice());
  const fixture = new SnapshotFixture(disk);
  assert.is(fixture.load(8000).code, 'NOT_ADMITTED');
  assert.is(fixture.load(9, () => 'not this one').code, 'NOT_ADMITTED');
});

test('trap 40: a damaged snapshot is no reason to remove anything by itself', () => {
  const disk = diskWith([5, 9]);
  for (const index of [5, 9]) {
    const content = disk.peek(pathOf(index));
    content[content.length - 1] = 0xff ^ (content.at(-1) as number);
  }
  const fixture = new SnapshotFixture(disk);
  assert.is(fixture.load(9).code, 'DAMAGED');
  assert.equal(fixture.names(), [snapshotName(5), snapshotName(9)]);
});

test('a snapshot of an older or a newer format is reported as one', () => {
  const codeOf = (written: number, readerMin: number) => {
    const disk = diskWith([5, 9]);
    const content = disk.peek(pathOf(9));
    const view = new DataView(content.buffer, content.byteOffset);
    view.setUint32(8, written, true);
    view.setUint32(12, readerMin, true);
    view.setUint32(16, checksum(content.subarray(0, 16), 0x5153_4e50), true);
    return loadFrom(disk);
  };
  assert.equal([codeOf(2, 2), codeOf(4, 4)], ['OLDER_FORMAT', 'NEWER_FORMAT']);
});

/** The ways in which unsynced sectors and names may come out of a crash. */
function fates(seed: number): readonly (readonly [string, (what: string) => Fate])[] {
  const rng = new Rng(seed);
  const any: readonly Fate[] = ['old', 'new', 'zero'];
  return [
    ['all old', () => 'old'],
    ['all new', () => 'new'],
    ['all zero', () => 'zero'],
    ['names new, content old', (what) => (what.startsWith('name ') ? 'new' : 'old')],
    ['any', () => any[rng.below(3)] as Fate],
    ['any again', () => any[rng.below(3)] as Fate],
  ];
}

test('a crash at every operation leaves a whole snapshot or none', () => {
  let crashes = 0;
  for (let crashAt = 1; ; crashAt++) {
    const fixture = new SnapshotFixture(new MemoryDisk());
    fixture.disk.crashAt = crashAt;
    const result = fixture.write(9, chunksOf(9, 3, 600));
    for (const [name, fate] of fates(crashAt)) {
      const code = loadFrom(fixture.disk.afterCrash(fate));
      const where = `crash at ${crashAt} (${fixture.disk.trace.at(-1)}), ${name}`;
      assert.ok(code === 'good' || (result !== null && code === 'ENOENT'), `${where}: ${code}`);
      crashes += 1;
    }
    if (!fixture.disk.isCrashed) break;
  }
  assert.ok(crashes > 50, `only ${crashes} crashes`);
});

test('a failure at every operation is reported, and the snapshot can be written again', () => {
  let faults = 0;
  for (const code of ['ENOSPC', 'EIO']) {
    for (const taken of ['none', 'half', 'all'] as const) {
      for (let faultAt = 1; ; faultAt++) {
        const fixture = new SnapshotFixture(new MemoryDisk());
        let met = false;
        fixture.disk.faultAt = (n) => {
          met ||= n === faultAt;
          return n === faultAt ? { code, taken } : null;
        };
        const result = fixture.write(9, chunksOf(9, 3, 600));
        if (!met) break;
        faults += 1;
        const where = `${code} at ${fixture.disk.trace[faultAt - 1]}`;
        assert.ok(result === null || (result !== 'none' && result.code === code), where);
        fixture.disk.faultAt = () => null;
        // After a failed sync the disk may not have what reads show: only the power knows.
        const found = loadFrom(fixture.disk.afterCrash(() => 'old'));
        assert.ok(found === 'good' || (result !== null && found === 'ENOENT'), where);
        assert.is(fixture.write(9), null, where);
        assert.is(loadFrom(fixture.disk), 'good', where);
      }
    }
  }
  assert.ok(faults > 60, `only ${faults} faults`);
});

test('a listing tells of each snapshot, good or not, and changes nothing', () => {
  const disk = diskWith([5, 9]);
  disk.put('data/snapshots/0000000000000011.snapshot.tmp', new Uint8Array(3));
  const content = disk.peek(pathOf(5));
  content[60] = 0xff ^ (content[60] as number);
  const operations = disk.operations;
  let rows: readonly string[] = [];
  const counting = (): SnapshotSink => ({ chunk: () => 1, end: () => {} });
  listSnapshots('data', { disk, checksum }, counting, (error, snapshots) => {
    assert.is(error, null);
    rows = snapshots.map((each) =>
      'error' in each ? each.error.code : `${each.read.header.base.index} ${each.read.chunks}`,
    );
  });
  disk.drain();
  assert.equal(rows, ['DAMAGED', '9 3']);
  assert.is(disk.operations, operations);
});

test.run();
