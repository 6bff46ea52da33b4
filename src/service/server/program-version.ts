/**
 * The version of this program, as `status` and backups report it.
 */

import { readFileSync } from 'node:fs';
import { QuorateError } from '../../core/base/errors.ts';

/** Reads the version from package.json, which is beside both src and dist. */
export function programVersion(): string {
  const path = new URL('../../../package.json', import.meta.url);
  const { version } = JSON.parse(readFileSync(path, 'utf8')) as { version?: string };
  if (version === undefined) throw new QuorateError('DAMAGED', 'package.json names no version');
  return version;
}
