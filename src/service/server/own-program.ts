/**
 * How this program starts another process of itself.
 */

import { isSea } from 'node:sea';
import { fileURLToPath } from 'node:url';
import { startNode } from '../../core/storage/store/start-helper.ts';

/** Node's arguments before those of `quorate`: the program file. The single executable has none. */
const ownProgram: readonly string[] = isSea()
  ? []
  : [fileURLToPath(new URL('../../../bin/quorate.js', import.meta.url))];

/** Runs `quorate` with these arguments, in a new process. */
export const startOwnProgram: typeof startNode = (args, options) =>
  startNode([...ownProgram, ...args], options);
