/**
 * Checks that a program under `node --permission` may run its embedded server. Node enforces the
 * permissions in the server's thread too, but would name only the first that is missing, and some
 * only long after the start.
 */

import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import { invalidInput } from '../../core/base/errors.ts';
import {
  type FileAccess,
  isPermitted,
  isPermittedBelow,
  scopeFlags,
} from '../../core/storage/store/permissions.ts';
import type { ServerConfig } from './settings/config.ts';

/** @param config with absolute paths
 * @throws QuorateError BAD_REQUEST with the flags that are missing */
export function checkPermissions(config: ServerConfig): void {
  const { data, backupTo, restoreFrom, peersCommand } = config;
  const needsChild = (backupTo ?? restoreFrom ?? peersCommand) !== null;
  const scopes = ['addon', 'net', 'worker', ...(needsChild ? ['child' as const] : [])] as const;
  const isDirectory = (place: string | null): place is string => place?.startsWith('/') === true;
  // A full backup is made inside the data directory, unless TMPDIR is set.
  const usesTemporary = restoreFrom !== null || (backupTo !== null && process.env['TMPDIR']);
  const temporary = usesTemporary ? resolve(tmpdir()) : null;
  const written = [data, backupTo, restoreFrom, temporary].filter(isDirectory);
  // Without /proc, a server could not tell whether it may trust the accounts of its machine.
  const system = process.platform === 'linux' ? ['/proc/self', '/proc/sys/kernel'] : [];
  const missing = [
    ...scopes.filter((scope) => !isPermitted(scope)).map((scope) => scopeFlags[scope]),
    ...missingFor('read', [...written, ...system]),
    ...missingFor('write', written),
  ];
  if (missing.length === 0) return;
  throw invalidInput(`under node --permission, this server also needs ${missing.join(' ')}`);
}

function missingFor(access: FileAccess, directories: readonly string[]): string[] {
  const denied = directories.filter((directory) => !isPermittedBelow(access, `${directory}/`));
  return [...new Set(denied)].map((directory) => `--allow-fs-${access}='${directory}/*'`);
}
