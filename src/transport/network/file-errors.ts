/**
 * Explains why a file that a setting or an option names cannot be used.
 */

import { readableMessage } from './tls-errors.ts';

/**
 * The message of an error from reading or parsing a file. For a missing permission it names the
 * user and the remedy: in a container, the user is seldom the one who has created the file.
 */
export function fileErrorText(error: unknown): string {
  const { code, path } = error as NodeJS.ErrnoException;
  const user = process.geteuid?.();
  if (code !== 'EACCES' || user === undefined) return readableMessage(error as Error);
  const remedy = `"chown ${user}" that file (for a container: on the host); check its folder`;
  return `user ${user} may not read ${path} (EACCES): ${remedy}`;
}
