/**
 * How this program starts another process of itself.
 */

import { isSea } from 'node:sea';
import { fileURLToPath } from 'node:url';
import { startNode } from '../../core/storage/store/start-helper.ts';
import { programFile } from './program-file.ts';

/** Runs `quorate` with these arguments, in a new process. The single executable needs no file. */
export const startOwnProgram: typeof startNode = (args, options) =>
  startNode(isSea() ? args : [fileURLToPath(programFile()), ...args], options);
