/**
 * Types of the tables that describe commands and snapshot rows. Each command has one entry in such
 * a table: its byte format, its effect on disk and memory use, and the state machine version that
 * introduced the command.
 */

import {
  type Format,
  optional,
  type Variant,
  type Variants,
} from '../../core/base/encoding/format.ts';
import type { SessionTag } from '../model/sessions/session-tag.ts';

/**
 * The effect of a command on disk and memory use. When space runs out, a leader must still accept
 * commands that free some. The leader checks the weight before it appends a command to its log
 * (replica/health/disk-alarm, serving/quota/state-quota); what is in the log is always applied.
 *  - `frees`: frees space, or is needed to do so: opening a session, or a placeholder that uses up
 *    the sequence number of a rejected command.
 *  - `keeps`: takes no space except its log entry.
 *  - `adds`: may enlarge the state.
 */
export type CommandWeight = 'frees' | 'keeps' | 'adds';

/** Describes one command: its byte format, its effect on space, and the version that added it. */
export interface CommandFormat<C = never> extends Variant<object> {
  /** Whether the command frees, keeps or adds space. A function if the answer depends on the
   * command's content, or on whether its stream exists: some changes create the stream. */
  readonly weight: CommandWeight | ((command: C, hasStream: HasStream) => CommandWeight);
  /** The state machine version (versions.ts) that introduced the command. A function if some of
   * its fields were added later. @default the first */
  readonly since?: number | ((command: C) => number);
}

/** The version of the byte layout of commands. It is the second byte of every encoded command. */
export const commandVersion = 1;

/** The length of an encoded command's header: one byte for the op, one for the layout version. */
export const headBytes = 2;

/** Tells whether a stream with the given name exists. */
export type HasStream = (name: string) => boolean;

/** The formats of some commands, by their `op`. The TypeScript type of the commands is derived from
 * such a table (`UnionOf`). */
export type CommandTable = Readonly<Record<string, CommandFormat>>;

/** A table of formats for commands whose TypeScript type is written by hand, because the type is
 * public or recursive. */
export type CommandFormats<C extends { readonly op: string }> = Variants<C, 'op'> & {
  readonly [Op in C['op']]: CommandFormat<Extract<C, { readonly op: Op }>>;
};

/** Describes one kind of snapshot row (a record in a snapshot file). A snapshot has its rows in the
 * order in which their formats are declared. */
export interface RowFormat extends Variant<object> {
  /** How often and where this kind of row occurs in a snapshot. `once`: exactly one row. `among`:
   * the rows may be mixed with rows of the kind that is declared just above. @default any number of
   * rows, after all rows of the kinds above */
  readonly occurs?: 'once' | 'among';
}

/** The formats of some snapshot rows, by their `kind`. */
export type RowTable = Readonly<Record<string, RowFormat>>;

/** The format of a command's session tag: the client session and sequence number by which a
 * repeated command is detected. Null: the command belongs to no session. */
export const sessionTag: Format<SessionTag | null> = optional<SessionTag>({
  // Every server decodes the tag of every write, and `record` takes several times as long.
  write: (writer, { session, sequence, acknowledgedBelow }) => {
    writer.u64(session);
    writer.u64(sequence);
    writer.u64(acknowledgedBelow);
  },
  read: (reader) => ({
    session: reader.u64(),
    sequence: reader.u64(),
    acknowledgedBelow: reader.u64(),
  }),
});
