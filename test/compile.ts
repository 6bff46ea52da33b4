/**
 * Compiles src and test once for all test files of a run. With tsx, each file starts a thread and
 * a compiler of its own, and loads every module through them: 0.3 to 2 seconds of CPU time each.
 */

import { existsSync, mkdirSync, mkdtempSync, readFileSync } from 'node:fs';
import { SourceMap } from 'node:module';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

/** Compiles `root` and the src beside it, file by file. @returns a new directory with both in
 * it. */
export async function compile(root: string): Promise<string> {
  const top = dirname(root);
  // Below the top, so that Node finds the packages.
  mkdirSync(join(top, 'dist'), { recursive: true });
  const outdir = mkdtempSync(join(top, 'dist', 'tests-'));
  // Modules find other files from the place of their source.
  const sourceUrl = `import.meta.url.replace(/dist\\/${basename(outdir)}\\/(.*)js$/, '$1ts')`;
  const directories = ['src', basename(root)].filter((directory) =>
    existsSync(join(top, directory)),
  );
  await build({
    absWorkingDir: top,
    entryPoints: directories.map((directory) => `${directory}/**/*.ts`),
    outbase: top,
    outdir,
    format: 'esm',
    target: `node${process.versions.node}`,
    sourcemap: true,
    sourcesContent: false,
    define: { 'import.meta.url': 'importMetaUrl' },
    banner: { js: `const importMetaUrl = ${sourceUrl};` },
    logLevel: 'silent',
  });
  return outdir;
}

/**
 * Replaces the places in compiled files, as stack traces name them, by those in the source. Node's
 * `--enable-source-maps` does the same, but each process would load the maps of all its modules.
 */
export function withSourceLines(output: string): string {
  const places = /(file:\/\/\S+\/dist\/tests-\S+\.js):(\d+):(\d+)/g;
  return output.replace(places, (place, url: string, line: string, column: string) => {
    const path = `${fileURLToPath(url)}.map`;
    if (!existsSync(path)) return place;
    const map = new SourceMap(JSON.parse(readFileSync(path, 'utf8')));
    const origin = map.findOrigin(Number(line), Number(column));
    if (!('fileName' in origin)) return place;
    return `${join(dirname(path), origin.fileName)}:${origin.lineNumber}:${origin.columnNumber}`;
  });
}
