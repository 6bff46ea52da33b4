/**
 * One version of a key: the result of a write, or a deletion. Versions never change.
 *
 * All changes of the store are numbered, in their order. That number is the position of a change,
 * and of the version that it created. A reader names a moment by the position of the first change
 * that it does not see.
 */

import { ByteReader } from '../../../core/base/encoding/byte-reader.ts';
import type { ByteWriter } from '../../../core/base/encoding/byte-writer.ts';
import type { ByteText } from '../../../core/base/text/byte-text.ts';
import type { LeaseId } from '../../model/lease-id.ts';

/** The longest value that is stored inline with its version, in bytes, which saves a read. A longer
 * value has a row of its own, so it is written once, and scans and deletions of keys do not read
 * it. */
export const inlineBytesMax = 512;

/** The strides of the skip list through a key's versions: the first shortcut points to every 32nd
 * version, the second to every 1,024th, and so on. So a reader passes a million versions in about a
 * hundred steps. */
const shortcutStrides = [32, 32 ** 2, 32 ** 3];

const noShortcuts: readonly number[] = [];

/** The empty value that a deletion marker has. */
export const noBytes = new Uint8Array(0);

/** The revisions, version and lease of a key's version, as in etcd. A deletion has only
 * `modRevision` and `subRevision`; the other fields are 0. */
export interface VersionNumbers {
  readonly createRevision: number;
  readonly modRevision: number;
  /** The number of writes since the key was created; 0: this version is a deletion. */
  readonly version: number;
  readonly lease: LeaseId;
  /** The number of earlier changes in the same revision. etcd's hashes and files contain this
   * number. */
  readonly subRevision: number;
}

/** Maps the target of a comparison or a sort order to the field of a key's version that it
 * means. */
export const fieldOf = {
  version: 'version',
  create: 'createRevision',
  mod: 'modRevision',
  lease: 'lease',
} as const;

/** One version of one key. */
export interface KeyVersion extends VersionNumbers {
  readonly key: ByteText;
  readonly position: number;
  /** The number of earlier versions of the key that this server knew when it wrote this version. */
  readonly depth: number;
  /** History positions of earlier versions of the key, the nearest first, as in a skip list. */
  readonly shortcuts: readonly number[];
  readonly valueBytes: number;
  /** The value, if it is short; null: the value is in a row of its own. */
  readonly inline: Uint8Array | null;
}

/** Whether a version exists, and is no deletion. */
export function isLive(version: KeyVersion | null): version is KeyVersion {
  return version !== null && version.version > 0;
}

/** Builds the version that follows `previous`, or a key's first version if `previous` is null. A
 * short `value` is referenced, not copied. */
export function nextVersion(
  previous: KeyVersion | null,
  { key, position }: Pick<KeyVersion, 'key' | 'position'>,
  numbers: VersionNumbers,
  value: Uint8Array,
): KeyVersion {
  return {
    key,
    createRevision: numbers.createRevision,
    modRevision: numbers.modRevision,
    version: numbers.version,
    lease: numbers.lease,
    subRevision: numbers.subRevision,
    position,
    depth: previous === null ? 0 : previous.depth + 1,
    shortcuts: previous === null ? noShortcuts : shortcutsAfter(previous),
    valueBytes: value.length,
    inline: value.length > inlineBytesMax ? null : value,
  };
}

/** The revisions and version of a deletion marker. */
export function deletionAt(modRevision: number, subRevision: number): VersionNumbers {
  return { createRevision: 0, modRevision, version: 0, lease: 0, subRevision };
}

function shortcutsAfter({ depth, shortcuts, position }: KeyVersion): readonly number[] {
  let levels = 0;
  while (depth > 0 && depth % (shortcutStrides[levels] ?? Number.NaN) === 0) levels += 1;
  if (levels === 0) return shortcuts;
  return [...Array.from({ length: levels }, () => position), ...shortcuts.slice(levels)];
}

/** Writes a version without its key. A short value comes last. */
export function writeVersion(writer: ByteWriter, version: KeyVersion): void {
  const { position, modRevision, lease, shortcuts, inline } = version;
  writer.varint(position);
  writer.varint(modRevision);
  writer.varint(modRevision - version.createRevision);
  writer.varint(version.version);
  writer.varint(version.subRevision);
  writer.varint(version.depth);
  writer.u8(2 * shortcuts.length + Number(lease !== 0));
  for (const shortcut of shortcuts) writer.varint(position - shortcut);
  if (lease !== 0) writer.i64(lease);
  writer.varint(version.valueBytes);
  if (inline !== null) writer.raw(inline);
}

/** Reads a version. A short value is a view of the reader's bytes. */
export function readVersion(reader: ByteReader, key: ByteText): KeyVersion {
  const position = reader.varint();
  const modRevision = reader.varint();
  const createRevision = modRevision - reader.varint();
  const version = reader.varint();
  const subRevision = reader.varint();
  const depth = reader.varint();
  const flags = reader.u8();
  const shortcuts = flags < 2 ? noShortcuts : readShortcuts(reader, flags >> 1, position);
  const lease = flags & 1 ? reader.i64() : 0;
  const valueBytes = reader.varint();
  const inline = valueBytes > inlineBytesMax ? null : reader.raw(valueBytes);
  return {
    key,
    createRevision,
    modRevision,
    version,
    lease,
    subRevision,
    position,
    depth,
    shortcuts,
    valueBytes,
    inline,
  };
}

/** Decodes a row that contains one version. */
export function decodeVersion(key: ByteText, row: Uint8Array): KeyVersion {
  return readVersion(new ByteReader(row), key);
}

function readShortcuts(reader: ByteReader, count: number, position: number): readonly number[] {
  const shortcuts: number[] = [];
  while (shortcuts.length < count) shortcuts.push(position - reader.varint());
  return shortcuts;
}

/** Bytes of a version's key and value. */
export function bytesOf({ key, valueBytes }: Pick<KeyVersion, 'key' | 'valueBytes'>): number {
  return key.length + valueBytes;
}

/** Estimated bytes per key in an answer, in addition to key and value. */
const rowBytes = 48;

/** Bytes of a key and its value in an answer. */
export function answerBytesOf(key: { readonly length: number }, valueBytes: number): number {
  return rowBytes + key.length + valueBytes;
}
