/**
 * Registers tests that run on a simulated local network, once for each seed.
 */

import { test } from 'uvu';
import { inMacroTask } from '../env/scheduler.ts';
import { type LocalNetwork, onLocalNetwork } from '../env/unchecked-server.ts';

/** Registers a test that runs with each seed from 1 to `count`. */
export function simulate(name: string, count: number, run: (local: LocalNetwork) => void): void {
  test(name, async () => {
    for (let seed = 1; seed <= count; seed++) await inMacroTask(() => onLocalNetwork(seed, run));
  });
}
