/**
 * The backups of one cluster in an object store. The names of the files say what they contain, so
 * there is no catalogue that two servers would have to agree on. Source: docs/adr/0031.
 *
 *     CLUSTER-ID/full/LAST-1-REVISION-TIME.backup      a file as `quorate snapshot save` writes it
 *     CLUSTER-ID/log/LAST-FIRST-REVISION-TIME.log.gz   a line of JSON, then entries as in the log
 *
 * FIRST and LAST are log indexes. Encrypted files end with `.age`. A file of the log may begin with
 * the entry before FIRST, which shows whose log it continues.
 *
 * Invariant: files contain only committed entries. So they may overlap, and any of them will do.
 */

import { createReadStream, createWriteStream } from 'node:fs';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import * as zlib from 'node:zlib';
import { invalidInput } from '../../../base/errors.js';
import type { Entry, Index } from '../../../raft/types.js';
import { type BackupKeys, readBackupKeys } from '../../../server/backup/backup-keys.js';
import { decodeEntries, encodeEntry } from '../../../storage/codecs/entry-codec.js';
import { DirectoryStore, type ObjectStore, temporaryPattern } from './object-store.js';
import { RetryingStore } from './retrying-store.js';

/** A moment in the history of a cluster. */
export interface LogPoint {
  /** The index of the last log entry at this moment. */
  readonly index: Index;
  /** The revision of the key-value store at that entry. For a log file, this may be an earlier
   * revision. */
  readonly revision: number;
  /** The time of the last entry, or when the full backup was taken, milliseconds since 1970. */
  readonly timeMillis: number;
}

/** A file in the backup folder: a full backup, or a piece of the log. */
export interface StoredFile extends LogPoint {
  /** The path of the file in the cluster's folder. */
  readonly name: string;
  /** The index of the file's first log entry; 1 for a full backup. */
  readonly first: Index;
}

/** A span of a cluster's history without a gap in the backups: every moment in the span can be
 * restored. */
export interface RestorableSpan {
  readonly from: LogPoint;
  readonly to: LogPoint;
  readonly fullBackups: number;
}

type FileKind = 'full' | 'log';

const suffixes = { full: '.backup', log: '.log.gz' } as const;
const namePattern = /^(\d{16})-(\d+)-(\d+)-(\d{8}T\d{6}\.\d{3}Z)\.(?:backup|log\.gz)(?:\.age)?$/;

/** The format version in the header of each uploaded log file. */
const logFormat = 2;

/** A folder of backups, at an `s3://` location or in a directory, with the keys that encrypt its
 * files. */
export class BackupFolder {
  readonly location: string;
  readonly #plainStore: ObjectStore;
  /** `#plainStore` with deadlines and retries, and with this folder's location in its errors. */
  readonly #store: RetryingStore;
  readonly #keys: BackupKeys | null;
  /** The path of this folder in the store: empty, or it ends with `/`. */
  readonly #path: string;

  constructor(location: string, store: ObjectStore, keys: BackupKeys | null = null, path = '') {
    this.location = location;
    this.#plainStore = store;
    this.#store = new RetryingStore(store, location);
    this.#keys = keys;
    this.#path = path;
  }

  /** Opens the folder at an `s3://` location or in a directory.
   * @throws QuorateError if the key file cannot be used. */
  static async open(location: string, keyFile?: string): Promise<BackupFolder> {
    const keys = keyFile === undefined ? null : await readBackupKeys(keyFile);
    const store = location.startsWith('s3://')
      ? new (await import('./s3-store.js')).S3Store(location)
      : new DirectoryStore(location);
    return new BackupFolder(location.replace(/(?<=.)\/+$/, ''), store, keys);
  }

  /** Returns the subfolder for the backups of one cluster. */
  ofCluster(cluster: string, clusterId: string): BackupFolder {
    return this.#child(`${cluster}-${clusterId.slice(0, 16)}`);
  }

