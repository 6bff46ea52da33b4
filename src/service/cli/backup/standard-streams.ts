/**
 * Backups on standard input and output, for the file name `-`. They pass through a temporary file:
 * a backup is verified before it is handed out, and a restore reads it twice.
 *
 * Invariant: only this user can read the temporary file, and it is removed when the command ends.
 */

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { CommandError } from '../../../core/base/errors.ts';
import { temporaryPath } from '../../tools/temporary-path.ts';
import { type CommandContext, outputFlushed, warn } from '../common/context.ts';
import { exitCodes } from '../common/error-text.ts';
import { redirectedInput } from '../text/input.ts';

/**
 * Checks that output may be written to this file.
 * @throws CommandError if the file exists, unless it is a regular file and `mayReplace` is set
 */
export function validateOutputFile(file: string, mayReplace: boolean): void {
  if (fs.lstatSync(file, { throwIfNoEntry: false }) === undefined) return;
  // The name may be a symbolic link to a disk that is not mounted, so its target may be missing.
  const target = fs.statSync(file, { throwIfNoEntry: false });
  if (!target?.isFile() || /^\/dev\/(stdout|fd\/)/.test(file)) {
    throw new CommandError(`${file} is not a regular file: name one, or "-" for standard output`);
  }
  if (mayReplace) return;
  throw new CommandError(`${file} exists: choose another name, or replace it with --force`);
}

/** Lets `write` create a file, and copies that to standard output. */
export function toStandardOutput<T>(write: (path: string) => Promise<T>): Promise<T> {
  return withTemporaryFile('standard-output', async (path) => {
    const result = await write(path);
    // Other commands end quietly when their output is closed early. Here that must be an error, or
    // half a backup would look like a success.
    const cutOff = (): void => {
      warn('the backup is incomplete: standard output did not take it');
      process.exit(exitCodes.rejected);
    };
    process.stdout.prependOnceListener('error', cutOff);
    await pipeline(fs.createReadStream(path), process.stdout, { end: false });
    await outputFlushed();
    process.stdout.off('error', cutOff);
    return result;
  });
}

/** Lets `read` read a file, or a copy of standard input if its name is `-`. */
export function withInputFile<T>(
  file: string,
  context: CommandContext,
  read: (path: string) => Promise<T>,
): Promise<T> {
  if (file !== '-') {
    if (!fs.existsSync(file) || !fs.statSync(file).isFIFO()) return read(file);
    throw new CommandError(`${file} is a pipe: name "-", and redirect it to standard input`);
  }
  const input = redirectedInput(context);
  return withTemporaryFile('standard-input', async (path) => {
    await pipeline(input, fs.createWriteStream(path)).catch(failed);
    return read(path);
  });
}

async function withTemporaryFile<T>(name: string, use: (path: string) => Promise<T>): Promise<T> {
  const created = await fs.promises.mkdtemp(join(tmpdir(), 'quorate-')).catch(failed);
  using directory = temporaryPath(created);
  return await use(join(directory.path, name));
}

function failed({ message }: Error): never {
  throw new CommandError(
    `no temporary file for the backup: ${message}; set TMPDIR, or name a file`,
  );
}
