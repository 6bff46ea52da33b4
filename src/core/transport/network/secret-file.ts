/**
 * Reads and creates secret files. A secret is given as the name of its file, never on a command
 * line or in the environment, which others on the machine can read. As ssh does with its keys, this
 * rejects a file of the current user that others may read. Files of another owner, as in
 * containers, are not checked for that.
 */

import { randomUUID } from 'node:crypto';
import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { invalidInput, QuorateError } from '../../base/errors.ts';
import { syncNow, writeSynced } from '../../storage/disk/syncs.ts';
import { fileErrorText, isKeyAsName } from './file-errors.ts';
import { type NetworkSecret, newSecret, parseSecret, secretText } from './network-secret.ts';
import { readUpTo } from './small-file.ts';

/** A secret file must be shorter than this, bytes. The maximum of four keys takes only 400. */
export const fileBytesMax = 64 * 1024;

/** Permissions of the group and of all others. */
const othersMask = 0o077;

/**
 * Returns the text of a secret file, after checking it.
 * @throws QuorateError with one line that names the file and what to do, never its contents.
 */
export function readSecretFile(path: string): string {
  let text: string;
  try {
    const file = fs.openSync(path, 'r');
    try {
      rejectOpenToOthers(path, fs.fstatSync(file));
      text = readBounded(path, file);
    } finally {
      fs.closeSync(file);
    }
  } catch (error) {
    if (error instanceof QuorateError) throw error;
    throw invalidInput(systemErrorText(error as NodeJS.ErrnoException, path));
  }
  try {
    parseSecret(text);
  } catch (error) {
    throw invalidInput(`${path}: ${(error as Error).message}`);
  }
  return text;
}

/**
 * Creates a file with one new key that only its owner can read.
 * @throws QuorateError when the file exists: an overwritten secret would be lost for the cluster.
 */
export function writeNewSecret(path: string): void {
  if (createSecretFile(path, newSecret())) return;
  throw invalidInput(`${path} is there already and is left as it is`);
}

/**
 * Writes a secret durably into a new file that only its owner can read. The file appears whole, so
 * processes that start together never read a part of it.
 * @returns false if the file exists; it is then left as it is
 * @throws QuorateError if it cannot be written
 */
export function createSecretFile(path: string, secret: NetworkSecret): boolean {
  const temporary = `${path}.${randomUUID()}.new`;
  try {
    if (fs.existsSync(path)) return false;
    writeSynced(temporary, secretText(secret), { flag: 'wx' });
    // A rename would replace a file that another process has made meanwhile.
    fs.linkSync(temporary, path);
    // Windows cannot open a directory, and needs no sync of it.
    if (process.platform !== 'win32') syncParent(path);
    return true;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === 'EEXIST') return false;
    throw invalidInput(`${path} cannot be written: ${code ?? message}`);
  } finally {
    if (fs.existsSync(temporary)) fs.rmSync(temporary);
  }
}

function syncParent(path: string): void {
  const directory = fs.openSync(dirname(path), 'r');
  try {
    syncNow(directory);
  } finally {
    fs.closeSync(directory);
  }
}

/** The public ids of the keys in a secret file. The key for outbound connections comes first. */
export function secretIds(path: string): readonly string[] {
  return parseSecret(readSecretFile(path)).ids;
}

function rejectOpenToOthers(path: string, { mode, uid }: fs.Stats): void {
  const isOurs = process.getuid !== undefined && process.getuid() === uid;
  if (!isOurs || (mode & othersMask) === 0) return;
  const shown = (mode & 0o777).toString(8).padStart(4, '0');
  throw invalidInput(`${path}: others may read it (mode ${shown}): chmod 600 ${path}`);
}

/** Reads a file or a pipe, whose size is not known beforehand. */
function readBounded(path: string, file: number): string {
  const bytes = readUpTo(file, fileBytesMax);
  if (bytes.length < fileBytesMax) return String(bytes);
  throw invalidInput(`${path}: it is too long for a secret`);
}

function systemErrorText(error: NodeJS.ErrnoException, path: string): string {
  const { code, message } = error;
  if (code === 'EACCES' || isKeyAsName(error)) return fileErrorText(error);
  if (code === 'ENOENT') return `${path}: no such file; to make one: quorate secret new ${path}`;
  if (code === 'EISDIR') return `${path}: it is a directory`;
  return `${path}: it cannot be read (${code ?? message})`;
}
