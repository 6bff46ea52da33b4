/**
 * Builds the command: first each module of src in a file of its own (dist), for profiles and
 * coverage, then all of them in few files (dist/program).
 *
 * This is what `make cluster` waits for. So it checks no types, which `make check` does, and leaves
 * the library to build-package.js.
 */

import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { basename, extname, resolve } from 'node:path';
import { gzipSync } from 'node:zlib';
import { build } from 'esbuild';
import { bundle, compiling, withCompiledImports } from './bundle.js';

process.on('uncaughtException', (error) => {
  // esbuild has printed its own errors, with their lines of the source.
  if (error.errors === undefined) console.error(error);
  process.exit(1);
});

process.chdir(resolve(import.meta.dirname, '..'));
const begun = new Date();
fs.mkdirSync('dist', { recursive: true });
const [page] = await Promise.all([bundleConsole(), compileModules()]);
const command = await bundle('main', 'dist/service/cli/main.js');
fs.writeFileSync('dist/outputs.json', JSON.stringify({ ...command, ...page }));
// make compares times, and an edit made during the build must be newer than this file.
fs.utimesSync('dist/outputs.json', begun, begun);

/** Compiles all but the page of the console, which runs in a browser. */
function compileModules() {
  const paths = fs
    .readdirSync('src', { recursive: true })
    .filter(
      (path) => path.endsWith('.ts') && !/^(?:addons.console.page|proto.generated.json)/.test(path),
    );
  const entryPoints = paths.map((path) => `src/${path}`);
  const plugins = [{ name: 'extensions', setup: importCompiledFiles }];
  return build({ ...compiling, entryPoints, outdir: 'dist', outbase: 'src', plugins });
}

function importCompiledFiles({ onLoad }) {
  onLoad({ filter: /\.ts$/ }, ({ path }) => ({
    contents: withCompiledImports(fs.readFileSync(path, 'utf8')),
    loader: 'ts',
  }));
}

/** Packs the page of the web console into dist/console.json. Returns what it was made from. */
async function bundleConsole() {
  if (!fs.existsSync('src/addons/console')) return {};
  const { outputFiles, metafile } = await build({
    entryPoints: ['main.tsx', 'style.css', 'index.html', 'icon.svg'].map(
      (f) => `src/addons/console/page/${f}`,
    ),
    loader: { '.html': 'copy', '.svg': 'copy' },
    outdir: 'dist/console',
    write: false,
    bundle: true,
    minify: true,
    format: 'esm',
    metafile: true,
    logLevel: 'warning',
  });
  const types = {
    '.js': 'text/javascript',
    '.css': 'text/css',
    '.html': 'text/html',
    '.svg': 'image/svg+xml',
  };
  const files = outputFiles.map(({ path, contents }) => [
    path.endsWith('.html') ? '/' : `/console/${basename(path)}`,
    {
      type: `${types[extname(path)]}; charset=utf-8`,
      hash: hash('sha256', contents, 'hex').slice(0, 16),
      gzip: gzipSync(contents, { level: 9 }).toString('base64'),
    },
  ]);
  fs.writeFileSync('dist/console.json', JSON.stringify(Object.fromEntries(files)));
  return metafile.outputs;
}