  /** Returns the folders of clusters: this folder if it holds a cluster's backups itself, else its
   * subfolders that are named after clusters. */
  async clusters(): Promise<readonly BackupFolder[]> {
    const names = await this.#list('', '');
    if (names.includes('full/')) return [this];
    return names
      .filter((name) => /-[0-9a-f]{16}\/$/.test(name))
      .map((name) => this.#child(name.slice(0, -1)));
  }

  /** The files of a kind that end at entry `from` or later, in the order of their last entries. */
  async files(kind: FileKind, from: Index = 0): Promise<readonly StoredFile[]> {
    const names = await this.#list(`${kind}/`, padded(from));
    return names.flatMap((name) => parseName(kind, name) ?? []);
  }

  /** Prevents unencrypted uploads into a folder of encrypted backups.
   * @throws QuorateError BAD_REQUEST if any of these files is encrypted, and this folder has no
   * keys. */
  checkEncryption(files: readonly StoredFile[]): void {
    if (this.#keys !== null || !files.some(({ name }) => name.endsWith('.age'))) return;
    const advice = 'give this server backup-key-file too';
    throw invalidInput(`the backups are encrypted: ${advice}`);
  }

  /** Uploads a local backup file as the full backup at `point`. */
  async putFull(point: LogPoint, file: string): Promise<void> {
    await this.#put('full', { ...point, first: 1 }, createReadStream(file));
  }

  /** Downloads a full backup into a local file. @param progress gets the number of bytes so far */
  async getFull({ name }: StoredFile, file: string, progress: (bytes: number) => void) {
    const [input, output] = [await this.#get(name), createWriteStream(file)];
    await pipeline(
      input,
      output.on('drain', () => progress(output.bytesWritten)),
    );
  }

  /** Compresses log entries and uploads them as one file.
   * @param entries consecutive entries, beginning at `about.first` or at the entry before it */
  async putLog(about: Omit<StoredFile, 'name'>, clusterId: string, entries: readonly Entry[]) {
    const header = Buffer.from(`${JSON.stringify({ format: logFormat, clusterId })}\n`);
    const plain = Buffer.concat([header, ...entries.map(encodeEntry)]);
    const packed = await promisify(zlib.gzip)(plain, { level: zlib.constants.Z_BEST_SPEED });
    await this.#put('log', about, Readable.from([packed]));
  }

  /** Downloads a file of the log, for `decodeLog`. */
  async getLog({ name }: StoredFile): Promise<Buffer> {
    return buffer(await this.#get(name));
  }

  /** Deletes these full backups, then the log files up to entry `last`. Incomplete uploads up to
   * that entry are deleted too. */
  async prune(fulls: readonly StoredFile[], last: Index): Promise<void> {
    for (const { name } of fulls) await this.#store.delete(this.#path + name);
    await this.#deleteBefore('full/', padded(last));
    await this.#deleteBefore('log/', padded(last + 1));
  }

  /** Reads a small text file that is not encrypted; null if the file does not exist. */
  async readText(name: string): Promise<string | null> {
    const body = await this.#store.get(this.#path + name);
    return body && String(await buffer(body));
  }

  /** Writes a small text file without encryption.
   * @param isNew if true, an existing file is left as it is */
  async writeText(name: string, text: string, isNew = false): Promise<void> {
    const path = this.#path + name;
    if (isNew) await this.#store.create(path, text);
    else await this.#store.put(path, Readable.from([Buffer.from(text)]));
  }

  #child(name: string): BackupFolder {
    const path = `${this.#path}${name}/`;
    return new BackupFolder(`${this.location}/${name}`, this.#plainStore, this.#keys, path);
  }

  async #list(folder: string, after: string): Promise<readonly string[]> {
    const names: string[] = [];
    for await (const name of this.#store.list(this.#path + folder, after)) names.push(name);
    return names;
  }

  async #deleteBefore(folder: string, end: string): Promise<void> {
    for await (const name of this.#store.list(this.#path + folder, '')) {
      if (name >= end) break;
      const isOwn = namePattern.test(name.replace(temporaryPattern, ''));
      if (isOwn) await this.#store.delete(this.#path + folder + name);
    }
  }

  async #put(kind: FileKind, about: Omit<StoredFile, 'name'>, plain: Readable): Promise<void> {
    const { index, first, revision, timeMillis } = about;
    const time = new Date(timeMillis).toISOString().replace(/[-:]/g, '');
    const suffix = suffixes[kind] + (this.#keys === null ? '' : '.age');
    const name = `${this.#path}${kind}/${padded(index)}-${first}-${revision}-${time}${suffix}`;
    try {
      await this.#store.put(name, (await this.#keys?.encrypt(plain)) ?? plain);
    } finally {
      plain.destroy();
    }
  }

  async #get(name: string): Promise<Readable> {
    const keys = name.endsWith('.age') ? this.#keys : undefined;
    if (keys === null) {
      const advice = 'give its key file with --key-file, or to a server with backup-key-file';
      throw invalidInput(`${this.location} is encrypted: ${advice}`);
    }
    const body = await this.#store.get(this.#path + name);
    if (body === null) throw new Error('it was deleted');
    if (keys === undefined) return body;
    return keys.decrypt(body).catch((error: unknown) => {
      body.destroy();
      throw error;
    });
  }
}

/** Decodes the entries of a downloaded log file.
 * @throws Error if the file is damaged, or belongs to another cluster. */
export async function decodeLog(packed: Uint8Array, clusterId: string): Promise<readonly Entry[]> {
  const plain = await promisify(zlib.gunzip)(packed);
  const start = plain.indexOf('\n') + 1;
  const header = JSON.parse(plain.toString('utf8', 0, start)) as Record<string, unknown>;
  if (header['format'] !== logFormat) throw new Error('another version of Quorate wrote it');
  if (header['clusterId'] !== clusterId) throw new Error('it is of another cluster');
  return decodeEntries(plain, start);
}

/** Whether a log file contains the entry after `index`. */
export function continues(log: StoredFile, index: Index): boolean {
  return log.first <= index + 1 && log.index > index;
}

/** Follows the log files from `from` (a full backup or another entry), and returns the last file
 * that is reached without a gap; `from` itself if no file continues it. */
export function endOfLog<From extends { readonly index: Index }>(
  from: From,
  logs: readonly StoredFile[],
): From | StoredFile {
  return logs.reduce<From | StoredFile>(
    (end, log) => (continues(log, end.index) ? log : end),
    from,
  );
}

/** Returns the spans of history that can be restored, oldest first, judging only by the names of
 * the files. */
export async function restorableSpans(folder: BackupFolder): Promise<readonly RestorableSpan[]> {
  const fulls = await folder.files('full');
  const logs = await folder.files('log');
  const spans: RestorableSpan[] = [];
  for (const full of fulls) {
    const isInside = full.index <= (spans.at(-1)?.to.index ?? -1);
    const { from, to, fullBackups } = (isInside && spans.pop()) || {
      from: latest(full, full),
      to: endOfLog(full, logs),
      fullBackups: 0,
    };
    spans.push({ from, to: latest(to, full), fullBackups: fullBackups + 1 });
  }
  return spans;
}

function latest(one: LogPoint, other: LogPoint): LogPoint {
  const max = (field: keyof LogPoint): number => Math.max(one[field], other[field]);
  return { index: max('index'), revision: max('revision'), timeMillis: max('timeMillis') };
}

/** Pads a log index with zeros, so that file names sort by index. */
function padded(index: Index): string {
  return String(index).padStart(16, '0');
}

function parseName(kind: FileKind, name: string): StoredFile | null {
  const [, index, first, revision, time] = namePattern.exec(name) ?? [];
  const iso = time?.replace(/(....)(..)(..T..)(..)/, '$1-$2-$3:$4:') ?? '';
  const timeMillis = Date.parse(iso);
  if (Number.isNaN(timeMillis)) return null;
  const numbers = { index: Number(index), first: Number(first), revision: Number(revision) };
  return { name: `${kind}/${name}`, ...numbers, timeMillis };
}
