/**
 * Point-in-time recovery: loads a full backup from a cluster's folder, and applies the log after
 * the backup, up to a time or a revision.
 *
 * Invariant: the result is exactly the state that the cluster had at the target. If a file that is
 * needed to reach the target is missing or damaged, the result is an error, and never an earlier
 * state. The end of the backups is the entry that they record (recorded-end.ts), or a later one.
 */

import * as fs from 'node:fs/promises';
import { tmpdir } from 'node:os';
import * as path from 'node:path';
import { hasCode, invalidInput, QuorateError } from '../../../../core/base/errors.ts';
import { type Store, StoreDamageError } from '../../../../core/base/store.ts';
import { mebibyte } from '../../../../core/base/text/units.ts';
import type { Entry, Index } from '../../../../core/raft/types.ts';
import { promised } from '../../../../core/storage/disk/disk-errors.ts';
import { temporaryNameFor } from '../../../server/backup/commands.ts';
import { migrateBackup } from '../../../server/migrations/migrate-backup.ts';
import { decodeCommand } from '../../../state/commands/command-codec.ts';
import type { Machine } from '../../../state/machine.ts';
import { machineVersions } from '../../../state/versions.ts';
import { temporaryPath } from '../../temporary-path.ts';
import { withStoreIn } from '../../temporary-store.ts';
import { type BackupSummary, countsOf, readWhole } from '../backup.ts';
import {
  checkArguments,
  type RestoreArguments,
  type RestoredCluster,
  restoreFrom,
  sourceOf,
} from '../restore-backup.ts';
import {
  type BackupFolder,
  continues,
  decodeLog,
  endOfLog,
  type StoredFile,
} from './backup-folder.ts';
import { endName, logsAfter, type RecordedEnd, readEnd } from './recorded-end.ts';

/** The maximum number of log files that are downloaded at once. Most files are small, so round
 * trips dominate the time. After a large file there are fewer downloads, which together take about
 * `downloadBytes` of memory. */
const downloadsMax = 16;
const downloadBytes = 16 * mebibyte;

/** Changes to the state are collected up to this many bytes before they are written to the
 * temporary store. */
const batchBytes = 8 * mebibyte;

const lateWarning =
  'only a full backup has this revision: its records and znodes may be from a later moment';

const unrecordedWarning =
  'an earlier version has written the last backups, and has not recorded where they end: ' +
  'check the time of the last write';

/** The point at which a recovery stops. Without either field, it stops at the end of the log. */
export interface RecoveryTarget {
  /** Stop after the last entry that was written at or before this time, milliseconds since 1970. */
  readonly timeMillis?: number | undefined;
  /** Stop right after the change that created this revision. */
  readonly revision?: number | undefined;
}

/** Receives the progress and the warnings of a recovery. */
export interface RecoveryListener {
  /** Reports the progress of one step of the recovery. @param total 0 if the total is unknown */
  progress(
    step: 'downloaded' | 'loaded' | 'replayed' | 'written',
    done: number,
    total: number,
  ): void;
  /** Reports a problem after which the recovery continues, for example with an older full backup
   * instead of a damaged backup. */
  warn(line: string): void;
}

/** Returns the folder of the only cluster that has backups at this location.
 * @throws QuorateError if there is no such cluster, or several. */
export async function onlyCluster(folder: BackupFolder): Promise<BackupFolder> {
  const [first, ...others] = await folder.clusters();
  if (first === undefined) throw noBackups(folder);
  if (others.length === 0) return first;
  const message = `${folder.location} has backups of ${others.length + 1} clusters`;
  throw invalidInput(`${message}: name one that quorate snapshot list shows`);
}

/** The error for a folder without a full backup. */
export function noBackups({ location }: BackupFolder): QuorateError {
  const message = `${location} has no full backup: name the backup-to of the servers`;
  return new QuorateError('NOT_FOUND', message);
}

/**
 * Creates the data directory of a new cluster's first server from the backups of a cluster.
 * @throws QuorateError when the target cannot be restored, or the store or the directory fails.
 */
