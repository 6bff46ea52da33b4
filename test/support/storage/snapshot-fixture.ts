/**
 * Snapshots over a disk in memory, driven synchronously: what their tests share.
 */

import { createHash } from 'node:crypto';
import type { LogBase } from '../../../src/core/raft/types.ts';
import type { SnapshotHeader } from '../../../src/core/storage/codecs/snapshot-codec.ts';
import type { DiskError } from '../../../src/core/storage/disk/disk.ts';
import { SnapshotFiles } from '../../../src/core/storage/snapshots/snapshot-files.ts';
import type { MemoryDisk } from './memory-disk.ts';
import { base, checksum, EventLog } from './wal-fixture.ts';

/** SHA-256 by the system's library. */
export const newHash = (): ReturnType<typeof createHash> => createHash('sha256');

/** The header of a snapshot at `index`. */
export function headerAt(index: number, clusterId = 'cluster-1'): SnapshotHeader {
  const at: LogBase = { ...base, index, term: 7 };
  return { clusterId, base: at, timeMillis: 1_700_000_000_000 + index, version: 1 };
}

/** Some chunks that follow from a number. */
export function chunksOf(number: number, count = 3, bytes = 700): Uint8Array[] {
  return Array.from({ length: count }, (_, i) => {
    return new Uint8Array(bytes + i).map((_byte, at) => (number * 31 + i * 7 + at) & 0xff);
  });
}

/** What loading gave. */
export interface Loaded {
  /** 'good', or that of the error. */
  readonly code: string;
  /** Null unless the receiver of the chunks was told that all is well. */
  readonly header: SnapshotHeader | null;
  readonly chunks: readonly Uint8Array[];
}

/** The snapshots of one life of a server. */
export class SnapshotFixture {
  readonly disk: MemoryDisk;
  readonly log = new EventLog();
  readonly files: SnapshotFiles;

  constructor(disk: MemoryDisk) {
    this.disk = disk;
    disk.isManual = true;
    this.files = new SnapshotFiles('data', { disk, checksum, log: this.log });
  }

  /** Writes a snapshot. @returns the error; 'none' when the disk never answered. */
  write(index: number, chunks: readonly Uint8Array[] = chunksOf(index)): DiskError | null | 'none' {
    let result: DiskError | null | 'none' = 'none';
    const source = {
      count: 0,
      next: (): Uint8Array | null => {
        const chunk = chunks[source.count] ?? null;
        if (chunk !== null) source.count += 1;
        return chunk;
      },
    };
    this.files.write(headerAt(index), source, (error) => {
      result = error;
    });
    this.disk.drain();
    return result;
  }

  /** Loads one, unless `reject` gives a reason. Each chunk counts as one row. */
  load(index: number, reject: (header: SnapshotHeader) => string | null = () => null): Loaded {
    const chunks: Uint8Array[] = [];
    let header: SnapshotHeader | null = null;
    let code: string | undefined;
    const admit = (found: SnapshotHeader) => {
      const chunk = (bytes: Uint8Array): number => {
        chunks.push(bytes);
        return 1;
      };
      const end = (): void => {
        header = found;
      };
      return reject(found) ?? { chunk, end };
    };
    this.files.load(index, admit, (error) => {
      code = error?.code ?? 'good';
    });
    this.disk.drain();
    if (code === undefined) throw new Error('loading never ended');
    return { code, header, chunks };
  }

  /** Names in the directory. */
  names(): readonly string[] {
    let found: readonly string[] = [];
    this.disk.list('data/snapshots', (_error, names) => {
      found = names;
    });
    this.disk.drain();
    return found;
  }
}
