/**
 * The files in ZooKeeper's folder `version-2`: snapshots and transaction logs. Each has a zxid in
 * its name. Source: FileSnap.java, FileTxnLog.java and DataTree.java of Apache ZooKeeper.
 *
 *     snapshot.ZXID  header · sessions · ACLs · nodes, parents first · "/" · Adler-32 · "/"
 *     log.ZXID       header · for each transaction: Adler-32 · length · bytes · "B" · then zeros
 */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { QuorateError } from '../../base/errors.js';
import type { LeaseId } from '../../base/lease-id.js';
import { JuteReader } from '../../front/zookeeper/jute.js';
import { readAcl } from '../../front/zookeeper/requests.js';
import type { AclEntry } from '../../machine/commands/znode-commands.js';
import { permission } from '../../machine/znodes/acl.js';
import type { ZnodeFields } from '../../machine/znodes/znode.js';
import { WireError } from '../../wire/bytes/wire-error.js';

/** The folder below `dataDir` and `dataLogDir`. */
export const versionFolder = 'version-2';

/** The numbers at the start of a file: "ZKSN" or "ZKLG", and the version of the format. */
export const fileHeader = { snapshot: 0x5a4b_534e, log: 0x5a4b_4c47, version: 2 } as const;

/** A zxid is an epoch times this, plus a counter. */
export const zxidsPerEpoch = 2 ** 32;

/** The owner of a container, and that of a node with a time to live, without its milliseconds. */
export const specialOwner = { container: -(2n ** 63n), ttl: -(2n ** 56n) } as const;

/** The ACL that allows everything. */
const openAcl: readonly AclEntry[] = [
  { permissions: permission.all, scheme: 'world', id: 'anyone' },
];

/** A node as ZooKeeper stores it. Its owner may be one of `specialOwner`. */
export interface StoredNode extends Omit<ZnodeFields, 'isContainer' | 'ttlMillis'> {
  data: Uint8Array | null;
  /** Undefined: the snapshot lacks it, because it was created while the snapshot was written. */
  acl: readonly AclEntry[] | undefined;
}

/** The state of ZooKeeper. */
export interface StoredState {
  /** The timeouts of the sessions, milliseconds. */
  readonly sessions: Map<LeaseId, number>;
  readonly nodes: Map<string, StoredNode>;
}

/** A snapshot or a log. */
export interface NumberedFile {
  readonly file: string;
  readonly zxid: number;
}

/** What a folder of ZooKeeper contains. */
export interface ZooKeeperSummary {
  readonly folder: string;
  readonly zxid: number;
  readonly znodes: number;
  readonly ephemerals: number;
  readonly sessions: number;
}

/** The files of one kind in a folder or in its `version-2`, by ascending zxid. */
export function filesOf(folder: string, kind: 'snapshot' | 'log'): readonly NumberedFile[] {
  if (fs.statSync(folder, { throwIfNoEntry: false })?.isFile()) {
    throw new QuorateError('BAD_REQUEST', `${folder} is a file: name ZooKeeper's folder`);
  }
  const below = join(folder, versionFolder);
  const place = fs.existsSync(below) ? below : folder;
  const files = fs.readdirSync(place).flatMap((name) => {
    const [, hex] = new RegExp(`^${kind}\\.([0-9a-f]+)(?:\\.gz|\\.snappy)?$`).exec(name) ?? [];
    return hex === undefined ? [] : { file: join(place, name), zxid: Number.parseInt(hex, 16) };
  });
  return files.sort((a, b) => a.zxid - b.zxid);
}

/** Reads a snapshot. @throws WireError if it is damaged or incomplete */
export function readSnapshot(file: string): StoredState {
  const bytes = bytesOf(file);
  const reader = opened(bytes, 'snapshot');
  const sessions = new Map(reader.vector(() => [reader.long(), reader.int()] as const));
  const acls = new Map(reader.vector(() => [reader.long(), readAcl(reader)] as const));
  acls.set(-1, openAcl);
  const nodes = new Map<string, StoredNode>();
  // The root has an empty path.
  for (let path = reader.string(); path !== '/'; path = reader.string()) {
    nodes.set(path || '/', {
      data: reader.buffer(),
      acl: acls.get(reader.long()),
      czxid: Number(reader.long()),
      mzxid: Number(reader.long()),
      ctime: Number(reader.long()),
      mtime: Number(reader.long()),
      version: reader.int(),
      creates: reader.int(),
      aversion: reader.int(),
      owner: reader.long(),
      pzxid: Number(reader.long()),
    });
  }
  const sum = adler32(bytes.subarray(0, bytes.length - reader.remaining));
  if (reader.long() !== sum) throw new WireError('its checksum is wrong');
  return { sessions, nodes };
}

/** The transactions of a log. One that is cut off ends it, because a crash leaves such a one.
 * @throws WireError if it is damaged */
export function* readLog(file: string): Generator<JuteReader> {
  const bytes = bytesOf(file);
  const [headerBytes, beforeBytes, endMark] = [16, 12, 0x42];
  if (bytes.length < headerBytes) return;
  opened(bytes.subarray(0, headerBytes), 'log');
  for (let at = headerBytes; at + beforeBytes < bytes.length; ) {
    const end = at + beforeBytes + bytes.readUInt32BE(at + 8);
    const transaction = bytes.subarray(at + beforeBytes, end);
    if (transaction.length === 0 || bytes[end] !== endMark) {
      if (bytes.subarray(end).every((byte) => byte === 0)) return;
      throw new WireError(`it is damaged at byte ${at}`);
    }
    if (bytes.readUInt32BE(at + 4) !== adler32(transaction)) {
      throw new WireError(`the checksum at byte ${at} is wrong`);
    }
    yield readerOf(transaction);
    at = end + 1;
  }
}

/** A reader of records that are in no frame. */
export function readerOf(bytes: Uint8Array): JuteReader {
  const frame = Buffer.allocUnsafe(4 + bytes.length);
  frame.writeUInt32BE(bytes.length);
  frame.set(bytes, 4);
  const reader = new JuteReader();
  reader.push(frame);
  reader.nextFrame();
  return reader;
}

/** The checksum of RFC 1950. @param before that of the bytes before these */
export function adler32(bytes: Uint8Array, before = 1): number {
  const [prime, runBytes] = [65_521, 3800];
  let [low, high] = [before & 0xffff, before >>> 16];
  for (let at = 0; at < bytes.length; low %= prime, high %= prime) {
    // Within a run, the sums stay below 2³¹.
    for (const end = Math.min(at + runBytes, bytes.length); at < end; at++) {
      low += bytes[at] as number;
      high += low;
    }
  }
  return high * 0x1_0000 + low;
}

function bytesOf(file: string): Buffer {
  if (file.endsWith('.snappy')) throw new WireError('Quorate cannot read Snappy');
  const bytes = fs.readFileSync(file);
  try {
    return file.endsWith('.gz') ? gunzipSync(bytes) : bytes;
  } catch (error) {
    throw new WireError((error as Error).message);
  }
}

function opened(bytes: Uint8Array, kind: 'snapshot' | 'log'): JuteReader {
  const reader = readerOf(bytes);
  const [magic, version] = [reader.int(), reader.int(), reader.long()];
  if (magic === fileHeader[kind] && version === fileHeader.version) return reader;
  throw new WireError(`it is no ${kind} of ZooKeeper`);
}
