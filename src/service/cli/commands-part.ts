/**
 * What an add-on offers to the command line. addons/commands-parts.ts lists these parts.
 *
 * Every command loads them, so they import what is large only when it is needed.
 */

import type { SnapshotFormat } from './backup/snapshot-format.ts';
import type { Commands } from './common/command.ts';

/** The headings of the help under which program.ts has a place for the commands of add-ons. */
export type Heading = 'Servers' | 'The cluster' | 'Keys' | 'Programs' | 'Other commands';

export interface CommandsPart {
  readonly commands: { readonly [Under in Heading]?: Commands };
  /** The commands that have work to do at `process.exit`, such as `zk import`. */
  readonly withLastStep?: readonly string[];
  /** Changes the arguments of a command line before the parser reads them. */
  readonly rewrite?: (args: readonly string[]) => readonly string[];
  /** The output of a command line that the parser must not read; null: this is no such line. */
  readonly answer?: (args: readonly string[]) => string | null;
  readonly snapshotFormat?: SnapshotFormat;
}
