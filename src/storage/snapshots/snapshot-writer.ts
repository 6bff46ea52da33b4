/**
 * Encodes a snapshot file (snapshot-format.ts), and writes it to the disk.
 */

import { joinBytes } from '../../base/join-bytes.js';
import { encode } from '../../encoding/format.js';
import { encodeSnapshotHeader, type SnapshotHeader } from '../../wire/log/snapshot-codec.js';
import { type Checksum, type Disk, type DiskFile, type Done, inSequence } from '../disk/disk.js';
import { type FileName, giveName, openTemporary } from '../segments/segment-files.js';
import {
  encodeFrame,
  encodeFrameHead,
  encodePreamble,
  endBytes,
  frameKind,
  type NewHash,
  snapshotCounts,
  snapshotFile,
} from './snapshot-format.js';
import type { ChunkSource } from './snapshot-store.js';

/** The checksums of a framed file. */
export interface FrameChecksums {
  readonly checksum: Checksum;
  readonly newHash: NewHash;
}

/** Yields the preamble, then each frame. A chunk is made only when its frame is wanted. */
export function* encodeSnapshot(
  header: SnapshotHeader,
  source: ChunkSource,
  { checksum, newHash }: FrameChecksums,
): Generator<Uint8Array, void> {
  const hash = newHash();
  let frames = 0;
  const frame = (kind: number, payload: Uint8Array): Uint8Array => {
    return joinBytes(encodeFrame(kind, payload, frames++, checksum));
  };
  const hashed = (bytes: Uint8Array): Uint8Array => {
    hash.update(bytes);
    return bytes;
  };
  yield hashed(encodePreamble(snapshotFile, checksum));
  yield hashed(frame(frameKind.header, encodeSnapshotHeader(header)));
  let [chunks, bytes] = [0, 0];
  for (let chunk = source.next(); chunk !== null; chunk = source.next()) {
    chunks += 1;
    bytes += chunk.length;
    yield hashed(frame(frameKind.chunk, chunk));
  }
  const counts = encode(snapshotCounts, { chunks, bytes, rows: source.count });
  hash.update(encodeFrameHead(frameKind.end, endBytes));
  hash.update(counts);
  yield frame(frameKind.end, joinBytes([counts, hash.digest()]));
}

/** Creates a file: temporary name, sync, rename, directory sync. So it gets its name only when all
 * of it is on disk. After a failed sync no part of it is trusted (docs/storage.md). */
export function writeFrames(
  disk: Disk,
  name: FileName,
  frames: Iterator<Uint8Array>,
  done: Done,
): void {
  openTemporary(disk, name, (openError, file) => {
    if (file === null) return done(openError);
    inSequence([(next) => append(file, 0, frames, next), (next) => file.sync(next)], (error) => {
      file.close((closeError) => {
        const failure = error ?? closeError;
        if (failure === null) giveName(disk, file.path, name, done);
        else disk.remove(file.path, () => done(failure));
      });
    });
  });
}

function append(file: DiskFile, at: number, frames: Iterator<Uint8Array>, done: Done): void {
  const step = frames.next();
  if (step.done === true) return done(null);
  file.write([step.value], at, (error) => {
    if (error === null) append(file, at + step.value.length, frames, done);
    else done(error);
  });
}
