/**
 * Records which secret a data directory is used with, by the public ids of its keys. `closed.json`
 * in the directory keeps a server that has lost its secret from starting open. A note of the
 * account outlasts the directory, so that a server with a new disk answers its old cluster at once.
 *
 * Invariant: a mark that cannot be read still means that the directory is closed.
 */

import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import * as v from 'valibot';
import { unlessThrown } from '../../../core/base/errors.ts';
import { writeSynced } from '../../../core/storage/disk/syncs.ts';
import { syncDirectory } from '../../../core/storage/store/store-files.ts';
import { stateDirectory } from '../../../core/transport/network/account-directories.ts';
import { readSmallFile } from '../../../core/transport/network/small-file.ts';

/** The name of the mark in a data directory. */
export const closedMarkName = 'closed.json';

const markSchema = v.object({
  keys: v.array(v.string()),
  /** The file that the secret was read from, for messages; null: a program gave its text. */
  file: v.nullable(v.string()),
});

/** The secret with which a data directory was used last. */
export type ClosedMark = v.InferOutput<typeof markSchema>;

/** The mark of a data directory; null: it was never closed, or only by version 0.1.0. */
export function readMark(data: string): ClosedMark | null {
  return read(join(data, closedMarkName));
}

/** The keys that the account has used with a data directory at this path, even if that is gone. */
export function notedKeys(data: string): readonly string[] {
  return unlessThrown(() => read(notePath(data)))?.keys ?? [];
}

/** Marks a data directory as closed, durably. @throws Error if its disk refuses */
export function writeMark(data: string, mark: ClosedMark): void {
  write(join(data, closedMarkName), mark);
}

/** Notes the keys of a data directory for the account. @throws Error if its home refuses */
export function noteKeys(data: string, mark: ClosedMark): void {
  const path = notePath(data);
  fs.mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  write(path, mark);
}

/** Removes the mark of a data directory. */
export function removeMark(data: string): void {
  fs.rmSync(join(data, closedMarkName), { force: true });
}

function notePath(data: string): string {
  const name = hash('sha256', resolve(data), 'hex').slice(0, 32);
  return join(stateDirectory(), 'keys', `${name}.json`);
}

function read(path: string): ClosedMark | null {
  try {
    return v.parse(markSchema, JSON.parse(String(readSmallFile(path))));
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT' ? null : { keys: [], file: null };
  }
}

function write(path: string, mark: ClosedMark): void {
  const text = JSON.stringify(mark);
  // An unchanged mark is not written, so that a start on a full disk has nothing to fail at.
  if (JSON.stringify(read(path)) === text) return;
  writeSynced(`${path}.new`, `${text}\n`);
  fs.renameSync(`${path}.new`, path);
  syncDirectory(dirname(path));
}
