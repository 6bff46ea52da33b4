/**
 * Marks a data directory of which a copy was in use: another process with the same key was found.
 * From then on it is unknown whether the directory contains all votes and acknowledgements made in
 * its name. If it were started after the other process had stopped, that would look like an
 * ordinary restart. So it does not start again until an operator removes the mark.
 *
 * Invariant: the mark is on disk when `markCopied` returns. It applies to one incarnation: a
 * directory that has started over since then belongs to a new server.
 */

import * as fs from 'node:fs';
import * as v from 'valibot';
import { parseJson } from '../../../core/base/encoding/schemas.ts';
import { QuorateError, unlessThrown } from '../../../core/base/errors.ts';
import type { Log } from '../../../core/base/log.ts';
import { writeSynced } from '../../../core/storage/disk/syncs.ts';
import { syncDirectory } from '../../../core/storage/store/store-files.ts';
import { readSmallFile } from '../../../core/transport/network/small-file.ts';

const markSchema = v.object({ incarnation: v.string(), reason: v.string() });

/** The contents of ran-twice.json, which marks a data directory of which a copy was in use. The
 * time is only for people. */
type Mark = v.InferOutput<typeof markSchema> & { readonly time?: string };

const nameOf = (directory: string): string => `${directory}/ran-twice.json`;

/** Writes the file that marks a data directory as copied. It is synchronous, because the process
 * must send nothing more, and ends afterwards. */
export function markCopied(directory: string, mark: Mark, log: Log): void {
  try {
    const text = `${JSON.stringify(mark, null, 2)}\n`;
    writeSynced(nameOf(directory), text);
    syncDirectory(directory);
  } catch (error) {
    // The error is only logged, because the caller must still end the process, which matters more
    // than the mark.
    log.error({ error: (error as Error).message }, 'the data directory could not be marked');
  }
}

/**
 * Refuses a data directory that is marked because a copy of it was in use. An operator may remove
 * the mark.
 * @throws QuorateError with one line that says what to do.
 */
export function rejectIfCopied(directory: string, incarnation: string): void {
  const path = nameOf(directory);
  if (!fs.existsSync(path)) return;
  const mark = readMark(path);
  if (mark !== null && mark.incarnation !== incarnation) return;
  const why = mark === null ? '' : `: ${mark.reason}`;
  throw new QuorateError(
    'CONFLICT',
    `a copy of data directory ${directory} was in use${why} (${path}); move the directory away ` +
      'and start with an empty one, or, if you want to keep this copy, move that file away',
  );
}

/** Reads the mark of a copied data directory. Returns null if the mark is unreadable; the caller
 * must then assume that it applies. */
function readMark(path: string): Mark | null {
  return unlessThrown(() => parseJson(markSchema, readSmallFile(path), path));
}