export async function restoreToPoint(
  folder: BackupFolder,
  options: RestoreArguments & { readonly target: RecoveryTarget },
  listener: RecoveryListener,
): Promise<RestoredCluster<BackupSummary>> {
  const { target } = options;
  checkArguments(options);
  // The record is read before any listing, so that it is not ahead of a cluster's new files.
  const recorded = isEnd(target) ? await readEnd(folder) : null;
  // Two listings are joined, because a missing full backup may be the only exact way to the target.
  const fulls = await folder.files('full', 0, await folder.files('full'));
  using temporary = temporaryPath(await temporaryDirectory(options.data));
  const file = path.join(temporary.path, 'full.backup');
  for (const full of await startingPoints(folder, fulls, target)) {
    const restored = await withStoreIn(temporary.path, async (store) => {
      const loaded = await load({ folder, full, file, store }, listener);
      // The state may be past the target although the file's name is not: the clock that dated the
      // backup may have been behind the clock that dated the entries.
      if (loaded === null || isPast(loaded.machine, target)) return null;
      if (full.revision === target.revision) listener.warn(lateWarning);
      const replay = new Replay(loaded, target, { folder, store, directory: temporary.path });
      const from = await replay.run(fulls, recorded, listener);
      const { clusterId, index, revision } = from;
      // A recovery to a revision may apply its last log entry only in part, so that entry does not
      // count as shared with the old cluster.
      const sharedIndex = index - Number(target.revision !== undefined);
      const source = {
        ...sourceOf(file, { ...loaded, summary: from }, { ...options, sharedIndex }),
        fingerprint: `${clusterId} ${index} ${revision}`,
        laterEntries: replay.entriesWithRecords(),
      };
      const written = (done: number, total: number) => listener.progress('written', done, total);
      return restoreFrom(async () => source, options, written, store);
    });
    if (restored !== null) return restored;
  }
  const [oldest] = fulls;
  if (oldest === undefined) throw noBackups(folder);
  const message = isPast(oldest, target)
    ? `the backups begin at ${pointText(oldest)}: choose that, or a later one`
    : 'no full backup before that point is intact: choose a later one';
  throw new QuorateError('NOT_FOUND', message);
}

/** Creates the directory for the downloads. With a data directory, the name is fixed: a server that
 * is killed during a restore starts again, and must not leave a decrypted copy each time. */
async function temporaryDirectory(data: string | undefined): Promise<string> {
  if (data === undefined) return fs.mkdtemp(path.join(tmpdir(), 'quorate-restore-'));
  const directory = temporaryNameFor('restore', data);
  await fs.rm(directory, { recursive: true, force: true });
  await fs.mkdir(directory, 0o700);
  return directory;
}

/** Returns the full backups from which the target can be reached, in the order in which to try
 * them. */
async function startingPoints(
  folder: BackupFolder,
  fulls: readonly StoredFile[],
  target: RecoveryTarget,
): Promise<readonly StoredFile[]> {
  const usable = fulls.filter((full) => !isPast(full, target));
  const late = usable.filter(({ revision }) => revision === target.revision);
  const early = usable.filter((full) => !late.includes(full)).reverse();
  const [[before], [after]] = [early, late];
  if (before === undefined || after === undefined) return [...early, ...late];
  const end = endOfLog(before, await logsAfter(folder, before.index));
  return end.index >= after.index ? [...early, ...late] : late;
}

function isEnd({ timeMillis, revision }: RecoveryTarget): boolean {
  return timeMillis === undefined && revision === undefined;
}

function isPast(point: Required<RecoveryTarget>, target: RecoveryTarget): boolean {
  const isAbove = (field: keyof RecoveryTarget): boolean =>
    Number(point[field]) > (target[field] ?? Number.POSITIVE_INFINITY);
  return isAbove('timeMillis') || isAbove('revision');
}

function pointText({ timeMillis, revision }: { timeMillis: number; revision: number }): string {
  return `${new Date(timeMillis).toISOString()} (revision ${revision})`;
}

/** Downloads a full backup and loads its state. Returns null, after a warning, if the backup is
 * damaged. */
async function load(
  from: { folder: BackupFolder; full: StoredFile; file: string; store: Store },
  { progress, warn }: RecoveryListener,
): Promise<Awaited<ReturnType<typeof readWhole>> | null> {
  const { folder, full, file, store } = from;
  try {
    await folder.getFull(full, file, (bytes) => progress('downloaded', bytes, 0));
    const loaded = (bytes: number, total: number): void => progress('loaded', bytes, total);
    await migrateBackup(file, file, loaded);
    return await readWhole(file, loaded, store);
  } catch (error) {
    const reason = damageOf(error).replace(file, 'it');
    warn(`${folder.location}/${full.name} cannot be used: ${reason}`);
    return null;
  }
}

/**
 * Returns the message of an error that means that a file is damaged.
 * @throws the error itself if it comes from the object store, the network, this disk or the keys.
 */
