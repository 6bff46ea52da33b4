/**
 * Preload that runs only the tests of a file that kill a mutant. The other tests would take most of
 * the time, and prove nothing about a mutant. uvu has no filter by name, so its source is patched.
 */

import { mutants } from './mutants.ts';
import { loadPatched } from './source-hooks.ts';

const file = process.argv[1] ?? '';
const names = mutants.flatMap(({ killer }) =>
  file.endsWith(`/${killer.file}`) ? killer.test : [],
);
const to = `tests.filter(({ name }) => ${JSON.stringify(names)}.some((n) => name.includes(n)))`;
loadPatched([{ file: 'uvu/dist/index.mjs', from: 'only.length ? only : tests', to }]);
