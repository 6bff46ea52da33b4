/**
 * Loads a file of src otherwise than it stands on disk: the product needs no switch for it. Runs in
 * the thread of Node's module hooks; `register.ts` puts it there and says which patches. A patch
 * whose text does not stand in its file exactly once is stale, and the process fails.
 * The patched text is compiled here, so it does not matter whether other hooks run before or after.
 */

import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { transform } from 'esbuild';
import { patched, type SourcePatch } from './source-patch.ts';

interface LoadContext {
  readonly format?: string | null;
}

interface Loaded {
  readonly format: string;
  readonly source: string;
  readonly shortCircuit?: boolean;
}

let patches: readonly SourcePatch[] = [];

/** Node calls this for each `register`, with what that was given. All share this module. */
export function initialize(given: readonly SourcePatch[]): void {
  patches = [...patches, ...given];
}

/** Node calls this for every module. */
export async function load(
  url: string,
  context: LoadContext,
  nextLoad: (url: string, context: LoadContext) => Promise<Loaded>,
): Promise<Loaded> {
  const plain = url.split('?')[0] as string;
  const mine = patches.filter(({ file }) => plain.endsWith(`/${file}`));
  if (mine.length === 0 || !plain.startsWith('file:')) return nextLoad(url, context);
  const path = fileURLToPath(plain);
  const text = mine.reduce((source, patch) => patched(source, patch), readFileSync(path, 'utf8'));
  const { code } = await transform(text, {
    loader: 'ts',
    target: `node${process.versions.node}`,
    sourcefile: path,
    sourcemap: 'inline',
  });
  return { format: 'module', source: code, shortCircuit: true };
}
