/**
 * Backups that clients take from this server while it runs. A backup is a snapshot with the log
 * entries that hold its records, in the same frames that a follower receives. The client
 * requests one frame after the other and reports what it has. So a lost request can be repeated,
 * and no frame is made in advance.
 *
 * Invariant: while a backup is in progress, the log drops nothing (compactor.ts), so every record
 * in the snapshot can be read. A backup is therefore ended before the log fills the disk.
 */

import type { ErrorInfo } from '../../base/errors.ts';
import type { Outcome } from '../../base/outcome.ts';
import type { Index } from '../../raft/types.ts';
import { encodeTransfer } from '../../transport/messages/transfer-codec.ts';
import type { BackupAsked } from '../../transport/messages/transfer-position.ts';
import { isLastPart, type TransferPosition } from '../../transport/messages/transfer-position.ts';
import { freeBytesOf, isDiskShort } from '../health/short-disk.ts';
import { OutgoingSnapshot, type TransferSources } from './outgoing-snapshot.ts';

/** Length of a frame, bytes. */
const frameBytes = 1024 * 1024;

/** A client that is silent for `idleMillisMax` is considered gone. After the last frame, which the
 * client may request again, `lastMillisMax` applies instead. */
const idleMillisMax = 60_000;
const lastMillisMax = 5000;

/** The maximum number of backups at once: each keeps a view of the store. */
const backupsMax = 4;

export interface BackupsDeps extends TransferSources {
  /** The total length of the log segments with entries after `index`, bytes. */
  readonly logBytesAfter: (index: Index) => number;
}

type Answer = (outcome: Outcome<Uint8Array>) => void;

/** A backup in progress. */
interface Backup {
  readonly snapshot: OutgoingSnapshot;
  /** When the backup ends unless its client asks again, monotonic milliseconds. */
  endsAt: number;
  /** The connection of the client's last request. */
  connection?: BackupAsked['connection'];
  /** The length of the log after the snapshot when the backup began, bytes. */
  readonly logBytes: number;
}

export class Backups {
  readonly #deps: BackupsDeps;
  readonly #backups = new Map<number, Backup>();

  constructor(deps: BackupsDeps) {
    this.#deps = deps;
  }

  /** True while a backup is in progress, so that the log must not drop anything. */
  get isHolding(): boolean {
    return this.#backups.size > 0;
  }

  /** Answers a client with the next frame of its backup: first the offer, which describes the
   * backup, then the part after what the client has. */
  ask({ backup: key, after, connection }: BackupAsked, answer: Answer): void {
    const backup = this.#backups.get(key) ?? (after === null ? this.#begin(key) : null);
    if (backup === null) {
      return answer({ ok: false, error: after === null ? tooMany : unknownBackup });
    }
    backup.endsAt = this.#now + idleMillisMax;
    backup.connection = connection;
    if (after === null) answer({ ok: true, value: encodeTransfer(backup.snapshot.offer(key)) });
    else this.#read(key, backup, after, answer);
  }

  /** Ends backups whose client is gone, or for which the log has grown too much for the disk. Call
   * it once a tick. */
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

  /** Begins a backup. Returns null if too many backups are in progress. A backup whose client has
   * disconnected may be continued, but only until its place is needed. */
  #begin(key: number): Backup | null {
    for (const [other, { connection }] of this.#backups) {
      if (this.#backups.size >= backupsMax && connection?.isClosed) this.#end(other);
    }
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
        const again = { backup: key, after, connection: backup.connection };
        return this.#deps.clock.afterTurn(() => this.ask(again, answer));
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

/** The error when the backup's entries are not all on disk yet, or when a read for the backup is
 * still in progress because the client repeated its request. */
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

/** The error for a backup that has ended. Clients do not retry it, because no other server has this
 * backup. */
const unknownBackup: ErrorInfo = {
  code: 'NOT_FOUND',
  message:
    'this backup has ended, because the connection to its server was lost or its disk was ' +
    'nearly full: start the backup again',
};
