/**
 * At the end of a world, every server must have every kept record on its own disk, with the same
 * bytes as all others. Clients read from few servers, and mostly new records. So they would miss
 * what a compaction, the cleaner or a transfer has lost.
 */

import type { Entry } from '../../../src/core/raft/types.ts';
import { recordsIn } from '../../../src/service/state/commands/command-codec.ts';
import type { Machine } from '../../../src/service/state/machine.ts';
import type { RetainedEntry } from '../../../src/service/state/streams/retained-records.ts';
import type { World } from '../world.ts';
import { demand } from './violation.ts';

/** Longest time for the reads, milliseconds. */
const readMillisMax = 10_000;

/** Reads the first record of each stream in each entry with kept records, from every disk. */
export function checkRecords(
  world: World,
  runTo: (untilMillis: number, isDone: () => boolean) => void,
): void {
  const known = new Map<string, string>();
  const errors: string[] = [];
  let open = 0;
  for (const { name, isUp, server, tracked } of world.hosts) {
    const machine = (tracked?.machine ?? null) as Machine | null;
    const store = server?.store ?? null;
    if (!isUp || tracked === null || machine === null || store === null) continue;
    const take = ({ index, streams }: RetainedEntry, entry: Entry | null): void => {
      for (const { stream, spans } of streams ?? []) {
        const offset = (spans.at(-1)?.[1] ?? 0) - 1;
        const record = entry === null ? null : recordsIn(entry.data)(stream, offset);
        const what = `record ${offset} of ${stream} in entry ${index}`;
        if (record === null) {
          // Damage may spread by a transfer, and a retention may trim meanwhile.
          const isKept = (machine.streams.locate(stream, 1, 1)[0]?.index ?? index + 1) <= index;
          if (isKept && !world.hasRotted) errors.push(`${name} has lost ${what}`);
          continue;
        }
        const content = `${record.key} ${Buffer.from(record.data).toString('hex')}`;
        if ((known.get(what) ?? content) !== content) errors.push(`${name} has changed ${what}`);
        known.set(what, content);
      }
    };
    const last = Math.min(machine.appliedIndex, tracked.disk.lastIndex);
    for (const retained of machine.retainedRecords().entries({ first: 1, last })) {
      if (retained === null) continue;
      open += 1;
      store.readRecords([retained.index], 1, (_error, [entry = null]) => {
        open -= 1;
        take(retained, entry);
      });
    }
  }
  if (open > 0) runTo(world.scheduler.nowMillis + readMillisMax, () => open === 0);
  demand(errors.length === 0, () => `kept records: ${errors[0]}`);
}
