/**
 * The programs of the writer's thread and of the verifier's process, as CommonJS scripts that need
 * only Node. The build replaces this module by a module that contains the finished scripts, because
 * the single executable has no files from which the scripts could be loaded.
 */

import { bundledScript } from './bundled-script.ts';

/** Returns writer-main.ts, bundled with its imports into one script. */
export function writerSource(): string {
  return bundledScript(new URL('writer-main', import.meta.url));
}

/** Returns verifier-main.ts, bundled with its imports into one script. */
export function verifierSource(): string {
  return bundledScript(new URL('verifier-main', import.meta.url));
}
