/**
 * The versions of this state machine (machine/versions.ts).
 *
 * A new command declares its version in its format (`since`). Where the behaviour of an existing
 * command changes, `apply` must check the active version and keep the old behaviour below it,
 * because old entries are applied again.
 * Source: docs/adr/0011.
 */

import { firstVersion, type MachineVersions } from '../../core/machine/versions.ts';
import type { Command } from './commands/commands.ts';
import { commandFormats } from './formats.ts';

/** The newest state machine version that this program supports. Raise the number when you add a
 * command or change the behaviour of `apply`. */
const newest = 4;

/** The newest version of release 0.3.0, the oldest whose servers may connect. */
const common = 3;

/** The first version whose servers can read the user of a program, or of its message. */
export const usersOfProgramsSince = 4;

/** The versions that this program supports. */
export const machineVersions: MachineVersions<Command> = {
  newest,
  common,
  neededBy: (command) => {
    const { since = firstVersion } = commandFormats[command.op];
    return typeof since === 'number' ? since : since(command as never);
  },
};
