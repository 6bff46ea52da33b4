/**
 * Reads a snapshot file of etcd (../files/etcd-file.ts) into a state machine, after checking
 * the file's hash. Memory: one page of the file, and the buffers of bulk-rows.ts.
 */

import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { WireError } from '../../../core/base/encoding/wire-error.ts';
import { invalidInput, QuorateError } from '../../../core/base/errors.ts';
import { commandBytesMax } from '../../../core/base/limits.ts';
import { oneLine } from '../../../core/base/text/one-line.ts';
import { StateRowError } from '../../../core/machine/row-chunks.ts';
import { decode, ProtobufError } from '../../../core/wire/protobuf.ts';
import { KeyValue } from '../../../proto/generated/etcdserverpb/kv.ts';
import { StoredLease } from '../../../proto/generated/etcdstoragepb/storage.ts';
import { leaseIdOf64 } from '../../../service/model/lease-id.ts';
import { keyBytesMax } from '../../../service/model/limits.ts';
import { MachineImporting } from '../../../service/state/importing.ts';
import { deletionAt, noBytes } from '../../../service/state/keys/key-version.ts';
import type { Machine } from '../../../service/state/machine.ts';
import { bumpedFloor, floorAt } from '../../../service/state/new-cluster.ts';
import type { Reported } from '../../../service/tools/backup/backup.ts';
import { withTemporaryStore } from '../../../service/tools/temporary-store.ts';
import type { BoltEntry } from '../files/bolt-format.ts';
import { BoltReader, isBoltFile } from '../files/bolt-reader.ts';
import {
  compactionNames,
  type EtcdSummary,
  etcdSummary,
  positionBytes,
  revisionOf,
  subRevisionOf,
} from '../files/etcd-file.ts';
import { authBucketNames, authRowsOf } from '../files/etcd-users.ts';
import { BulkRows } from './bulk-rows.ts';

const hashBytes = 32;

/** The import yields to the event loop after this many changes, or sections of the keys, so that
 * Ctrl-C is handled. */
const changesPerTurn = 10_000;
const sectionsPerTurn = 100;

/** The maximum number of bytes of a key that an error message shows. */
const shownBytesMax = 200;

/** Whether a file begins like a snapshot of etcd. False if the file cannot be read. */
export function isEtcdSnapshot(file: string): boolean {
  let opened: number | null = null;
  try {
    opened = fs.openSync(file, 'r');
    return isBoltFile(opened);
  } catch {
    return false;
  } finally {
    if (opened !== null) fs.closeSync(opened);
  }
}

/** Verifies a snapshot of etcd by importing it into a temporary state.
 * @throws QuorateError as `importEtcd` does. */
export function verifyEtcd(file: string, reported: Reported): Promise<EtcdSummary> {
  return withTemporaryStore(file, tmpdir(), async (store) => {
    return (await importEtcd(file, reported, new BulkRows(store))).summary;
  });
}

/** Reads a snapshot file of etcd into a new state machine.
 * @param bump the least amount by which the revision rises
 * @throws QuorateError when the file is damaged, or its contents are beyond the limits. */
export async function importEtcd(
  file: string,
  reported: Reported,
  rows = new BulkRows(),
  bump = 0,
): Promise<{ readonly summary: EtcdSummary; readonly machine: Machine }> {
  const opened = fs.openSync(file, 'r');
  try {
    const bytes = fs.fstatSync(opened).size;
    const sha256 = await checkedHash(file, opened, bytes - hashBytes, reported);
    const names = ['key', 'lease', 'meta', ...authBucketNames];
    const reader = new BoltReader(opened, bytes - hashBytes, names);
    if (!reader.has('key')) throw new WireError('it has no bucket of keys');
    const { machine, revision } = await stateOf(reader, rows, bump, () => {
      reported(reader.readBytes, bytes);
    });
    return { summary: etcdSummary({ file, bytes, sha256, revision }, machine), machine };
  } catch (error) {
    if (![WireError, ProtobufError, StateRowError].some((kind) => error instanceof kind))
      throw error;
    const message = `${file} is not a valid snapshot of etcd: ${(error as Error).message}`;
    throw new QuorateError('DAMAGED', `${message}; take a new one with etcdctl snapshot save`);
  } finally {
    fs.closeSync(opened);
  }
}

