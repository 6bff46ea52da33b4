/**
 * Encodes a snapshot file (snapshot-format.ts), and writes it to the disk.
 */

import { joinBytes } from '../../base/join-bytes.js';
import { encode } from '../../encoding/format.js';
import { encodeSnapshotHeader, type SnapshotHeader } from '../../wire/log/snapshot-codec.js';
import type { Checksum, DiskFile, Step } from '../disk/disk.js';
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

/** The steps that write frames to a new file, and sync it. */
export function* writeFrames(file: DiskFile, frames: Iterable<Uint8Array>): Generator<Step> {
  let at = 0;
  for (const frame of frames) {
    yield (next) => file.write([frame], at, next);
    at += frame.length;
  }
  yield (next) => file.sync(next);
}
