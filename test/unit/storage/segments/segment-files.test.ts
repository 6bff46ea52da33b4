/**
 * Reading a file while it is replaced or removed.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  readWhole,
  SegmentPool,
  segmentPath,
} from '../../../../src/storage/segments/segment-files.ts';
import { MemoryDisk } from '../../../support/storage/memory-disk.ts';

for (const length of [2, 3, 5]) {
  test(`a file is replaced by one of ${length} bytes before it is opened: that is read`, () => {
    const disk = new MemoryDisk();
    disk.put('manifest', Uint8Array.of(1, 2, 3));
    const replaced = new Uint8Array(length).fill(9);
    const { size } = MemoryDisk.prototype;
    disk.size = (path, done) => {
      size.call(disk, path, (error, bytes) => {
        disk.put(path, replaced);
        done(error, bytes);
      });
    };
    let read: Uint8Array | null = null;
    readWhole(disk, 'manifest', (error, bytes) => {
      assert.is(error, null);
      read = bytes;
    });
    disk.drain();
    assert.equal(read, replaced);
  });
}

test('a segment that is removed while it is being opened does not stay open', () => {
  const disk = new MemoryDisk();
  const path = segmentPath('log', 1);
  disk.put(path, Uint8Array.of(7));
  const pool = new SegmentPool(disk, 'log');
  const codes: unknown[] = [];
  const read = (): void => pool.read(1, new Uint8Array(1), 0, (error) => codes.push(error?.code));
  read();
  pool.forget(1);
  disk.remove(path, () => undefined);
  disk.drain();
  read();
  disk.drain();
  assert.equal(codes, [undefined, 'ENOENT']);
});

test.run();
