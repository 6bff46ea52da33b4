/**
 * The format of a member's notes (directory/member-notes.ts), and of the part of them that a leader
 * tells other members.
 */

import * as v from 'valibot';
import { counter, line, list } from '../../base/encoding/schemas.ts';
import { decodeUtf8, utf8Bytes } from '../../base/text/utf8.ts';

/** The most terms whose start is remembered. That many fill about one block of the disk. */
export const termStartsMax = 48;

/** The first entries of the newest committed terms, oldest first. `previousTerm` is the term of the
 * entry before. */
const termStarts = list(
  v.object({ term: counter, index: counter, previousTerm: counter, timeMillis: v.number() }),
  termStartsMax,
);

/** The schema of `MemberNotes`. */
export const notesSchema = v.object({
  /** An entry that is known to be committed. */
  committed: v.object({ index: counter, term: counter }),
  termStarts,
  /** Set if the member must not take part in its cluster any more. `lost`: the cluster lacks
   * entries that were committed. `replaced`: another cluster has taken its place. */
  halt: v.nullable(v.object({ kind: v.picklist(['lost', 'replaced']), reason: line(4096) })),
});

/** The notes of a member. */
export type MemberNotes = Readonly<v.InferOutput<typeof notesSchema>>;

/** Why a member has halted. */
export type Halt = NonNullable<MemberNotes['halt']>;

/** The notes of a member that knows nothing yet. */
export const noNotes: MemberNotes = {
  committed: { index: 0, term: 0 },
  termStarts: [],
  halt: null,
};

/** Where a member keeps its notes. */
export interface NotesStore {
  readonly notes: MemberNotes;
  /** Changes the notes, and writes them in the background. */
  change(change: Partial<MemberNotes>): void;
  /** Calls `done` when the last change is written. Later changes are not. */
  close(done: () => void): void;
}

const historySchema = v.object({ term: counter, lastIndex: counter, termStarts });

/** A leader's term, the end of its log, and its committed terms. */
export type LeaderHistory = v.InferOutput<typeof historySchema>;

/** Writes a member's answer about its history; null: it does not lead. */
export function encodeHistory(history: LeaderHistory | null): Uint8Array {
  return utf8Bytes(JSON.stringify(history));
}

/** Reads such an answer; null: the member does not lead, or the answer is malformed. */
export function decodeHistory(bytes: Uint8Array): LeaderHistory | null {
  const read = v.safeParse(v.pipe(v.string(), v.parseJson(), historySchema), decodeUtf8(bytes));
  return read.success ? read.output : null;
}
