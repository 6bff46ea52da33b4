/**
 * The switch between the usual sample and the whole of a long suite. `make soak` sets `SOAK=1`.
 */

import { type Callback, test } from 'uvu';
import { type Requirement, testWith } from './requirements.ts';

/** Whether all of each suite runs. */
export const isSoak = process.env['SOAK'] === '1';

/** The size of a suite: `all` in a soak, and otherwise `few`. */
export function sample<T>(few: T, all: T): T {
  return isSoak ? all : few;
}

/** Like uvu's `test`, for a costly test whose subject a cheaper one covers: only a soak runs it. */
export function soak(name: string, body: Callback): void {
  if (isSoak) test(name, body);
}

/** Like `soak`, for a test that has requirements. */
export function soakWith(...requirements: readonly Requirement[]): typeof soak {
  return isSoak ? testWith(...requirements) : soak;
}
