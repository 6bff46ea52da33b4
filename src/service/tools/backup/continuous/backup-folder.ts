/**
 * The backups of one cluster in an object store. The names of the files say what they contain, so
 * there is no catalogue that two servers would have to agree on. Source: docs/adr/0031.
 *
 *     CLUSTER-ID/full/LAST-01-REVISION-TIME.backup     a file as `quorate snapshot save` writes it
 *     CLUSTER-ID/log/LAST-0FIRST-REVISION-TIME.log.gz  a line of JSON, then entries as in the log
 *     CLUSTER-ID/end.json                              how far the log goes (recorded-end.ts)
 *
 * FIRST and LAST are log indexes. Encrypted files end with `.age`. A file of the log may begin with
 * the entry before FIRST, which shows whose log it continues. The 0 before FIRST says that the
 * writer keeps `end.json`. Version 0.1.0 writes neither, and reads such names like its own.
 *
 * Invariant: files contain only committed entries. So they may overlap, and any of them will do.
 */

import { createReadStream, createWriteStream } from 'node:fs';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import * as zlib from 'node:zlib';
import { invalidInput, QuorateError } from '../../../../core/base/errors.ts';
import type { Entry, Index } from '../../../../core/raft/types.ts';
import { decodeEntries, encodeEntry } from '../../../../core/storage/codecs/entry-codec.ts';
import { type BackupKeys, readBackupKeys } from '../../../server/backup/backup-keys.ts';
import { DirectoryStore, type ObjectStore, temporaryPattern } from './object-store.ts';
import { RetryingStore } from './retrying-store.ts';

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
  /** Whether the file's writer records the end of the log. If so, a folder without that record is
   * damaged. */
  readonly hasRecordedEnd: boolean;
}

/** What the name of a new file says. */
type NewFile = LogPoint & Pick<StoredFile, 'first'>;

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
  readonly #store: RetryingStore;
  readonly #keys: BackupKeys | null;
  /** The path of this folder in the store: empty, or it ends with `/`. */
  readonly #path: string;

  constructor(
    location: string,
    store: ObjectStore | RetryingStore,
    keys: BackupKeys | null = null,
    path = '',
  ) {
    this.location = location;
    this.#store = store instanceof RetryingStore ? store : new RetryingStore(store, { location });
    this.#keys = keys;
    this.#path = path;
  }

  /** Opens the folder at an `s3://` location or in a directory.
   * @param patience how long a failing call is repeated, milliseconds
   * @throws QuorateError if the key file cannot be used. */
  static async open(given: string, keyFile?: string, patience?: number): Promise<BackupFolder> {
    const location = given.replace(/(?<=[^:/])\/+$/, '');
    const keys = keyFile === undefined ? null : await readBackupKeys(keyFile);
    const store = location.startsWith('s3://')
      ? new (await import('./s3-store.ts')).S3Store(location)
      : new DirectoryStore(location);
    return new BackupFolder(location, new RetryingStore(store, { location, patience }), keys);
  }

  /** Whether a call to the store was given up, and has still not returned. */
  get isHanging(): boolean {
    return this.#store.isHanging;
  }

  /** Waits for the store, or for its other users. */
  pause(millis: number): Promise<void> {
    return this.#store.pause(millis);
  }

  /** The names of the files and subfolders that are directly in this folder. */
  names(): Promise<readonly string[]> {
    return this.#list('', '');
  }

  /** Returns the subfolder for the backups of one cluster. */
  ofCluster(cluster: string, clusterId: string): BackupFolder {
    return this.#child(`${cluster}-${clusterId.slice(0, 16)}`);
  }

  /** Returns the folders of clusters: this folder if it holds a cluster's backups itself, else its
   * subfolders that are named after clusters. */
  async clusters(): Promise<readonly BackupFolder[]> {
    // Two listings are joined. If one left out a cluster, another might pass for the only one.
    const names = [...new Set([...(await this.names()), ...(await this.names())])];
    if (names.includes('full/')) return [this];
    return names
      .filter((name) => /-[0-9a-f]{16}\/$/.test(name))
      .map((name) => this.#child(name.slice(0, -1)));
  }

  /** The files of a kind that end at entry `from` or later, in the order of their last entries.
   * @param known files of an earlier listing, which are added to the result */
  async files(
    kind: FileKind,
    from: Index = 0,
    known: readonly StoredFile[] = [],
  ): Promise<readonly StoredFile[]> {
    const names = await this.#list(`${kind}/`, padded(from));
    const files = [...known, ...names.flatMap((name) => parseName(kind, name) ?? [])];
    const byName = new Map(files.map((file) => [file.name, file]));
    return [...byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** Downloads the beginning of a file.
   * @throws QuorateError if the store does not give it out */
  async tryReading({ name }: StoredFile): Promise<void> {
    for await (const _ of (await this.#store.get(this.#path + name)) ?? []) return;
    throw new QuorateError('DISK_FAILED', `${this.location}/${name} is listed, but has no content`);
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
    await this.#put('full', { ...point, first: 1 }, () => createReadStream(file));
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
  async putLog(about: NewFile, clusterId: string, entries: readonly Entry[]) {
    const header = Buffer.from(`${JSON.stringify({ format: logFormat, clusterId })}\n`);
    const plain = Buffer.concat([header, ...entries.map(encodeEntry)]);
    const packed = await promisify(zlib.gzip)(plain, { level: zlib.constants.Z_BEST_SPEED });
    await this.#put('log', about, () => Readable.from([packed]));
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
  readText(name: string): Promise<string | null> {
    return this.#store.readText(this.#path + name);
  }

  /** Writes a small text file without encryption. */
  writeText(name: string, text: string): Promise<void> {
    return this.#store.put(this.#path + name, () => Readable.from([Buffer.from(text)]));
  }

  /** Like `writeText`, with the condition and the result of `ObjectStore.create`. */
  createText(name: string, text: string): Promise<boolean | null> {
    return this.#store.create(this.#path + name, text);
  }

  deleteText(name: string): Promise<void> {
    return this.#store.delete(this.#path + name);
  }

  #child(name: string): BackupFolder {
    const path = `${this.#path}${name}/`;
    return new BackupFolder(`${this.location}/${name}`, this.#store, this.#keys, path);
  }

  #list(folder: string, after: string): Promise<readonly string[]> {
    return Array.fromAsync(this.#store.list(this.#path + folder, after));
  }

  async #deleteBefore(folder: string, end: string): Promise<void> {
    for await (const name of this.#store.list(this.#path + folder, '')) {
      if (name >= end) break;
      const isOwn = namePattern.test(name.replace(temporaryPattern, ''));
      if (isOwn) await this.#store.delete(this.#path + folder + name);
    }
  }

  async #put(kind: FileKind, about: NewFile, open: () => Readable): Promise<void> {
    const { index, first, revision, timeMillis } = about;
    const time = new Date(timeMillis).toISOString().replace(/[-:]/g, '');
    const suffix = suffixes[kind] + (this.#keys === null ? '' : '.age');
    const name = `${this.#path}${kind}/${padded(index)}-0${first}-${revision}-${time}${suffix}`;
    await this.#store.put(name, async () => {
      const plain = open();
      const body = (await this.#keys?.encrypt(plain)) ?? plain;
      return body.on('close', () => plain.destroy());
    });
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
  return { name: `${kind}/${name}`, ...numbers, timeMillis, hasRecordedEnd: first?.[0] === '0' };
}
