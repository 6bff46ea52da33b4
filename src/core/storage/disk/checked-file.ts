/**
 * Small files that people can read: one line of JSON, and a second line with its CRC-32. They are
 * written completely or not at all (temporary name, sync, rename, directory sync). Reading
 * distinguishes missing files, damaged files and newer formats, because each needs a different
 * action.
 */

import { type Schema, validated } from '../../base/encoding/schemas.ts';
import { WireError } from '../../base/encoding/wire-error.ts';
import { unlessThrown } from '../../base/errors.ts';
import { decodeUtf8, utf8Bytes } from '../../base/text/utf8.ts';
import { readWhole, writeWhole } from '../segments/segment-files.ts';
import type { Checksum, Disk, DiskError, Done } from './disk.ts';

/** A directory of small JSON files with checksums, and the means to read and write them. */
export interface CheckedDirectory {
  readonly disk: Disk;
  readonly directory: string;
  readonly checksum: Checksum;
}

/** Callback of reading a checked file. Both `error` and `value` are null if the file does not
 * exist. */
export type CheckedDone<T> = (error: DiskError | null, value: T | null) => void;

/**
 * Reads a file written by `writeChecked`.
 * Errors: DAMAGED, also if it does not match the schema; NEWER_FORMAT, or the disk's own.
 */
export function readChecked<T>(
  location: CheckedDirectory,
  name: string,
  format: number,
  schema: Schema<T>,
  done: CheckedDone<T>,
): void {
  const path = `${location.directory}/${name}`;
  const damaged = (why: string): void =>
    done({ code: 'DAMAGED', message: `${path}: ${why}` }, null);
  readWhole(location.disk, path, (error, bytes) => {
    if (error !== null) return done(error.code === 'ENOENT' ? null : error, null);
    const fields = decode(bytes, location.checksum);
    if (fields === null) return damaged('damaged');
    if (!(typeof fields['format'] === 'number' && fields['format'] <= format)) {
      const message = `${path}: written by a newer version; upgrade`;
      return done({ code: 'NEWER_FORMAT', message }, null);
    }
    let value: T;
    try {
      value = validated(schema, fields, name);
    } catch (problem) {
      if (!(problem instanceof WireError)) throw problem;
      return damaged(problem.message);
    }
    done(null, value);
  });
}

/**
 * Like `readChecked`, but the file's name is on disk when done. If a process is killed between
 * renaming the file and syncing the directory, the name is only in the cache. A later power cut
 * would undo the rename, although this server has acted on the file since.
 */
export const readDurable: typeof readChecked = (location, name, format, schema, done) => {
  readChecked(location, name, format, schema, (error, value) => {
    if (value === null) return done(error, null);
    location.disk.syncDirectory(location.directory, (failed) => {
      done(failed, failed === null ? value : null);
    });
  });
};

/** The content of a checked file. */
export interface CheckedFields {
  readonly format: number;
  readonly [name: string]: unknown;
}

/** Writes `fields`. The file is on disk under its name when done. */
export function writeChecked(
  location: CheckedDirectory,
  name: string,
  fields: CheckedFields,
  done: Done,
): void {
  const { disk, directory, checksum } = location;
  const content = encodeChecked(fields, checksum);
  writeWhole(disk, { directory, name, content, bytes: content.length }, done);
}

/** The bytes of a checked file. Spaces after the JSON make the file at least `bytesMin` long. */
export function encodeChecked(fields: CheckedFields, checksum: Checksum, bytesMin = 0): Uint8Array {
  const encode = (body: string) => utf8Bytes(`${body}\n${crcText(utf8Bytes(body), checksum)}\n`);
  const json = JSON.stringify(fields);
  const content = encode(json);
  return content.length < bytesMin ? encode(json + ' '.repeat(bytesMin - content.length)) : content;
}

function decode(bytes: Uint8Array, checksum: Checksum): Readonly<Record<string, unknown>> | null {
  const text = decodeUtf8(bytes);
  const lines = text?.split('\n') ?? [];
  const [body, crc] = lines;
  if (body === undefined || lines.length !== 3 || lines[2] !== '') return null;
  if (crc !== crcText(utf8Bytes(body), checksum)) return null;
  const fields: unknown = unlessThrown(() => JSON.parse(body));
  return typeof fields === 'object' ? (fields as Record<string, unknown> | null) : null;
}

function crcText(bytes: Uint8Array, checksum: Checksum): string {
  return checksum(bytes, 0).toString(16).padStart(8, '0');
}
