/**
 * Log shipping: uploads the committed log of a cluster to its backup folder, takes full backups,
 * and deletes files that the retention no longer needs. The shipper is a client of the cluster, and
 * keeps no state of its own: the folder shows where to continue. So a shipper may be killed at any
 * time, and two may run at once.
 *
 * Invariants: the log in the folder has a gap only where the cluster has dropped entries before
 * they were shipped, or before they were shipped again after the store lost them. A full backup
 * follows each gap. The newest full backups and the log after them are never deleted. No
 * unencrypted file is put among encrypted files.
 */

import { EventEmitter, once } from 'node:events';
import { hasCode, QuorateError } from '../../../base/errors.js';
import { futureBackupMillisMax } from '../../../base/limits.js';
import { mebibyte } from '../../../base/text/units.js';
import type { Entry, Index } from '../../../raft/types.js';
import type { LogRead } from '../../../replica/api.js';
import type { AgentReport } from '../../../server/backup/commands.js';
import { type BackupFolder, endOfLog, type LogPoint } from './backup-folder.js';

/** An uploaded log file ends at about this size, bytes before compression. */
const fileBytesMax = 8 * mebibyte;

/** The pause after a failed full backup, milliseconds. The pause doubles with each failure, up to
 * `max`. */
const retryMillis = { first: 60_000, max: 3_600_000 };

/** A running full backup is reported as an error when the next backup is due, but not before this
 * time has passed, milliseconds. */
const fullMillisMin = 3_600_000;

/** How often the folder is checked for lost files, and for files that a copy of this cluster has
 * written, milliseconds. */
const checkMillis = 30_000;

/** The time of a log entry is less than this before the time of an earlier entry, unless a clock is
 * wrong, milliseconds. */
const skewMillisMax = 60_000;

/** Which cluster is backed up, how often, and how long the backups are kept. */
export interface ShippingPlan {
  readonly clusterId: string;
  /** The time between full backups, milliseconds. */
  readonly everyMillis: number;
  /** Every moment up to this far in the past stays restorable, milliseconds. */
  readonly retentionMillis: number;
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
  readonly #plan: ShippingPlan;
  readonly #deps: ShipperDeps;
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
  /** The times in the names of the log files that this shipper has written since the last check.
   * They tell its own files from the files of other writers. */
  readonly #ownTimes = new Set<number>();
  /** Why the last full backup failed, or why another full backup is needed; null if all is well. */
  #fullError: string | null = null;
  #fullBeganAt = 0;
  #failedAt = 0;
  #pauseMillis = 0;
  /** When old files were last deleted because an upload had failed, milliseconds since 1970. */
  #prunedAt = 0;

  constructor(plan: ShippingPlan, deps: ShipperDeps) {
    this.#plan = plan;
    this.#deps = deps;
  }

  /** The index of the last log entry in the folder; 0 if it is not known yet. */
  get index(): Index {
    return this.#position?.index ?? 0;
  }

  /** A problem with full backups, although the log is being uploaded; null if there is none. The
   * gap before a cluster's first full backup is no problem. */
  get error(): string | null {
    const deadline = this.#fullBeganAt + Math.max(this.#plan.everyMillis, fullMillisMin);
    if (this.takingFull !== null && this.#deps.wallMillis() > deadline) {
      return `a full backup has been running since ${new Date(this.#fullBeganAt).toISOString()}`;
    }
    const hasGap = this.#gapEnd !== null && this.fullAt > 0;
    return this.#fullError ?? (hasGap ? 'the log has a gap: a full backup is being taken' : null);
  }

