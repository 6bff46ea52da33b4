/**
 * Makes the script of a helper thread or process. Only modules that the build replaces by their
 * results may import this one (bin/bundle.js), because esbuild is not installed with the program.
 */

import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';

const scripts = new Map<string, string>();

/**
 * Bundles a module with its imports into one CommonJS script that needs only Node.
 * @param module without an extension, so that it is found in src and in dist
 */
export function bundledScript(module: URL): string {
  const path = fileURLToPath(module);
  const text =
    scripts.get(path) ??
    buildSync({
      entryPoints: [path],
      bundle: true,
      platform: 'node',
      write: false,
    }).outputFiles[0]?.text;
  if (text === undefined) throw new Error(`${path} cannot be bundled`);
  scripts.set(path, text);
  return text;
}
