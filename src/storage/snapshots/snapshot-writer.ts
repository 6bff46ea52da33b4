/**
 * Encodes a snapshot file (snapshot-format.ts), and writes it to the disk.
 */

import { encode } from '../../base/encoding/format.js';
import { encodeSnapshotHeader, type SnapshotHeader } from '../codecs/snapshot-codec.js';
import type { Checksum, DiskFile, Step } from '../disk/disk.js';
import { FrameChain, frameKind, snapshotCounts, snapshotFile } from './snapshot-format.js';
import type { ChunkSource } from './snapshot-store.js';

/** Yields the preamble, then each frame. A chunk is made only when its frame is wanted. */
export function* encodeSnapshot(
  header: SnapshotHeader,
  source: ChunkSource,
  checksum: Checksum,
): Generator<Uint8Array, void> {
  const frames = new FrameChain(snapshotFile, checksum);
  yield frames.preamble();
  yield frames.encode(frameKind.header, encodeSnapshotHeader(header));
  let [chunks, bytes] = [0, 0];
  for (let chunk = source.next(); chunk !== null; chunk = source.next()) {
    chunks += 1;
    bytes += chunk.length;
    yield frames.encode(frameKind.chunk, chunk);
  }
  const counts = { chunks, bytes, rows: source.count };
  yield frames.encode(frameKind.end, encode(snapshotCounts, counts));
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
