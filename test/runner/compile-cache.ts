/**
 * Where the processes of tests keep what Node has compiled (NODE_COMPILE_CACHE). Node's default is
 * the temporary directory, in which other accounts can write.
 */

import { fileURLToPath } from 'node:url';

/** The directory. `make clean` deletes it. */
export const compileCache = fileURLToPath(new URL('../../dist/compile-cache', import.meta.url));
