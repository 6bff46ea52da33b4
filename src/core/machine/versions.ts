/**
 * Versions of the state machine, which define how log entries are applied. Every server reports the
 * newest version that it supports. When all members support a new version, the leader activates
 * that version by a log entry (version-outlook.ts). Only then are its commands accepted
 * (replica/consensus/version-gate.ts). So an older server never gets an entry that it does not
 * know; if such an entry arrives anyway, the server stops instead of applying it.
 * Source: docs/adr/0011.
 */

import type { CoreCommand, CoreReply } from './core-commands.ts';
import type { EntryMeta } from './entry-meta.ts';
import type { AnyCommand } from './state-machine.ts';

/** The versions of the machine that a program supports. */
export interface MachineVersions<Command extends AnyCommand = AnyCommand> {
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

/** Holds the active state machine version. A snapshot has the version in its header, not in a
 * row. */
export class VersionActive {
  version = firstVersion;

  apply(
    { index, term }: EntryMeta,
    command: CoreCommand<'raiseVersion' | 'checkState'>,
  ): CoreReply {
    if (command.op === 'checkState') return { kind: 'stateChecked', index, term };
    // Two successive leaders may both have proposed a version. The later entry must not lower it.
    this.version = Math.max(this.version, command.version);
    return { kind: 'versionRaised', version: this.version, index, term };
  }
}
