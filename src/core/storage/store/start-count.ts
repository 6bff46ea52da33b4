/**
 * Notices a server that keeps crashing. LMDB may crash on a damaged page at each start, so such a
 * store is verified before it is used. A verification takes long, so a single `kill -9` must not
 * trigger it. A process cannot learn how its predecessor ended, so this module counts the starts
 * that were not followed by a clean close.
 *
 * The count is the length of a sparse file, which can grow on a full disk. It is only a hint: if it
 * is lost, the server crashes a few times more.
 */

import { appendFileSync, rmSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';

/** After this many crashes in a row, the store is suspected of damage and is verified. */
const crashesMax = 3;

/** Counts the server's starts since the store was last closed cleanly or found intact. A long
 * uptime does not reset the count: the damaged page may be read only once an hour, and always
 * before the scrub gets there. */
export class StartCount {
  readonly #path: string;

  constructor(directory: string) {
    this.#path = join(directory, 'starts');
  }

  get keepsCrashing(): boolean {
    return this.#count >= crashesMax;
  }

  /** Counts this start. */
  add(): void {
    ignoringErrors(() => {
      appendFileSync(this.#path, '', { mode: 0o600 });
      truncateSync(this.#path, this.#count + 1);
    });
  }

  clear(): void {
    ignoringErrors(() => rmSync(this.#path, { force: true }));
  }

  get #count(): number {
    return statSync(this.#path, { throwIfNoEntry: false })?.size ?? 0;
  }
}

function ignoringErrors(action: () => void): void {
  try {
    action();
  } catch {
    // The count is only a hint. A new store has no directory yet, and a failing disk will make the
    // store itself fail.
  }
}
