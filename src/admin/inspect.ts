/**
 * Shows the contents of a stopped server's data directory to people: the signed bootstrap record,
 * the snapshots, then the log. Each record is one plain object, in the order of the log, with its
 * decoded command. Nothing on disk is changed. The directory of a running server is rejected, since
 * its log would change during the read.
 */

import * as fs from 'node:fs';
import { crc32 } from 'node:zlib';
import { QuorateError } from '../base/errors.js';
import type { Command } from '../machine/commands/commands.js';
import { clusterIdOf } from '../membership/bootstrap/bootstrap-record.js';
import { sha256 } from '../server/directory/bootstrap.js';
import { lockStopped, newHash } from '../server/directory/directory-access.js';
import { loadBootstrap } from '../storage/directory/directory-files.js';
import { NodeDisk } from '../storage/disk/node-disk.js';
import { inspectLog, type LogRecord, type RecordPosition } from '../storage/offline/inspect.js';
import { type ListedSnapshot, listSnapshots } from '../storage/snapshots/snapshot-files.js';
import { admitAny } from '../storage/snapshots/snapshot-reader.js';
import { decodeCommand } from '../wire/log/command-codec.js';

/**
 * Reports every record of the log in a data directory. The first rows are of type `bootstrap`, for
 * a signed bootstrap record, and of type `snapshot`, one for each snapshot.
 * @returns false: something is damaged; the rows of type `damage` show where
 * @throws QuorateError when there is neither log nor record, or a server runs on the directory.
 */
export async function inspectDirectory(
  dataDirectory: string,
  report: (row: Readonly<Record<string, unknown>>) => void,
): Promise<boolean> {
  const directory = `${dataDirectory}/log`;
  const hasLog = fs.existsSync(directory);
  if (!hasLog && !fs.existsSync(`${dataDirectory}/bootstrap.json`)) {
    const advice = 'give the data directory of a server (data/<SERVER_ID>)';
    const message = `${dataDirectory} has no log; ${advice}`;
    throw new QuorateError('NOT_FOUND', message);
  }
  const lock = await lockStopped(dataDirectory);
  let isSound = true;
  try {
    const bootstrap = await bootstrapRow(dataDirectory);
    if (bootstrap !== null) report(bootstrap);
    isSound = bootstrap?.['type'] !== 'damage';
    for (const row of await snapshotRows(dataDirectory)) {
      if (row['type'] === 'damage') isSound = false;
      report(row);
    }
    if (!hasLog) return isSound;
    await new Promise<void>((resolve, reject) => {
      const deps = { disk: new NodeDisk(), checksum: crc32 };
      const onRecord = (record: LogRecord, place: RecordPosition): void => {
        if (record.type === 'damage') isSound = false;
        report(rowOf(record, place));
      };
      inspectLog(directory, deps, onRecord, (error) => {
        if (error === null) resolve();
        else reject(new QuorateError('DISK_FAILED', error.message));
      });
    });
  } finally {
    lock.release();
  }
  return isSound;
}

/** The signed bootstrap record; null: none. */
function bootstrapRow(directory: string): Promise<Record<string, unknown> | null> {
  const location = { disk: new NodeDisk(), directory, checksum: crc32 };
  const file = `${directory}/bootstrap.json`;
  return new Promise((resolve) => {
    loadBootstrap(location, (error, signed) => {
      if (error !== null) {
        const { code, message } = error;
        return resolve({ type: 'damage', code, message, file, offset: 0 });
      }
      if (signed === null) return resolve(null);
      const { record, signatures } = signed;
      const signers = new Set(signatures.map(({ peerId }) => peerId));
      const bootstrapMembers = record.bootstrapMembers.map((bootstrapMember) => {
        return { ...bootstrapMember, signed: signers.has(bootstrapMember.peerId) };
      });
      const { clusterName, nonce } = record;
      const clusterId = clusterIdOf(record, sha256);
      resolve({ type: 'bootstrap', clusterId, clusterName, bootstrapMembers, nonce, file });
    });
  });
}

/** One row for each snapshot, oldest first. Reads each file to its end. */
function snapshotRows(dataDirectory: string): Promise<readonly Record<string, unknown>[]> {
  const deps = { disk: new NodeDisk(), checksum: crc32, newHash };
  return new Promise((resolve, reject) => {
    listSnapshots(dataDirectory, deps, admitAny, (error, snapshots) => {
      if (error !== null) reject(new QuorateError('DISK_FAILED', error.message));
      else resolve(snapshots.map(snapshotRow));
    });
  });
}

function snapshotRow(listed: ListedSnapshot): Record<string, unknown> {
  const { file } = listed;
  if ('error' in listed) {
    const { code, message } = listed.error;
    return { type: 'damage', code, message, file, offset: 0 };
  }
  const { header, chunks, rows, fileBytes: bytes } = listed.read;
  const { clusterId, timeMillis, base, version } = header;
  const time = new Date(timeMillis).toISOString();
  return { type: 'snapshot', clusterId, ...base, time, version, chunks, rows, bytes, file };
}

function rowOf(record: LogRecord, { file, offset }: RecordPosition): Record<string, unknown> {
  if (record.type !== 'entry') return { ...record, file, offset };
  const { type, index, term, kind, timeMillis, data, configuration } = record;
  const time = new Date(timeMillis).toISOString();
  const about = kind === 'command' ? { command: commandRow(data) } : {};
  const membership = configuration === null ? {} : { configuration };
  return { type, index, term, kind, time, ...about, ...membership, file, offset };
}

/** A command in a form for JSON: bytes as text if they are UTF-8, else as base64. */
function commandRow(data: Uint8Array): Record<string, unknown> {
  let command: Command;
  try {
    command = decodeCommand(data);
  } catch (error) {
    return { unreadable: error instanceof Error ? error.message : String(error) };
  }
  return Object.fromEntries(
    Object.entries(command).map(([name, value]) => [name, plain(value as unknown)]),
  );
}

function plain(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== 'object' || value === null) return value;
  if (!(value instanceof Uint8Array)) {
    return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, plain(part)]));
  }
  const text = Buffer.from(value).toString('utf8');
  if (Buffer.from(text, 'utf8').equals(value)) return text;
  return { base64: Buffer.from(value).toString('base64') };
}
