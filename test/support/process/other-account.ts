/**
 * Lets a test that runs as root start a process in another account.
 */

/** The words before a command that run it as this user. The process may read all files, because the
 * clone may be in a directory that only root can enter. */
export function asAccount(uid: number): readonly string[] {
  const ids = ['--reuid', `${uid}`, '--regid', `${uid}`, '--clear-groups'];
  const reads = ['--inh-caps', '+dac_read_search', '--ambient-caps', '+dac_read_search'];
  return ['setpriv', ...ids, ...reads];
}
