/**
 * Backups that clients take from this server while it runs. A backup is a snapshot with the entries
 * that hold its records, in the same frames that a follower receives. The client requests one frame
 * after the other and reports what it has. So a lost request can be repeated, and no frame is made
 * in advance.
 *
 * Invariant: while a backup is in progress, the log drops nothing (compactor.ts), so every record
 * in the snapshot can be read. The view of the kept records is taken before the snapshot is made:
 * an entry that had none then has none in the snapshot.
 */

import type { ErrorInfo } from '../../base/errors.js';
import type { SnapshotSource, SnapshotStore } from '../../storage/snapshots/snapshot-store.js';
import { encodeTransfer } from '../../wire/peer/transfer-codec.js';
import { goalOf, isAllThere, type TransferPlace } from '../../wire/peer/transfer-position.js';
import type { BackupAsked, Outcome } from '../api.js';
import type { Snapshotter } from './snapshotter.js';
import { TransferReader, type TransferSources, type WantedRecords } from './transfer-reader.js';

/** Length of a frame, bytes. Making one takes a few milliseconds of the event loop. */
const frameBytes = 1024 * 1024;

/** A client that is silent for this long is gone, milliseconds. The second limit applies after the
 * last frame, which the client may request again. */
const idleMillisMax = 60_000;
const lastMillisMax = 5000;

/** The maximum number of backups at once: each keeps a file open. */
const backupsMax = 4;

/** How long the first request may wait, milliseconds: the client would take a longer silence for a
 * dead server. Then it may retry after the second time. */
const patienceMillis = 300;
const retryAfterMillis = 100;

export interface BackupsDeps extends TransferSources {
  readonly snapshots: Pick<SnapshotStore, 'openNewest'>;
  readonly snapshotter: Pick<Snapshotter, 'want'>;
  /** False while the disk is full. */
  readonly hasSpace: () => boolean;
}

type Answer = (outcome: Outcome<Uint8Array>) => void;

/** A backup in progress. */
interface Backup {
  readonly key: number;
  /** When its client is considered gone, monotonic milliseconds. */
  endsAt: number;
  /** Null while the snapshot is being made. */
  source: SnapshotSource | null;
  /** The records that were kept when it began, and all later entries. */
  readonly wanted: WantedRecords;
  /** A reader that continues at `place`. */
  reading: { readonly reader: TransferReader; readonly place: TransferPlace } | null;
  isBusy: boolean;
  /** Requests that wait for the offer, and since when. */
  waiting: { readonly answer: Answer; readonly since: number }[];
}

export class Backups {
  readonly #deps: BackupsDeps;
  readonly #backups = new Map<number, Backup>();

  constructor(deps: BackupsDeps) {
    this.#deps = deps;
  }

  /** Whether the log must keep all that it has. */
  get isHolding(): boolean {
    return this.#backups.size > 0;
  }

