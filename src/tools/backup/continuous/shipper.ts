/**
 * Ships the committed log of a cluster to its backup folder, takes full backups, and deletes what
 * the retention no longer needs. It is a client of the cluster, and keeps nothing on its own: the
 * folder shows where to continue. So it may be killed at any time, and two may run at once.
 *
 * Invariants: the log in the folder has a gap only where the cluster has dropped entries before
 * they were shipped, or shipped again after the store has lost them. A full backup follows each
 * gap. The newest full backups and the log after them are never deleted. No readable file is put
 * among encrypted ones.
 */

import { EventEmitter, once } from 'node:events';
import { hasCode, QuorateError } from '../../../base/errors.js';
import { futureBackupMillisMax } from '../../../base/limits.js';
import { mebibyte } from '../../../base/text/units.js';
import type { Entry, Index } from '../../../raft/types.js';
import type { LogRead } from '../../../replica/api.js';
import { type BackupFolder, endOfLog, type LogPoint } from './backup-folder.js';

/** A file of the log ends at about this size, before compression. */
const fileBytesMax = 8 * mebibyte;

/** The pause after a full backup that failed, milliseconds. It doubles with each failure. */
const retryMillis = { first: 60_000, max: 3_600_000 };

/** A full backup may take until the next is due, and at least this long, milliseconds. */
const fullMillisMin = 3_600_000;

/** How often the folder is checked for lost files and those of a copy, milliseconds. */
const checkMillis = 30_000;

/** The times of entries go back by less than this, unless a clock is wrong, milliseconds. */
const skewMillisMax = 60_000;

/** What is shipped, and how long it is kept. */
export interface ShippingPlan {
  readonly clusterId: string;
  /** The time between full backups, milliseconds. */
  readonly everyMillis: number;
  /** Every moment this far back stays restorable, milliseconds. */
  readonly retentionMillis: number;
}

export interface ShipperDeps {
  readonly folder: BackupFolder;
  /** Reads committed entries. @throws QuorateError TRIMMED if the first of them was dropped */
  readonly readLog: (from: Index) => Promise<LogRead>;
  /** Takes and verifies a backup, calls `use`, and removes the file. */
  readonly withBackup: (use: (file: string, point: LogPoint) => Promise<void>) => Promise<void>;
  /** Old files stay for now. */
  readonly pruneFailed: (reason: string) => void;
  /** Files have disappeared from the folder. They are shipped again, or a full backup follows. */
  readonly filesLost: () => void;
  readonly wallMillis: () => number;
}

/** How far the log is shipped. */
interface Position extends Omit<LogPoint, 'timeMillis'> {
  /** The entry at `index`, if it could be read. */
  readonly entry: Entry | undefined;
}

/** The shipping of one cluster. */
export class Shipper {
  /** When the newest full backup was taken, milliseconds since 1970; 0: unknown, or never. */
  fullAt = 0;
  /** The full backup in progress. It never rejects. */
  takingFull: Promise<void> | null = null;
  readonly #plan: ShippingPlan;
  readonly #deps: ShipperDeps;
  readonly #events = new EventEmitter();
  #position: Position | null = null;
  /** The end of a gap that no full backup follows yet; null: there is none. */
  #gapEnd: Index | null = null;
  /** The last entry of the newest full backup; null: the folder has none. */
  #fullIndex: Index | null = null;
  /** The log after this entry is not checked for a copy's files yet, and the last check's time. */
  #checkedIndex: Index = 0;
  #checkedAt = 0;
  /** The times in the names of the files of the log that were written since then. */
  readonly #ownTimes = new Set<number>();
  /** Why the last full backup failed, or another one is needed; null: it succeeded. */
  #fullError: string | null = null;
  #fullBeganAt = 0;
  #failedAt = 0;
  #pauseMillis = 0;
  /** When old files were last deleted because an upload had failed. */
  #prunedAt = 0;

  constructor(plan: ShippingPlan, deps: ShipperDeps) {
    this.#plan = plan;
    this.#deps = deps;
  }

  /** The last entry in the folder; 0: unknown. */
  get index(): Index {
    return this.#position?.index ?? 0;
  }

  /** What is wrong although the log is shipped; null: nothing. A first backup may take its time. */
  get error(): string | null {
    const deadline = this.#fullBeganAt + Math.max(this.#plan.everyMillis, fullMillisMin);
    if (this.takingFull !== null && this.#deps.wallMillis() > deadline) {
      return `a full backup has been running since ${new Date(this.#fullBeganAt).toISOString()}`;
    }
    const hasGap = this.#gapEnd !== null && this.fullAt > 0;
    return this.#fullError ?? (hasGap ? 'the log has a gap: a full backup is being taken' : null);
  }

