/**
 * The byte format of a write with an idempotency key. The reply is that of the write inside.
 */

import { commandBytesMax } from '../../base/limits.js';
import { bytes, record, u64 } from '../../encoding/format.js';
import { type CommandFormats, sessionTag } from '../command-format.js';
import type { WriteOnce } from '../commands/commands.js';
import { writeOp } from '../keys/key-format.js';

const key = bytes(commandBytesMax, 'idempotency key');

const commands: CommandFormats<WriteOnce> = {
  writeOnce: {
    code: 35,
    weight: 'adds',
    body: record({ tag: sessionTag, key, ttlMillis: u64, write: writeOp }),
  },
};

/** The keys themselves are rows of the store. */
export const idempotencyFormat = { commands, replies: {}, rows: {} };
