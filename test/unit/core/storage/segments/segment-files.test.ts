/**
 * Filling a file with zeros, and reading a file while it is replaced or removed.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  readWhole,
  SegmentPool,
  segmentPath,
  writeWhole,
} from '../../../../../src/core/storage/segments/segment-files.ts';
import { MemoryDisk } from '../../../../support/storage/memory-disk.ts';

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

// [the log's latest write, the file's writes; KiB]
for (const [writeKiB, expected] of [
  [1, `${'128 '.repeat(8)}sync 128 72 sync`],
  [100, '512 512 sync 200 sync'],
  [4096, '1024 sync 200 sync'],
] as const) {
  test(`beside writes of ${writeKiB} KiB, zeros are written as ${expected}`, () => {
    const [disk, steps] = [new MemoryDisk(), [] as unknown[]];
    const open = disk.open.bind(disk);
    disk.open = (path, options, done) =>
      open(path, options, (error, file) => {
        assert.ok(file);
        const [write, sync] = [file.write.bind(file), file.sync.bind(file)];
        file.write = (parts, ...rest) => {
          steps.push((parts[0]?.length ?? 0) / 1024);
          write(parts, ...rest);
        };
        file.sync = (synced) => {
          steps.push('sync');
          sync(synced);
        };
        done(error, file);
      });
    const whole = {
      directory: 'log',
      name: 'next',
      content: new Uint8Array(0),
      bytes: 1224 * 1024,
    };
    writeWhole(disk, { ...whole, writeBytes: () => writeKiB * 1024 }, (error) => steps.push(error));
    disk.drain();
    assert.equal([steps.pop(), steps.join(' ')], [null, expected]);
  });
}

test.run();