  /**
   * Writes one file of the log, if there are new entries, and begins a full backup if one is due.
   * After an error it can be called again.
   * @returns whether the folder now has all that was committed before the call
   * @throws QuorateError when the store fails, or is used by a copy of this cluster
   */
  async ship(): Promise<boolean> {
    this.#position ??= await this.#find();
    if (await this.#hasLostFiles(this.#position)) {
      this.#deps.filesLost();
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

  /** Now and then, checks that the shipped entries can be restored from the newest full backup: a
   * disk may have been unmounted, or a file deleted. So an idle cluster uses its store too. */
  async #hasLostFiles({ index }: Position): Promise<boolean> {
    const { folder, wallMillis } = this.#deps;
    if (Math.abs(wallMillis() - this.#checkedAt) < checkMillis) return false;
    const fullIndex = this.#fullIndex;
    const newest = (await folder.files('full', fullIndex ?? 0)).at(-1);
    // A known gap is an alarm already, until the next full backup.
    const from = { index: Math.max(this.#gapEnd ?? 0, newest?.index ?? fullIndex ?? 0) };
    const logs = await folder.files('log', Math.min(from.index, this.#checkedIndex) + 1);
    folder.checkEncryption(logs);
    await this.#checkForCopy(logs.filter((log) => log.index > this.#checkedIndex));
    const end = endOfLog(from, logs);
    [this.#checkedIndex, this.#checkedAt] = [index, wallMillis()];
    return end.index < index || (fullIndex !== null && newest === undefined);
  }

  /** A cluster on cloned disks has the same id, and so the same folder. A restore takes the files
   * with the highest index. So the cluster that is behind must stop, and the one that is ahead
   * needs a full backup after the files of the other. */
  async #checkForCopy(logs: readonly LogPoint[]): Promise<void> {
    const other = logs.findLast(({ timeMillis }) => !this.#ownTimes.has(timeMillis));
    if (other !== undefined) {
      const read = await this.#read(other.index);
      if (!(await this.#isPast(other, read))) throw this.#usedByCopy();
      // The shipper of an earlier leader may have written it.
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

  /** Whether the log of this cluster has passed a point. @param read from there on */
  async #isPast(point: LogPoint, read: LogRead | Index): Promise<boolean> {
    if (typeof read !== 'number') return read.appliedIndex >= point.index;
    const [later] = (await this.#deps.readLog(read)).entries;
    return later === undefined || later.timeMillis > point.timeMillis - skewMillisMax;
  }

  /** @returns the entries, or the index at which the log begins if that is after `from`. */
  #read(from: Index): Promise<LogRead | Index> {
    return this.#deps.readLog(from).catch((error: unknown) => {
      if (!hasCode(error, 'TRIMMED')) throw error;
      return Number(error.hints.expected);
    });
  }

  /** Leaves a gap up to the newest entry. */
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
    // The clock may have been set back.
    if (Math.abs(now - this.#failedAt) < this.#pauseMillis) return false;
    const isOld = now >= this.fullAt + this.#plan.everyMillis;
    return isOld || this.#gapEnd !== null || this.fullAt > now + futureBackupMillisMax;
  }

  async #takeFull(): Promise<void> {
    const { folder, withBackup, wallMillis } = this.#deps;
    this.#fullBeganAt = wallMillis();
    try {
      await withBackup(async (file, point) => {
        // The next shipper continues at the newest full backup, so the log must reach it first.
        while ((this.#position?.index ?? 0) < point.index) await once(this.#events, 'shipped');
        await folder.putFull(point, file);
        [this.fullAt, this.#fullIndex] = [point.timeMillis, point.index];
        if (point.index >= (this.#gapEnd ?? 0)) this.#gapEnd = null;
      });
      this.#fullError = null;
      this.#pauseMillis = 0;
      await this.#prune().catch(({ message }: Error) => this.#deps.pruneFailed(message));
    } catch (error) {
      this.#failedAt = wallMillis();
      const { first, max } = retryMillis;
      this.#pauseMillis = Math.min(2 * this.#pauseMillis || first, max);
      this.#fullError = (error as Error).message;
      await this.#makeSpace();
    }
    this.takingFull = null;
  }

  /** An upload has failed, perhaps because the store is full. Deletes what the retention allows. */
  async #makeSpace(): Promise<void> {
    const now = this.#deps.wallMillis();
    if (Math.abs(now - this.#prunedAt) < checkMillis) return;
    this.#prunedAt = now;
    // The error of the upload is reported.
    await this.#prune().catch(() => {});
  }

  /** Keeps the last full backup before the retention begins, and all after it. The clock may be
   * wrong, so it also keeps as many as the schedule takes in that time. */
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
