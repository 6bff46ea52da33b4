/**
 * What the command line has for the web console.
 */

import type { CommandsPart } from '../../service/cli/commands-part.ts';
import { consoleLink } from './cli/console-link.ts';

/** The commands for the web console, by their heading in the help. */
export const consoleCommands: CommandsPart = {
  commands: { 'The cluster': { console: consoleLink } },
};
