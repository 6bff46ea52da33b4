/**
 * Builds Quorate: first each module of src in a file of its own (dist), for profiles and coverage,
 * then the command and the library together with all packages that they use (dist/program). Only
 * dist/program is published, so users run exactly the packages that were tested (docs/adr/0037).
 */

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { builtinModules } from 'node:module';
import { basename, dirname, extname, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { gzipSync } from 'node:zlib';
import { build } from 'esbuild';

const program = 'dist/program';

/** Servers that are running may still load files of the build that they were started from. */
const oldMillisMax = 7 * 24 * 3_600_000;

process.chdir(resolve(import.meta.dirname, '..'));
const { version } = JSON.parse(fs.readFileSync('package.json', 'utf8'));
const begun = new Date();
const compiler = 'node_modules/typescript-native/bin/tsc';
execFileSync(process.execPath, [compiler, '-p', 'src/tsconfig.build.json'], { stdio: 'inherit' });
const page = await bundleConsole();
const bundles = await Promise.all([
  bundleModules({ main: 'dist/cli/main.js' }),
  bundleModules({ index: 'dist/index.js' }),
  bundleCommonJs(),
]);
const outputs = Object.assign({}, ...bundles.map(({ metafile }) => metafile.outputs));
fs.rmSync(`${program}/types`, { recursive: true, force: true });
copyTypes('index.d.ts');
await commentSettings();
copyTypesForRequire();
const lists = listPackages({ ...outputs, ...page });
leaveOutOldFiles([...Object.keys(outputs), ...lists]);
// An edit made during the build is newer than this.
fs.writeFileSync('dist/.built', '');
fs.utimesSync('dist/.built', begun, begun);

/** Few files: a server had to read 800 at each start, which took two thirds of the time. The
 * library shares none with the command, whose many parts would split a client into 40 files. */
function bundleModules(entryPoints) {
  const chunkNames = `${Object.keys(entryPoints)[0]}-[name]-[hash]`;
  const files = { outdir: program, chunkNames, splitting: true, sourcemap: true };
  return bundle({ entryPoints, format: 'esm', ...files });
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

/** The library for a `require` that cannot load modules, such as that of Jest. */
function bundleCommonJs() {
  return bundle({
    entryPoints: ['dist/index.js'],
    outfile: `${program}/index.cjs`,
    format: 'cjs',
    supported: { 'dynamic-import': false },
    define: { 'import.meta.url': 'ownUrl' },
    banner: { js: `'use strict';\nconst ownUrl = require('node:url').pathToFileURL(__filename);` },
  });
}

function bundle(options) {
  return build({
    ...options,
    bundle: true,
    platform: 'node',
    target: 'node20.17',
    inject: ['bin/real-timers.js'],
    sourcesContent: false,
    metafile: true,
    logLevel: 'warning',
    plugins: [{ name: 'require', setup: bundleRequire }],
  });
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

/** Copies the declarations in this file of dist, and those that it imports. */
function copyTypes(path) {
  const copy = join(program, 'types', path);
  if (fs.existsSync(copy)) return;
  const text = fs.readFileSync(join('dist', path), 'utf8');
  fs.mkdirSync(dirname(copy), { recursive: true });
  fs.writeFileSync(copy, text);
  for (const [, imported] of text.matchAll(/(?:from |import\()'(\.[^']+)\.js'/g)) {
    copyTypes(join(dirname(path), `${imported}.d.ts`));
  }
}

/** Turns the descriptions of the settings into doc comments, which editors show. */
async function commentSettings() {
  const { settings, withoutLinks } = await import(pathToFileURL('dist/server/settings.js'));
  const path = `${program}/types/server/settings.d.ts`;
  const text = fs.readFileSync(path, 'utf8').replace(/\b(\w+): Setting</g, (declaration, name) => {
    const { help, details, byDefault = 'none' } = settings[name];
    const comment = `${[help, details].filter(Boolean).join('. ')}. @default ${byDefault}`;
    return `/** ${withoutLinks(comment)} */ ${declaration}`;
  });
  fs.writeFileSync(path, text);
}

/** With `"module": "node16"`, CommonJS files can only import declarations that are CommonJS too. */
function copyTypesForRequire() {
  const copy = `${program}/types-require`;
  fs.rmSync(copy, { recursive: true, force: true });
  fs.cpSync(`${program}/types`, copy, { recursive: true });
  fs.writeFileSync(`${copy}/package.json`, '{ "type": "commonjs" }\n');
}

/** Writes which packages are inside: their licences for people, and a CycloneDX list for scanners
 * of vulnerabilities. Returns the files. */
function listPackages(outputs) {
  const inputs = Object.values(outputs).flatMap((output) => Object.keys(output.inputs));
  const directories = inputs.flatMap(
    (path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? [],
  );
  // Its addon is installed beside the program, and contains two libraries.
  directories.push('node_modules/lmdb');
  const inAddon = [
    'lmdb/libraries/liblmdb/COPYRIGHT',
    'lmdb/libraries/liblmdb/LICENSE',
    'lz4/lib/LICENSE',
  ];
  const packages = [...new Set(directories)].sort().map((directory) => {
    const { name, version, license } = JSON.parse(
      fs.readFileSync(`${directory}/package.json`, 'utf8'),
    );
    const files = fs.readdirSync(directory).filter((file) => /^licen[cs]e|^notice/i.test(file));
    if (name === 'lmdb') files.push(...inAddon.map((file) => `dependencies/${file}`));
    const texts = files.map((file) => fs.readFileSync(join(directory, file), 'utf8').trim());
    return { name, version, license, texts };
  });
  // Most packages of libp2p bring no text.
  const apache = packages.flatMap(({ texts }) => texts).find((text) => text.startsWith('Apache '));
  const licenses = packages.map(({ name, version, license, texts }) => {
    if (texts.length === 0 && !license.includes('Apache-2.0')) throw new Error(`licence: ${name}`);
    const terms = texts.length > 0 ? texts : ['Used under the Apache License 2.0, see the end.'];
    return [`${name} ${version}: ${license}`, ...terms].join('\n\n');
  });
  const components = packages.map(({ name, version, license }) => ({
    type: 'library',
    name,
    version,
    purl: `pkg:npm/${name.replace('@', '%40')}@${version}`,
    licenses: [{ expression: license }],
  }));
  const list = { bomFormat: 'CycloneDX', specVersion: '1.5', version: 1, components };
  const line = `\n\n${'-'.repeat(80)}\n\n`;
  fs.writeFileSync(`${program}/licenses.txt`, `${[...licenses, apache].join(line)}\n`);
  fs.writeFileSync(`${program}/packages.cdx.json`, `${JSON.stringify(list, null, 2)}\n`);
  return [`${program}/licenses.txt`, `${program}/packages.cdx.json`];
}

/** Removes files of builds that are long past, and keeps the others out of the package. */
function leaveOutOldFiles(made) {
  const left = fs.readdirSync(program, { withFileTypes: true }).filter((entry) => {
    const path = `${program}/${entry.name}`;
    if (!entry.isFile() || made.includes(path)) return false;
    const isOld = begun.getTime() - fs.statSync(path).mtimeMs > oldMillisMax;
    if (isOld) fs.rmSync(path);
    return !isOld;
  });
  fs.writeFileSync(`${program}/.npmignore`, left.map(({ name }) => `/${name}\n`).join(''));
}
