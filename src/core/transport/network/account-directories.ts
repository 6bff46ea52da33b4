/**
 * Where Quorate keeps files for the account that runs it, outside of any data directory.
 * Source: the XDG Base Directory Specification, 0.8.
 */

import { homedir } from 'node:os';
import { isAbsolute, join } from 'node:path';

/** The directory for the account's secrets. It may not exist yet.
 * @throws Error if the account has no home */
export function configDirectory(): string {
  return directoryOf('XDG_CONFIG_HOME', '.config');
}

/** The directory for notes that must outlast a data directory. It may not exist yet.
 * @throws Error if the account has no home */
export function stateDirectory(): string {
  return directoryOf('XDG_STATE_HOME', '.local/state');
}

/** The directory for the notes of clusters. @throws Error if the account has no home */
export function notesDirectory(): string {
  return join(stateDirectory(), 'clusters');
}

function directoryOf(variable: string, inHome: string): string {
  const given = process.env[variable] ?? '';
  // The specification calls a relative path invalid: it would depend on the working directory.
  return join(isAbsolute(given) ? given : join(homedir(), inHome), 'quorate');
}