  /**
   * Uploads one log file, if there are new entries, and begins a full backup if one is due. May be
   * called again after an error.
   * @returns whether the folder now has all entries that were committed before the call
   * @throws QuorateError when the store fails, or is used by a copy of this cluster
   */
  async ship(): Promise<boolean> {
    this.#position ??= await this.#find();
    if (await this.#hasLostFiles(this.#position)) {
      this.#deps.report({ filesLost: true });
      this.#position = null;
      this.#fullIndex = null;
      this.#position = await this.#find();
    }
    const isComplete = await this.#shipAfter(this.#position).catch(async (error: unknown) => {
      if (hasCode(error, 'DISK_FAILED')) await this.#makeSpace();
      throw error;
    });
    this.#events.emit('shipped');
    if (this.takingFull === null && this.#isFullDue()) this.takingFull = this.#takeFull();
    return isComplete;
  }

  /** Finds the end of the log in the folder. */
  async #find(): Promise<Position> {
    const { folder, wallMillis } = this.#deps;
    const fulls = await folder.files('full');
    const newest = fulls.at(-1);
    folder.checkEncryption(fulls);
    if (newest === undefined) return this.#skipToEnd();
    const times = fulls.map(({ timeMillis }) => timeMillis);
    this.fullAt = Math.max(0, ...times.filter((at) => at < wallMillis() + futureBackupMillisMax));
    const end = endOfLog(newest, await folder.files('log', newest.index));
    const read = await this.#read(end.index);
    const entry = typeof read === 'number' ? undefined : read.entries[0];
    const differs = entry !== undefined && end !== newest && entry.timeMillis !== end.timeMillis;
    if (differs || !(await this.#isPast(end, read))) throw this.#usedByCopy();
    [this.#fullIndex, this.#checkedIndex] = [newest.index, end.index];
    return { index: end.index, revision: end.revision, entry };
  }

  /** Whether uploaded entries can no longer be restored from the newest full backup, because a disk
   * was unmounted or a file was deleted. Checks only every `checkMillis`. The check also makes an
   * idle cluster notice a failing store. */
  async #hasLostFiles({ index }: Position): Promise<boolean> {
    const { folder, wallMillis } = this.#deps;
    if (Math.abs(wallMillis() - this.#checkedAt) < checkMillis) return false;
    const fullIndex = this.#fullIndex;
    const newest = (await folder.files('full', fullIndex ?? 0)).at(-1);
    // The check begins after a known gap. That gap is reported already, until the next full backup.
    const from = { index: Math.max(this.#gapEnd ?? 0, newest?.index ?? fullIndex ?? 0) };
    const logs = await folder.files('log', Math.min(from.index, this.#checkedIndex) + 1);
    folder.checkEncryption(logs);
    await this.#checkForCopy(logs.filter((log) => log.index > this.#checkedIndex));
    const end = endOfLog(from, logs);
    [this.#checkedIndex, this.#checkedAt] = [index, wallMillis()];
    return end.index < index || (fullIndex !== null && newest === undefined);
  }

  /**
   * Detects log files from a copy of this cluster. A cluster on cloned disks has the same id, and
   * so the same folder. A restore takes the files with the highest index. So the cluster that is
   * behind must stop uploading, and the cluster that is ahead needs a full backup after the other's
   * files.
   */
  async #checkForCopy(logs: readonly LogPoint[]): Promise<void> {
    const other = logs.findLast(({ timeMillis }) => !this.#ownTimes.has(timeMillis));
    if (other !== undefined) {
      const read = await this.#read(other.index);
      if (!(await this.#isPast(other, read))) throw this.#usedByCopy();
      // The shipper of an earlier leader may have written the file. The file is from a copy only if
      // its time differs from the time of our entry at that index.
      if (typeof read !== 'number' && read.entries[0]?.timeMillis !== other.timeMillis) {
        this.#gapEnd = read.appliedIndex;
        this.#fullError = this.#usedByCopy().message;
      }
    }
    this.#ownTimes.clear();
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
      this.#ownTimes.add(entry.timeMillis);
      await this.#deps.folder.putLog(about, this.#plan.clusterId, entries);
      this.#position = { index, revision, entry };
    }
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
    this.#fullBeganAt = wallMillis();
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
      const { first, max } = retryMillis;
      this.#pauseMillis = Math.min(2 * this.#pauseMillis || first, max);
      this.#fullError = (error as Error).message;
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

  /** Deletes old backups. Keeps the last full backup before the retention period, and all files
   * after it. The clock may be wrong, so at least as many full backups are kept as the schedule
   * takes in that period. */
  async #prune(): Promise<void> {
    const { folder, wallMillis } = this.#deps;
    const fulls = await folder.files('full');
    const now = wallMillis();
    const isRetained = ({ timeMillis }: LogPoint): boolean =>
      timeMillis > now - this.#plan.retentionMillis && timeMillis < now + futureBackupMillisMax;
    const scheduled = Math.ceil(this.#plan.retentionMillis / this.#plan.everyMillis);
    const first = fulls.some(isRetained) ? fulls.findIndex(isRetained) : fulls.length;
    const before = Math.min(first, fulls.length - scheduled) - 1;
    const oldest = fulls[before];
    if (oldest !== undefined) await folder.prune(fulls.slice(0, before), oldest.index);
  }
}
