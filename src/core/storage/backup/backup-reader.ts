/**
 * Reads a backup file from beginning to end and verifies it on the way. Its content must not be
 * used before `done` reports that the whole file is good. Memory: one frame, and what the receiver
 * keeps.
 */

import { WireError } from '../../base/encoding/wire-error.ts';
import type { Entry } from '../../raft/types.ts';
import { type Done, type FileReader, type ResultDone, readFile } from '../disk/disk.ts';
import {
  type Admit,
  FrameReading,
  type FrameSource,
  type Next,
  type ReadSnapshot,
  type SnapshotReadDeps,
  SnapshotReading,
} from '../snapshots/snapshot-reader.ts';
import {
  type BackupAbout,
  type BackupChecksums,
  backupEndBytes,
  backupFile,
  backupFrame,
  decodeAbout,
  decodeBackupEnd,
  decodeBackupEntries,
  type RunningHash,
} from './backup-format.ts';

/** Receives the content of a backup. */
export interface BackupSink {
  /** Processes the next log entries, in ascending order. They are views of the read buffer, and
   * valid only until `done` is called. */
  entries(entries: readonly Entry[], done: Done): void;
  /** Gets the header of the backup's snapshot. Returns the sink for the snapshot's chunks, or the
   * reason to stop reading. */
  readonly state: Admit;
  /** Called with the number of bytes read so far, and the size of the file. */
  progress(bytes: number, total: number): void;
}

/** What is known about a backup file after all of it was read and verified. */
export interface ReadBackup {
  readonly about: BackupAbout;
  readonly state: ReadSnapshot;
  readonly entries: number;
  readonly fileBytes: number;
  /** SHA-256 of the file up to its last frame, hex. */
  readonly sha256: string;
}

/** Reads and verifies a backup file. Errors: DAMAGED, OLDER_FORMAT, NEWER_FORMAT, NOT_ADMITTED,
 * STORE_DAMAGED, or the disk's own. */
export function readBackup(
  path: string,
  deps: SnapshotReadDeps & BackupChecksums,
  sink: BackupSink,
  done: ResultDone<ReadBackup>,
): void {
  const read: FileReader<ReadBackup> = (file, size, ended) => {
    new BackupReading({ file, size }, deps, sink).run(ended);
  };
  readFile(deps.disk, path, read, done);
}

class BackupReading extends FrameReading<ReadBackup> {
  readonly #sink: BackupSink;
  readonly #hash: RunningHash;
  #entries = 0;
  #entriesAfter = 0;
  #about: BackupAbout | null = null;
  #state: ReadSnapshot | null = null;

  constructor(source: FrameSource, deps: SnapshotReadDeps & BackupChecksums, sink: BackupSink) {
    super(backupFile, source, deps);
    this.#sink = sink;
    this.#hash = deps.newHash();
  }

  protected override passed(bytes: Uint8Array): void {
    this.#hash.update(bytes);
  }

  protected override frame(): void {
    this.#sink.progress(this.position, this.size);
    super.frame();
  }

  protected content(kind: number, payload: Uint8Array): Next {
    switch (kind) {
      case backupFrame.about:
        this.#about = decodeAbout(payload);
        return () => this.frame();
      case backupFrame.entries:
        return this.#takeEntries(payload);
      case backupFrame.state:
        if (this.#state !== null) throw new WireError('a second state');
        return () => this.#readState();
      default:
        return this.#end(payload);
    }
  }

  #takeEntries(payload: Uint8Array): Next {
    const { after, upTo, entries } = decodeBackupEntries(payload);
    if (this.#state !== null || after !== this.#entriesAfter) {
      throw new WireError('entries out of order');
    }
    this.#entriesAfter = upTo;
    this.#entries += entries.length;
    return () => {
      this.#sink.entries(entries, (error) => {
        if (error === null) this.frame();
        else this.failed(error);
      });
    };
  }

  #readState(): void {
    const start = this.position;
    const bytes = this.size - backupEndBytes - start;
    const part = partOf(this.file, start, (piece) => this.passed(piece));
    const admit: Admit = (header) => this.#sink.state(header);
    new SnapshotReading({ file: part, size: bytes }, this.deps, admit).run((error, read) => {
      if (read === null) return this.failed(error);
      this.#state = read;
      this.position = start + bytes;
      this.frame();
    });
  }

  #end(payload: Uint8Array): Next {
    const { entries, hash } = decodeBackupEnd(payload);
    const found = this.#hash.digest();
    const [about, state] = [this.#about, this.#state];
    if (hash.some((byte, i) => byte !== found[i])) throw new WireError('a wrong SHA-256');
    if (entries !== this.#entries) throw new WireError('other counts than its end says');
    if (this.position !== this.size) throw new WireError('bytes behind its end');
    if (about === null || state === null) throw new WireError('a backup without a state');
    const { base, clusterId } = state.header;
    if (this.#entriesAfter !== base.index) throw new WireError('entries are missing');
    const isSame = base.index === about.index && clusterId === about.clusterId;
    if (!isSame) throw new WireError('the state of another backup');
    const sha256 = found.toHex();
    return () => this.end({ about, state, entries, fileBytes: this.size, sha256 });
  }
}

/** Returns a view of a file from offset `start` on, which reads like a separate file. All bytes
 * that are read through it are also passed to `seen`. */
function partOf(
  file: FrameSource['file'],
  start: number,
  seen: (piece: Uint8Array) => void,
): FrameSource['file'] {
  return {
    path: file.path,
    read: (into, position, done) => {
      file.read(into, start + position, (error, count) => {
        if (error === null) seen(into.subarray(0, count));
        done(error, count);
      });
    },
  };
}
