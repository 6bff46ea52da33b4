/**
 * Notices a server that keeps crashing. LMDB may crash on a damaged page at each start, so such a
 * store is verified before it is used. That takes long, and one `kill -9` must not cause it. A
 * process cannot learn how its predecessor ended, so this counts starts that did not go well.
 *
 * The count is the length of a sparse file, which can grow on a full disk. It is only a hint: if it
 * is lost, the server crashes a few times more.
 */

import { appendFileSync, rmSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';

/** So many crashes in a row are no accident. */
const crashesMax = 3;

/** A start went well if the store is closed, or stays open for this long. */
const stableMillis = 5 * 60_000;

/** The starts on one store since the last that went well. */
export class StartCount {
  readonly #path: string;
  #timer: NodeJS.Timeout | undefined;

  constructor(directory: string) {
    this.#path = join(directory, 'starts');
  }

  get keepsCrashing(): boolean {
    return this.#count >= crashesMax;
  }

  /** Counts this start, until it has gone well. */
  add(): void {
    ignoringErrors(() => {
      appendFileSync(this.#path, '', { mode: 0o600 });
      truncateSync(this.#path, this.#count + 1);
    });
    this.#timer = setTimeout(() => this.clear(), stableMillis).unref();
  }

  clear(): void {
    clearTimeout(this.#timer);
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
    // A new store has no directory yet, and a failing disk fails the store too.
  }
}
