/**
 * Makes the private fields of the core plain ones as its sources are loaded (mutants/source-hooks):
 * `#name` becomes `_name` in every file of src/core/raft, and in the generator.
 */

import { readdirSync } from 'node:fs';
import type { SourcePatch } from '../mutants/source-patch.ts';

/** The patches; `mutant`: one more, to see that the model finds it. */
export function plainPatches(mutant: SourcePatch | null = null): readonly SourcePatch[] {
  const directory = new URL('../../src/core/raft/', import.meta.url);
  const files = readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter((name) =>
    name.endsWith('.ts'),
  );
  const plain = [...files.map((name) => `src/core/raft/${name}`), 'src/core/base/rng.ts'].map(
    (file) => ({
      file,
      pattern: '#([a-zA-Z]\\w*)',
      to: '_$1',
    }),
  );
  return mutant === null ? plain : [mutant, ...plain];
}
