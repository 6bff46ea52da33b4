/**
 * Shows the contents of a stopped server's data directory: the signed bootstrap record, the
 * snapshots, then the log. Each record is one plain object, in the order of the log, with its
 * decoded command. Nothing on disk is changed. The directory of a running server is rejected, since
 * its log would change during the read. After damage, the inspection continues where possible,
 * because the user wants to see what is left.
 */

import * as fs from 'node:fs';
import { WireError } from '../../../core/base/encoding/wire-error.ts';
import { QuorateError } from '../../../core/base/errors.ts';
import { decodeUtf8 } from '../../../core/base/text/utf8.ts';
import { clusterIdOf } from '../../../core/cluster/bootstrap/rules/bootstrap-record.ts';
import type { Entry } from '../../../core/raft/types.ts';
import { decodeEntries } from '../../../core/storage/codecs/entry-codec.ts';
import { loadBootstrap } from '../../../core/storage/directory/directory-files.ts';
import type { CheckedDirectory } from '../../../core/storage/disk/checked-file.ts';
import { type Checksum, type DiskError, damageError } from '../../../core/storage/disk/disk.ts';
import { attempted, promised } from '../../../core/storage/disk/disk-errors.ts';
import { checkLog, type Finding } from '../../../core/storage/offline/log-check.ts';
import { decodeSections } from '../../../core/storage/segments/batch.ts';
import {
  type Manifest,
  manifestName,
  readManifest,
} from '../../../core/storage/segments/manifest.ts';
import { decodeSegmentHeader } from '../../../core/storage/segments/segment-header.ts';
import { type FoundBatch, scanSegment } from '../../../core/storage/segments/segment-scan.ts';
import {
  type ListedSnapshot,
  listSnapshots,
} from '../../../core/storage/snapshots/snapshot-files.ts';
import type { SignedBootstrap } from '../../../core/wire/bootstrap-record.ts';
import { sha256 } from '../../server/data-directory/bootstrap.ts';
import { directoryAt, lockStopped } from '../../server/data-directory/directory-access.ts';
import { decodeCommand } from '../../state/commands/command-codec.ts';
import { admitAny } from '../../state/snapshots/state-codec.ts';

/** One line of the output of `inspectDirectory`. Each line has a field `type`. */
export type Row = Readonly<Record<string, unknown>>;

/**
 * Reports every record of the log in a data directory. The first rows are of type `bootstrap`, for
 * a signed bootstrap record, and of type `snapshot`, one for each snapshot.
 * @returns false if something is damaged; the rows of type `damage` show where
 * @throws QuorateError when there is neither a log nor a bootstrap record, or a server runs on the
 * directory.
 */
export async function inspectDirectory(path: string, print: (row: Row) => void): Promise<boolean> {
  const hasLog = fs.existsSync(`${path}/log`);
  if (!hasLog && !fs.existsSync(`${path}/bootstrap.json`)) {
    const advice = 'give the data directory of a server (data/<SERVER_ID>)';
    throw new QuorateError('NOT_FOUND', `${path} has no log; ${advice}`);
  }
  using _lock = await lockStopped(path);
  let isSound = true;
  const report = (row: Row): void => {
    if (row['type'] === 'damage') isSound = false;
    print(row);
  };
  const location = directoryAt(path);
  const file = `${path}/bootstrap.json`;
  const [error, signed] = await attempted<SignedBootstrap>((done) => loadBootstrap(location, done));
  if (error !== null) report(damageRow(error, file));
  if (signed !== null) report({ ...bootstrapRow(signed), file });
  const snapshots = await promised<readonly ListedSnapshot[]>((done) => {
    listSnapshots(path, location, admitAny, done);
  });
  for (const snapshot of snapshots) report(snapshotRow(snapshot));
  if (hasLog) await inspectLog(directoryAt(`${path}/log`), report);
  return isSound;
}

/** Reports the manifest of a compacted log, then the old segments that are kept for their stream
 * records, then the other segments. Reports the same damage as `quorate verify`. */
