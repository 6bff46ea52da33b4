/**
 * `member-notes.json`: what a member knows beside its log. The log does not say which of its
 * entries are committed, and forgets its terms when it is compacted. The file may lag behind, or be
 * missing: the member then only knows less.
 *
 * Invariants: notes of another cluster or member are never used. One write runs at a time, because
 * all use the same temporary name.
 */

import * as v from 'valibot';
import { counter } from '../../base/encoding/schemas.ts';
import type { Log } from '../../base/log.ts';
import type { Membership } from '../../raft/types.ts';
import { type MemberNotes, type NotesStore, noNotes, notesSchema } from '../codecs/notes-codec.ts';
import { type CheckedDirectory, readChecked, writeChecked } from '../disk/checked-file.ts';

const memberNotesName = 'member-notes.json';
const format = 1;

const fileSchema = v.object({ clusterId: v.string(), memberId: counter, notes: notesSchema });

type Owner = Pick<Membership, 'clusterId' | 'memberId'>;

/** Opens a member's notes. If the file is unreadable, logs a warning and begins without notes. */
export function openNotes(
  directory: CheckedDirectory,
  { clusterId, memberId }: Owner,
  log: Log,
  done: (file: NotesFile) => void,
): void {
  readChecked(directory, memberNotesName, format, fileSchema, (error, file) => {
    if (error !== null)
      log.warn({ error: error.message }, 'the notes of this member are unreadable');
    const isOwn = file?.clusterId === clusterId && file.memberId === memberId;
    done(new NotesFile(directory, { clusterId, memberId }, isOwn ? file.notes : noNotes, log));
  });
}

/** The notes of a member whose log is open. */
export class NotesFile implements NotesStore {
  readonly #directory: CheckedDirectory;
  readonly #owner: Owner;
  readonly #log: Log;
  #notes: MemberNotes;
  #isWriting = false;
  #closed: (() => void) | null = null;

  constructor(directory: CheckedDirectory, owner: Owner, notes: MemberNotes, log: Log) {
    this.#directory = directory;
    this.#owner = owner;
    this.#notes = notes;
    this.#log = log;
  }

  get notes(): MemberNotes {
    return this.#notes;
  }

  change(change: Partial<MemberNotes>): void {
    this.#notes = { ...this.#notes, ...change };
    if (!this.#isWriting && this.#closed === null) this.#write();
  }

  close(done: () => void): void {
    this.#closed = done;
    if (!this.#isWriting) done();
  }

  #write(): void {
    const notes = this.#notes;
    this.#isWriting = true;
    writeChecked(this.#directory, memberNotesName, { format, ...this.#owner, notes }, (error) => {
      this.#isWriting = false;
      // The log reports a full or failed disk by itself.
      if (error !== null) this.#log.debug({ error: error.message }, 'notes not saved');
      if (this.#notes !== notes) this.#write();
      else this.#closed?.();
    });
  }
}
