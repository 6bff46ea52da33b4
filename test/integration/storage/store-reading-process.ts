/**
 * Reads each row of stores with flipped bits, and prints "right", "wrong" or "damage" for each.
 * Their directories are the lines of its input.
 */

import { createInterface } from 'node:readline';
import { StoreDamageError } from '../../../src/core/base/store.ts';
import { openStore } from '../../../src/core/storage/store/lmdb-store.ts';
import { close, numbered, scanned, text } from '../../support/storage/store-fixture.ts';

const rows = [...numbered('k', 2000, 40), ...numbered('v', 4, 6000)];
const all = rows.map(([key, value]) => `${key}=${text(value)}`).join();
const outcomes = new Set<string>();

function noteError(error: unknown): null {
  if (!(error instanceof StoreDamageError)) throw error;
  outcomes.add('damage');
  return null;
}

/** Goes on after damage, which must not hide a wrong answer to a later read. */
function check(isRight: () => boolean): void {
  try {
    if (!isRight()) outcomes.add('wrong');
  } catch (error) {
    noteError(error);
  }
}

for await (const directory of createInterface({ input: process.stdin })) {
  outcomes.clear();
  const store = await openStore(directory, { readOnly: true }).catch(noteError);
  if (store !== null) {
    for (const [key, value] of rows) check(() => text(store.get(key)) === text(value));
    check(() => scanned(store).join() === all);
    await close(store);
  }
  console.log(['wrong', 'damage'].find((outcome) => outcomes.has(outcome)) ?? 'right');
}
