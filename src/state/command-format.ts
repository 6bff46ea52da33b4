/**
 * Types of the tables that describe commands and snapshot rows. A command has one row: its byte
 * format, its effect on disk and memory use, and the machine version that introduced it.
 */

import {
  type Format,
  optional,
  record,
  u64,
  type Variant,
  type Variants,
} from '../base/encoding/format.js';
import type { SessionTag } from '../base/session-tag.js';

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
export interface CommandFormat<C = never> extends Variant<object> {
  /** A function where the weight depends on the command, and on whether its stream exists: some
   * changes create one. */
  readonly weight: CommandWeight | ((command: C, hasStream: HasStream) => CommandWeight);
  /** The machine version (versions.ts) that introduced the command. @default the first */
  readonly since?: number;
}

/** Whether a stream of that name exists. */
export type HasStream = (name: string) => boolean;

/** Commands by their `op`. Their type follows from the table (`UnionOf`). */
export type CommandTable = Readonly<Record<string, CommandFormat>>;

/** The table for commands whose type is written by hand, because it is public or recursive. */
export type CommandFormats<C extends { readonly op: string }> = Variants<C, 'op'> & {
  readonly [Op in C['op']]: CommandFormat<Extract<C, { readonly op: Op }>>;
};

/** Describes one kind of snapshot row. The order of the table is the order of the rows. */
export interface RowFormat extends Variant<object> {
  /** `once`: a state has exactly one such row. `among`: such rows may be mixed with those of the
   * kind above. @default any number, after all rows of the kinds above */
  readonly occurs?: 'once' | 'among';
}

/** Snapshot rows by their `kind`. */
export type RowTable = Readonly<Record<string, RowFormat>>;

/** The session tag of a command; null: it belongs to no session. */
export const sessionTag: Format<SessionTag | null> = optional(
  record<SessionTag>({ session: u64, sequence: u64, acknowledgedBelow: u64 }),
);

/** Index and term of the log entry that a reply belongs to. */
export const logPosition = { index: u64, term: u64 };
