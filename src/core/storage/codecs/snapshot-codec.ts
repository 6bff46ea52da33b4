/**
 * Encodes the header of a snapshot: its cluster, its place in the log, and the configuration there.
 * The rows follow it. Layout: machine's version u32 · its time u64 · cluster id (u32 length, UTF-8)
 * · base as JSON (u32 length; storage/codecs/configuration-codec).
 */

import { ByteReader } from '../../base/encoding/byte-reader.ts';
import {
  encode,
  type Format,
  record,
  text,
  u32,
  u64,
  type ValueOf,
} from '../../base/encoding/format.ts';
import type { LogBase } from '../../raft/types.ts';
import { logBaseFromJson, logBaseToJson } from './configuration-codec.ts';

/** Longest cluster id, bytes. */
export const clusterIdBytesMax = 128;

/** Longest JSON of a log base (an index and term, with the configuration there), bytes. */
const baseBytesMax = 4 * 1024 * 1024;

/** The maximum length of a header, bytes. */
export const snapshotHeaderBytesMax = baseBytesMax + 1024;

const baseText = text(baseBytesMax, 'base');

/** The binary format of a log base (the position before a log's first entry): a length, then
 * JSON. */
export const baseFormat: Format<LogBase> = {
  write: (writer, base) => baseText.write(writer, logBaseToJson(base)),
  read: (reader) => logBaseFromJson(baseText.read(reader)),
};

/** The binary format of a snapshot's header. */
export const snapshotHeader = record({
  /** The version of the rules by which the machine applies entries (machine/versions.ts). A
   * program that does not know this version cannot use the snapshot. */
  version: u32,
  /** The state machine's clock at the snapshot, milliseconds since 1970. */
  timeMillis: u64,
  clusterId: text(clusterIdBytesMax, 'clusterId'),
  /** The index and term of the last entry that the snapshot covers, and the configuration at that
   * entry, which may be a joint configuration. */
  base: baseFormat,
});

/** A snapshot's header. */
export type SnapshotHeader = ValueOf<typeof snapshotHeader>;

/** Encodes a snapshot's header. */
export function encodeSnapshotHeader(header: SnapshotHeader): Uint8Array {
  return encode(snapshotHeader, header);
}

/** Decodes a snapshot's header.
 * @throws WireError when the bytes are not a valid header. */
export function decodeSnapshotHeader(bytes: Uint8Array): SnapshotHeader {
  const reader = new ByteReader(bytes);
  const header = snapshotHeader.read(reader);
  reader.expectEnd('a snapshot header');
  return header;
}

/** The longest name of the format of a store's file, bytes. */
export const storeFormatBytesMax = 256;
