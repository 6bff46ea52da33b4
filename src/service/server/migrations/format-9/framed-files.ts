/**
 * Converts the snapshots and backups of format 9, whose preambles say 2. They differ from the next
 * format (storage/snapshots/snapshot-format.ts, backup/backup-format.ts) in three ways:
 *
 *  - The CRC of a frame is seeded with the frame's number.
 *  - The end of a snapshot also has a SHA-256, of the file up to that hash.
 *  - Each row of the store is a row of the snapshot: a key and a value, each with its length.
 *
 * Invariant: every checksum of the old file is verified, or the new checksums would hide damage.
 */

import { createHash, type Hash } from 'node:crypto';
import * as fs from 'node:fs';
import { basename, dirname } from 'node:path';
import { crc32 } from 'node:zlib';
import { ByteReader } from '../../../../core/base/encoding/byte-reader.ts';
import { ByteWriter } from '../../../../core/base/encoding/byte-writer.ts';
import {
  bytes,
  decode,
  record,
  union,
  type Variants,
} from '../../../../core/base/encoding/format.ts';
import { packRow } from '../../../../core/base/encoding/packed-rows.ts';
import { WireError } from '../../../../core/base/encoding/wire-error.ts';
import { QuorateError } from '../../../../core/base/errors.ts';
import { frameBytesMax } from '../../../../core/base/limits.ts';
import {
  type BackupEntries,
  backupFile,
  backupFrame,
  decodeAbout,
  decodeBackupEnd,
  decodeBackupEntries,
  encodeBackup,
} from '../../../../core/storage/backup/backup-format.ts';
import { decodeSnapshotHeader } from '../../../../core/storage/codecs/snapshot-codec.ts';
import { promised } from '../../../../core/storage/disk/disk-errors.ts';
import { NodeDisk } from '../../../../core/storage/disk/node-disk.ts';
import { type Output, writeOutput } from '../../../../core/storage/offline/output-file.ts';
import { encodeSnapshot } from '../../../../core/storage/snapshots/snapshot-files.ts';
import {
  type FramedFile,
  frameHeadBytes,
  frameKind,
  frameTailBytes,
  olderFormatIn,
  preambleBytes,
  readFrameHead,
  snapshotCounts,
  snapshotFile,
} from '../../../../core/storage/snapshots/snapshot-format.ts';
import { readSnapshot } from '../../../../core/storage/snapshots/snapshot-reader.ts';
import { rowFormats } from '../../../state/formats.ts';
import { admitAny, StateChunks } from '../../../state/snapshots/state-codec.ts';
import type { StateRow } from '../../../state/snapshots/state-rows.ts';
import type { MigrationProgress } from '../migration.ts';

/** The format in the preamble of an old file. */
export const oldFileFormat = 2;

/** The seed of the CRC of a file's first frame, also in a backup. */
const frameSeed = 0x5153_4e50;

/** The end of an old snapshot has three counts, and then its hash. Bytes. */
const [countsBytes, hashBytes] = [24, 32];

const oldSnapshotFile: FramedFile = {
  ...snapshotFile,
  isPossible: (kind, length) =>
    snapshotFile.isPossible(kind, kind === frameKind.end ? length - hashBytes : length),
};

