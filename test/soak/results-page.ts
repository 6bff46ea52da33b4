/**
 * The page on which the small soak records its results. The page is in git, so the steps of one
 * release can run on several commits and machines.
 *
 * Invariant: rows are only added. A failure stays on the page after its step has passed.
 */

import * as fs from 'node:fs';
import { cellsOf, type Result, tableRow } from './results.ts';
import type { Step } from './steps.ts';

/** Relative to the root of the clone. The table of results must be the end of the page. */
export const resultsPagePath = 'test/soak/results.md';

export class ResultsPage {
  readonly #path: string;

  constructor(path: string) {
    this.#path = path;
  }

  /** Whether the last run of a step has passed, on whichever commit. */
  hasPassed({ name }: Step): boolean {
    const last = this.#lines().findLast((line) => line.startsWith(`| ${name} |`));
    return last?.split(' | ')[2] === 'passed';
  }

  /** Adds a row, unless the page has it already. */
  add({ name }: Step, commit: string, result: Result): void {
    const row = tableRow([name, commit.slice(0, 8), ...cellsOf(result)]);
    if (!this.#lines().includes(row)) fs.appendFileSync(this.#path, `${row}\n`, { flush: true });
  }

  #lines(): readonly string[] {
    return fs.readFileSync(this.#path, 'utf8').split('\n');
  }
}
