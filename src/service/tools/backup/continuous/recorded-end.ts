/**
 * The file `end.json` of a backup folder records how far the log has been shipped. A listing cannot
 * tell that: it looks the same whether the log ends, or the store has lost or hidden its end.
 *
 * Invariants: the record is written after the files up to its entry. It exists before the first
 * file whose name announces it (`StoredFile.hasRecordedEnd`). The log may go on beyond the record,
 * because a shipper was killed in between, or was of version 0.1.0, which records nothing.
 */

import * as v from 'valibot';
import { counter, parseJson } from '../../../../core/base/encoding/schemas.ts';
import { unlessThrown } from '../../../../core/base/errors.ts';
import type { Index } from '../../../../core/raft/types.ts';
import { type BackupFolder, endOfLog, type StoredFile } from './backup-folder.ts';

/** The name of the record in a cluster's folder. */
export const endName = 'end.json';

const endSchema = v.object({
  /** The index of the last log entry that was shipped, or skipped. */
  index: counter,
  /** Whether the log has a gap that no full backup follows yet. */
  hasGap: v.boolean(),
});

/** How far the log has been shipped. */
export type RecordedEnd = v.InferOutput<typeof endSchema>;

/** The pauses before a listing that is behind the record is repeated, milliseconds. Some stores
 * list a new file late, and NFS caches a directory. */
const lagPausesMillis = [500, 1500, 4000];

/** Reads the record; null if it is missing or damaged in two attempts. */
export async function readEnd(folder: BackupFolder): Promise<RecordedEnd | null> {
  const read = async (): Promise<RecordedEnd | null> => {
    const text = (await folder.readText(endName)) ?? '';
    return unlessThrown(() => parseJson(endSchema, text, endName));
  };
  return (await read()) ?? (await read());
}

/** Replaces the record. */
export function recordEnd(folder: BackupFolder, end: RecordedEnd): Promise<void> {
  return folder.writeText(endName, `${JSON.stringify(end)}\n`);
}

/**
 * Lists the log files after an entry, for a restore. Where the log seems to end, a second listing
 * must confirm that.
 * @param recorded the index that the listing is known to reach if it is complete
 */
export async function logsAfter(
  folder: BackupFolder,
  index: Index,
  recorded: Index = 0,
): Promise<readonly StoredFile[]> {
  let logs = await folder.files('log', index + 1);
  for (const millis of [0, ...lagPausesMillis]) {
    if (millis > 0 && (logs.at(-1)?.index ?? index) >= recorded) break;
    if (millis > 0) await folder.pause(millis);
    logs = await folder.files('log', endOfLog({ index }, logs).index + 1, logs);
  }
  return logs;
}
