/**
 * The format of a backup file: a preamble, then frames like those of snapshots, and between them
 * the unchanged file of a snapshot with the state. The description of the backup is JSON, so it can
 * be read at the beginning of the file without tools.
 *
 *     preamble  magic 8 bytes · format u32 · lowest format a reader must support u32 · CRC u32
 *     frame     kind u8 · length of the payload u32 · payload · CRC u32 of the frame so far
 *     about     the first frame: JSON
 *     entries   after u64 · up to u64 · all entries in between that the sender has, as in the log
 *     state     empty; once, after all entries. A snapshot file follows it, up to the last frame
 *     end       the last frame: entries u64 · SHA-256 of the file up to this frame's head
 */

import * as v from 'valibot';
import { ByteReader } from '../../base/encoding/byte-reader.ts';
import { ByteWriter } from '../../base/encoding/byte-writer.ts';
import { encode, u64 } from '../../base/encoding/format.ts';
import { joinBytes } from '../../base/encoding/join-bytes.ts';
import { counter, label, parseJson, withinSize } from '../../base/encoding/schemas.ts';
import { WireError } from '../../base/encoding/wire-error.ts';
import { frameBytesMax } from '../../base/limits.ts';
import { utf8Bytes } from '../../base/text/utf8.ts';
import type { Entry, Index } from '../../raft/types.ts';
import { decodeEntries, encodeEntry } from '../codecs/entry-codec.ts';
import type { Checksum } from '../disk/disk.ts';
import {
  FrameChain,
  type FramedFile,
  frameHeadBytes,
  frameTailBytes,
} from '../snapshots/snapshot-format.ts';

/** Kinds of frame. Zero is not a kind, so a hole in the file is never read as a frame. */
export const backupFrame = { about: 1, entries: 2, state: 3, end: 4 } as const;

/** The magic bytes and the kinds of frame that distinguish a backup file from a snapshot file. */
export const backupFile: FramedFile = {
  title: 'a backup',
  magic: Uint8Array.of(0x51, 0x55, 0x4f, 0x52, 0x42, 0x4b, 0x55, 0x50),
  seed: 0x5142_4b50,
  first: backupFrame.about,
  end: backupFrame.end,
  isPossible: (kind, length) =>
    kind >= backupFrame.about &&
    kind <= backupFrame.end &&
    (kind === backupFrame.state ? length === 0 : length > 0 && length <= frameBytesMax),
};

/** A SHA-256 that is computed incrementally. */
export interface RunningHash {
  update(bytes: Uint8Array): unknown;
  /** Returns the 32 bytes of the hash. No `update` may follow. */
  digest(): Uint8Array;
}

/** The checksums of a backup. A backup may be kept for years, so it has a SHA-256 besides its
 * CRCs. */
export interface BackupChecksums {
  readonly checksum: Checksum;
  readonly newHash: () => RunningHash;
}

const hashBytes = 32;

/** Length of the last frame, bytes. */
export const backupEndBytes = frameHeadBytes + 8 + hashBytes + frameTailBytes;

/** Maximum length of the description, bytes. */
const aboutBytesMax = 64 * 1024;

const [text, id] = [label(4096), label(128)];

/** The schema of the JSON description in a backup's first frame. */
const aboutSchema = v.object({
  /** Name of the cluster. */
  cluster: text,
  clusterId: id,
  /** The index of the last log entry that the backup covers. `term` is that entry's term. */
  index: counter,
  term: counter,
  /** When the backup was made, ISO 8601. */
  time: id,
  /** The server that sent the backup, and its program version. */
  server: text,
  version: id,
});

/** The description at the beginning of a backup. */
export type BackupAbout = Readonly<v.InferOutput<typeof aboutSchema>>;

/** The log entries after `after`, up to `upTo`, that the backed-up server still had. There may be
 * gaps between them. */
export interface BackupEntries {
  readonly after: Index;
  readonly upTo: Index;
  readonly entries: readonly Entry[];
}

/** Yields the bytes of a backup file.
 * @param parts entries in ascending order, then the bytes of the snapshot file */
export async function* encodeBackup(
  about: BackupAbout,
  parts: AsyncIterable<BackupEntries | { readonly bytes: Uint8Array }>,
  { checksum, newHash }: BackupChecksums,
): AsyncGenerator<Uint8Array, void> {
  const hash = newHash();
  const frames = new FrameChain(backupFile, checksum);
  let [entries, hasState] = [0, false];
  const hashed = (bytes: Uint8Array): Uint8Array => {
    hash.update(bytes);
    return bytes;
  };
  const description = withinSize(utf8Bytes(JSON.stringify(about)), aboutBytesMax, 'description');
  yield hashed(frames.preamble());
  yield hashed(frames.encode(backupFrame.about, description));
  for await (const part of parts) {
    if ('entries' in part) {
      entries += part.entries.length;
      yield hashed(frames.encode(backupFrame.entries, encodeBackupEntries(part)));
    } else {
      if (!hasState) yield hashed(frames.encode(backupFrame.state, new Uint8Array()));
      hasState = true;
      yield hashed(part.bytes);
    }
  }
  yield frames.encode(backupFrame.end, joinBytes([encode(u64, entries), hash.digest()]));
}

/** Decodes the payload of the first frame. @throws WireError when fields are missing. */
export function decodeAbout(payload: Uint8Array): BackupAbout {
  return parseJson(aboutSchema, withinSize(payload, aboutBytesMax, 'description'), 'description');
}

/** Encodes the payload of a frame of entries. */
function encodeBackupEntries(part: BackupEntries): Uint8Array {
  const writer = new ByteWriter();
  writer.u64(part.after);
  writer.u64(part.upTo);
  for (const entry of part.entries) writer.raw(encodeEntry(entry));
  return writer.finish();
}

/** Decodes a frame of log entries, which are views of `payload`. @throws WireError when the entries
 * are not in order. */
export function decodeBackupEntries(payload: Uint8Array): BackupEntries {
  const reader = new ByteReader(payload);
  const after = reader.u64();
  const upTo = reader.u64();
  const entries = decodeEntries(payload, reader.position, payload.length);
  let last = after;
  for (const { index } of entries) {
    if (index <= last) throw new WireError(`entry ${index} behind ${last}`);
    last = index;
  }
  if (last > upTo) throw new WireError(`entries up to ${last}, not ${upTo}`);
  return { after, upTo, entries };
}

/** Decodes the payload of the last frame. @throws WireError when it has another length. */
export function decodeBackupEnd(payload: Uint8Array): { entries: number; hash: Uint8Array } {
  const reader = new ByteReader(payload);
  const entries = reader.u64();
  const hash = reader.raw(hashBytes);
  reader.expectEnd('the end of a backup');
  return { entries, hash };
}
