/**
 * The framing that snapshot files and backup files share, and the format of a snapshot. A snapshot
 * is a preamble, then frames: the header, chunks of rows, the end. The CRC of each frame is seeded
 * with the CRC of the previous frame, so a frame in the wrong place or of another file is invalid.
 * A truncated file has no end. The content of chunks is defined in state/snapshots/state-codec.ts.
 *
 *     preamble  magic 8 bytes · format u32 · lowest format a reader must support u32 · CRC u32
 *     frame     kind u8 · length of the payload u32 · payload · CRC u32 of the frame so far
 *     end       payload: chunks u64 · bytes of their payloads u64 · rows u64
 */

import { ByteReader } from '../../base/encoding/byte-reader.ts';
import { ByteWriter } from '../../base/encoding/byte-writer.ts';
import { record, u64, type ValueOf } from '../../base/encoding/format.ts';
import { chunkBytesMax } from '../../machine/row-chunks.ts';
import { snapshotHeaderBytesMax } from '../codecs/snapshot-codec.ts';
import type { Checksum } from '../disk/disk.ts';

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

/** The length of the payload of a snapshot's last frame, bytes. */
const endBytes = 24;

/** Describes one kind of file that consists of checksummed frames: a snapshot or a backup. */
export interface FramedFile {
  /** What error messages call this kind of file, such as "a snapshot". */
  readonly title: string;
  /** The first bytes of the file, which identify its kind. */
  readonly magic: Uint8Array;
  /** The seed of the CRCs of the file's preamble and first frame. */
  readonly seed: number;
  /** Kinds of the first and the last frame. Each occurs once. */
  readonly first: number;
  readonly end: number;
  /** Whether a frame can be of this kind and have a payload of this length. */
  isPossible(kind: number, length: number): boolean;
}

/** The magic bytes and the kinds of frame of a snapshot file. */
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

/** The format of a snapshot's last frame: the number of chunks, their total length in bytes, and
 * the number of rows. */
export const snapshotCounts = record({ chunks: u64, bytes: u64, rows: u64 });

/** The totals in a snapshot's last frame: chunks, bytes of chunks, and rows. */
export type SnapshotCounts = ValueOf<typeof snapshotCounts>;

/** Checks the preamble of a snapshot or backup. `older` and `newer` mean that only an older or a
 * newer version of Quorate can read the file. */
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

/** The format of a file with an intact preamble, if it is older than this code's; otherwise
 * null. */
export function olderFormatIn(
  preamble: Uint8Array,
  file: FramedFile,
  checksum: Checksum,
): number | null {
  if (validatePreamble(preamble, file, checksum) !== 'older') return null;
  return new ByteReader(preamble, file.magic.length).u32();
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
  /** The CRC of the previous frame, which is the seed for the CRC of the next frame. */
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

  /** Whether a frame has the right CRC to be the next frame of the file. Advances the chain of
   * CRCs. */
  check(head: Uint8Array, payloadAndCrc: Uint8Array): boolean {
    const at = payloadAndCrc.length - frameTailBytes;
    this.#crc = this.#checksum(head, this.#crc);
    // zlib may ignore the seed if there are no bytes.
    if (at > 0) this.#crc = this.#checksum(payloadAndCrc.subarray(0, at), this.#crc);
    return this.#crc === new ByteReader(payloadAndCrc, at).u32();
  }
}
