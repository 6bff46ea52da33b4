/**
 * Preload for one mutant: `MUTANT=name node --import ./test/mutants/register.ts FILE`
 * runs FILE with the mutant's patches in the place of the sources.
 */

import { mutants } from './mutants.ts';
import { loadPatched } from './source-hooks.ts';

const name = process.env['MUTANT'];
const mutant = mutants.find((each) => each.name === name);
if (mutant === undefined) throw new Error(`no mutant is named ${name}`);
loadPatched([{ file: mutant.file, from: mutant.from, to: mutant.to }]);
