/**
 * The programs of the writer's thread and of the verifier's process, as CommonJS scripts that need
 * only Node. The build replaces this module by a module that contains the finished scripts, because
 * the single executable has no files from which the scripts could be loaded.
 */

import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';

const sources = new Map<string, string>();

/** Returns writer-main.ts, bundled with its imports into one script. */
export function writerSource(): string {
  return bundled('writer-main');
}

/** Returns verifier-main.ts, bundled with its imports into one script. */
export function verifierSource(): string {
  return bundled('verifier-main');
}

function bundled(name: string): string {
  const text =
    sources.get(name) ??
    buildSync({
      // Without an extension, this finds the module in src and in dist.
      entryPoints: [fileURLToPath(new URL(name, import.meta.url))],
      bundle: true,
      platform: 'node',
      target: 'node20.17',
      write: false,
    }).outputFiles[0]?.text;
  if (text === undefined) throw new Error(`${name} cannot be bundled`);
  sources.set(name, text);
  return text;
}
