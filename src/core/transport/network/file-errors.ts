/**
 * Explains why a file that a setting or an option names cannot be used.
 */

import { readableMessage } from './tls-errors.ts';

/** A secret of a cluster, a key for backups, or a private key for TLS. */
const keyText = /(?:^|\/|\s)[0-9a-f]{64}\s*$|AGE-SECRET-KEY-|PRIVATE KEY-----/i;

/** Whether a key was given instead of the name of its file. An error must not repeat that name. */
export function isKeyAsName({ path = '' }: NodeJS.ErrnoException): boolean {
  return keyText.test(path);
}

/**
 * The message of an error from reading or parsing a file. For a missing permission it names the
 * user and the remedy: in a container, the user is seldom the one who has created the file.
 */
export function fileErrorText(error: unknown): string {
  const { code, path } = error as NodeJS.ErrnoException;
  if (isKeyAsName(error as NodeJS.ErrnoException)) {
    return 'a key was given instead of the name of a file: save it in one, and name that';
  }
  const user = process.geteuid?.();
  if (code !== 'EACCES' || user === undefined) return readableMessage(error as Error);
  const remedy = `"chown ${user}" that file (for a container: on the host); check its folder`;
  return `user ${user} may not read ${path} (EACCES): ${remedy}`;
}
