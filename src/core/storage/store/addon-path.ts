/**
 * Finds an addon of LMDB that this system can load. npm installs a prebuilt one as an optional
 * dependency, and the single executable contains it (bin/executable.js). The prebuilt addon needs a
 * newer glibc than Node.js does. On an older Linux, the package `lmdb` compiles its own.
 */

import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { QuorateError, unlessThrown } from '../../base/errors.ts';
import { checkSystem } from '../disk/node-disk.ts';
import { loadAddon } from './lmdb-file.ts';

/** The key of a global function that unpacks the addon and returns its path. Only the
 * single-executable build defines that function. */
const unpack = Symbol.for('quorate.unpackAddon');

/** The highest version of glibc in the symbols of the prebuilt addon. */
export const glibcVersionMin = '2.34';

/** The path of the addon that this thread has loaded. */
let loaded: string | undefined;

/**
 * Loads LMDB's native addon, and returns its path for other threads and processes. The addon uses
 * Node-API, so one file serves all versions of Node.
 * @throws QuorateError if there is none that works here, with what to do
 */
export function addonPath(): string {
  checkSystem();
  const unpacked = (globalThis as { [unpack]?: () => string })[unpack]?.();
  loaded ??=
    unpacked === undefined
      ? installedAddon(import.meta.url)
      : loadOne(unpacked, null, 'build this file on this system, with "make executable"');
  return loaded;
}

/** Loads the addon of the packages that the module `from` can import.
 * @param load loads one file, or throws why it cannot */
export function installedAddon(from: string, load = loadAddon): string {
  const { resolve } = createRequire(from);
  const name = `@lmdb/lmdb-${process.platform}-${process.arch}`;
  const directory = unlessThrown(() => dirname(resolve(`${name}/package.json`)));
  if (directory === null) {
    const message =
      `the storage engine ${name} is missing; install Quorate with its optional dependencies, ` +
      'on Linux or macOS for x64 or arm64; if you bundle or trace your program, deploy ' +
      'node_modules/@lmdb with it';
    throw new QuorateError('DISK_FAILED', message);
  }
  const version = versionIn(directory);
  const sources = unlessThrown(() => join(dirname(resolve('lmdb')), '..'));
  // The addon's interface is not public, so no other version may be used.
  const isSame = sources !== null && versionIn(sources) === version;
  const compiled = isSame ? join(sources, 'build/Release/lmdb.node') : null;
  const advice =
    `install g++, make and python3, and run "npm install lmdb@${version}" beside Quorate, ` +
    'with --global if Quorate is global; in a clone, make compiles it';
  return loadOne(join(directory, prebuiltName()), compiled, advice, load);
}

function loadOne(prebuilt: string, compiled: string | null, advice: string, load = loadAddon) {
  const tryToLoad = (path: string): string => {
    load(path);
    return path;
  };
  try {
    return tryToLoad(prebuilt);
  } catch (error) {
    const found = compiled && unlessThrown(() => tryToLoad(compiled));
    if (found) return found;
    const [reason] = (error as Error).message.split('\n');
    const problem = /GLIBC(XX)?_[\d.]+' not found/.test(reason ?? '')
      ? `needs glibc ${glibcVersionMin} or newer, as in Debian 12, Ubuntu 22.04 or RHEL 9`
      : 'cannot be loaded';
    throw new QuorateError('DISK_FAILED', `the storage engine ${problem} (${reason}): ${advice}`);
  }
}

function prebuiltName(): string {
  if (process.platform !== 'linux') return 'node.napi.node';
  const usesMusl = readFileSync('/proc/self/maps', 'latin1').includes('/ld-musl-');
  return `node.napi.${usesMusl ? 'musl' : 'glibc'}.node`;
}

function versionIn(directory: string): string | null {
  const file = join(directory, 'package.json');
  return unlessThrown(() => JSON.parse(readFileSync(file, 'utf8')).version);
}
