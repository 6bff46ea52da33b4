/**
 * Backups that clients take from this server while it runs. A backup is a snapshot with the entries
 * that hold its records, in the same frames that a follower receives. The client requests one frame
 * after the other and reports what it has. So a lost request can be repeated, and no frame is made
 * in advance.
 *
 * Invariant: while a backup is in progress, the log drops nothing (compactor.ts), so every record
 * in the snapshot can be read. So a backup is ended before the log fills the disk.
 */

import type { ErrorInfo } from '../../base/errors.js';
import type { Index } from '../../raft/types.js';
import { encodeTransfer } from '../../transport/messages/transfer-codec.js';
import { isLastPart, type TransferPosition } from '../../transport/messages/transfer-position.js';
import type { BackupAsked, Outcome } from '../api.js';
import { freeBytesOf, isDiskShort } from '../reads/read-holds.js';
import { OutgoingSnapshot, type TransferSources } from './outgoing-snapshot.js';

/** Length of a frame, bytes. */
const frameBytes = 1024 * 1024;

/** A client that is silent for this long is gone, milliseconds. The second limit applies after the
 * last frame, which the client may request again. */
const idleMillisMax = 60_000;
const lastMillisMax = 5000;

/** The maximum number of backups at once: each keeps a view of the store. */
const backupsMax = 4;

export interface BackupsDeps extends TransferSources {
  /** See `LogStore.bytesAfter`. */
  readonly logBytesAfter: (index: Index) => number;
}

type Answer = (outcome: Outcome<Uint8Array>) => void;

/** A backup in progress. */
interface Backup {
  readonly snapshot: OutgoingSnapshot;
  /** When its client is considered gone, monotonic milliseconds. */
  endsAt: number;
  /** The length of the log after the snapshot when the backup began. */
  readonly logBytes: number;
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
    const backup = this.#backups.get(key) ?? (after === null ? this.#begin(key) : null);
    if (backup === null) {
      return answer({ ok: false, error: after === null ? tooMany : unknownBackup });
    }
    backup.endsAt = this.#now + idleMillisMax;
    if (after === null) answer({ ok: true, value: encodeTransfer(backup.snapshot.offer(key)) });
    else this.#read(key, backup, after, answer);
  }

  /** Once a tick. */
  ticked(): void {
    for (const [key, { snapshot, endsAt, logBytes }] of this.#backups) {
      snapshot.ticked();
      const grownBytes = this.#deps.logBytesAfter(snapshot.index) - logBytes;
      if (this.#now >= endsAt || isDiskShort(grownBytes, freeBytesOf(this.#deps))) this.#end(key);
    }
  }

  stop(): void {
    for (const key of this.#backups.keys()) this.#end(key);
  }

  get #now(): number {
    return this.#deps.clock.monotonicMillis();
  }

  /** Null if there are too many. */
  #begin(key: number): Backup | null {
    if (this.#backups.size >= backupsMax) return null;
    const snapshot = new OutgoingSnapshot(key, this.#deps);
    const backup = { snapshot, endsAt: 0, logBytes: this.#deps.logBytesAfter(snapshot.index) };
    this.#backups.set(key, backup);
    this.#deps.log.info({ index: snapshot.index }, 'a client started a backup');
    return backup;
  }

  #read(key: number, backup: Backup, after: TransferPosition, answer: Answer): void {
    const { snapshot } = backup;
    if (!snapshot.isReadable) return answer({ ok: false, error: notReady });
    if (!snapshot.acknowledge(after)) return answer({ ok: false, error: wrongPosition });
    snapshot.read(after, frameBytes, (error, found) => {
      if (error !== null) {
        this.#end(key);
        const message = `this backup ended: ${error.message}`;
        return answer({ ok: false, error: { ...unknownBackup, message } });
      }
      if (found === null) {
        return this.#deps.clock.afterTurn(() => this.ask({ backup: key, after }, answer));
      }
      const part = { ...found.body, transfer: key };
      if (isLastPart(part)) backup.endsAt = this.#now + lastMillisMax;
      answer({ ok: true, value: encodeTransfer(part) });
    });
  }

  #end(key: number): void {
    this.#backups.get(key)?.snapshot.close();
    this.#backups.delete(key);
  }
}

/** The log is behind the state, or the client has repeated its request over another link. */
const notReady: ErrorInfo = {
  code: 'OVERLOADED',
  message: 'the next part of this backup is not ready; try again, or ask another server',
  retryAfterMillis: 100,
};

const wrongPosition: ErrorInfo = {
  code: 'BAD_REQUEST',
  message: 'this backup does not continue at that position: start it again',
};

const tooMany: ErrorInfo = {
  code: 'BAD_REQUEST',
  message: `this server is already sending ${backupsMax} backups: ask another one, or wait`,
};

/** Final, because no other server has this backup. */
const unknownBackup: ErrorInfo = {
  code: 'NOT_FOUND',
  message:
    'this backup has ended, because the connection to its server was lost or its disk was ' +
    'nearly full: start the backup again',
};