  /** Answers with a frame: the offer, or the part after what the client has. */
  ask({ backup: key, after }: BackupAsked, answer: Answer): void {
    const known = this.#backups.get(key);
    if (after !== null) return this.#part(known, after, answer);
    if (known === undefined) return this.#begin(key, answer);
    known.endsAt = this.#now + idleMillisMax;
    if (known.source !== null) answer(offerOf(known.key, known.source));
    else known.waiting.push({ answer, since: this.#now });
  }

  /** Once a tick. */
  ticked(): void {
    if (this.#backups.size === 0) return;
    const now = this.#now;
    const hasSpace = this.#deps.hasSpace();
    for (const backup of this.#backups.values()) {
      if (!hasSpace) this.#end(backup, fullDisk);
      else if (now >= backup.endsAt) this.#end(backup, unknownBackup);
      const late = backup.waiting.filter(({ since }) => now - since >= patienceMillis);
      backup.waiting = backup.waiting.filter(({ since }) => now - since < patienceMillis);
      for (const { answer } of late) answer({ ok: false, error: inTheMaking });
    }
  }

  stop(error: ErrorInfo): void {
    for (const backup of this.#backups.values()) this.#end(backup, error);
  }

  get #now(): number {
    return this.#deps.clock.monotonicMillis();
  }

  #begin(key: number, answer: Answer): void {
    const { machine, hasSpace, snapshotter } = this.#deps;
    if (!hasSpace()) return answer({ ok: false, error: fullDisk });
    if (this.#backups.size >= backupsMax) return answer({ ok: false, error: tooMany });
    const now = this.#now;
    const waiting = [{ answer, since: now }];
    const endsAt = now + idleMillisMax;
    const wanted = machine.retainedRecords();
    const begun = { key, endsAt, source: null, wanted, reading: null, isBusy: false, waiting };
    const backup: Backup = begun;
    this.#backups.set(key, backup);
    snapshotter.want((fault) => {
      if (fault !== null) this.#end(backup, failed(fault));
      else if (this.#isOpen(backup)) this.#open(backup);
    });
  }

  #open(backup: Backup): void {
    this.#deps.snapshots.openNewest((error, source) => {
      if (!this.#isOpen(backup)) return source?.close();
      if (source === null) {
        return this.#end(backup, failed(error?.message ?? 'there is no good snapshot'));
      }
      const { index } = source.header.base;
      backup.source = source;
      this.#deps.log.info({ index, fileBytes: source.fileBytes }, 'a client started a backup');
      for (const { answer } of backup.waiting.splice(0)) answer(offerOf(backup.key, source));
    });
  }

  #part(backup: Backup | undefined, after: TransferPlace, answer: Answer): void {
    const source = backup?.source ?? null;
    if (backup === undefined || source === null) {
      return answer({ ok: false, error: unknownBackup });
    }
    if (isAllThere(after, goalOf(source))) {
      const message = 'there is no more of this backup';
      return answer({ ok: false, error: { code: 'BAD_REQUEST', message } });
    }
    backup.endsAt = this.#now + idleMillisMax;
    // The client repeated the request over another link, while the first answer is being read.
    if (backup.isBusy) return answer({ ok: false, error: inTheMaking });
    const { reading } = backup;
    const goesOn =
      reading?.place.entriesAfter === after.entriesAfter &&
      reading.place.fileOffset === after.fileOffset;
    const reader = goesOn ? reading.reader : new TransferReader(source, this.#deps, backup.wanted);
    backup.isBusy = true;
    this.#read(backup, reader, after, answer);
  }

  #read(backup: Backup, reader: TransferReader, after: TransferPlace, answer: Answer): void {
    reader.read(after, frameBytes, (error, part) => {
      if (!this.#isOpen(backup)) return answer({ ok: false, error: unknownBackup });
      if (error === null && part === null) {
        return this.#deps.clock.afterTurn(() => this.#read(backup, reader, after, answer));
      }
      backup.isBusy = false;
      if (part === null) {
        const errorInfo = { ...unknownBackup, message: `this backup ended: ${error?.message}` };
        this.#end(backup, errorInfo);
        return answer({ ok: false, error: errorInfo });
      }
      backup.reading = { reader, place: part.end };
      const isLast = isAllThere(part.end, goalOf(backup.source as SnapshotSource));
      if (isLast) backup.endsAt = this.#now + lastMillisMax;
      answer({ ok: true, value: encodeTransfer({ ...part.body, transfer: backup.key }) });
    });
  }

  #isOpen(backup: Backup): boolean {
    return this.#backups.get(backup.key) === backup;
  }

  #end(backup: Backup, error: ErrorInfo): void {
    if (!this.#isOpen(backup)) return;
    this.#backups.delete(backup.key);
    backup.source?.close();
    backup.wanted.release();
    for (const { answer } of backup.waiting.splice(0)) answer({ ok: false, error });
  }
}

const inTheMaking: ErrorInfo = {
  code: 'OVERLOADED',
  message: 'the snapshot for this backup is still being written',
  retryAfterMillis,
};

const tooMany: ErrorInfo = {
  code: 'BAD_REQUEST',
  message: `this server is already sending ${backupsMax} backups: ask another one, or wait`,
};

/** Final, because no other server has this backup. */
const unknownBackup: ErrorInfo = {
  code: 'NOT_FOUND',
  message: 'the connection to the server that sent this backup was lost: start the backup again',
};

const fullDisk: ErrorInfo = {
  code: 'DISK_FAILED',
  message: 'the disk of this server is full: take the backup from another one',
};

function failed(fault: string): ErrorInfo {
  return { code: 'DISK_FAILED', message: `no snapshot could be written: ${fault}` };
}

function offerOf(transfer: number, source: SnapshotSource): Outcome<Uint8Array> {
  const { header, fileBytes, sha256 } = source;
  const value = encodeTransfer({ type: 'offer', transfer, header, fileBytes, sha256 });
  return { ok: true, value };
}
