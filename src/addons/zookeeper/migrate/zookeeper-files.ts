/**
 * The files in ZooKeeper's directory `version-2`: snapshots and transaction logs. Each has a zxid
 * in its name. Source: FileSnap.java, FileTxnLog.java and DataTree.java of Apache ZooKeeper.
 *
 *     snapshot.ZXID  header · sessions · ACLs · nodes, parents first · "/" · Adler-32 · "/"
 *     log.ZXID       header · for each transaction: Adler-32 · length · bytes · "B" · then zeros
 */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { WireError } from '../../../core/base/encoding/wire-error.ts';
import { invalidInput } from '../../../core/base/errors.ts';
import { mebibyte } from '../../../core/base/text/units.ts';
import type { LeaseId } from '../../../service/model/lease-id.ts';
import { permission } from '../../../service/state/zookeeper/acl.ts';
import type { AclEntry } from '../../../service/state/zookeeper/znode-commands.ts';
import { JuteReader } from '../front/jute.ts';
import { readAcl } from '../front/requests.ts';
import type { StoredNode, StoredNodes } from './zookeeper-nodes.ts';

/** The subdirectory of ZooKeeper's `dataDir` and `dataLogDir` that contains the files. */
export const versionDirectory = 'version-2';

/** The numbers at the start of a file: "ZKSN" or "ZKLG", and the version of the format. */
export const fileHeader = { snapshot: 0x5a4b_534e, log: 0x5a4b_4c47, version: 2 } as const;

/** A zxid is its epoch times this number, plus a counter. */
export const zxidsPerEpoch = 2 ** 32;

/** The values of `ephemeralOwner` by which ZooKeeper marks a container, and a node with a time to
 * live. The time to live in milliseconds is added to `ttl`. */
export const specialOwner = { container: -(2n ** 63n), ttl: -(2n ** 56n) } as const;

/** The maximum size of a node or a transaction in a file, bytes. ZooKeeper's own limit is 1 MiB by
 * default. */
const recordBytesMax = 64 * mebibyte;

/** The byte after each transaction: "B". */
const endMark = 0x42;

/** The ACL that allows everything. */
export const openAcl: readonly AclEntry[] = [
  { permissions: permission.all, scheme: 'world', id: 'anyone' },
];

/** The sessions and nodes that were read from ZooKeeper's files. */
export interface StoredState {
  /** The timeouts of the sessions, milliseconds. */
  readonly sessions: Map<LeaseId, number>;
  readonly nodes: StoredNodes;
}

/** A snapshot or a transaction log of ZooKeeper, with the zxid in its name. */
export interface NumberedFile {
  readonly file: string;
  readonly zxid: number;
}

/** A summary of the contents of a ZooKeeper data directory. */
export interface ZooKeeperSummary {
  readonly directory: string;
  readonly zxid: number;
  readonly znodes: number;
  readonly ephemerals: number;
  readonly sessions: number;
}

/** The files of one kind in a directory or in its `version-2`, by ascending zxid. */
export function filesOf(directory: string, kind: 'snapshot' | 'log'): readonly NumberedFile[] {
  if (fs.statSync(directory, { throwIfNoEntry: false })?.isFile()) {
    throw invalidInput(`${directory} is a file: name ZooKeeper's directory`);
  }
  const below = join(directory, versionDirectory);
  const source = fs.existsSync(below) ? below : directory;
  const files = fs.readdirSync(source).flatMap((name) => {
    const [, hex] = new RegExp(`^${kind}\\.([0-9a-f]+)(?:\\.gz|\\.snappy)?$`).exec(name) ?? [];
    return hex === undefined ? [] : { file: join(source, name), zxid: Number.parseInt(hex, 16) };
  });
  return files.sort((a, b) => a.zxid - b.zxid);
}

/**
 * Reads a snapshot of ZooKeeper. The sessions and the distinct ACLs stay in memory.
 * @param take called for each node
 * @returns the timeouts of the sessions
 * @throws WireError if the file is damaged or incomplete
 */
