/**
 * Loads a file otherwise than it stands on disk, so that the product needs no switch for a test.
 * A patch whose text does not stand in its file exactly once is stale, and the process fails.
 */

import { registerHooks } from 'node:module';
import { patched, type SourcePatch } from './source-patch.ts';

/** Applies these patches to the modules that are loaded from now on. */
export function loadPatched(patches: readonly SourcePatch[]): void {
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context);
      const { pathname } = new URL(url);
      const own = patches.filter(({ file }) => pathname.endsWith(`/${file}`));
      if (own.length === 0) return loaded;
      return { ...loaded, source: own.reduce(patched, String(loaded.source)) };
    },
  });
}
