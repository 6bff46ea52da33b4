/**
 * Replaces a checked file on a disk that has not one free block. Two spare files beside it hold the
 * space, and are overwritten in turn. So no block is ever free for another program to take, and a
 * torn write hits only the older spare. A spare names the checksum of the file that it replaces, so
 * it stops counting as soon as that file is written in the usual way again.
 *
 * Invariant: the spare that counts is never changed. Source: docs/adr/0016.
 */

import * as v from 'valibot';
import { counter, positive } from '../../base/encoding/schemas.ts';
import { readWhole, writeWhole } from '../segments/segment-files.ts';
import {
  type CheckedDirectory,
  type CheckedDone,
  type CheckedFields,
  encodeChecked,
  readChecked,
} from './checked-file.ts';
import {
  type Done,
  type FileSteps,
  inSequence,
  isOutOfSpace,
  type ResultDone,
  type Step,
  stepsOf,
  withFile,
} from './disk.ts';

/** The least length of a spare, bytes: the usual block of a file system. */
const spareBytesMin = 4096;

/** The fields that a spare has besides those of the file. */
const spareFields = v.object({ replaces: v.nullable(counter), generation: positive });

/** The newest content of a file. */
interface Current {
  /** The file itself, or the spare that counts. */
  readonly name: string;
  /** The checksum of the file itself; null: it does not exist. */
  readonly replaces: number | null;
  /** How often a spare was written since the file itself was. */
  readonly generation: number;
}

/** The names of a file's spares. */
export function sparesOf(name: string): readonly [string, string] {
  return [`${name}.spare-1`, `${name}.spare-2`];
}

/** Reads a spare. Errors: DAMAGED, also if it was never used or its write was torn. */
export function readSpare(
  location: CheckedDirectory,
  spare: string,
  done: CheckedDone<Omit<Current, 'name'>>,
): void {
  readChecked(location, spare, Number.POSITIVE_INFINITY, spareFields, done);
}

/** Finds the file that has the newest content of `name`. Errors: the disk's own. */
export function findCurrent(
  location: CheckedDirectory,
  name: string,
  done: ResultDone<Current>,
): void {
  readWhole(location.disk, `${location.directory}/${name}`, (missing, bytes) => {
    if (missing !== null && missing.code !== 'ENOENT') return done(missing, null);
    const replaces = missing === null ? location.checksum(bytes, 0) : null;
    let current: Current = { name, replaces, generation: 0 };
    const steps = stepsOf(sparesOf(name), (spare, next) => {
      readSpare(location, spare, (error, found) => {
        const isNewer = found?.replaces === replaces && found.generation > current.generation;
        if (isNewer) current = { name: spare, ...found };
        next(error?.code === 'DAMAGED' ? null : error);
      });
    });
    inSequence(steps, (error) => done(error, error === null ? current : null));
  });
}

/** Creates the spares of a file, or makes them twice as long as the file if the file has outgrown
 * them. A full disk is no error. */
export function keepSpares(location: CheckedDirectory, name: string, done: Done): void {
  const { disk, directory } = location;
  disk.size(`${directory}/${name}`, (missing, fileBytes) => {
    const neededBytes = missing === null ? 1.5 * fileBytes : 0;
    const zeros = { content: new Uint8Array(0), bytes: Math.max(spareBytesMin, 2 * fileBytes) };
    const steps = stepsOf(sparesOf(name), (spare, next) => {
      disk.size(`${directory}/${spare}`, (error, bytes) => {
        if (error === null && bytes >= neededBytes) return next(null);
        findCurrent(location, name, (failure, current) => {
          if (current === null || current.name === spare) next(failure);
          else writeWhole(disk, { directory, name: spare, ...zeros }, next);
        });
      });
    });
    inSequence(steps, (error) => done(error !== null && isOutOfSpace(error) ? null : error));
  });
}

/** Like `writeChecked`, but into a spare. Errors: ENOSPC also if no spare is long enough. */
export function writeInSpare(
  location: CheckedDirectory,
  name: string,
  fields: CheckedFields,
  done: Done,
): void {
  const { disk, directory, checksum } = location;
  findCurrent(location, name, (error, current) => {
    if (current === null) return done(error);
    const [first, second] = sparesOf(name);
    const path = `${directory}/${current.name === first ? second : first}`;
    const all = { ...fields, replaces: current.replaces, generation: current.generation + 1 };
    disk.size(path, (missing, bytes) => {
      const content = encodeChecked(all, checksum, bytes);
      if (missing !== null || content.length > bytes) {
        return done({ code: 'ENOSPC', message: `${directory}/${name}: no space` });
      }
      const overwrite: FileSteps = (file) => [
        (next) => file.write([content], 0, next),
        (next) => file.sync(next),
      ];
      const steps: Step[] = [
        // The spare refers to the file's content, so a power cut must not bring back an older one.
        (next) => disk.syncDirectory(directory, next),
        (next) => withFile(disk, { path, write: true }, overwrite, next),
      ];
      // After a failure, the page cache may show a content that the disk does not have.
      inSequence(steps, (failure) =>
        failure ? disk.remove(path, () => done(failure)) : done(null),
      );
    });
  });
}
