/**
 * Finds LMDB's addon. npm installs the addon for this system as an optional dependency. The single
 * executable contains it (bin/executable.js).
 */

import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';

/** The key of a global function that unpacks the addon and returns its path. Only the
 * single-executable build defines that function. */
const unpack = Symbol.for('quorate.unpackAddon');

/** The path of LMDB's native addon. The addon uses Node-API, so one file serves all versions of
 * Node. */
export function addonPath(): string {
  const unpacked = (globalThis as { [unpack]?: () => string })[unpack]?.();
  if (unpacked !== undefined) return unpacked;
  const name = `@lmdb/lmdb-${process.platform}-${process.arch}`;
  let directory: string;
  try {
    directory = dirname(createRequire(import.meta.url).resolve(`${name}/package.json`));
  } catch {
    throw new Error(
      `the storage engine ${name} is missing; install Quorate with its optional dependencies, ` +
        'on Linux, macOS or Windows for x64 or arm64',
    );
  }
  if (process.platform !== 'linux') return join(directory, 'node.napi.node');
  const usesMusl = readFileSync('/proc/self/maps', 'latin1').includes('/ld-musl-');
  return join(directory, `node.napi.${usesMusl ? 'musl' : 'glibc'}.node`);
}
