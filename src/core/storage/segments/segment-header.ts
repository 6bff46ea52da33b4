/**
 * The first sector of a segment file. It names the log's owner and the segment, and contains the
 * end of the previous segment. It is written together with the segment's first batch, so a valid
 * header proves that the previous segment was on disk up to `previousEnd`.
 *
 * Layout, little-endian: magic 8 bytes · format u32 · readerMin u32 · segmentId u64 · memberId u64
 * · firstSequence u64 · previousEnd u32 · clusterId (u32 length, UTF-8) · zeros · CRC-32 in the
 * last 4.
 */

import { ByteReader } from '../../base/encoding/byte-reader.ts';
import { ByteWriter } from '../../base/encoding/byte-writer.ts';
import { record, text, u32, u64, type ValueOf } from '../../base/encoding/format.ts';
import { WireError } from '../../base/encoding/wire-error.ts';
import { clusterIdBytesMax } from '../codecs/snapshot-codec.ts';
import type { Checksum } from '../disk/disk.ts';

/**
 * Everything in a segment starts at a multiple of this. No sector contains bytes of two writes, so
 * a write interrupted by power loss cannot damage a batch that is already on disk.
 */
export const sectorBytes = 512;

/** The format this code writes. */
const walFormat = 1;

const magic = Uint8Array.of(0x51, 0x55, 0x4f, 0x52, 0x41, 0x57, 0x41, 0x4c);
const crcAt = sectorBytes - 4;

/** The fields of a segment's header that follow the magic bytes and the two format numbers. */
const headerFields = record({
  /** The id of the segment. Ids count from 1, and are never reused. */
  segmentId: u64,
  memberId: u64,
  /** The sequence number of the segment's first batch. */
  firstSequence: u64,
  /** End of the previous segment, bytes; 0 in the first segment. */
  previousEnd: u32,
  clusterId: text(clusterIdBytesMax, 'clusterId'),
});

/** The content of a segment's header. */
export type SegmentHeader = ValueOf<typeof headerFields>;

/** The member that owns a log. */
export type LogOwner = Pick<SegmentHeader, 'clusterId' | 'memberId'>;

/** Result of decoding a header. */
export type FoundHeader =
  | { readonly state: 'valid'; readonly header: SegmentHeader }
  | { readonly state: 'invalid' }
  /** The segment was written by a newer version of Quorate, so this version must not change the
   * log. */
  | { readonly state: 'newer'; readonly readerMin: number };

/** Encodes the header as one sector. */
export function encodeSegmentHeader(header: SegmentHeader, checksum: Checksum): Uint8Array {
  const writer = new ByteWriter(sectorBytes);
  writer.raw(magic);
  writer.u32(walFormat);
  writer.u32(walFormat);
  headerFields.write(writer, header);
  writer.raw(new Uint8Array(crcAt - writer.length));
  writer.u32(checksum(writer.unfinished(), 0));
  return writer.finish();
}

/** Reads the header in the first sector of `bytes`. */
export function decodeSegmentHeader(bytes: Uint8Array, checksum: Checksum): FoundHeader {
  if (bytes.length < sectorBytes) return { state: 'invalid' };
  const reader = new ByteReader(bytes, 0, sectorBytes);
  const found = reader.raw(magic.length);
  if (found.some((byte, i) => byte !== magic[i])) return { state: 'invalid' };
  if (new ByteReader(bytes, crcAt, sectorBytes).u32() !== checksum(bytes.subarray(0, crcAt), 0)) {
    return { state: 'invalid' };
  }
  reader.u32();
  const readerMin = reader.u32();
  if (readerMin > walFormat) return { state: 'newer', readerMin };
  try {
    return { state: 'valid', header: headerFields.read(reader) };
  } catch (error) {
    if (error instanceof WireError) return { state: 'invalid' };
    throw error;
  }
}

/** Name of a segment's file. */
export function segmentName(segmentId: number): string {
  return `${String(segmentId).padStart(12, '0')}.wal`;
}

/** The id in the name of a segment's file; null for other files. */
export function segmentIdOf(name: string): number | null {
  return /^\d{12}\.wal$/.test(name) ? Number(name.slice(0, 12)) : null;
}
