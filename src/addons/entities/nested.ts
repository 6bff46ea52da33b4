/**
 * Runs a call that is a part of its caller's transaction. It stores nothing. If it has written, it
 * returns a step for the outermost host, and its entity is held (hold.ts).
 *
 * Invariant: an outcome without a step leaves only after the shard's fence is confirmed. With a
 * step, the outermost host confirms the fence.
 */

import { hasCode, QuorateError } from '../../core/base/errors.ts';
import { messageBytesMax } from '../../service/model/limits.ts';
import type { Activation, Ended } from './activation.ts';
import { bytesOf, type Change } from './changes.ts';
import { outcomeOfRead } from './errors.ts';
import { Hold, holds } from './hold.ts';
import { mayNotHold } from './method-topics.ts';
import { again, type Outcome, type Part, type Transaction } from './protocol.ts';
import type { Result } from './result-leases.ts';
import type { Run, Scene, Task } from './run.ts';

/** Most steps of a nested call and of its calls. Each request names the last step of each entity,
 * so the cost grows with the square of this number. */
const stepsMax = 1000;

const orphaned = again('its transaction is over');

/** A call within a transaction. */
export interface NestedTask extends Task {
  /** The transaction, as the latest attempt names it. */
  readonly transaction: Transaction;
  /** The caller and the number of the call. */
  readonly call: string;
  /** Whether the call has an idempotency key. */
  readonly isKeyed: boolean;
  /** Whether a notice has said that the transaction is over. */
  readonly isOrphan: boolean;
  /** Whether its caller may call only some methods, and so may not hold the entity. */
  readonly isLimited: boolean;
  /** Called under the entity's lock. @returns the outcome if the method must not run */
  check(scene: Scene): Promise<Outcome | null> | Outcome | null;
  /** The result of a call with an idempotency key. */
  resultOf(result: Uint8Array): Result;
}

/** Runs a nested call. Never rejects. */
export async function runNested(entity: Activation, task: NestedTask): Promise<Outcome> {
  using _ = entity.keep();
  let parts: readonly Part[] = [];
  try {
    const { isConfirmed, outcome } = await runLocked(entity, task);
    parts = outcome.parts ?? [];
    // The next task need not wait for this read.
    if (!isConfirmed) await entity.shard.store.commit([]);
    return outcome;
  } catch (error) {
    return { ...outcomeOfRead(error, entity, false), parts };
  }
}

async function runLocked(entity: Activation, task: NestedTask) {
  using _ = await entity.lock.take(task.transaction.id);
  const scene = await entity.open();
  // A step must not rest on writes that may still be refused.
  await scene.gate.drained();
  const early = (await task.check(scene)) ?? resume(entity, task);
  if (early !== null) return { outcome: early, isConfirmed: true };
  const wasLoaded = entity.isLoaded;
  const ended = await entity.execute(task, task.transaction);
  const { run } = ended;
  try {
    const outcome = await finish(entity, task, ended, wasLoaded);
    const hasStep = outcome.parts?.at(-1)?.step !== undefined;
    return { outcome, isConfirmed: hasStep || 'again' in outcome || 'repeat' in outcome };
  } finally {
    run.branch?.close();
  }
}

/** Brings the entity to the step that the call builds on.
 * @returns the outcome if it must not run */
function resume(entity: Activation, task: NestedTask): Outcome | null {
  const hold = holds.get(entity);
  const after = task.transaction.known[entity.deps.names.data(entity.id)];
  // An earlier hold of this transaction has ended, so its commit would fail.
  if (hold === undefined) return after === undefined ? null : { repeat: 'alike' };
  const last = hold.steps.at(-1);
  if (last?.call === task.call) return last.outcome;
  if (!hold.backTo(after)) return { repeat: 'serially' };
  const same = hold.steps.find(({ keyed }) => keyed?.name === task.name);
  return same === undefined ? null : { result: same.outcome.result };
}

async function finish(
  entity: Activation,
  task: NestedTask,
  { run, outcome }: Ended,
  wasLoaded: boolean,
): Promise<Outcome> {
  const { branch } = run;
  if (!('result' in outcome)) return withoutStep(run, task, outcome);
  const changes = [...run.draft.changes(), ...run.effects];
  // What `load` has read from other entities may be undone, and the state must then go too.
  const restsOnCalls = branch !== null && (branch.hasWritten || !wasLoaded);
  if (changes.length === 0 && !restsOnCalls && !task.isKeyed) {
    return withoutStep(run, task, outcome);
  }
  if (task.isLimited && changes.length === 0 && !branch?.hasWritten && !task.isKeyed) {
    entity.unload();
    return withoutStep(run, task, outcome);
  }
  let refused = orphaned;
  try {
    if (task.isLimited) throw mayNotHold(run);
    assertFits(run, changes, outcome.result);
    const { results } = entity.deps;
    const reservation = task.isKeyed && (await results.reserve(task.resultOf(outcome.result)));
    if (reservation) changes.push(reservation.change);
    if (!task.isOrphan) {
      const keyed = reservation ? { name: task.name, reservation } : undefined;
      const hold = holds.get(entity) ?? new Hold(entity, run.transaction);
      const part = partOf(entity, hold, changes);
      const taken = { result: outcome.result, parts: [...(branch?.parts ?? []), part] };
      hold.add({ id: part.step.id, call: task.call, run, outcome: taken, keyed });
      return taken;
    }
    if (reservation) reservation.settle(false);
  } catch (error) {
    const isFinal = task.isLimited || hasCode(error, 'TOO_LARGE') || hasCode(error, 'STATE_FULL');
    const { code, message } = error as QuorateError;
    refused = isFinal ? { failed: { code, message } } : again(message);
  }
  run.draft.undo();
  branch?.undo();
  entity.unload();
  return withoutStep(run, task, refused);
}

function withoutStep({ branch }: Run, task: NestedTask, outcome: Outcome): Outcome {
  if (branch === null) return outcome;
  // No reply of an orphan arrives, so none of its steps is stored. But the transaction may have
  // stored other steps of the same entities.
  if (task.isOrphan) void branch.tell('unknown');
  return { ...outcome, parts: branch.parts };
}

function partOf({ deps, shard, id }: Activation, hold: Hold, changes: readonly Change[]) {
  const { names, core, newId } = deps;
  return {
    held: { address: names.data(id), id, topic: names.topic, owner: core.name ?? '' },
    fence: shard.store.fence,
    step: { id: newId(), after: hold.steps.at(-1)?.id, changes, guard: shard.guard },
  } satisfies Part;
}

/** The steps travel in the reply. @throws QuorateError TOO_LARGE */
function assertFits(run: Run, changes: readonly Change[], result: Uint8Array): void {
  const parts = run.branch?.parts ?? [];
  const partBytes = (address: string) => 512 + 6 * address.length;
  const bytes = parts.reduce(
    (sum, { held, step }) => sum + partBytes(held.address) + bytesOf(step?.changes ?? []),
    partBytes(run.scene.storage.prefix) + bytesOf(changes) + result.length,
  );
  if (bytes <= messageBytesMax && parts.length < stepsMax) return;
  const limits = `a nested call may write ${messageBytesMax} bytes, in ${stepsMax} calls`;
  const advice = 'call it with commitAlone, or use send';
  throw new QuorateError('TOO_LARGE', `${run.subject} stored nothing: ${limits}; ${advice}`);
}
