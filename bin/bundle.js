/**
 * Bundles the command or the library with all packages that it uses, into dist/program. Only that
 * is published, so users run exactly the packages that were tested
 * (docs/adr/0037-build-and-packaging.md).
 */

import * as fs from 'node:fs';
import { builtinModules, createRequire } from 'node:module';
import { basename, relative, resolve, sep } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';

/** The directory of the bundles. */
export const program = 'dist/program';

const { engines } = JSON.parse(fs.readFileSync(new URL('../package.json', import.meta.url)));
const nodeMin = Number(engines.node.replace('>=', ''));
const needs = `Quorate needs Node.js ${nodeMin} or newer`;

/** The options of esbuild for code that Node runs. */
export const compiling = {
  target: `node${nodeMin}`,
  sourcemap: true,
  sourcesContent: false,
  logLevel: 'warning',
};

/**
 * The options that make the library say on an older Node what it needs. Node parses all imported
 * files before it runs one, so the library keeps to older syntax, which Jest's tools need too.
 * Node then runs a file after those that it imports, so each file begins with the check.
 */
export const checkingNode = {
  target: 'es2022',
  banner: {
    js: `'use strict';
if (parseInt(process.versions.node) < ${nodeMin})
  throw new Error('${needs}, but this is ' + process.versions.node);`,
  },
};

