/**
 * Logs the progress of long work, such as a start or a transfer: one line every two seconds, and
 * nothing for shorter work. So an operator sees that the server is not stuck.
 */

import type { BaseDeps } from './base-deps.ts';

/** Time before the first line, and between lines, milliseconds. */
const reportEveryMillis = 2000;

/** Logs the progress of one piece of work. */
export class ProgressLog {
  readonly #event: string;
  readonly #deps: BaseDeps;
  #reportedAt: number;

  /** @param event the log message, which names the work. */
  constructor(event: string, deps: BaseDeps) {
    this.#event = event;
    this.#deps = deps;
    this.#reportedAt = deps.clock.monotonicMillis();
  }

  /** Reports progress. @param fields how much is done */
  moved(fields: Readonly<Record<string, number | string>>): void {
    const now = this.#deps.clock.monotonicMillis();
    if (now - this.#reportedAt < reportEveryMillis) return;
    this.#reportedAt = now;
    this.#deps.log.info(fields, this.#event);
  }
}