export async function inspectLog(log: CheckedDirectory, report: (row: Row) => void): Promise<void> {
  const [, manifest] = await attempted<Manifest>((done) => readManifest(log, done));
  if (manifest !== null) {
    report({ type: 'manifest', manifest, file: `${log.directory}/${manifestName}`, offset: 0 });
  }
  const found = ({ type, file, offset, entries, reason, todo }: Finding): void => {
    if (type !== 'damage') return;
    const error = damageError({ file, offset: offset ?? 0, entries, reason }, todo);
    report(damageRow(offset === null ? { ...error, message: reason } : error, file, offset ?? 0));
  };
  const read = (file: string, bytes: Uint8Array): void => {
    reportSegment(file, bytes, log.checksum, report);
  };
  await checkLog({ ...log, owner: null }, { found, read });
}

function damageRow({ code, message }: DiskError, file: string, offset = 0): Row {
  return { type: 'damage', code, message, file, offset };
}

function bootstrapRow({ record, signatures }: SignedBootstrap): Row {
  const signers = new Set(signatures.map(({ peerId }) => peerId));
  const bootstrapMembers = record.bootstrapMembers.map((member) => {
    return { ...member, signed: signers.has(member.peerId) };
  });
  const { clusterName, nonce } = record;
  const clusterId = clusterIdOf(record, sha256);
  return { type: 'bootstrap', clusterId, clusterName, bootstrapMembers, nonce };
}

function snapshotRow(listed: ListedSnapshot): Row {
  const { file } = listed;
  if ('error' in listed) {
    const isOlder = listed.error.code === 'OLDER_FORMAT';
    return isOlder ? { type: 'olderSnapshot', file } : damageRow(listed.error, file);
  }
  const { header, chunks, rows, fileBytes: bytes } = listed.read;
  const { clusterId, timeMillis, base, version } = header;
  const time = new Date(timeMillis).toISOString();
  return { type: 'snapshot', clusterId, ...base, time, version, chunks, rows, bytes, file };
}

/** Reports the header and all records of one segment file. The `offset` of a record is the offset
 * of the batch that contains it. */
function reportSegment(
  file: string,
  bytes: Uint8Array,
  checksum: Checksum,
  report: (row: Row) => void,
): void {
  const found = decodeSegmentHeader(bytes, checksum);
  if (found.state !== 'valid') return;
  const { header } = found;
  report({ type: 'segment', header, bytes: bytes.length, file, offset: 0 });
  const { tail, end, tailEnd } = scanSegment(bytes, header, checksum, (batch) => {
    const { offset } = batch.header;
    try {
      for (const row of batchRows(bytes, batch)) report({ ...row, file, offset });
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      report(damageRow({ code: 'DAMAGED', message: `${file}: ${error.message}` }, file, offset));
    }
  });
  // A torn tail is the rest of an interrupted write. It is no damage: the next start would cut it
  // off.
  if (tail === 'torn') report({ type: 'tornTail', bytes: tailEnd - end, file, offset: end });
}

function* batchRows(bytes: Uint8Array, { payloadStart, payloadEnd }: FoundBatch): Generator<Row> {
  const sections = decodeSections(bytes, payloadStart, payloadEnd);
  const { base, hardState, truncateFrom } = sections;
  if (base !== null) yield { type: 'base', base };
  if (hardState !== null) yield { type: 'hardState', hardState };
  if (truncateFrom !== null) yield { type: 'truncate', from: truncateFrom };
  yield* decodeEntries(bytes, sections.entriesStart, payloadEnd).map(entryRow);
  if (sections.cleanStop) yield { type: 'cleanStop' };
}

function entryRow({ index, term, kind, timeMillis, data, configuration }: Entry): Row {
  const time = new Date(timeMillis).toISOString();
  const about = kind === 'command' ? { command: commandRow(data) } : {};
  const membership = configuration === null ? {} : { configuration };
  return { type: 'entry', index, term, kind, time, ...about, ...membership };
}

/** Decodes a command into a form for JSON, with bytes as text if they are UTF-8, else as base64. */
function commandRow(data: Uint8Array): unknown {
  try {
    return plain(decodeCommand(data));
  } catch (error) {
    return { unreadable: (error as Error).message };
  }
}

function plain(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== 'object' || value === null) return value;
  if (!(value instanceof Uint8Array)) {
    return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, plain(part)]));
  }
  return decodeUtf8(value) ?? { base64: value.toBase64() };
}
