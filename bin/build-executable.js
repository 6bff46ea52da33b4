/**
 * Puts the built program and Node itself into one file, for machines without Node. The first
 * argument may name the file `node` of another platform, in the same version. LMDB_ADDON must then
 * name the addon for that platform.
 */

import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { resolve } from 'node:path';
import { build } from 'esbuild';
import { addonPath } from '../dist/core/storage/store/addon-path.js';

process.chdir(resolve(import.meta.dirname, '..'));
const directory = 'dist/executable';
const main = `${directory}/quorate.mjs`;
const executable = process.argv[2] ?? process.execPath;
const addon = process.env.LMDB_ADDON;
if (process.argv[2] !== undefined && addon === undefined) {
  throw new Error('set LMDB_ADDON to the file node.napi*.node of @lmdb/lmdb-SYSTEM-PROCESSOR');
}

await build({
  entryPoints: ['bin/executable.js'],
  outfile: main,
  bundle: true,
  platform: 'node',
  format: 'esm',
  logLevel: 'warning',
  plugins: [{ name: 'program', setup: includeProgram }],
});
const settings = {
  main,
  mainFormat: 'module',
  executable,
  assets: { lmdb: addon ?? addonPath() },
  output: `${directory}/quorate${executable.endsWith('.exe') ? '.exe' : ''}`,
  disableExperimentalSEAWarning: true,
};
fs.writeFileSync(`${directory}/settings.json`, JSON.stringify(settings));
execFileSync(process.execPath, ['--build-sea', `${directory}/settings.json`], { stdio: 'inherit' });

/** The command chooses at each start what to load. Here there is only one program. */
function includeProgram({ onLoad }) {
  onLoad({ filter: /[\\/]bin[\\/]quorate\.js$/ }, ({ path }) => ({
    contents: fs
      .readFileSync(path, 'utf8')
      .replace('import(main)', "import('../dist/program/main.js')"),
  }));
}
