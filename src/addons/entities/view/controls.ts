/**
 * Carries out the requests that change an entity, at its owner: ring, reload, delete, drop.
 *
 * Invariants: a request takes its turn as a task does. So it never sees or undoes the steps of a
 * transaction that holds the entity, and begins only after the earlier runs are stored. A request
 * that has not got its turn in time does nothing, also later. Remembered results and the marks of
 * suspects stay, or a repeated call could run twice, or crash one more host.
 */

import type { ErrorCode } from '../../../core/base/errors.ts';
import { decodeValue } from '../../../service/client/support/structured.ts';
import type { Activation } from '../activation.ts';
import type { Change } from '../changes.ts';
import type { Rung } from '../entity-view-shapes.ts';
import type { Due } from '../names.ts';
import { notHere, type Outcome } from '../protocol.ts';
import type { Scene } from '../run.ts';
import type { Row } from '../sends.ts';
import type { Resident, ShardHost } from '../shard-host.ts';
import { isRefusal } from '../shard-store.ts';
import { Draft } from '../storage.ts';
import { problemOf } from './activity.ts';
import type { Answer, EntityRequest } from './requests.ts';
import { type RowKey, rowsOf } from './rows.ts';

/** Most sends that one commit deletes, and that one read gets. */
const deletedMax = 1000;
const readMax = 64;

/** A request that has its turn. */
interface Turn {
  readonly host: ShardHost;
  readonly entity: Activation;
  readonly scene: Scene;
  readonly rows: readonly RowKey[];
  /** Releases the entity's lock early. */
  readonly release: () => void;
}

/** Carries a request out, unless its entity stays busy. Never rejects. */
export async function control(host: ShardHost, request: EntityRequest): Promise<Answer> {
  const resident = host.resident(request.id);
  const { entity } = resident;
  const late = Promise.withResolvers<Answer>();
  let isLate = false;
  const timer = entity.deps.core.clock.after(request.waitMillis, () => {
    isLate = true;
    late.resolve(busy(resident));
  });
  const mayBegin = () => {
    timer.cancel();
    return !isLate && entity.shard.isOpen;
  };
  return Promise.race([late.promise, inTurn(host, entity, request, mayBegin)]);
}

async function inTurn(
  host: ShardHost,
  entity: Activation,
  request: EntityRequest,
  mayBegin: () => boolean,
): Promise<Answer> {
  using _kept = entity.keep();
  using _timers = await entity.timers.take();
  using lock = new DisposableStack();
  lock.use(await entity.lock.take());
  if (!mayBegin()) return notHere as Answer;
  await entity.settle();
  if (request.op === 'reload') return { result: entity.drop() };
  let turn: Turn;
  try {
    const scene = await entity.open();
    const { signal } = entity.shard.lock;
    const rows = await rowsOf(entity.deps.keys, scene.storage.place, { signal });
    // A former owner must not say that there is nothing to do.
    await entity.shard.store.commit([]);
    turn = { host, entity, scene, rows, release: () => lock.dispose() };
  } catch (error) {
    return { again: { code: 'UNREACHABLE', message: (error as Error).message } };
  }
  try {
    if (request.op === 'drop') return { result: await drop(turn, request.method) };
    if (request.op === 'delete') return { result: await erase(turn) };
    return await ring(turn, request.op === 'ringDue');
  } catch (error) {
    return unfinished(entity, isRefusal(error) ? error.code : 'TIMEOUT', error as Error);
  } finally {
    // The sends that have waited behind a failing one may go on.
    for (const { due } of turn.rows) host.inbox.resume(due);
  }
}

