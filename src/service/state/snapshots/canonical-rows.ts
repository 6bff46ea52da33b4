/**
 * Converts snapshot rows to a form that is equal for equal states, so that servers can compare
 * hashes. The original rows may differ although the states are equal, because a newer version of
 * the program may word the message of a stored error differently.
 *
 * Invariant: machines that applied the same entries give the same rows here, whatever their pasts.
 */

import type { PutReply, Reply } from '../commands/commands.ts';
import type { StateRow } from './state-rows.ts';

/** Yields `rows` with the messages of stored errors removed. The result can be iterated only
 * once. */
export function* canonicalRows(rows: Iterator<StateRow>): Generator<StateRow> {
  for (let step = rows.next(); step.done !== true; step = rows.next()) {
    const row = step.value;
    yield row.kind === 'reply' ? { kind: 'reply', reply: withoutMessages(row.reply) } : row;
  }
}

function withoutMessages(reply: Reply): Reply {
  if (reply.kind === 'putEach') {
    return { ...reply, replies: reply.replies.map((one) => withoutMessages(one) as PutReply) };
  }
  if (reply.kind !== 'rejected') return reply;
  const { code, expected } = reply.error;
  const error = { code, message: '', ...(expected === undefined ? {} : { expected }) };
  return { ...reply, error };
}
