/**
 * Converts the rows of a frozen state to a form that is equal for equal states. The original rows
 * may differ without a difference in state. Their chunks depend on the machine's past: one restored
 * from a snapshot has others than one that applied every entry. And the message of a stored error
 * may be worded differently by a newer version.
 *
 * Invariant: machines that applied the same entries give the same rows here, whatever their pasts.
 */

import type { PutReply, Reply } from '../commands/commands.js';
import type { OffsetIndexRow, StateRow, TimeIndexRow } from './state-rows.js';

/** Yields the canonical form of `rows`. Both can be iterated only once. */
export function* canonicalRows(rows: Iterator<StateRow>): Generator<StateRow> {
  for (let step = rows.next(); step.done !== true; step = rows.next()) {
    const row = step.value;
    if (row.kind === 'runs') yield* singleRuns(row);
    else if (row.kind === 'marks') yield* singleMarks(row);
    else if (row.kind === 'reply') yield { kind: 'reply', reply: withoutWords(row.reply) };
    else yield row;
  }
}

const none = Uint32Array.of(0);

/** Yields one row for each run; its base is where the run begins. */
function* singleRuns(row: OffsetIndexRow): Generator<StateRow> {
  const { kind, baseSeq, baseIndex, seqOffsets, indexOffsets, recordsPerEntry } = row;
  for (let run = 0; run < seqOffsets.length; run++) {
    yield {
      kind,
      baseSeq: baseSeq + (seqOffsets[run] as number),
      baseIndex: baseIndex + (indexOffsets[run] as number),
      seqOffsets: none,
      indexOffsets: none,
      recordsPerEntry: recordsPerEntry.subarray(run, run + 1),
    };
  }
}

const start = Uint32Array.of(0, 0, 0);

/** Yields one row for each mark. */
function* singleMarks({ kind, offsets, ...base }: TimeIndexRow): Generator<StateRow> {
  for (let at = 0; at < offsets.length; at += 3) {
    yield {
      kind,
      baseSeq: base.baseSeq + (offsets[at] as number),
      baseMillis: base.baseMillis + (offsets[at + 1] as number),
      baseBytes: base.baseBytes + (offsets[at + 2] as number),
      offsets: start,
    };
  }
}

function withoutWords(reply: Reply): Reply {
  if (reply.kind === 'putEach') {
    return { ...reply, replies: reply.replies.map((one) => withoutWords(one) as PutReply) };
  }
  if (reply.kind !== 'refused') return reply;
  const { code, expected } = reply.error;
  const error = { code, message: '', ...(expected === undefined ? {} : { expected }) };
  return { ...reply, error };
}
