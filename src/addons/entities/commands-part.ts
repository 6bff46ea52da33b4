/**
 * What the command line has for entities.
 */

import type { CommandsPart } from '../../service/cli/commands-part.ts';
import { entities } from './cli/entity-commands.ts';

/** The commands for entities, by their heading in the help. */
export const entityCommands: CommandsPart = {
  commands: { Programs: { entities } },
};
