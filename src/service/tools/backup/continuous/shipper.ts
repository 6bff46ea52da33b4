/**
 * Log shipping: uploads the committed log of a cluster to its backup folder, takes full backups,
 * and deletes files that the retention no longer needs. The shipper is a client of the cluster, and
 * keeps no state of its own: the folder shows where to continue. So a shipper may be killed at any
 * time, and two may run at once.
 *
 * Invariants: the log in the folder has a gap only where the cluster has dropped entries before
 * they were shipped, or before they were shipped again after the store lost them. A full backup
 * follows each gap. The newest full backups and the log after them are never deleted. No
 * unencrypted file is put among encrypted files. No check of the folder delays an upload.
 */

import { EventEmitter, once } from 'node:events';
import { Backoff } from '../../../../core/base/backoff.ts';
import { hasCode, QuorateError } from '../../../../core/base/errors.ts';
import { futureBackupMillisMax } from '../../../../core/base/limits.ts';
import { mebibyte } from '../../../../core/base/text/units.ts';
import type { Entry, Index } from '../../../../core/raft/types.ts';
import type { AgentReport } from '../../../server/backup/commands.ts';
import type { LogRead } from '../../../serving/api.ts';
import { type BackupFolder, endOfLog, type LogPoint, type StoredFile } from './backup-folder.ts';
import { FolderCheck } from './folder-check.ts';
import { type RecordedEnd, readEnd, recordEnd } from './recorded-end.ts';
import { deleteOld, type Schedule } from './retention.ts';

/** An uploaded log file ends at about this size, bytes before compression. */
const fileBytesMax = 8 * mebibyte;

/** The pauses after failed full backups: from a minute to an hour. */
const fullBackoff = new Backoff(60_000, 3_600_000);

/** How often the folder is checked for lost files, and for files that a copy of this cluster has
 * written, milliseconds. */
const checkMillis = 30_000;

/** The time of a log entry is less than this before the time of an earlier entry, unless a clock is
 * wrong, milliseconds. */
const skewMillisMax = 60_000;

/** Which cluster is backed up, how often, and how long the backups are kept. */
export interface ShippingPlan extends Schedule {
  readonly clusterId: string;
}

export interface ShipperDeps {
  readonly folder: BackupFolder;
  /** Reads committed entries, beginning at `from`.
   * @throws QuorateError TRIMMED if the cluster has dropped the entry at `from` */
  readonly readLog: (from: Index) => Promise<LogRead>;
  /** Takes and verifies a backup, calls `use`, and removes the file. */
  readonly withBackup: (use: (file: string, point: LogPoint) => Promise<void>) => Promise<void>;
  /** Sends a report to the server that runs the shipper. */
  readonly report: (report: AgentReport) => void;
  readonly wallMillis: () => number;
  readonly monotonicMillis: () => number;
}

/** The last log entry that is uploaded, with the revision there. */
interface Position extends Omit<LogPoint, 'timeMillis'> {
  /** The entry at `index`; undefined if it could not be read. The next file repeats this entry, to
   * show which log it continues. */
  readonly entry: Entry | undefined;
}

/** Uploads the log and the full backups of one cluster. */
export class Shipper {
  /** When the newest full backup was taken, milliseconds since 1970; 0: unknown, or never. */
  fullAt = 0;
  /** The full backup in progress; null if there is none. The promise never rejects. */
  takingFull: Promise<void> | null = null;
  /** The check of the folder in progress; null if there is none. The promise never rejects. */
  checking: Promise<void> | null = null;
  readonly #plan: ShippingPlan;
  readonly #deps: ShipperDeps;
  readonly #check: FolderCheck;
  readonly #events = new EventEmitter();
  #position: Position | null = null;
  /** The last index of a gap in the uploaded log that no full backup follows yet; null if there is
   * no such gap. */
  #gapEnd: Index | null = null;
  /**
   * The index of the last entry in the newest full backup; null if the folder has no full backup.
   */
  #fullIndex: Index | null = null;
  /** Log files up to this index have been checked for files that a copy of this cluster has
   * written. `#checkedAt` is the time of the last check, milliseconds since 1970. */
  #checkedIndex: Index = 0;
  #checkedAt = 0;
  /** Why the last check has failed; null if it has passed. */
  #checkError: Error | null = null;
  /** Whether the last check has missed files. The next round then looks for the first hole. */
  #hasLostFiles = false;
  /** After a loss of files, and in a folder without a full backup, uploads count only when a check
   * has found the log up to `index`. A store that keeps losing files would otherwise seem to work
   * between two checks. That check comes early, but only once. Null: there is no such doubt. */
  #doubt: { readonly index: Index; isChecked: boolean } | null = null;
  /** The record of the end as this shipper has last read or written it; null: it must be
   * written. */
  #recorded: RecordedEnd | null = null;
  /** An entry that was the newest at a moment (monotonic milliseconds), and is not uploaded yet. */
  #awaited: { readonly index: Index; readonly at: number } | null = null;
  /** The last such moment whose entry is uploaded; null if there is none yet. */
  #shippedAt: number | null = null;
  /** The indexes of the log files that this shipper has written since the last check, by the times
   * in their names. They tell its own files from the files of other writers. */
  readonly #ownFiles = new Map<number, Index>();
  /** Why the last full backup failed, or why another full backup is needed; null if all is well. */
  #fullError: string | null = null;
  #failedAt = 0;
  #pauseMillis = 0;
  /** When old files were last deleted because an upload had failed, milliseconds since 1970. */
  #prunedAt = 0;

