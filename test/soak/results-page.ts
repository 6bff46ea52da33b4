/**
 * The page on which the small soak records its results. The page is in git, so the steps of one
 * release can run on several commits and machines.
 *
 * Invariant: a step has at most one row, which is its last result.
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
    const row = this.#lines().find((line) => isRowOf(name, line));
    return row?.split(' | ')[2] === 'passed';
  }

  /** Adds the row of a step at the end of the page, and removes its earlier row. */
  record({ name }: Step, commit: string, result: Result): void {
    const others = this.#lines().filter((line) => !isRowOf(name, line));
    const row = tableRow([name, commit.slice(0, 8), ...cellsOf(result)]);
    fs.writeFileSync(this.#path, `${[...others, row].join('\n')}\n`, { flush: true });
  }

  #lines(): readonly string[] {
    const text = fs.readFileSync(this.#path, 'utf8').trimEnd();
    return text === '' ? [] : text.split('\n');
  }
}

function isRowOf(name: string, line: string): boolean {
  return line.startsWith(`| ${name} |`);
}