export async function readSnapshot(
  path: string,
  take: (path: string, node: StoredNode) => Promise<void>,
): Promise<StoredState['sessions']> {
  await using file = new RecordFile(path);
  await file.read((reader) => validateHeader(reader, 'snapshot'));
  const sessions = await file.readMap((reader) => reader.int());
  const acls = (await file.readMap(readAcl)).set(-1, openAcl);
  const readNode = (reader: JuteReader): StoredNode => ({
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
  for (;;) {
    const name = await file.read((reader) => reader.string());
    if (name === '/') break;
    // ZooKeeper stores the root under an empty path, because "/" marks the end of the nodes.
    await take(name || '/', await file.read(readNode));
  }
  const sum = file.checksum;
  if (sum === (await file.read((reader) => reader.long()))) return sessions;
  throw new WireError('its checksum is wrong');
}

/** Yields the transactions of a ZooKeeper log. A transaction that is cut off ends the log without
 * an error, because a crash leaves such a transaction.
 * @throws WireError if the file is damaged */
export async function* readLog(path: string): AsyncGenerator<JuteReader> {
  await using file = new RecordFile(path);
  const [headerBytes, beforeBytes] = [16, 12];
  const header = await file.take(headerBytes);
  if (header.length < headerBytes) return;
  validateHeader(readerOf(header), 'log');
  for (let at = headerBytes; ;) {
    const before = await file.take(beforeBytes);
    if (before.length < beforeBytes) return;
    const [checksum, length] = [before.readUInt32BE(4), before.readUInt32BE(8)];
    if (length > recordBytesMax) throw new WireError(`it is damaged at byte ${at}`);
    const transaction = await file.take(length);
    const [mark = 0] = await file.take(1);
    if (length === 0 || mark !== endMark) {
      if (mark === 0 && !endsEarlier(transaction, checksum) && (await file.isRestZeros())) return;
      throw new WireError(`it is damaged at byte ${at}`);
    }
    if (checksum !== adler32(transaction)) {
      throw new WireError(`the checksum at byte ${at} is wrong`);
    }
    yield readerOf(transaction);
    at += beforeBytes + length + 1;
  }
}

/** Whether the bytes begin with a whole transaction that has this checksum. If so, the transaction
 * was not cut off by a crash: its length field is damaged, and may hide all later transactions. */
function endsEarlier(bytes: Uint8Array, checksum: number): boolean {
  let [from, sum] = [0, 1];
  for (let end = bytes.indexOf(endMark); end >= 0; end = bytes.indexOf(endMark, end + 1)) {
    sum = adler32(bytes.subarray(from, end), sum);
    if (sum === checksum) return true;
    from = end;
  }
  return false;
}

/** Reads a file from start to end, with about one record in memory. */
class RecordFile {
  readonly #chunks: AsyncIterator<Buffer>;
  /** The bytes of the file that are in memory, how many of them were consumed, and a reader of the
   * remaining bytes. */
  #bytes: Buffer = Buffer.alloc(0);
  #used = 0;
  #reader: JuteReader | null = null;
  /** The Adler-32 of the file's bytes before `#bytes`. */
  #checksum = 1;

  constructor(path: string) {
    if (path.endsWith('.snappy')) throw new WireError('Quorate cannot read Snappy');
    const raw = fs.createReadStream(path, { highWaterMark: mebibyte });
    // The callback of `pipeline` may ignore errors, because the stream's iterator reports them.
    const stream = path.endsWith('.gz') ? pipeline(raw, createGunzip(), () => {}) : raw;
    this.#chunks = stream[Symbol.asyncIterator]();
  }

  /** The Adler-32 of all bytes that were consumed so far. */
  get checksum(): number {
    return adler32(this.#bytes.subarray(0, this.#used), this.#checksum);
  }

  /** Reads one Jute record. Records have no length prefix, so if the bytes in memory end inside the
   * record, more are loaded and `parse` runs again. */
  async read<T>(parse: (reader: JuteReader) => T): Promise<T> {
    for (;;) {
      this.#reader ??= readerOf(this.#bytes.subarray(this.#used));
      try {
        const record = parse(this.#reader);
        this.#used = this.#bytes.length - this.#reader.remaining;
        return record;
      } catch (error) {
        const unused = this.#bytes.length - this.#used;
        if (unused < recordBytesMax) await this.#fill(2 * unused + 1);
        if (this.#bytes.length - this.#used === unused) throw error;
      }
    }
  }

  /** Reads a vector of ids and values. */
  async readMap<T>(parse: (reader: JuteReader) => T): Promise<Map<LeaseId, T>> {
    const map = new Map<LeaseId, T>();
    for (let left = await this.read((reader) => reader.int()); left > 0; left--) {
      map.set(await this.read((reader) => reader.long()), await this.read(parse));
    }
    return map;
  }

  /** Consumes the next `count` bytes, or fewer at the end of the file. */
  async take(count: number): Promise<Buffer> {
    if (this.#used + count > this.#bytes.length) await this.#fill(count);
    const bytes = this.#bytes.subarray(this.#used, this.#used + count);
    this.#used += bytes.length;
    this.#reader = null;
    return bytes;
  }

  async isRestZeros(): Promise<boolean> {
    const zeros = Buffer.alloc(mebibyte);
    for (;;) {
      const bytes = await this.take(zeros.length);
      if (bytes.length === 0) return true;
      if (!bytes.equals(zeros.subarray(0, bytes.length))) return false;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#chunks.return?.();
  }

  /** Reads until `count` unused bytes are in memory, or the file ends. */
  async #fill(count: number): Promise<void> {
    const parts = [this.#bytes.subarray(this.#used)];
    for (let missing = count - this.#bytes.length + this.#used; missing > 0;) {
      const { done, value } = await this.#chunks.next().catch((error) => {
        throw String(error.code).startsWith('Z_') ? new WireError(error.message) : error;
      });
      if (done === true) break;
      parts.push(value);
      missing -= value.length;
    }
    this.#checksum = this.checksum;
    this.#bytes = Buffer.concat(parts);
    this.#used = 0;
    this.#reader = null;
  }
}

/** Creates a `JuteReader` for bytes that have no frame (length prefix) around them. */
export function readerOf(bytes: Uint8Array): JuteReader {
  const frame = Buffer.allocUnsafe(4 + bytes.length);
  frame.writeUInt32BE(bytes.length);
  frame.set(bytes, 4);
  const reader = new JuteReader();
  reader.push(frame);
  reader.nextFrame();
  return reader;
}

/** Computes the Adler-32 checksum of RFC 1950.
 * @param before the checksum of the preceding bytes, to continue it */
export function adler32(bytes: Uint8Array, before = 1): number {
  const [prime, runBytes] = [65_521, 3800];
  let [low, high] = [before & 0xffff, before >>> 16];
  for (let at = 0; at < bytes.length; low %= prime, high %= prime) {
    // The sums stay below 2³¹ for `runBytes` bytes, so the modulo is needed only after each such
    // block.
    for (const end = Math.min(at + runBytes, bytes.length); at < end; at++) {
      low += bytes[at] as number;
      high += low;
    }
  }
  return high * 0x1_0000 + low;
}

function validateHeader(reader: JuteReader, kind: 'snapshot' | 'log'): void {
  const [magic, version] = [reader.int(), reader.int(), reader.long()];
  if (magic === fileHeader[kind] && version === fileHeader.version) return;
  throw new WireError(`it is no ${kind} of ZooKeeper`);
}
