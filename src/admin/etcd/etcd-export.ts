/**
 * Writes the keys, their history, the leases and the users of a cluster as a snapshot file of etcd
 * (etcd-file.ts). It takes a backup first, and converts it.
 *
 * Invariant: the file gets its name only when it is complete and on disk.
 */

import * as fs from 'node:fs';
import * as path from 'node:path';
import { pipeline } from 'node:stream/promises';
import { QuorateError } from '../../base/errors.js';
import type { Machine } from '../../machine/machine.js';
import { type EtcdSummary, etcdSummary } from '../../server/etcd-files/etcd-file.js';
import { etcdStorage } from '../../server/etcd-files/etcd-storage.js';
import { NodeDisk } from '../../storage/disk/node-disk.js';
import { type Reported, readWhole, wait } from '../backup.js';
import { withTemporaryStore } from '../temporary-store.js';

/** A file that was written, and the number of streams, which are not in it. */
export interface Exported extends EtcdSummary {
  readonly streams: number;
}

/**
 * Writes a snapshot file of etcd.
 * @param save writes a backup of the cluster to the given file
 * @throws QuorateError when the disk fails; errors of `save`.
 */
export async function exportEtcd(
  file: string,
  save: (backup: string) => Promise<unknown>,
  reported: Reported,
): Promise<Exported> {
  const temporary = `${file}.${process.pid}.tmp`;
  // Ctrl-C ends the process at once.
  const remove = (): void => fs.rmSync(temporary, { force: true });
  process.once('exit', remove);
  try {
    await save(temporary);
    return await withTemporaryStore(temporary, path.dirname(file), async (store) => {
      const { machine } = await readWhole(temporary, reported, store);
      const written = await write(temporary, machine);
      await fs.promises.rename(temporary, file);
      await wait((done) => new NodeDisk().syncDirectory(path.dirname(path.resolve(file)), done));
      const { revision, streamCount: streams } = machine;
      return { ...etcdSummary({ file, ...written, revision }, machine), streams };
    });
  } catch (error) {
    if (!(error instanceof Error && 'syscall' in error)) throw error;
    const message = `cannot write ${file}: ${error.message}; choose another disk`;
    throw new QuorateError('DISK_FAILED', message);
  } finally {
    process.off('exit', remove);
    remove();
  }
}

/** @returns the length of the file, and the hash at its end. */
async function write(file: string, machine: Machine): Promise<{ bytes: number; sha256: string }> {
  let last: Uint8Array = new Uint8Array(0);
  const parts = function* (): Generator<Uint8Array> {
    for (const part of etcdStorage.snapshot(machine)) {
      if (part === null) continue;
      last = part.bytes;
      yield last;
    }
  };
  const stream = fs.createWriteStream(file, { highWaterMark: 1024 * 1024, flush: true });
  await pipeline(parts, stream);
  return { bytes: stream.bytesWritten, sha256: Buffer.from(last).toString('hex') };
}
