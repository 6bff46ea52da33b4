/**
 * Types of the tables that describe commands and snapshot rows. A command has one row: its byte
 * format, its effect on disk and memory use, and the machine version that introduced it.
 */

import { type Fields, type Format, optional, u64, type Variant } from '../encoding/format.js';
import type { SessionTag } from './commands/session-tag.js';

/**
 * The effect of a command on disk and memory use. When space runs out, a leader must still accept
 * commands that free some. It checks this before it appends a command to its log
 * (replica/health/disk-alarm, replica/health/state-quota); what is in the log is always applied.
 *  - `frees`: frees space, or is needed to do so: opening a session, or a placeholder that uses up
 *    the sequence number of a rejected command.
 *  - `keeps`: takes no space except its log entry.
 *  - `adds`: may enlarge the state.
 */
export type CommandWeight = 'frees' | 'keeps' | 'adds';

/** Describes one command. */
export interface CommandFormat<C> extends Variant<Omit<C, 'op'>> {
  /** A function where the weight depends on the command, and on whether its stream exists: some
   * changes create one. */
  readonly weight: CommandWeight | ((command: C, hasStream: HasStream) => CommandWeight);
  /** The machine version (versions.ts) that introduced the command. @default the first */
  readonly since?: number;
  /** Its largest encoded size, to write large commands without a copy. @default small */
  readonly bytesOf?: (command: C) => number;
}

/** Whether a stream of that name exists. */
export type HasStream = (name: string) => boolean;

/** A row for each command of a union. */
export type CommandFormats<C extends { readonly op: string }> = {
  readonly [Op in C['op']]: CommandFormat<Extract<C, { readonly op: Op }>>;
};

/** Describes one kind of snapshot row. The order of the table is the order of the rows. */
export interface RowFormat<R> extends Variant<Omit<R, 'kind'>> {
  /** `once`: a state has exactly one such row. `among`: such rows may be mixed with those of the
   * kind above. @default any number, after all rows of the kinds above */
  readonly place?: 'once' | 'among';
}

/** A row for each kind of row of a union. */
export type RowFormats<R extends { readonly kind: string }> = {
  readonly [Kind in R['kind']]: RowFormat<Extract<R, { readonly kind: Kind }>>;
};

/** Written by hand for speed: almost every command has a tag. */
const presentTag: Format<SessionTag> = {
  write: (writer, { session, sequence, acknowledgedBelow }) => {
    writer.u64(session);
    writer.u64(sequence);
    writer.u64(acknowledgedBelow);
  },
  read: (reader) => {
    return { session: reader.u64(), sequence: reader.u64(), acknowledgedBelow: reader.u64() };
  },
};

/** The session tag of a command; null: it belongs to no session. */
export const sessionTag: Format<SessionTag | null> = optional(presentTag);

/** Index and term of the log entry that a reply belongs to. */
export const place: Fields<{ readonly index: number; readonly term: number }> = {
  index: u64,
  term: u64,
};
