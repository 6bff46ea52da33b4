/**
 * The program of the guard. The build replaces this module by one that contains the finished
 * script, so that a guard also starts after an upgrade has deleted the files of this version.
 */

import { bundledScript } from '../../../core/storage/store/bundled-script.ts';

/** Returns guard-main.ts, bundled with its imports into one script. */
export function guardSource(): string {
  return bundledScript(new URL('guard-main', import.meta.url));
}
