/**
 * Encodes the header of a snapshot: its cluster, its place in the log, and the configuration there.
 * The rows follow it. Layout: machine's version u32 · its time u64 · cluster id (u32 length, UTF-8)
 * · base as JSON (u32 length; storage/codecs/configuration-codec).
 */

import { ByteReader } from '../../base/encoding/byte-reader.js';
import { encode, type Format, record, text, u32, u64 } from '../../base/encoding/format.js';
import type { LogBase } from '../../raft/types.js';
import { logBaseFromJson, logBaseToJson } from './configuration-codec.js';

/** Longest cluster id, bytes. */
export const clusterIdBytesMax = 128;

/** Longest base, bytes of JSON. */
const baseBytesMax = 4 * 1024 * 1024;

/** The maximum length of a header, bytes. */
export const snapshotHeaderBytesMax = baseBytesMax + 1024;

/** A snapshot's header. */
export interface SnapshotHeader {
  readonly clusterId: string;
  /** The last entry in the snapshot, and the newest configuration applied there, joint or not, with
   * its index. */
  readonly base: LogBase;
  /** The machine's time, milliseconds since 1970. */
  readonly timeMillis: number;
  /** The active machine version (state/versions). Older programs cannot use the snapshot. */
  readonly version: number;
}

const baseText = text(baseBytesMax, 'base');

/** A log base, as JSON with its length. */
export const baseFormat: Format<LogBase> = {
  write: (writer, base) => baseText.write(writer, logBaseToJson(base)),
  read: (reader) => logBaseFromJson(baseText.read(reader)),
};

/** The format of a header. */
export const snapshotHeader = record<SnapshotHeader>({
  version: u32,
  timeMillis: u64,
  clusterId: text(clusterIdBytesMax, 'clusterId'),
  base: baseFormat,
});

/** Writes a header. */
export function encodeSnapshotHeader(header: SnapshotHeader): Uint8Array {
  return encode(snapshotHeader, header);
}

/** Reads a header. @throws WireError when it is none. */
export function decodeSnapshotHeader(bytes: Uint8Array): SnapshotHeader {
  const reader = new ByteReader(bytes);
  const header = snapshotHeader.read(reader);
  reader.expectEnd('a snapshot header');
  return header;
}
