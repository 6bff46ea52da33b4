/**
 * Finds etcd's programs. bin/install-tools.sh unpacks a newer etcd than most systems have.
 */

import { existsSync } from 'node:fs';
import { join } from 'node:path';

/** @returns the path of the installed program, or else its name for the PATH. */
export function etcdProgram(name: 'etcd' | 'etcdctl' | 'etcdutl'): string {
  const installed = join(process.env['HOME'] ?? '/', '.cache/quorate/etcd', name);
  return existsSync(installed) ? installed : name;
}
