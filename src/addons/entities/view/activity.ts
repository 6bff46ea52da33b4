/**
 * What a host tells of the entities in its memory. It waits for nothing, so it also answers for an
 * entity that hangs.
 */

import { oneLine } from '../../../core/base/text/one-line.ts';
import { durationText } from '../../../core/base/text/units.ts';
import type { EntityActivity, EntityRun } from '../entity-view-shapes.ts';
import { holds } from '../hold.ts';
import type { Run } from '../run.ts';
import type { Resident } from '../shard-host.ts';
import { holderText } from './holder-text.ts';

/** Most awaited calls, and most methods of waiting calls, in an answer. */
const itemsMax = 100;

/** The longest name of a method in an answer, bytes. A caller may name any method. */
const methodBytesMax = 255;

/** @param resident undefined: the entity is not in memory */
export function activityOf(resident: Resident | undefined): EntityActivity {
  if (resident === undefined) {
    return { isLoaded: false, running: null, heldMillis: null, heldBy: null, waiting: [] };
  }
  const { entity, callers } = resident;
  const counts = new Map<string, number>();
  for (const method of callers.values().flatMap((queue) => queue.waitingMethods)) {
    counts.set(method, (counts.get(method) ?? 0) + 1);
  }
  const hold = holds.get(entity);
  const waiting = counts.entries().take(itemsMax);
  return {
    isLoaded: entity.isLoaded,
    running: entity.run && viewOfRun(entity.run),
    heldMillis: hold?.ageMillis ?? null,
    heldBy: hold?.origin ?? null,
    waiting: Array.from(waiting, ([method, calls]) => ({ method: shortened(method), calls })),
  };
}

/** A run that is under way. */
export function viewOfRun({ task, branch, ageMillis }: Run): EntityRun {
  const awaits = (branch?.awaited ?? [])
    .slice(0, itemsMax)
    .map((call) => ({ ...call, method: shortened(call.method) }));
  return { kind: task.kind, method: task.method, ageMillis, awaits };
}

/** Why an entity in memory is stuck, in words; null: it is not. */
export function problemOf({ entity }: Resident, oldMillis: number): string | null {
  const { run } = entity;
  const hold = holds.get(entity);
  if (run !== null && run.ageMillis >= oldMillis) {
    return `${run.task.title} has run for ${durationText(run.ageMillis)}`;
  }
  if (hold === undefined || hold.ageMillis < oldMillis) return null;
  return `${holderText(hold.origin)} has held it for ${durationText(hold.ageMillis)}`;
}

function shortened(method: string): string {
  return oneLine(method, methodBytesMax);
}
