/**
 * The files of the console's page. The build puts them into the program in place of this file.
 */

import { readFileSync } from 'node:fs';

/** By path: the content type, a hash, and the content with gzip in base64. */
export type PackedFiles = Readonly<Record<string, { type: string; hash: string; gzip: string }>>;

/** Reads what bin/build.js has made. */
export function consoleFiles(): PackedFiles {
  return JSON.parse(readFileSync(new URL('../../dist/console.json', import.meta.url), 'utf8'));
}
