/**
 * Checks entries that several writes share. The model knows no such entries, and applies their
 * writes one by one, so each reply is already compared with that of a lone write. This file checks
 * what replies do not show. A reader finds each appended record at its place in the entry, whatever
 * became of the appends before it. A follow of a prefix gets the appends of a session in their
 * order.
 */

import { encodeCommand, recordsIn } from '../../../src/service/state/commands/command-codec.ts';
import type { Reply, SharedEntry } from '../../../src/service/state/commands/commands.ts';
import type { Machine } from '../../../src/service/state/machine.ts';
import type { Marks } from '../marks.ts';
import { textOf } from '../models/machine-model.ts';
import { demand } from './violation.ts';

/** Checks a shared entry that `machine` has just applied. */
export function checkSharedEntry(
  machine: Machine,
  entry: SharedEntry,
  reply: Reply | null,
  marks: Marks,
): void {
  const index = machine.appliedIndex;
  const replies = reply?.kind === 'shared' ? reply.replies : [];
  const find = recordsIn(encodeCommand(entry));
  const lastStreams = new Map<number | undefined, string>();
  const withGap = new Set<string>();
  const sessions = new Set(entry.writes.map(({ tag }) => tag?.session));
  marks.hit(sessions.size > 1 ? 'sessions shared an entry' : 'writes of a session shared an entry');
  for (const [at, write] of entry.writes.entries()) {
    if (write.op !== 'append') continue;
    const { stream, records, tag } = write;
    const before = lastStreams.get(tag?.session) ?? '';
    demand(before <= stream, () => `entry ${index} has a session's ${stream} after its ${before}`);
    lastStreams.set(tag?.session, stream);
    const own = replies[at];
    if (own?.kind !== 'appended' || own.index !== index) {
      withGap.add(stream);
      continue;
    }
    if (withGap.has(stream)) marks.hit('append followed a failed one in its entry');
    for (const place of machine.streams.locate(stream, own.firstSeq, records.length)) {
      // A retention may have trimmed the append already.
      if (place.seq > own.lastSeq) break;
      const found = textOf(find(stream, place.offset)?.data ?? new Uint8Array());
      demand(
        place.index === index && found === textOf(records[place.seq - own.firstSeq] as Uint8Array),
        () => `record ${place.seq} of ${stream} is displaced in entry ${index}, by "${found}"`,
      );
    }
  }
}
