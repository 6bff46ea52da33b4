/**
 * Reads a snapshot in the order in which it is sent: first the entries that still hold records,
 * which streams read from the log, then the file. Entries without records are skipped, and so are
 * those removed meanwhile, because their records are trimmed.
 *
 * If an entry is damaged and another server can send it, the read fails. If none can, the entry is
 * skipped with a warning. The follower then lacks its records as this server does, and both report
 * it when they are read. Otherwise one bad sector of old records would keep new members out
 * forever.
 */

import type { Log } from '../../base/log.js';
import type { RetainedRecords } from '../../machine/streams/retained-records.js';
import type { Index } from '../../raft/types.js';
import type { DiskError } from '../../storage/disk/disk.js';
import type { SnapshotSource } from '../../storage/snapshots/snapshot-store.js';
import type { TransferMessage } from '../../wire/peer/transfer-messages.js';
import type { TransferPlace } from '../../wire/peer/transfer-position.js';
import {
  type ReadFailure,
  type RetainedEntryDeps,
  RetainedEntryReader,
} from './retained-entry-reader.js';

/** Errors that a later read would meet again. After any other, no entry is skipped. */
const lastingErrors: ReadonlySet<string> = new Set(['DAMAGED', 'EIO', 'ENOENT']);

/** Damage is logged at most once for this many entries. */
const warnEveryEntries = 1024;

/** The entries that a transfer has to send. */
export type WantedRecords = Pick<RetainedRecords, 'entries' | 'release'>;

/** The sources of a transfer. */
export interface TransferSources extends RetainedEntryDeps {
  readonly machine: { retainedRecords(): WantedRecords };
  readonly log: Log;
  /** An entry with records is damaged. @returns whether another server is to send them: then the
   * read fails. @default false */
  readonly damageMet?: (index: Index, error: DiskError) => boolean;
}

/** The content of one frame, and where the next one begins. */
export interface TransferPart {
  readonly body:
    | Omit<Extract<TransferMessage, { type: 'entries' }>, 'transfer'>
    | Omit<Extract<TransferMessage, { type: 'piece' }>, 'transfer'>;
  readonly end: TransferPlace;
}

/** Ends a read, in a later turn. If `part` is null, nothing was found yet: read again. */
export type PartRead = (error: DiskError | null, part: TransferPart | null) => void;

/** Reads one snapshot (see the file header). */
export class TransferReader {
  readonly #source: SnapshotSource;
  readonly #sources: TransferSources;
  readonly #wanted: WantedRecords;
  /** A reader of the entries, and the last one that it has returned. */
  #reading: { readonly reader: RetainedEntryReader; after: Index } | null = null;
  #warnedTo: Index = 0;

  /** @param wanted the records to send. @default those that are kept now */
  constructor(
    source: SnapshotSource,
    sources: TransferSources,
    wanted = sources.machine.retainedRecords(),
  ) {
    this.#source = source;
    this.#sources = sources;
    this.#wanted = wanted;
  }

  /** Releases the records to send. Call it when the transfer has ended. */
  close(): void {
    this.#wanted.release();
  }

  /** Reads about `bytesMax` bytes after `begin`. Do not call it at the end. */
  read(begin: TransferPlace, bytesMax: number, done: PartRead): void {
    const { index } = this.#source.header.base;
    if (begin.entriesAfter >= index) this.#readPiece(begin, bytesMax, done);
    else this.#readEntries(begin, bytesMax, done);
  }

  #readEntries(begin: TransferPlace, bytesMax: number, done: PartRead): void {
    const { entriesAfter: after, fileOffset } = begin;
    const { index: last } = this.#source.header.base;
    // A part that could not be sent is read again.
    if (this.#reading?.after !== after) {
      const range = { first: after + 1, last };
      this.#reading = {
        reader: new RetainedEntryReader(this.#wanted, range, this.#sources),
        after,
      };
    }
    const reading = this.#reading;
    reading.reader.read(bytesMax, (failure, entries) => {
      if (failure !== null && !this.#passesOver(failure)) return done(failure.error, null);
      const upTo = reading.reader.isEnded ? last : entries.at(-1)?.index;
      if (upTo === undefined) return done(null, null);
      reading.after = upTo;
      const body = { type: 'entries' as const, after, upTo, entries };
      done(null, { body, end: { entriesAfter: upTo, fileOffset } });
    });
  }

  /** Returns false if the entries are to be sent later, or by another server. */
  #passesOver({ index, error }: ReadFailure): boolean {
    const { log, damageMet } = this.#sources;
    if (!lastingErrors.has(error.code) || damageMet?.(index, error) === true) return false;
    if (index <= this.#warnedTo) return true;
    this.#warnedTo = index + warnEveryEntries;
    log.warn({ index, error: error.message }, 'damaged records were not sent');
    return true;
  }

  #readPiece({ entriesAfter, fileOffset }: TransferPlace, bytesMax: number, done: PartRead): void {
    const { fileBytes } = this.#source;
    const into = new Uint8Array(Math.min(bytesMax, fileBytes - fileOffset));
    this.#source.read(fileOffset, into, (error, count) => {
      if (error !== null) return done(error, null);
      if (count < into.length) {
        const message = `the snapshot ends at byte ${fileOffset + count}, not at ${fileBytes}`;
        return done({ code: 'DAMAGED', message }, null);
      }
      const body = { type: 'piece' as const, offset: fileOffset, bytes: into };
      done(null, { body, end: { entriesAfter, fileOffset: fileOffset + count } });
    });
  }
}
