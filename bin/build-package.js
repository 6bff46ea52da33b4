/**
 * Completes what build.js has made to the package that npm installs. It adds the library, with its
 * types, its CommonJS form and the thread of its server, and the lists of the packages that the
 * bundles contain.
 */

import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';
import {
  bundle,
  checkingNode,
  compiling,
  earlierFiles,
  program,
  withCompiledImports,
} from './bundle.js';

process.chdir(resolve(import.meta.dirname, '..'));
const adapter = 'addons/socket-io/adapter';
/** The library starts this file by its name, which is therefore that of the source. */
const threadMain = 'embedded-server-main';
const compiler = 'node_modules/typescript-native/bin/tsc';
execFileSync(process.execPath, [compiler, '-p', 'src/tsconfig.build.json'], { stdio: 'inherit' });
fs.rmSync(`${program}/types`, { recursive: true, force: true });
copyTypes('index.d.ts');
copyTypes(`${adapter}.d.ts`);
await commentSettings();
copyTypesForRequire();
const library = await bundle('index', 'dist/index.js', checkingNode);
const thread = await bundle(threadMain, `dist/service/server/thread/${threadMain}.js`);
await bundleCommonJs();
await bundleAdapter('esm', 'js');
await bundleAdapter('cjs', 'cjs');
const command = JSON.parse(fs.readFileSync('dist/outputs.json', 'utf8'));
const outputs = { ...command, ...library, ...thread };
const earlier = ['main', 'index', threadMain].flatMap((name) => earlierFiles(name, outputs));
fs.writeFileSync(`${program}/.npmignore`, earlier.map((name) => `/${name}\n`).join(''));
listPackages(Object.values(outputs).flatMap(({ inputs }) => Object.keys(inputs)));

/** Copies the declarations in this file of dist, and those that it imports. */
function copyTypes(path) {
  const copy = join(program, 'types', path);
  if (fs.existsSync(copy)) return;
  const text = withCompiledImports(fs.readFileSync(join('dist', path), 'utf8'));
  fs.mkdirSync(dirname(copy), { recursive: true });
  fs.writeFileSync(copy, text);
  for (const [, imported] of text.matchAll(/(?:from |import\()['"](\.[^'"]+)\.js['"]/g)) {
    copyTypes(join(dirname(path), `${imported}.d.ts`));
  }
}

/** Turns the descriptions of the settings into doc comments, which editors show. */
async function commentSettings() {
  const settingsModule = 'dist/service/server/settings/settings.js';
  const { settings, withoutLinks } = await import(pathToFileURL(settingsModule));
  const lacking = new Set(Object.keys(settings));
  const commented = (declaration, name) => {
    lacking.delete(name);
    const { help, details, byDefault = 'none' } = settings[name];
    const comment = `${[help, details].filter(Boolean).join('. ')}. @default ${byDefault}`;
    return `/** ${withoutLinks(comment)} */ ${declaration}`;
  };
  // The compiler writes the settings of the add-ons out in their list.
  for (const file of ['service/server/settings/settings', 'addons/settings-parts']) {
    const path = `${program}/types/${file}.d.ts`;
    const text = fs.readFileSync(path, 'utf8');
    fs.writeFileSync(path, text.replace(/\b(\w+): (?:import\(\S+\)\.)?Setting</g, commented));
  }
  if (lacking.size > 0) throw new Error(`the types have no place for: ${[...lacking].join(', ')}`);
}

/** With `"module": "node16"`, CommonJS files can only import declarations that are CommonJS too. */
function copyTypesForRequire() {
  const copy = `${program}/types-require`;
  fs.rmSync(copy, { recursive: true, force: true });
  fs.cpSync(`${program}/types`, copy, { recursive: true });
  fs.writeFileSync(`${copy}/package.json`, '{ "type": "commonjs" }\n');
}

/** The library for a `require` that cannot load modules, such as that of Jest. */
function bundleCommonJs() {
  return build({
    entryPoints: [`${program}/index.js`],
    outfile: `${program}/index.cjs`,
    bundle: true,
    format: 'cjs',
    platform: 'node',
    target: checkingNode.target,
    supported: { 'dynamic-import': false },
    define: { 'import.meta.url': 'ownUrl' },
    banner: { js: `'use strict';\nconst ownUrl = require('node:url').pathToFileURL(__filename);` },
    logLevel: 'warning',
  });
}

/** The adapter for Socket.IO. It must extend the class of the program's own Socket.IO. */
function bundleAdapter(format, extension) {
  const files = {
    entryPoints: [`dist/${adapter}.js`],
    outfile: `${program}/socket-io.${extension}`,
  };
  const options = { ...compiling, ...checkingNode, ...files };
  return build({ ...options, bundle: true, packages: 'external', format });
}

/** Writes which packages are inside: their licences for people, and a CycloneDX list for scanners
 * of vulnerabilities. @param inputs the paths of all files that the program was made from */
function listPackages(inputs) {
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
}
