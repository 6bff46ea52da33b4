/**
 * Temporary files of commands. They may be copies of all data, so none must be left behind.
 */

import * as fs from 'node:fs';

/** Returns a handle that removes a file or a directory at the end of a `using` block, or when the
 * process exits first, as after Ctrl-C. */
export function temporaryPath(name: string): Disposable & { readonly path: string } {
  const remove = (): void => {
    process.off('exit', remove);
    if (fs.existsSync(name)) fs.rmSync(name, { recursive: true, force: true });
  };
  process.once('exit', remove);
  return { path: name, [Symbol.dispose]: remove };
}
