/**
 * Reads the files of the web console. The build replaces this module by one that contains them.
 */

import { readFileSync } from 'node:fs';

/** The files of the web console, by path. Each has its content type, a hash, and its content,
 * compressed with gzip and encoded as base64. */
export type PackedFiles = Readonly<Record<string, { type: string; hash: string; gzip: string }>>;

/** Reads the web console's files from dist/console.json, which bin/build.js writes. */
export function consoleFiles(): PackedFiles {
  return JSON.parse(readFileSync(new URL('../../../dist/console.json', import.meta.url), 'utf8'));
}
