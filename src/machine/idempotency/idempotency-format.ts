/**
 * The byte formats of idempotency keys: the command and the snapshot row. The reply is that of the
 * write inside.
 */

import { commandBytesMax } from '../../base/limits.js';
import { bytes, type Format, record, u64, u64OrNull } from '../../wire/bytes/format.js';
import { type CommandFormats, type RowFormats, sessionTag } from '../command-format.js';
import type { Reply, WriteOnce } from '../commands/commands.js';
import { writeOp } from '../keys/key-format.js';
import type { IdempotencyRow } from '../snapshot/state-rows.js';

const key = bytes(commandBytesMax, 'idempotency key');

const commands: CommandFormats<WriteOnce> = {
  writeOnce: {
    code: 35,
    weight: 'adds',
    body: record({ tag: sessionTag, key, ttlMillis: u64, write: writeOp }),
  },
};

/** @param reply the format of a reply of any kind */
export function idempotencyFormat(reply: Format<Reply>) {
  const body = record({ key, ttlMillis: u64, endMillis: u64OrNull, reply });
  const rows: RowFormats<IdempotencyRow> = { idempotencyKey: { code: 35, body } };
  return { commands, replies: {}, rows };
}
