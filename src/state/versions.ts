/**
 * Versions of the state machine, which define how log entries are applied. Every server reports the
 * newest version that it supports. When all members support a new version, the leader activates
 * that version by a log entry (state/cluster/version-outlook.ts). Only then are its commands
 * accepted (replica/consensus/version-gate.ts). So an older server never gets an entry that it
 * does not know; if such an entry arrives anyway, the server stops instead of applying it.
 *
 * A new command declares its version in its format (`since`). Where the behaviour of an existing
 * command changes, `apply` must check the active version and keep the old behaviour below it,
 * because old entries are applied again.
 * Source: docs/adr/0011.
 */

import type { VersionCommand } from './commands/cluster-commands.ts';
import type { ApplyMeta, Command, Reply } from './commands/commands.ts';
import { commandFormats } from './formats.ts';
import type { StatePart } from './state-part.ts';

/** The versions of the machine that a program supports. */
export interface MachineVersions {
  /** The newest supported version; all earlier ones are supported too. */
  readonly newest: number;
  /** The version that every server supports with which this program connects. A leader activates it
   * without asking the members. */
  readonly common: number;
  /** Returns the version that introduced the command. */
  neededBy(command: Command): number;
}

/** The version of a state before the first `raiseVersion` of its log. It cannot change, because
 * every release must apply a log to the same state. */
export const firstVersion = 1;

/** The newest state machine version that this program supports. Raise the number when you add a
 * command or change the behaviour of `apply`. */
const newest = 4;

/** The newest version of release 0.3.0, the oldest whose servers may connect. */
const common = 3;

/** The versions that this program supports. */
export const machineVersions: MachineVersions = {
  newest,
  common,
  neededBy: (command) => {
    const { since = firstVersion } = commandFormats[command.op];
    return typeof since === 'number' ? since : since(command as never);
  },
};

/** Holds the active state machine version. A snapshot has the version in its header, not in a
 * row. */
export class VersionActive implements StatePart<VersionCommand> {
  version = firstVersion;

  apply({ index, term }: ApplyMeta, command: VersionCommand): Reply {
    if (command.op === 'checkState') return { kind: 'stateChecked', index, term };
    // Two successive leaders may both have proposed a version. The later entry must not lower it.
    this.version = Math.max(this.version, command.version);
    return { kind: 'versionRaised', version: this.version, index, term };
  }
}