  constructor(plan: ShippingPlan, deps: ShipperDeps) {
    this.#plan = plan;
    this.#deps = deps;
    this.#check = new FolderCheck(deps.folder, deps.report);
  }

  /** The index of the last log entry in the folder; 0 if it is not known yet. */
  get index(): Index {
    return this.#position?.index ?? 0;
  }

  /** Why the uploaded log cannot be restored; null if it can. */
  get error(): string | null {
    if (this.#checkError !== null) return this.#checkError.message;
    if (this.#hasLostFiles) return 'files have disappeared from the store';
    if (this.#fullIndex === null) return this.#fullError ?? 'the first full backup is not complete';
    if (this.#gapEnd !== null) {
      return this.#fullError ?? 'the log has a gap: a full backup is being taken';
    }
    return this.#doubt && 'the newest files have not been listed by the store';
  }

  /** How long ago the cluster had the newest state that can be restored, milliseconds; null if this
   * shipper knows of no such state. */
  get ageMillis(): number | null {
    if (this.#shippedAt === null || this.error !== null) return null;
    return this.#deps.monotonicMillis() - this.#shippedAt;
  }

  /**
   * Uploads one log file, if there are new entries, and begins a full backup or a check if one is
   * due. May be called again after an error.
   * @returns whether the folder now has all entries that were committed before the call
   * @throws QuorateError when the store fails, or is used by a copy of this cluster
   */
  async ship(): Promise<boolean> {
    const failure = this.#checkError;
    if (failure !== null && !hasCode(failure, 'DISK_FAILED')) throw failure;
    if (this.#position === null || this.#hasLostFiles) this.#position = await this.#find();
    return this.#upload(this.#position).catch(async (error: unknown) => {
      if (hasCode(error, 'DISK_FAILED')) await this.#makeSpace();
      throw error;
    });
  }

  async #upload(position: Position): Promise<boolean> {
    if (this.#recorded === null) await this.#record();
    // The check begins before the upload, because some stores list a new file late.
    if (this.#isCheckDue()) this.checking ??= this.#checkFolder();
    const isComplete = await this.#shipAfter(position);
    this.#events.emit('shipped');
    if (this.takingFull === null && this.#isFullDue()) this.takingFull = this.#takeFull();
    const { index = 0, hasGap } = this.#recorded ?? {};
    // While lost files are shipped again, the record stays at the end that the log has had.
    const hasMoved = this.index > index || (isComplete && this.index < index);
    if (hasMoved || (isComplete && hasGap !== (this.#gapEnd !== null))) await this.#record();
    const awaited = this.#awaited;
    if (awaited !== null && this.index >= awaited.index) {
      [this.#shippedAt, this.#awaited] = [awaited.at, null];
    }
    return isComplete;
  }

  async #record(): Promise<void> {
    const end = { index: this.index, hasGap: this.#gapEnd !== null };
    await recordEnd(this.#deps.folder, end);
    this.#recorded = end;
  }

  /** Finds the end of the log in the folder. */
  async #find(): Promise<Position> {
    const { folder, wallMillis } = this.#deps;
    const fulls = await folder.files('full');
    const newest = fulls.at(-1);
    folder.checkEncryption(fulls);
    // If the store refuses downloads, the check reports that, and uploads go on.
    this.#recorded = await readEnd(folder).catch(() => null);
    if (newest === undefined) {
      [this.#fullIndex, this.#hasLostFiles] = [null, false];
      this.#doubt ??= { index: 0, isChecked: false };
      return this.#skipToEnd();
    }
    const times = fulls.map(({ timeMillis }) => timeMillis);
    this.fullAt = Math.max(0, ...times.filter((at) => at < wallMillis() + futureBackupMillisMax));
    const { start, logs } = await this.#lastLogs(newest);
    folder.checkEncryption(logs);
    const end = endOfLog(start, logs);
    const read = await this.#read(end.index);
    const entry = typeof read === 'number' ? undefined : read.entries[0];
    const differs = entry !== undefined && end !== newest && entry.timeMillis !== end.timeMillis;
    if (differs || !(await this.#isPast(end, read))) throw this.#usedByCopy();
    await this.#checkForCopy(logs.filter(({ index }) => index > end.index));
    [this.#fullIndex, this.#checkedIndex, this.#hasLostFiles] = [newest.index, end.index, false];
    [this.#shippedAt, this.#awaited] = [null, null];
    return { index: end.index, revision: end.revision, entry };
  }

  /** Lists the log from a file up to which it is believed to have no gap. That is the recorded end
   * if possible, so that a new leader need not list a day's log before its first upload. */
  async #lastLogs(newest: LogPoint): Promise<{ start: LogPoint; logs: readonly StoredFile[] }> {
    const { folder } = this.#deps;
    const { index = 0, hasGap } = this.#recorded ?? {};
    if (!this.#hasLostFiles && !hasGap && index > newest.index) {
      const logs = await folder.files('log', index);
      if (logs[0]?.index === index) return { start: logs[0], logs };
    }
    return { start: newest, logs: await folder.files('log', newest.index) };
  }

  #isCheckDue(): boolean {
    if (this.#doubt?.isChecked === false && this.#mayEndDoubt()) return true;
    return Math.abs(this.#deps.wallMillis() - this.#checkedAt) >= checkMillis;
  }

  /** Whether all that is in doubt has been uploaded again. */
  #mayEndDoubt(): boolean {
    const hasFull = this.#fullIndex !== null && this.#gapEnd === null;
    return hasFull && this.index >= (this.#doubt?.index ?? 0);
  }

  /** Checks the folder. That also makes an idle cluster notice a failing store. */
  async #checkFolder(): Promise<void> {
    const [index, recorded] = [this.index, this.#recorded?.index ?? 0];
    const [fullIndex, gapEnd, checkedIndex] = [this.#fullIndex, this.#gapEnd, this.#checkedIndex];
    const mayEndDoubt = this.#mayEndDoubt();
    if (mayEndDoubt && this.#doubt !== null) this.#doubt.isChecked = true;
    try {
      const found = await this.#check.run({ index, fullIndex, gapEnd, checkedIndex });
      await this.#checkForCopy(found.newLogs);
      for (const [time, last] of this.#ownFiles) if (last <= index) this.#ownFiles.delete(time);
      if ((found.recordedIndex ?? -1) < recorded) this.#recorded = null;
      if (found.hasLostFiles) {
        this.#deps.report({ filesLost: true });
        this.#doubt = { index, isChecked: this.#doubt?.isChecked ?? false };
      } else if (mayEndDoubt) this.#doubt = null;
      this.#hasLostFiles = found.hasLostFiles;
      this.#checkedIndex = Math.max(this.#checkedIndex, index);
      this.#checkedAt = this.#deps.wallMillis();
      this.#checkError = null;
    } catch (error) {
      this.#checkError = error as Error;
    }
    this.checking = null;
  }

  /**
   * Detects log files from a copy of this cluster. A cluster on cloned disks has the same id, and
   * so the same folder. A restore takes the files with the highest index. So the cluster that is
   * behind must stop uploading, and the cluster that is ahead needs a full backup after the other's
   * files.
   */
  async #checkForCopy(logs: readonly LogPoint[]): Promise<void> {
    const other = logs.findLast(({ timeMillis }) => !this.#ownFiles.has(timeMillis));
    if (other === undefined) return;
    const read = await this.#read(other.index);
    if (!(await this.#isPast(other, read))) throw this.#usedByCopy();
    // The shipper of an earlier leader may have written the file. The file is from a copy only if
    // its time differs from the time of our entry at that index.
    if (typeof read !== 'number' && read.entries[0]?.timeMillis !== other.timeMillis) {
      this.#gapEnd = read.appliedIndex;
      this.#fullError = this.#usedByCopy().message;
    }
  }

  #usedByCopy(): QuorateError {
    const message = `a copy of this cluster has written to ${this.#deps.folder.location}`;
    return new QuorateError('WRONG_CLUSTER', `${message}: give each its own backup-to`);
  }

  /** Whether this cluster's log has reached a point.
   * @param read the result of `#read` at that point */
  async #isPast(point: LogPoint, read: LogRead | Index): Promise<boolean> {
    if (typeof read !== 'number') return read.appliedIndex >= point.index;
    const [later] = (await this.#deps.readLog(read)).entries;
    return later === undefined || later.timeMillis > point.timeMillis - skewMillisMax;
  }

  /** Reads committed entries, beginning at `from`.
   * @returns the entries, or the index at which the log begins if that is after `from`. */
  #read(from: Index): Promise<LogRead | Index> {
    return this.#deps.readLog(from).catch((error: unknown) => {
      if (!hasCode(error, 'TRIMMED')) throw error;
      return Number(error.hints.expected);
    });
  }

  /** Continues at the newest applied entry, and records the skipped entries as a gap that a full
   * backup must follow. */
  async #skipToEnd(): Promise<Position> {
    const { appliedIndex, revision } = await this.#deps.readLog(Number.MAX_SAFE_INTEGER);
    this.#gapEnd = appliedIndex;
    this.#checkedIndex = appliedIndex;
    return { index: appliedIndex, revision, entry: undefined };
  }

  async #shipAfter(position: Position): Promise<boolean> {
    const entries: Entry[] = [];
    const at = this.#deps.monotonicMillis();
    let { index, revision } = position;
    let [bytes, wanted] = [0, Number.POSITIVE_INFINITY];
    while (index < wanted && bytes < fileBytesMax) {
      const read = await this.#read(index + 1);
      if (typeof read === 'number' && entries.length === 0) {
        this.#position = await this.#skipToEnd();
        return false;
      }
      if (typeof read === 'number') break;
      wanted = Math.min(wanted, read.appliedIndex);
      if (read.entries.length === 0) break;
      for (const entry of read.entries) {
        entries.push(entry);
        bytes += entry.encoded?.length ?? 0;
        index = entry.index;
      }
      if (index === read.appliedIndex) revision = read.revision;
    }
    const entry = entries.at(-1);
    if (entry !== undefined) {
      const about = { first: position.index + 1, index, revision, timeMillis: entry.timeMillis };
      if (position.entry !== undefined) entries.unshift(position.entry);
      this.#ownFiles.set(entry.timeMillis, index);
      await this.#deps.folder.putLog(about, this.#plan.clusterId, entries);
      this.#position = { index, revision, entry };
    }
    if (index >= wanted || this.#awaited === null) this.#awaited = { index: wanted, at };
    return index >= wanted;
  }

  #isFullDue(): boolean {
    const now = this.#deps.wallMillis();
    // The difference is absolute, because a clock that was set back would otherwise prolong the
    // pause.
    if (Math.abs(now - this.#failedAt) < this.#pauseMillis) return false;
    const isOld = now >= this.fullAt + this.#plan.everyMillis;
    return isOld || this.#gapEnd !== null || this.fullAt > now + futureBackupMillisMax;
  }

  async #takeFull(): Promise<void> {
    const { folder, withBackup, report, wallMillis } = this.#deps;
    try {
      await withBackup(async (file, point) => {
        // The next shipper continues at the newest full backup. If the backup were uploaded before
        // the log reaches it, the log would keep a gap.
        while ((this.#position?.index ?? 0) < point.index) await once(this.#events, 'shipped');
        await folder.putFull(point, file);
        [this.fullAt, this.#fullIndex] = [point.timeMillis, point.index];
        if (point.index >= (this.#gapEnd ?? 0)) this.#gapEnd = null;
      });
      this.#fullError = null;
      this.#pauseMillis = 0;
      await this.#prune().catch(({ message }: Error) => report({ notDeleted: message }));
    } catch (error) {
      this.#failedAt = wallMillis();
      this.#pauseMillis = fullBackoff.next(this.#pauseMillis);
      this.#fullError = (error as Error).message;
      report({ fullFailed: this.#fullError });
      await this.#makeSpace();
    }
    this.takingFull = null;
  }

  /** Deletes the files that the retention no longer needs, after a failed upload: the store may be
   * full. */
  async #makeSpace(): Promise<void> {
    const now = this.#deps.wallMillis();
    if (Math.abs(now - this.#prunedAt) < checkMillis) return;
    this.#prunedAt = now;
    // An error here is ignored, because the error of the failed upload is reported already.
    await this.#prune().catch(() => {});
  }

  #prune(): Promise<void> {
    return deleteOld(this.#deps.folder, this.#plan, this.#deps.wallMillis());
  }
}
