/**
 * Runs the alarm of an entity. Its commit removes the alarm, unless the run has set the next one.
 * An alarm that fails is moved to a later time.
 */

import type { Activation } from './activation.ts';
import { retryMillis } from './agenda.ts';
import { noAlarm } from './context.ts';
import type { Due } from './names.ts';
import { amend, transact } from './outermost.ts';
import { notHere } from './protocol.ts';
import { type Alarm, Draft } from './storage.ts';
import { type Handled, noResult, postpone, timedTask } from './timed-tasks.ts';

/** Runs the alarm that has this key in the index. The caller must keep the entity. */
export async function ring(
  entity: Activation,
  due: Due,
  isSuspect: (alarm: Alarm) => boolean,
): Promise<Handled> {
  const { deps, shard } = entity;
  let alarm: Alarm | undefined;
  let wasSuspect: boolean | undefined;
  const done = await transact(entity, {
    ...timedTask,
    kind: 'alarm',
    method: null,
    title: 'the alarm',
    mayBeRepeat: true,
    get name() {
      return alarm?.id ?? '';
    },
    get round() {
      return alarm?.failures ?? 0;
    },
    get isSuspect() {
      wasSuspect ??= alarm !== undefined && isSuspect(alarm);
      return wasSuspect;
    },
    check({ storage }) {
      if (!shard.isOpen) return notHere;
      alarm = storage.alarm?.at === due.at ? storage.alarm : undefined;
      return alarm === undefined ? { result: noResult } : null;
    },
    prepare: ({ draft }) => draft.setAlarm(undefined),
    async invoke(state, context) {
      if (deps.definition.alarm === undefined) throw noAlarm();
      await deps.definition.alarm(state, context);
      return noResult;
    },
    finish: () => ({}),
  });
  const outcome = await done.confirmed;
  if ('result' in outcome && alarm === undefined) await removeFromIndex(entity, due);
  if ('result' in outcome) return { ran: alarm ? 1 : 0, stopped: null, pauseMillis: null };
  const unfinished = { ran: 0, stopped: outcome, pauseMillis: retryMillis };
  if (!('failed' in outcome)) return unfinished;
  const { counts, at } = postpone(entity, alarm ?? { failures: 0 }, outcome, done.thrown);
  if (alarm === undefined) return unfinished;
  await move(entity, { id: alarm.id, at, ...counts });
  return { ...unfinished, pauseMillis: null };
}

/** If someone has deleted the entity's keys, the key in the index would be found for ever. */
function removeFromIndex(entity: Activation, { at, key }: Due): Promise<void> {
  return amend(entity, ({ storage }) => (storage.alarm?.at === at ? [] : [{ key, value: null }]));
}

/** Moves an alarm, unless a call has replaced it meanwhile. */
async function move(entity: Activation, moved: Alarm): Promise<void> {
  try {
    await amend(entity, ({ storage }) => {
      const draft = new Draft(storage);
      if (storage.alarm?.id === moved.id) draft.setAlarm(moved);
      return draft.changes();
    });
  } finally {
    entity.shard.onAlarm(moved.at);
  }
}
