/**
 * What tests of the rows of streams share.
 */

import type { Machine } from '../../../src/service/state/machine.ts';
import { Rows } from '../../../src/service/state/rows/rows.ts';
import type { StreamRowsAt } from '../../../src/service/state/streams/chunked-list.ts';
import { StreamTable } from '../../../src/service/state/streams/stream-table.ts';
import { storedKeys } from './fixtures.ts';

/** An empty table, for an index on its own. */
export function emptyRows(): StreamRowsAt {
  const table = new StreamTable(new Rows());
  return { table, reader: table.rows, owner: table.newOwner() };
}

/** The letter of the section of each row that streams and groups have in the store. */
export function storedSections(machine: Machine): string {
  return storedKeys(machine)
    .map((key) => (key[0] === 'x' ? key[9] : ''))
    .join('');
}
