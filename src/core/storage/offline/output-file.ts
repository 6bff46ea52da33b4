/**
 * Writes a file that an operator takes away: a backup, or an export for etcd or ZooKeeper.
 *
 * Invariant: the file gets its name only when all of it is on disk, and was checked. An existing
 * file of that name stays unchanged until then. After an error nothing of the new file is left.
 */

import type { Disk, DiskFile } from '../disk/disk.ts';
import { attempted, promised } from '../disk/disk-errors.ts';
import { type FileName, giveName, openTemporary } from '../segments/segment-files.ts';

/** Bytes written between two syncs, so that a full or broken disk is noticed early. */
const syncEveryBytes = 16 * 1024 * 1024;

const makeSpace = 'free some space, or choose another disk; the file was removed';
const allowWrites = 'allow this user to write there, or choose another directory';

/** Advice for files that cannot be written, by error code. */
const outputAdvice = {
  ENOSPC: makeSpace,
  EDQUOT: makeSpace,
  ENOENT: 'create the directory first, or choose another one',
  EACCES: allowWrites,
  EROFS: allowWrites,
};

/** The contents of an output file, and how to check them once they are written. */
export interface Output<Result> {
  readonly parts: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
  /** Called with the bytes written so far. */
  readonly progress?: (bytes: number) => void;
  /** Gets the complete file under its temporary name, and throws if the file is not good. */
  readonly check: (path: string) => Promise<Result> | Result;
}

/**
 * Writes a file under a temporary name, checks it, and then gives it its final name. @param
 * temporary the file's name until it is complete, without the suffix of temporary files
 * @returns the result of `check`
 * @throws QuorateError when the disk fails; errors of `parts` and `check`
 */
export async function writeOutput<Result>(
  disk: Disk,
  name: FileName,
  output: Output<Result>,
  temporary = name,
): Promise<Result> {
  const file = await outputStep<DiskFile>((done) => openTemporary(disk, temporary, done));
  try {
    await fill(file, output).catch(async (error: unknown) => {
      await attempted((done) => file.close(done));
      throw error;
    });
    await outputStep((done) => file.close(done));
    const result = await output.check(file.path);
    await outputStep((done) => giveName(disk, file.path, name, done));
    return result;
  } catch (error) {
    await attempted((done) => disk.remove(file.path, done));
    throw error;
  }
}

async function fill(file: DiskFile, { parts, progress }: Output<unknown>): Promise<void> {
  let [bytes, syncedTo] = [0, 0];
  for await (const part of parts) {
    await outputStep((done) => file.write([part], bytes, done));
    bytes += part.length;
    progress?.(bytes);
    if (bytes - syncedTo < syncEveryBytes) continue;
    await outputStep((done) => file.sync(done));
    syncedTo = bytes;
  }
  await outputStep((done) => file.sync(done));
}

/** Runs a disk operation that writes for an operator's command.
 * @throws QuorateError with advice on where to write instead */
export function outputStep<T = void>(work: Parameters<typeof promised<T>>[0]): Promise<T> {
  return promised(work, outputAdvice);
}