/** @param onlyDue leaves a later alarm or send to its time, unless it has failed */
async function ring(turn: Turn, onlyDue: boolean): Promise<Answer<Rung>> {
  const { host, entity, scene, release } = turn;
  const { id, shard, deps } = entity;
  const stored = scene.storage.alarm;
  const until = onlyDue ? deps.core.clock.wallMillis() : Number.POSITIVE_INFINITY;
  const at = stored && (stored.at <= until || stored.failures > 0) ? stored.at : undefined;
  const rows = turn.rows.filter(({ due, hasFailed }) => due.at <= until || hasFailed);
  const items = Array.from(
    Map.groupBy(rows, ({ due }) => due.key).values(),
    (sends): [Due, number] => [(sends[0] as RowKey).due, sends.length],
  );
  const { alarms } = deps.names;
  const alarm = at === undefined ? null : alarms.parse(alarms.key(shard.number, at, id));
  if (alarm !== null) items.push([alarm, 1]);
  release();
  const rung = { alarm: false, sends: 0 };
  let trouble: Outcome | null = null;
  for (const [due, count] of items.sort(([a], [b]) => a.at - b.at)) {
    // A send may send to its own entity again. The count leaves that for later.
    for (let left = count; left > 0;) {
      const { ran, stopped } = await (due === alarm
        ? host.ring(entity, due)
        : host.deliver(entity, due, { limit: Math.min(left, readMax), isEarly: true }));
      if (due === alarm) rung.alarm = ran > 0;
      else rung.sends += ran;
      if (stopped !== null && 'again' in stopped) {
        return unfinished(entity, 'TIMEOUT', stopped.again);
      }
      trouble ??= stopped;
      left = stopped === null && ran > 0 ? left - ran : 0;
    }
  }
  return trouble !== null && 'failed' in trouble ? { failed: trouble.failed } : { result: rung };
}

/** @returns whether the entity had anything */
async function erase({ entity, scene, rows }: Turn): Promise<boolean> {
  try {
    const draft = new Draft(scene.storage);
    draft.deleteAll();
    draft.setAlarm(undefined);
    const changes = draft.changes();
    await deleteRows(scene, rows, changes);
    entity.deps.errors.forget(entity.id);
    return changes.length + rows.length > 0;
  } finally {
    entity.drop();
  }
}

/** @returns how many sends were deleted */
async function drop({ entity, scene, rows }: Turn, method: string): Promise<number> {
  const { keys } = entity.deps;
  const { signal } = entity.shard.lock;
  const dropped: RowKey[] = [];
  for (const batch of batchesOf(rows, readMax)) {
    const read = await Promise.all(batch.map(({ key }) => keys.get(key, { signal })));
    const methods = read.map((row) => row && (decodeValue(row.value) as Row).method);
    dropped.push(...batch.filter((_, at) => methods[at] === method));
  }
  await deleteRows(scene, dropped, []);
  return dropped.length;
}

/** Deletes the latest sends first, so that after a crash none runs without those before it.
 * @param more stored with the last commit */
async function deleteRows({ gate }: Scene, rows: readonly RowKey[], more: readonly Change[]) {
  const deletions = rows.map(({ key }): Change => ({ key, value: null }));
  const [first = [], ...later] = batchesOf(deletions, deletedMax);
  for (const changes of [...later.reverse(), [...first, ...more]]) {
    await gate.add({ changes, conditions: [] });
  }
}

function batchesOf<Item>(items: readonly Item[], size: number): Item[][] {
  const length = Math.ceil(items.length / size);
  return Array.from({ length }, (_, at) => items.slice(at * size, (at + 1) * size));
}

function busy(resident: Resident): Answer<never> {
  const why = problemOf(resident, 0) ?? 'earlier tasks have not ended';
  const message = `nothing was done to ${resident.entity.subject}, because ${why}`;
  return { failed: { code: 'CONFLICT', message: `${message}: wait, or cancel what runs` } };
}

function unfinished(
  { subject }: Activation,
  code: ErrorCode,
  { message }: { readonly message: string },
): Answer<never> {
  const doubt = `the request for ${subject} was not finished, and may have taken effect`;
  return { failed: { code, message: `${doubt} (${message})` } };
}
