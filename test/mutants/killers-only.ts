/**
 * Preload that runs only the tests of a file that kill a mutant. The other tests would take most of
 * the time, and prove nothing about a mutant. uvu has no filter by name, so its source is patched.
 */

import { register } from 'node:module';
import { mutants } from './mutants.ts';

const file = process.argv[1] ?? '';
const names = mutants.flatMap(({ killer }) =>
  file.endsWith(`/${killer.file}`) ? killer.test : [],
);
const to = `tests.filter(({ name }) => ${JSON.stringify(names)}.some((n) => name.includes(n)))`;
register('./source-hooks.ts', {
  parentURL: import.meta.url,
  data: [{ file: 'uvu/dist/index.mjs', from: 'only.length ? only : tests', to }],
});
