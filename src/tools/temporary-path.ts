/**
 * Temporary files of commands. They may be copies of all data, so none must be left behind.
 */

import * as fs from 'node:fs';

/** Removes a file or a directory at the end of a `using` block, or at Ctrl-C, which ends the
 * process at once. */
export function temporaryPath(name: string): Disposable & { readonly path: string } {
  const remove = (): void => {
    process.off('exit', remove);
    if (fs.existsSync(name)) fs.rmSync(name, { recursive: true, force: true });
  };
  process.once('exit', remove);
  return { path: name, [Symbol.dispose]: remove };
}
