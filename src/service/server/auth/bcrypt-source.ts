/**
 * The package bcryptjs as text, for a worker thread. The build replaces this module by one that
 * contains the text, because the single executable has no files that a thread could load.
 */

import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';

/** Returns the source of bcryptjs: a CommonJS script that needs only Node. */
export function bcryptSource(): string {
  return readFileSync(createRequire(import.meta.url).resolve('bcryptjs'), 'utf8');
}
