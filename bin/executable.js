/**
 * The entry of the single executable. It supplies what the store otherwise gets from npm and Node:
 * the file of LMDB's addon, and processes that run the verifier and the guard of child commands.
 */

import { mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { getRawAsset } from 'node:sea';

let path;

globalThis[Symbol.for('quorate.unpackAddon')] = unpackAddon;
const isHelper = process.argv[2] === '-' && process.send !== undefined;
if (!isHelper) void import('./quorate.js');
else if (process.argv[3] === 'guard') void import('../dist/service/tools/guard/guard-main.js');
else void import('../dist/core/storage/store/verifier-main.js');

/** Unpacks the addon into a private temporary directory, once. */
function unpackAddon() {
  if (path !== undefined) return path;
  const directory = mkdtempSync(join(tmpdir(), 'quorate-'));
  const file = join(directory, 'lmdb.addon');
  writeFileSync(file, new Uint8Array(getRawAsset('lmdb')), { mode: 0o500 });
  const remove = () => rmSync(directory, { recursive: true, force: true });
  if (process.platform === 'linux') {
    // The open file needs no name, so even a kill leaves nothing behind.
    path = `/proc/${process.pid}/fd/${openSync(file, 'r')}`;
    remove();
  } else {
    path = file;
    process.on('exit', remove);
  }
  return path;
}
