/**
 * Writes a backup file under a temporary name: description, entries, the file of the state, end. It
 * is synced when it is complete. The caller must read it back (backup-reader.ts) before it gives
 * the file its final name. An existing file of that name stays unchanged until then.
 */

import { type Disk, type DiskError, type DiskFile, type Done, inSequence } from '../disk/disk.js';
import { type FileName, giveName, openTemporary } from '../segments/segment-files.js';
import { encodeFrame, encodePreamble, type RunningHash } from '../snapshots/snapshot-format.js';
import type { FrameChecksums } from '../snapshots/snapshot-writer.js';
import {
  type BackupAbout,
  type BackupEntries,
  backupFile,
  backupFrame,
  encodeAbout,
  encodeBackupEnd,
  encodeBackupEntries,
} from './backup-format.js';

/** Bytes written between two syncs, so that a full or broken disk is noticed early. */
const syncEveryBytes = 16 * 1024 * 1024;

/** Where and how a backup is written. */
export interface BackupPlan extends FileName, FrameChecksums {
  readonly disk: Disk;
}

/** Creates the file and writes its beginning. After an error nothing of it is left. */
export function beginBackup(
  plan: BackupPlan,
  about: BackupAbout,
  done: (error: DiskError | null, writer: BackupWriter | null) => void,
): void {
  openTemporary(plan.disk, plan, (error, file) => {
    if (file === null) return done(error, null);
    const writer = new BackupWriter(plan, file);
    writer.begin(about, (failed) => {
      if (failed === null) done(null, writer);
      else writer.abandon(() => done(failed, null));
    });
  });
}

/** Writes one backup. One call at a time. After an error only `abandon` is allowed. */
export class BackupWriter {
  /** Bytes written so far. */
  bytes = 0;
  readonly #plan: BackupPlan;
  readonly #file: DiskFile;
  /** Hash of everything before the last frame. */
  readonly #hash: RunningHash;
  #syncedTo = 0;
  #frames = 0;
  #entries = 0;
  #hasState = false;
  #isClosed = false;

  constructor(plan: BackupPlan, file: DiskFile) {
    this.#plan = plan;
    this.#file = file;
    this.#hash = plan.newHash();
  }

  /** Temporary path of the file. */
  get path(): string {
    return this.#file.path;
  }

  /** Writes the preamble and the description. */
  begin(about: BackupAbout, done: Done): void {
    const preamble = encodePreamble(backupFile, this.#plan.checksum);
    this.#add([preamble, ...this.#frame(backupFrame.about, encodeAbout(about))], done);
  }

  /** Adds entries in ascending order, after those added before. */
  addEntries(part: BackupEntries, done: Done): void {
    this.#entries += part.entries.length;
    this.#add(this.#frame(backupFrame.entries, encodeBackupEntries(part)), done);
  }

  /** Adds the next bytes of the snapshot file. No entries may follow. */
  addState(bytes: Uint8Array, done: Done): void {
    const frame = this.#hasState ? [] : this.#frame(backupFrame.state, new Uint8Array());
    this.#hasState = true;
    this.#add([...frame, bytes], done);
  }

  /** Ends the backup. When done, it is on disk under the temporary name, and closed. */
  finish(done: Done): void {
    const end = this.#frame(backupFrame.end, encodeBackupEnd(this.#entries, this.#hash.digest()));
    inSequence(
      [
        (next) => this.#write(end, next),
        (next) => this.#file.sync(next),
        (next) => this.#close(next),
      ],
      done,
    );
  }

  /** Gives the file its final name, durably. */
  settle(done: Done): void {
    giveName(this.#plan.disk, this.path, this.#plan, done);
  }

  /** Deletes the unfinished backup. */
  abandon(done: () => void): void {
    this.#close(() => this.#plan.disk.remove(this.path, () => done()));
  }

  #frame(kind: number, payload: Uint8Array): readonly Uint8Array[] {
    return encodeFrame(kind, payload, this.#frames++, this.#plan.checksum);
  }

  #add(parts: readonly Uint8Array[], done: Done): void {
    for (const part of parts) this.#hash.update(part);
    this.#write(parts, (error) => {
      if (error !== null || this.bytes - this.#syncedTo < syncEveryBytes) return done(error);
      this.#syncedTo = this.bytes;
      this.#file.sync(done);
    });
  }

  #write(parts: readonly Uint8Array[], done: Done): void {
    const at = this.bytes;
    for (const part of parts) this.bytes += part.length;
    this.#file.write(parts, at, done);
  }

  #close(done: Done): void {
    if (this.#isClosed) return done(null);
    this.#isClosed = true;
    this.#file.close(done);
  }
}