interface OldStoredRow {
  readonly kind: 'stored';
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

type OldRow = Exclude<StateRow, { kind: 'stored' }> | OldStoredRow;

const anyBytes = bytes(frameBytesMax, 'part of a row');
const stored = { code: 100, body: record({ key: anyBytes, value: anyBytes }) };
const oldRow = union<OldRow, 'kind'>(
  'kind',
  { ...rowFormats, stored } as unknown as Variants<OldRow, 'kind'>,
  'a row',
);

/** Writes the old snapshot `source` as `target`, and reads `target` back.
 * @throws QuorateError if `source` is damaged, or the disk fails */
export function convertSnapshot(source: string, target: string, progress: MigrationProgress) {
  const check = (path: string): Promise<unknown> =>
    promised((done) =>
      readSnapshot(path, { disk: new NodeDisk(), checksum: crc32 }, admitAny, done),
    );
  return convert({ source, target, progress }, snapshotParts, check);
}

/** Writes the old backup `source` as `target`. Whoever reads `target` verifies it.
 * @returns the SHA-256 that `source` records
 * @throws QuorateError if `source` is damaged, or the disk fails */
export async function convertBackup(source: string, target: string, progress: MigrationProgress) {
  let sha256 = '';
  const partsOf = (file: OldFile): AsyncIterable<Uint8Array> => {
    const frames = new OldFrames(file, backupFile);
    const about = decodeAbout(frames.next(backupFrame.about).payload);
    async function* content() {
      sha256 = yield* backupContent(file, frames);
    }
    return encodeBackup(about, content(), { checksum: crc32, newHash: () => createHash('sha256') });
  };
  await convert({ source, target, progress }, partsOf, () => {});
  return sha256;
}

async function convert(
  { source, target, progress }: { source: string; target: string; progress: MigrationProgress },
  partsOf: (file: OldFile) => Output<unknown>['parts'],
  check: Output<unknown>['check'],
): Promise<void> {
  using file = new OldFile(source);
  async function* parts() {
    yield* partsOf(file);
    if (file.position !== file.size) throw new WireError('bytes behind its end');
    // Windows cannot replace an open file, and `target` may be `source`.
    file[Symbol.dispose]();
  }
  const output = { parts: parts(), progress: () => progress(file.position, file.size), check };
  const name = { directory: dirname(target), name: basename(target) };
  await writeOutput(new NodeDisk(), name, output).catch((error: unknown) => {
    if (!(error instanceof WireError)) throw error;
    const where = `before byte ${file.position}`;
    throw new QuorateError('DAMAGED', `${source}: damaged ${where} (${error.message})`);
  });
}

/** Yields the entries and the new snapshot of a backup. @returns the hash of the old backup */
function* backupContent(
  file: OldFile,
  frames: OldFrames,
): Generator<BackupEntries | { readonly bytes: Uint8Array }, string> {
  let entries = 0;
  const next = () => frames.next(backupFrame.entries, backupFrame.state);
  for (let frame = next(); frame.kind === backupFrame.entries; frame = next()) {
    const part = decodeBackupEntries(frame.payload);
    entries += part.entries.length;
    yield part;
  }
  for (const part of snapshotParts(file)) yield { bytes: part };
  const hash = frames.hash().digest();
  const end = decodeBackupEnd(frames.next(backupFrame.end).payload);
  if (!hash.equals(end.hash)) throw new WireError('a wrong SHA-256');
  if (end.entries !== entries) throw new WireError('other counts than its end says');
  return hash.toString('hex');
}

/** Yields the bytes of the new snapshot for the old one that begins at the file's position. */
function snapshotParts(file: OldFile): Iterable<Uint8Array> {
  const frames = new OldFrames(file, oldSnapshotFile);
  const header = decodeSnapshotHeader(frames.next(frameKind.header).payload);
  return encodeSnapshot(header, new StateChunks(rowsIn(frames)), crc32);
}

function* rowsIn(frames: OldFrames): Generator<StateRow> {
  const found = { chunks: 0, bytes: 0, rows: 0 };
  for (;;) {
    const hash = frames.hash();
    const { kind, head, payload } = frames.next(frameKind.chunk, frameKind.end);
    if (kind === frameKind.end) {
      const digest = hash.update(head).update(payload.subarray(0, countsBytes)).digest();
      if (!digest.equals(payload.subarray(countsBytes))) throw new WireError('a wrong SHA-256');
      const { chunks, bytes, rows } = decode(snapshotCounts, payload);
      if (chunks === found.chunks && bytes === found.bytes && rows === found.rows) return;
      throw new WireError('other counts than its end says');
    }
    const rows: OldRow[] = [];
    for (const reader = new ByteReader(payload); reader.remaining > 0;) {
      rows.push(oldRow.read(reader));
    }
    found.chunks += 1;
    found.bytes += payload.length;
    found.rows += rows.length;
    yield* packed(rows);
  }
}

/** Packs neighbouring rows of one table of the store into a run. */
function* packed(rows: readonly OldRow[]): Generator<StateRow> {
  const run = new ByteWriter();
  for (const [at, row] of rows.entries()) {
    if (row.kind !== 'stored') {
      yield row;
      continue;
    }
    const [table = 0] = row.key;
    packRow(run, Buffer.from(row.key).toString('latin1'), row.value);
    const next = rows[at + 1];
    if (next?.kind !== 'stored' || next.key[0] !== table) {
      yield { kind: 'stored', table, run: run.finish() };
    }
  }
}

/** An old file, read once from beginning to end. */
class OldFile implements Disposable {
  readonly size: number;
  position = 0;
  /** Every byte that is read goes into these hashes: that of a backup, and that of its snapshot. */
  readonly hashes: Hash[] = [];
  #descriptor: number | null;

  constructor(path: string) {
    this.size = fs.statSync(path).size;
    this.#descriptor = fs.openSync(path, 'r');
  }

  take(count: number): Uint8Array {
    const taken = new Uint8Array(count);
    const got = fs.readSync(this.#descriptor ?? -1, taken, 0, count, this.position);
    this.position += got;
    if (got !== count) throw new WireError('it ends too early');
    for (const hash of this.hashes) hash.update(taken);
    return taken;
  }

  [Symbol.dispose](): void {
    if (this.#descriptor !== null) fs.closeSync(this.#descriptor);
    this.#descriptor = null;
  }
}

/** The frames of one snapshot or backup. Each method may throw WireError. */
class OldFrames {
  readonly #file: OldFile;
  readonly #kind: FramedFile;
  readonly #hash = createHash('sha256');
  #number = 0;

  /** Reads the preamble at the file's position. */
  constructor(file: OldFile, kind: FramedFile) {
    this.#file = file;
    this.#kind = kind;
    file.hashes.push(this.#hash);
    if (olderFormatIn(file.take(preambleBytes), kind, crc32) !== oldFileFormat) {
      throw new WireError(`no preamble of ${kind.title}`);
    }
  }

  /** The hash of all bytes from the preamble up to the next frame. */
  hash(): Hash {
    return this.#hash.copy();
  }

  /** Reads and verifies the next frame, which must be of one of these kinds. */
  next(...kinds: readonly number[]) {
    const head = this.#file.take(frameHeadBytes);
    const found = readFrameHead(head, this.#kind);
    if (found === null) throw new WireError('no frame');
    const rest = this.#file.take(found.length + frameTailBytes);
    const payload = rest.subarray(0, found.length);
    const ofHead = crc32(head, (frameSeed ^ this.#number++) >>> 0);
    // zlib may ignore the seed if there are no bytes.
    const crc = payload.length === 0 ? ofHead : crc32(payload, ofHead);
    if (crc !== new ByteReader(rest, found.length).u32()) throw new WireError('a wrong CRC');
    if (!kinds.includes(found.kind)) throw new WireError('frames out of order');
    return { kind: found.kind, head, payload };
  }
}
