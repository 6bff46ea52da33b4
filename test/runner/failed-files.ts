/**
 * Remembers which test files have failed, so that `make test FAILED=1` can repeat them. A file
 * stays on the list until it passes, whichever files run in between.
 */

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';

const directory = 'dist';
const path = `${directory}/failed-tests.json`;

/** The names of the files whose last run has failed. */
export function failedFiles(): readonly string[] {
  return existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : [];
}

/** Notes how a run of a file has ended. */
export function noteOutcome(name: string, hasFailed: boolean): void {
  const before = failedFiles();
  if (before.includes(name) === hasFailed) return;
  const names = hasFailed ? [...before, name] : before.filter((other) => other !== name);
  mkdirSync(directory, { recursive: true });
  writeFileSync(path, JSON.stringify(names));
}
