/**
 * Runs worlds of one kind, seed after seed, and checks that they have reached what they are for.
 */

import * as assert from 'uvu/assert';
import { sample } from '../../soak.ts';
import { inMacroTask } from '../env/scheduler.ts';
import { type Mark, Marks } from '../marks.ts';
import type { World } from '../world.ts';

const worldsMax = 30;

/** Runs a simulation. Its error names the seed. */
export function withSeed<T>(seed: number, simulate: () => T): Promise<T> {
  return inMacroTask(simulate).catch((error: Error) => {
    throw new Error(`seed ${seed}: ${error.message}`, { cause: error });
  });
}

/**
 * Runs `usual` worlds, and further ones while a wanted mark is missing: which world has a rare
 * event changes with the code. For the same reason a mutant gets all worlds, as the soak does.
 */
export async function runWorlds(
  simulate: (seed: number) => World,
  usual: number,
  wanted: readonly Mark[],
): Promise<void> {
  const worlds = sample(process.env['MUTANT'] === undefined ? usual : worldsMax, worldsMax);
  const marks = new Marks();
  const missing = (): readonly Mark[] => wanted.filter((mark) => marks.count(mark) === 0);
  for (let seed = 1; seed <= worlds || (missing().length > 0 && seed <= worldsMax); seed++) {
    const world = await withSeed(seed, () => simulate(seed));
    marks.add(world.marks.entries());
  }
  assert.equal(missing(), []);
}
