/**
 * Bundles the command or the library with all packages that it uses, into dist/program. Only that
 * is published, so users run exactly the packages that were tested
 * (docs/adr/0037-build-and-packaging.md).
 */

import * as fs from 'node:fs';
import { builtinModules } from 'node:module';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';

/** The directory of the bundles. */
export const program = 'dist/program';

/** The options of esbuild for code that Node runs. */
export const compiling = {
  target: 'node20.17',
  sourcemap: true,
  sourcesContent: false,
  logLevel: 'warning',
};

/** Servers that are running may still load files of the build that they were started from. */
const oldMillisMax = 7 * 24 * 3_600_000;

/**
 * Makes few files: a server had to read 800 at each start, which took two thirds of the time. The
 * library shares none with the command, whose many parts would split a client into 40 files.
 * @param name of the first file; the names of the others begin with it
 * @returns for each file that it has written, the files that it was made from
 */
export async function bundle(name, entryPoint) {
  const { metafile } = await build({
    ...compiling,
    entryPoints: { [name]: entryPoint },
    outdir: program,
    chunkNames: `${name}-[name]-[hash]`,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    inject: ['bin/real-timers.js'],
    metafile: true,
    plugins: [{ name: 'require', setup: bundleRequire }],
  });
  for (const file of earlierFiles(name, metafile.outputs)) {
    const path = `${program}/${file}`;
    if (Date.now() - fs.statSync(path).mtimeMs > oldMillisMax) fs.rmSync(path);
  }
  return metafile.outputs;
}

/** The names of the files that earlier builds of this bundle have left. */
export function earlierFiles(name, outputs) {
  const isEarlier = (file) => file.startsWith(`${name}-`) && !(`${program}/${file}` in outputs);
  return fs.readdirSync(program).filter(isEarlier);
}

/** Modules have no `require`. Packages use it for what is part of Node, and src for what it loads
 * only when needed. */
function bundleRequire({ onLoad, onResolve }) {
  const { version } = JSON.parse(fs.readFileSync('package.json', 'utf8'));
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
