/**
 * Compiles src and test once for all test files of a run. With tsx, each file starts a thread and
 * a compiler of its own, and loads every module through them: 0.3 to 2 seconds of CPU time each.
 */

import { existsSync, mkdirSync, mkdtempSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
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