async function checkedHash(
  file: string,
  opened: number,
  length: number,
  reported: Reported,
): Promise<string> {
  // The size of a bbolt file is a multiple of 512 bytes. With any other length before the hash, the
  // hash is missing.
  if (length <= 0 || length % 512 !== 0) {
    throw new WireError('it has no SHA-256 at its end, so it is cut off or from a data directory');
  }
  const stored = Buffer.alloc(hashBytes);
  fs.readSync(opened, stored, 0, hashBytes, length);
  const hash = createHash('sha256');
  const stream = fs.createReadStream(file, { end: length - 1, highWaterMark: 1024 * 1024 });
  for await (const chunk of stream) {
    hash.update(chunk);
    reported(stream.bytesRead, length);
  }
  if (!hash.digest().equals(stored)) throw new WireError('its SHA-256 is wrong');
  return stored.toString('hex');
}

async function stateOf(
  reader: BoltReader,
  rows: BulkRows,
  bump: number,
  progressed: () => void,
): Promise<{ readonly machine: Machine; readonly revision: number }> {
  const importing = new MachineImporting(rows);
  importing.auth(authRowsOf(reader));
  let compacted = 0;
  for (const { key, value } of reader.entries('meta')) {
    if (compactionNames.includes(nameOf(key))) compacted = Math.max(compacted, revisionOf(value));
  }
  for (const { value } of reader.entries('lease')) {
    const { ID, TTL } = decode(StoredLease, value);
    importing.lease(leaseIdOf64(ID), Number(TTL) * 1000);
  }
  let revision = Math.max(1, compacted);
  let changes = 0;
  for (const entry of reader.entries('key')) {
    const pair = pairOf(entry);
    revision = Math.max(revision, pair.modRevision);
    // An entry without a key only raises the revision. A key that is too long can only be a
    // deletion here, because `pairOf` rejects other entries with such a key.
    if (pair.key.length > 0 && pair.key.length <= keyBytesMax) importing.change(pair);
    if (rows.isFull) await rows.drain();
    if (++changes % changesPerTurn > 0) continue;
    progressed();
    await nextTurn();
  }
  await rows.finish();
  let sections = 0;
  for (const _ of importing.divideKeys()) if (++sections % sectionsPerTurn === 0) await nextTurn();
  const nowMillis = Date.now();
  const floor = bumpedFloor(floorAt(nowMillis), revision, bump);
  return { machine: importing.finish(revision, compacted, nowMillis, floor), revision };
}

function pairOf(entry: BoltEntry): Parameters<MachineImporting['change']>[0] {
  const modRevision = revisionOf(entry.key);
  const subRevision = subRevisionOf(entry.key);
  const stored = decode(KeyValue, entry.value);
  const { key, value, version, create_revision: createRevision } = stored;
  const lease = leaseIdOf64(stored.lease);
  if (entry.key.length > positionBytes || key.length === 0) {
    return { key, value: noBytes, ...deletionAt(modRevision, subRevision) };
  }
  if (stored.mod_revision !== modRevision || version < 1) {
    throw new WireError(`a key with wrong numbers at revision ${modRevision}`);
  }
  if (key.length > keyBytesMax) throw tooLong('key', key, key.length, keyBytesMax);
  if (value.length > commandBytesMax) {
    throw tooLong('the value of key', key, value.length, commandBytesMax);
  }
  return { key, value, createRevision, modRevision, version, lease, subRevision };
}

function nameOf(key: Uint8Array): string {
  return oneLine(Buffer.from(key.subarray(0, shownBytesMax)).toString(), shownBytesMax);
}

function tooLong(what: string, key: Uint8Array, bytes: number, bytesMax: number): QuorateError {
  const shown = `"${nameOf(key)}${key.length > shownBytesMax ? '…' : ''}"`;
  const message =
    `${what} ${shown} has ${bytes} bytes, and Quorate allows ${bytesMax}: delete the key in ` +
    'etcd, run etcdctl compact, and take a new snapshot';
  return invalidInput(message);
}