/** The source imports `.ts` files, and dist has only what was compiled from them. */
export function withCompiledImports(text) {
  return text.replace(
    /((?:from |import |import\(\s*|new URL\()['"]\.[^'"]+)\.ts(?=['"])/g,
    '$1.js',
  );
}

/** Servers that are running may still load files of the build that they were started from. */
const oldMillisMax = 7 * 24 * 3_600_000;

/** The console is an add-on, so the program can be built without it. */
const consoleFolder = new URL('../src/addons/console', import.meta.url);

/** Our modules that read files of this repository, and what makes the text of their replacement. */
const embedded = {
  ...(fs.existsSync(consoleFolder) && { 'console-files.js': withResults }),
  'program-version.js': withResults,
  // File tracers, such as that of Next.js, find the file only in this form.
  'program-file.js': () =>
    "export const programFile = () => new URL('../../bin/quorate.js', import.meta.url);",
  'helper-sources.js': withResults,
  'guard-source.js': withResults,
  // An import, because the list of licences is made from the inputs of the bundle.
  'bcrypt-source.js': (path) => {
    const file = JSON.stringify(createRequire(path).resolve('bcryptjs'));
    return `import text from ${file} with { type: 'text' };
      export const bcryptSource = () => text;`;
  },
};

/** Our modules that load LMDB's addon, the only package that is installed with the program. */
const addonLoaders = ['addon-path.js', 'lmdb-file.js'];

/**
 * Makes few files: a server had to read 800 at each start, which took two thirds of the time. The
 * library shares none with the command, whose many parts would split a client into 40 files.
 * @param name of the first file; the names of the others begin with it
 * @param options of esbuild
 * @returns for each file that it has written, the files that it was made from
 */
export async function bundle(name, entryPoint, options = {}) {
  const { metafile, outputFiles } = await build({
    ...compiling,
    ...options,
    write: false,
    entryPoints: { [name]: entryPoint },
    outdir: program,
    chunkNames: `${name}-[name]-[hash]`,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    inject: ['bin/real-timers.js'],
    metafile: true,
    plugins: [
      { name: 'require', setup: bundleRequire },
      { name: 'embed', setup: (plugin) => embedFiles(plugin, name) },
      { name: 'first-files', setup: (plugin) => keepTogether(plugin, entryPoint) },
    ],
  });
  fs.mkdirSync(program, { recursive: true });
  for (const { path, text } of outputFiles) {
    fs.writeFileSync(path, path.endsWith('.js') ? inAscii(withoutBuiltinImports(text)) : text);
  }
  for (const file of earlierFiles(name, metafile.outputs)) {
    const path = `${program}/${file}`;
    if (Date.now() - fs.statSync(path).mtimeMs > oldMillisMax) fs.rmSync(path);
  }
  return metafile.outputs;
}

/**
 * Keeps what most runs need in few files. esbuild gives a file to each set of modules that the same
 * `import()`s reach, and Node takes longer to find and link 70 files than to run them. So each
 * `import()` of ours gets a module that also reaches the entry point and, unless it may be part of
 * a server's start, the whole client.
 */
function keepTogether({ onLoad, onResolve }, entryPoint) {
  onResolve({ filter: /^\./ }, ({ path, kind, importer, resolveDir }) => {
    const from = relative('.', importer);
    if (kind !== 'dynamic-import' || !from.startsWith('dist')) return undefined;
    const isOfClient = /^dist.(?:service|addons.\w+).cli.(?!etcd|mirror|server)/.test(from);
    const namespace = isOfClient ? 'with-client' : 'with-entry';
    return { path: relative('.', resolve(resolveDir, path)).replaceAll(sep, '/'), namespace };
  });
  const reached = { 'with-entry': '', 'with-client': "import './dist/service/client/connect.js';" };
  for (const [namespace, more] of Object.entries(reached)) {
    onLoad({ filter: /./, namespace }, ({ path }) => ({
      contents: `import './${entryPoint}'; ${more} export * from './${path}';`,
      resolveDir: '.',
    }));
  }
}

/**
 * An `import` of one of Node's modules reads all its exports, and so loads all its optional parts:
 * that of `node:util` loads threads. The lines keep their numbers, for the source maps.
 */
function withoutBuiltinImports(text) {
  return text.replace(
    /^import (?:\* as )?(\w+|{[^}]*}) from ("node:[\w/]+");$/gm,
    (_, names, id) => {
      return `var ${names.replaceAll(' as ', ': ')} = process.getBuiltinModule(${id});`;
    },
  );
}

/** Escapes the other characters of comments. With one of them, V8 keeps the whole file in two bytes
 * for each character. */
function inAscii(text) {
  const escaped = (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return text.replace(/^ *(?:\/?\*|\/\/).*/gm, (line) => line.replace(/[\x80-\uffff]/g, escaped));
}

/** The names of the files that earlier builds of this bundle have left. */
export function earlierFiles(name, outputs) {
  const isEarlier = (file) => file.startsWith(`${name}-`) && !(`${program}/${file}` in outputs);
  return fs.readdirSync(program).filter(isEarlier);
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
  onLoad({ filter: /\.js$/ }, ({ path }) => {
    const name = basename(path);
    if (!path.startsWith(resolve('dist') + sep) || name in embedded) return undefined;
    const text = fs.readFileSync(path, 'utf8');
    if (!text.includes('createRequire(') || addonLoaders.includes(name)) return undefined;
    const contents = text.replaceAll('createRequire(import.meta.url)(', 'require(');
    if (!contents.includes('createRequire(')) return { contents };
    throw new Error(`${path} would need a package that is not installed with the program`);
  });
}

/** Replaces the modules in `embedded`. A module that was renamed would stay in the bundle, and
 * look for a file that only this repository has. So that fails the build. */
function embedFiles({ onLoad, onEnd }, bundleName) {
  const missing = new Set(Object.keys(embedded));
  onLoad({ filter: /\.js$/ }, async ({ path }) => {
    const name = basename(path);
    if (!path.startsWith(resolve('dist') + sep) || !missing.delete(name)) return undefined;
    return { contents: await embedded[name](path) };
  });
  // Only the command has all of them.
  if (bundleName !== 'main') return;
  onEnd(() => ({
    errors: [...missing].map((name) => ({ text: `the bundle has no module ${name} to replace` })),
  }));
}

/** A module with the same functions as the one at `path`, which return today's results. */
async function withResults(path) {
  const functions = Object.entries(await import(pathToFileURL(path)));
  const define = ([name, call]) => `export const ${name} = () => (${JSON.stringify(call())});`;
  return functions.map(define).join('\n');
}
