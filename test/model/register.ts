/**
 * Preload of the model checker: `node --import ./test/model/register.ts FILE`. With
 * MUTANT=name that mutant's patch is loaded too.
 */

import { mutants } from '../mutants/mutants.ts';
import { loadPatched } from '../mutants/source-hooks.ts';
import { plainPatches } from './plain-patches.ts';

const mutant = mutants.find(({ name }) => name === process.env['MUTANT']);
const patch = mutant === undefined ? null : { file: mutant.file, from: mutant.from, to: mutant.to };
loadPatched(plainPatches(patch));
