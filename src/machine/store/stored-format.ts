/**
 * How a snapshot carries the rows of the store: as they are, after all other rows.
 */

import { frameBytesMax } from '../../base/limits.js';
import { bytes, record } from '../../encoding/format.js';
import type { RowFormats } from '../command-format.js';
import type { StoredRow } from '../snapshot/state-rows.js';

const key = bytes(frameBytesMax, 'key of a row');
const value = bytes(frameBytesMax, 'value of a row');

const rows: RowFormats<StoredRow> = { stored: { code: 100, body: record({ key, value }) } };

/** The store has no commands of its own. */
export const storedFormat = { commands: {}, replies: {}, rows };
