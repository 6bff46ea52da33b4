/**
 * The format of framed files, and of the snapshot, which is one. A snapshot is a preamble, then
 * frames: the header, chunks of rows, the end. The CRC of each frame is seeded with that of the
 * frame before it, so a frame in the wrong place or of another file is invalid. A truncated file
 * has no end. The content of chunks is defined in state/snapshots/state-codec.ts. Source:
 * docs/design/storage.md.
 *
 *     preamble  magic 8 bytes · format u32 · lowest format a reader must support u32 · CRC u32
 *     frame     kind u8 · length of the payload u32 · payload · CRC u32 of the frame so far
 *     end       payload: chunks u64 · bytes of their payloads u64 · rows u64
 */

import { ByteReader } from '../../base/encoding/byte-reader.js';
import { ByteWriter } from '../../base/encoding/byte-writer.js';
import { record, u64, type ValueOf } from '../../base/encoding/format.js';
import { chunkBytesMax } from '../../state/snapshots/state-codec.js';
import { snapshotHeaderBytesMax } from '../codecs/snapshot-codec.js';
import type { Checksum } from '../disk/disk.js';

/** The format that this code writes and reads, for snapshots and backups. */
const format = 3;

/** Bytes of the preamble. */
export const preambleBytes = 20;

/** Bytes before a frame's payload. */
export const frameHeadBytes = 5;

/** Bytes after a frame's payload. */
export const frameTailBytes = 4;

/** Kinds of frame. Zero is not a kind, so a hole in the file is never read as a frame. */
export const frameKind = { header: 1, chunk: 2, end: 3 } as const;

/** Bytes of the end's payload. */
const endBytes = 24;

/** How one kind of framed file differs from another. */
export interface FramedFile {
  /** Name of the kind in messages. */
  readonly title: string;
  /** The first bytes of the file, and the seed of the CRCs of its preamble and first frame. */
  readonly magic: Uint8Array;
  readonly seed: number;
  /** Kinds of the first and the last frame. Each occurs once. */
  readonly first: number;
  readonly end: number;
  /** Whether a frame can be of this kind and have a payload of this length. */
  isPossible(kind: number, length: number): boolean;
}

/** A snapshot. */
export const snapshotFile: FramedFile = {
  title: 'a snapshot',
  magic: Uint8Array.of(0x51, 0x55, 0x4f, 0x52, 0x53, 0x4e, 0x41, 0x50),
  seed: 0x5153_4e50,
  first: frameKind.header,
  end: frameKind.end,
  isPossible: (kind, length) =>
    (kind === frameKind.header && length <= snapshotHeaderBytesMax) ||
    (kind === frameKind.chunk && length > 0 && length <= chunkBytesMax) ||
    (kind === frameKind.end && length === endBytes),
};

/** The counts in the end of a snapshot. `bytes`: the total length of all chunks. */
export const snapshotCounts = record({ chunks: u64, bytes: u64, rows: u64 });

/** The values of `snapshotCounts`. */
export type SnapshotCounts = ValueOf<typeof snapshotCounts>;

/** Checks a preamble. `older`, `newer`: only such a version of the program can read the file. */
export function validatePreamble(
  bytes: Uint8Array,
  { magic, seed }: FramedFile,
  checksum: Checksum,
): 'good' | 'older' | 'newer' | 'damaged' {
  if (bytes.length < preambleBytes) return 'damaged';
  const reader = new ByteReader(bytes, 0, preambleBytes);
  const found = reader.raw(magic.length);
  if (found.some((byte, i) => byte !== magic[i])) return 'damaged';
  const [written, readerMin] = [reader.u32(), reader.u32()];
  if (reader.u32() !== checksum(bytes.subarray(0, preambleBytes - 4), seed)) return 'damaged';
  if (written < format) return 'older';
  return readerMin > format ? 'newer' : 'good';
}

/** Reads the kind and length of a frame; null when they are impossible in this kind of file. */
export function readFrameHead(
  bytes: Uint8Array,
  file: FramedFile,
): { kind: number; length: number } | null {
  if (bytes.length < frameHeadBytes) return null;
  const reader = new ByteReader(bytes, 0, frameHeadBytes);
  const kind = reader.u8();
  const length = reader.u32();
  return file.isPossible(kind, length) ? { kind, length } : null;
}

/** The frames of one file, encoded or checked in their order. */
export class FrameChain {
  readonly #file: FramedFile;
  readonly #checksum: Checksum;
  /** The CRC of the last frame. */
  #crc: number;

  constructor(file: FramedFile, checksum: Checksum) {
    this.#file = file;
    this.#checksum = checksum;
    this.#crc = file.seed;
  }

  /** The bytes before the first frame. */
  preamble(): Uint8Array {
    const writer = new ByteWriter(preambleBytes);
    writer.raw(this.#file.magic);
    writer.u32(format);
    writer.u32(format);
    writer.u32(this.#checksum(writer.unfinished(), this.#file.seed));
    return writer.finish();
  }

  /** Encodes the next frame. */
  encode(kind: number, payload: Uint8Array): Uint8Array {
    const frame = new ByteWriter(frameHeadBytes + payload.length + frameTailBytes);
    frame.u8(kind);
    frame.u32(payload.length);
    frame.raw(payload);
    this.#crc = this.#checksum(frame.unfinished(), this.#crc);
    frame.u32(this.#crc);
    return frame.finish();
  }

  /** Whether these bytes are the next frame. */
  check(head: Uint8Array, payloadAndCrc: Uint8Array): boolean {
    const at = payloadAndCrc.length - frameTailBytes;
    this.#crc = this.#checksum(head, this.#crc);
    // zlib may ignore the seed if there are no bytes.
    if (at > 0) this.#crc = this.#checksum(payloadAndCrc.subarray(0, at), this.#crc);
    return this.#crc === new ByteReader(payloadAndCrc, at).u32();
  }
}
