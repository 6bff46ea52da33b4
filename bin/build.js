/**
 * Builds the program: first each module of src in a file of its own (dist), for profiles and
 * coverage, then the command and the library together with all packages that they use
 * (dist/program). Only dist/program is published, so users run exactly the packages that were
 * tested (docs/adr/0037-build-and-packaging.md).
 *
 * It checks no types, which would take most of the time: `make check` does. build-package.js adds
 * what only the published package needs.
 */

import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { builtinModules } from 'node:module';
import { basename, extname, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { gzipSync } from 'node:zlib';
import { build } from 'esbuild';

const program = 'dist/program';
const compiling = {
  target: 'node20.17',
  sourcemap: true,
  sourcesContent: false,
  logLevel: 'warning',
};

/** Servers that are running may still load files of the build that they were started from. */
const oldMillisMax = 7 * 24 * 3_600_000;

process.on('uncaughtException', (error) => {
  // esbuild has printed its own errors, with their lines of the source.
  if (error.errors === undefined) console.error(error);
  process.exit(1);
});

process.chdir(resolve(import.meta.dirname, '..'));
const { version } = JSON.parse(fs.readFileSync('package.json', 'utf8'));
const begun = new Date();
fs.mkdirSync('dist', { recursive: true });
const [page] = await Promise.all([bundleConsole(), compileModules()]);
const bundles = await Promise.all([
  bundleModules({ main: 'dist/cli/main.js' }),
  bundleModules({ index: 'dist/index.js' }),
]);
const outputs = Object.assign({}, ...bundles.map(({ metafile }) => metafile.outputs));
leaveOutOldFiles(Object.keys(outputs));
const inputs = Object.values({ ...outputs, ...page }).flatMap(({ inputs }) => Object.keys(inputs));
fs.writeFileSync('dist/inputs.json', JSON.stringify([...new Set(inputs)]));
// make compares times, and an edit made during the build must be newer than this file.
fs.utimesSync('dist/inputs.json', begun, begun);

/** Compiles all but the page of the console, which runs in a browser. */
function compileModules() {
  const paths = fs
    .readdirSync('src', { recursive: true })
    .filter((path) => path.endsWith('.ts') && !/^(?:console.page|generated.json)/.test(path));
  const entryPoints = paths.map((path) => `src/${path}`);
  return build({ ...compiling, entryPoints, outdir: 'dist', outbase: 'src' });
}

/** Few files: a server had to read 800 at each start, which took two thirds of the time. The
 * library shares none with the command, whose many parts would split a client into 40 files. */
function bundleModules(entryPoints) {
  return build({
    ...compiling,
    entryPoints,
    outdir: program,
    chunkNames: `${Object.keys(entryPoints)[0]}-[name]-[hash]`,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    inject: ['bin/real-timers.js'],
    metafile: true,
    plugins: [{ name: 'require', setup: bundleRequire }],
  });
}

/** Packs the page of the web console into dist/console.json. Returns what it was made from. */
async function bundleConsole() {
  const { outputFiles, metafile } = await build({
    entryPoints: ['main.tsx', 'style.css', 'index.html', 'icon.svg'].map(
      (f) => `src/console/page/${f}`,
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
      hash: createHash('sha256').update(contents).digest('hex').slice(0, 16),
      gzip: gzipSync(contents, { level: 9 }).toString('base64'),
    },
  ]);
  fs.writeFileSync('dist/console.json', JSON.stringify(Object.fromEntries(files)));
  return metafile.outputs;
}

/** Modules have no `require`. Packages use it for what is part of Node, and src for what it loads
 * only when needed. */
function bundleRequire({ onLoad, onResolve }) {
  const builtin = new RegExp(`^(?:node:.*|${builtinModules.join('|')})$`);
  onResolve({ filter: builtin }, ({ path, kind }) =>
    kind === 'require-call' ? { path, namespace: 'builtin' } : undefined,
  );
  onLoad({ filter: /./, namespace: 'builtin' }, ({ path }) => ({
    contents: `module.exports = process.getBuiltinModule('${path}');`,
  }));
  onLoad({ filter: /[\\/]console-files\.js$/ }, () => ({
    contents: `export const consoleFiles = () => (${fs.readFileSync('dist/console.json')});`,
  }));
  onLoad({ filter: /[\\/]program-version\.js$/ }, () => ({
    contents: `export const programVersion = () => '${version}';`,
  }));
  onLoad({ filter: /[\\/]bcrypt-source\.js$/ }, () => ({
    contents: `import text from '../../../node_modules/bcryptjs/umd/index.js' with { type: 'text' };
      export const bcryptSource = () => text;`,
  }));
  onLoad({ filter: /[\\/]helper-sources\.js$/ }, async ({ path }) => {
    const functions = Object.entries(await import(pathToFileURL(path)));
    const define = ([name, text]) => `export const ${name} = () => ${JSON.stringify(text())};`;
    return { contents: functions.map(define).join('\n') };
  });
  onLoad({ filter: /[\\/]dist[\\/]server[\\/].*\.js$/ }, ({ path }) => ({
    contents: fs
      .readFileSync(path, 'utf8')
      .replaceAll('createRequire(import.meta.url)(', 'require('),
  }));
}

/** Removes chunks of builds that are long past, and keeps the others out of the package. */
function leaveOutOldFiles(made) {
  const left = fs.readdirSync(program, { withFileTypes: true }).filter((entry) => {
    const path = `${program}/${entry.name}`;
    if (!/^(?:main|index)-/.test(entry.name) || made.includes(path)) return false;
    const isOld = begun.getTime() - fs.statSync(path).mtimeMs > oldMillisMax;
    if (isOld) fs.rmSync(path);
    return !isOld;
  });
  fs.writeFileSync(`${program}/.npmignore`, left.map(({ name }) => `/${name}\n`).join(''));
}
