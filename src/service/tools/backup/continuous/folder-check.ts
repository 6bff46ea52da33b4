/**
 * Checks that a restore from a backup folder would work, by doing what a restore does: it lists the
 * files, reads from them, and writes as a restore request would. The check runs beside the uploads,
 * because a listing of a day's log takes longer than writes may wait for their backup.
 *
 * Invariant: the check changes no backup. It compares the folder with what had been shipped when
 * the check began.
 */

import type { Index } from '../../../../core/raft/types.ts';
import type { AgentReport } from '../../../server/backup/commands.ts';
import { type BackupFolder, endOfLog, type StoredFile } from './backup-folder.ts';
import { readEnd } from './recorded-end.ts';
import { tryWriting } from './write-once.ts';

/** What a shipper believes to be in its folder. */
export interface Shipped {
  /** The index of the last log entry. */
  readonly index: Index;
  /** The index of the last entry in the newest full backup; null if there is no full backup. */
  readonly fullIndex: Index | null;
  /** The last index of a gap in the log that no full backup follows yet; null if there is none. */
  readonly gapEnd: Index | null;
  /** Log files up to this index have been checked for files of a copy of the cluster. */
  readonly checkedIndex: Index;
}

/** What a check has found. */
export interface Findings {
  /** Whether shipped entries can no longer be restored from the newest full backup, because a disk
   * was unmounted or a file was deleted. */
  readonly hasLostFiles: boolean;
  /** The index in the record of the end; null if that record is missing or damaged. */
  readonly recordedIndex: Index | null;
  /** The log files after `checkedIndex`. */
  readonly newLogs: readonly StoredFile[];
}

/** The checks of one shipper. */
export class FolderCheck {
  readonly #folder: BackupFolder;
  readonly #report: (report: AgentReport) => void;
  #hasTriedWriting = false;
  /** The newest full backup and a log file that could be read. Each full backup is read once, and
   * only its beginning, because stores charge for downloads. */
  #readFull = '';
  #hasReadLog = false;

  constructor(folder: BackupFolder, report: (report: AgentReport) => void) {
    this.#folder = folder;
    this.#report = report;
  }

  /** @throws QuorateError if the store refuses something that a restore needs, or fails */
  async run({ index, fullIndex, gapEnd, checkedIndex }: Shipped): Promise<Findings> {
    const folder = this.#folder;
    if (!this.#hasTriedWriting) await this.#tryWriting();
    const recordedIndex = (await readEnd(folder))?.index ?? null;
    const newest = (await folder.files('full', fullIndex ?? 0)).at(-1);
    // The log is followed from the newest full backup, or from the end of a gap that the shipper
    // knows. The shipper reports that gap itself, so the gap must not count as lost files too.
    const from = { index: Math.max(gapEnd ?? 0, newest?.index ?? fullIndex ?? 0) };
    const logs = await folder.files('log', Math.min(from.index, checkedIndex) + 1);
    folder.checkEncryption(logs);
    if (newest !== undefined && newest.name !== this.#readFull) await folder.tryReading(newest);
    this.#readFull = newest?.name ?? '';
    const last = logs.at(-1);
    if (last !== undefined && !this.#hasReadLog) await folder.tryReading(last);
    this.#hasReadLog ||= last !== undefined;
    const hasLostFull = fullIndex !== null && newest === undefined;
    const hasLostFiles = hasLostFull || endOfLog(from, logs).index < index;
    return { hasLostFiles, recordedIndex, newLogs: logs.filter((log) => log.index > checkedIndex) };
  }

  async #tryWriting(): Promise<void> {
    const folder = this.#folder;
    const { isConditional, notDeleted } = await tryWriting(folder);
    // A restore begins with this listing, which a policy may forbid although it allows the others.
    await folder.names();
    this.#hasTriedWriting = true;
    if (!isConditional) this.#report({ isUnconditional: true });
    if (notDeleted !== null) this.#report({ notDeleted });
  }
}