function damageOf(error: unknown): string {
  const { code = '', message } = error as NodeJS.ErrnoException;
  if (error instanceof StoreDamageError) throw error;
  if (/^(DISK_FAILED|BAD_REQUEST|E[A-Z]+)$/.test(code)) throw error;
  return message;
}

/** Applies the log in a folder to the state of a full backup. */
class Replay {
  readonly #summary: BackupSummary;
  readonly #machine: Machine;
  readonly #target: RecoveryTarget;
  readonly #deps: { folder: BackupFolder; store: Store; directory: string };
  /** The log files that were applied, as the indexes of their last entries. Each file is kept in
   * the temporary directory under that index. */
  readonly #applied: Index[] = [];
  #hasSeenLater = false;
  /** How many files are downloaded at once. */
  #downloads = 1;

  constructor(
    { summary, machine }: { summary: BackupSummary; machine: Machine },
    target: RecoveryTarget,
    deps: { folder: BackupFolder; store: Store; directory: string },
  ) {
    this.#summary = summary;
    this.#machine = machine;
    this.#target = target;
    this.#deps = deps;
    if (target.revision !== undefined) machine.stopAt(target.revision);
  }

  /** Applies the log up to the target.
   * @returns the summary of the state at the target
   * @throws QuorateError if the target cannot be reached. */
  async run(
    fulls: readonly StoredFile[],
    recorded: RecordedEnd | null,
    { progress, warn }: RecoveryListener,
  ): Promise<BackupSummary> {
    const { folder } = this.#deps;
    const machine = this.#machine;
    const logs = await logsAfter(folder, machine.appliedIndex, recorded?.index);
    const total = logs.findIndex((log) => isPast(log, this.#target)) + 1 || logs.length;
    const downloads: Promise<Buffer>[] = [];
    let damage: string | null = null;
    for (const [at, log] of logs.entries()) {
      const isNeeded = (file: StoredFile): boolean => continues(file, machine.appliedIndex);
      if (this.#isReached || !(isNeeded(log) || logs.slice(at).some(isNeeded))) break;
      for (const ahead of logs.slice(at + downloads.length, at + this.#downloads)) {
        downloads.push(folder.getLog(ahead));
        // A failed download ahead must not become an unhandled rejection. Its error counts only if
        // the file is needed.
        downloads.at(-1)?.catch(() => {});
      }
      const download = downloads.shift() as Promise<Buffer>;
      if (!isNeeded(log)) continue;
      // A damaged file does not end the recovery yet. A second download may be intact, or another
      // file may have the same entries.
      damage = await this.#applyFile(log, download);
      if (damage !== null) damage = await this.#applyFile(log, folder.getLog(log));
      progress('replayed', Math.min(at + 1, total), total);
    }
    const { appliedIndex: index, appliedTerm: term } = machine;
    if (!this.#isReached) this.#checkEnd({ fulls, logs, recorded }, damage);
    const isRecorded = (file: StoredFile): boolean => file.hasRecordedEnd && file.index === index;
    if (isEnd(this.#target) && recorded?.index !== index && ![...fulls, ...logs].some(isRecorded)) {
      warn(unrecordedWarning);
    }
    const time = new Date(machine.timeMillis).toISOString();
    return { ...this.#summary, ...countsOf(machine), file: folder.location, index, term, time };
  }

  /** Checks that the target is reached, although the log has no more entries to apply.
   * @param damage why the next file cannot be used; null if there is no next file
   * @throws QuorateError if the target is later, or may be later. */
  #checkEnd(
    found: {
      fulls: readonly StoredFile[];
      logs: readonly StoredFile[];
      recorded: RecordedEnd | null;
    },
    damage: string | null,
  ): void {
    const { fulls, logs, recorded } = found;
    const { appliedIndex: index, revision } = this.#machine;
    // A full backup at the last applied entry proves that nothing was written until the backup's
    // time, so times up to then can be restored.
    const idle = fulls.filter((full) => full.index === index).map((full) => full.timeMillis);
    const timeMillis = Math.max(this.#machine.timeMillis, ...idle);
    if ((this.#target.timeMillis ?? Number.POSITIVE_INFINITY) <= timeMillis) return;
    const fail = (code: 'DAMAGED' | 'NOT_FOUND', reason: string): never => {
      const last = `the last time that can be restored is ${pointText({ timeMillis, revision })}`;
      throw new QuorateError(code, `${last}: ${damage ?? reason}`);
    };
    const end = Math.max(logs.at(-1)?.index ?? 0, fulls.at(-1)?.index ?? 0, recorded?.index ?? 0);
    if (index < end) fail('DAMAGED', `the log after entry ${index} is missing`);
    if (!isEnd(this.#target)) fail('NOT_FOUND', 'the log ends there');
    if (recorded === null && [...fulls, ...logs].some((file) => file.hasRecordedEnd)) {
      const file = `${this.#deps.folder.location}/${endName}`;
      fail('DAMAGED', `${file} is missing or damaged, so there may have been later writes`);
    }
  }

  /** Yields the applied entries that hold records which the streams still have. */
  async *entriesWithRecords(): AsyncGenerator<readonly Entry[]> {
    const retained = this.#machine.retainedRecords();
    try {
      const all = retained.entries({ first: this.#summary.index + 1, last: retained.index });
      let next = all.next();
      for (const last of this.#applied) {
        const wanted = new Set<Index>();
        for (; !next.done && (next.value === null || next.value.index <= last); next = all.next()) {
          if (next.value !== null) wanted.add(next.value.index);
        }
        if (wanted.size === 0) continue;
        const packed = await fs.readFile(path.join(this.#deps.directory, String(last)));
        const entries = await decodeLog(packed, this.#summary.clusterId);
        yield entries.filter(({ index }) => wanted.has(index));
      }
    } finally {
      retained.release();
    }
  }

  get #isReached(): boolean {
    const { revision = Number.POSITIVE_INFINITY } = this.#target;
    return this.#hasSeenLater || this.#machine.revision >= revision;
  }

  /** Applies the entries of one log file, up to the target.
   * @returns null, or why the file cannot be used. */
  async #applyFile(log: StoredFile, download: Promise<Buffer>): Promise<string | null> {
    const { folder, directory } = this.#deps;
    const machine = this.#machine;
    let entries: readonly Entry[];
    try {
      entries = await decodeLog(await download, this.#summary.clusterId);
      this.#checkContinuity(entries, log);
    } catch (error) {
      // The keys have decrypted the full backup, so a log file that they cannot decrypt is treated
      // as damaged.
      const isKeyError = hasCode(error, 'BAD_REQUEST');
      const reason = isKeyError ? error.message : damageOf(error);
      return `${folder.location}/${log.name} cannot be used: ${reason}`;
    }
    for (const entry of entries) {
      if (entry.index <= machine.appliedIndex) continue;
      this.#hasSeenLater = isPast({ timeMillis: entry.timeMillis, revision: 0 }, this.#target);
      if (this.#isReached) break;
      apply(machine, entry);
      if (machine.rows.overlayBytes >= batchBytes) await this.#flush();
    }
    const packed = await download;
    this.#downloads = Math.min(downloadsMax, Math.ceil(downloadBytes / packed.length));
    await fs.writeFile(path.join(directory, String(log.index)), packed);
    this.#applied.push(log.index);
    return null;
  }

  #checkContinuity(entries: readonly Entry[], log: StoredFile): void {
    const { appliedIndex, appliedTerm, timeMillis } = this.#machine;
    const first = log.index - entries.length + 1;
    if (first > log.first || entries.some(({ index }, at) => index !== first + at)) {
      throw new Error('it has other entries than its name says');
    }
    const shared = entries[appliedIndex - first];
    // A file usually repeats the entry before its first, which must match the applied entry. A
    // cluster that began with a snapshot has no such entry for its first file.
    if (shared !== undefined && (shared.term !== appliedTerm || shared.timeMillis !== timeMillis)) {
      throw new Error('it is of a copy of this cluster');
    }
  }

  /** Writes the changes of the state from memory to the temporary store. */
  async #flush(): Promise<void> {
    while (this.#machine.sweep());
    const { batch, done: release } = this.#machine.takeCheckpoint();
    release();
    await promised((done) => this.#deps.store.write(batch.changes, done));
    batch.written();
  }
}

function apply(machine: Machine, entry: Entry): void {
  const { index, term, timeMillis, configuration } = entry;
  const meta = { index, term, timeMillis };
  if (configuration !== null) return machine.applyConfiguration(meta, configuration);
  if (entry.kind === 'noop') return machine.applyNoop(meta);
  machine.apply(meta, decodeCommand(entry.data));
  if (machine.version <= machineVersions.newest) return;
  const message = `log entry ${index} brings version ${machine.version} of the state machine`;
  throw invalidInput(`${message}: restore with a newer version of Quorate`);
}
