/**
 * Runs a task that is a transaction of its own: a call from outside, an alarm or a send. It stores
 * the task's writes, its result and the steps of its calls in one commit, under the fences of all
 * their shards.
 *
 * Invariants: no outcome is confirmed before the cluster has confirmed all those fences. The held
 * entities hear `stored` or `undone` only if the commit is known to have ended that way.
 */

import { Backoff } from '../../core/base/backoff.ts';
import type { Activation, Ended } from './activation.ts';
import type { Branch } from './branch.ts';
import type { Change } from './changes.ts';
import { mayBeStored, outcomeOfCommit, outcomeOfRead } from './errors.ts';
import { sortable } from './names.ts';
import type { Entry } from './output-gate.ts';
import type { Notice, Outcome, Transaction } from './protocol.ts';
import type { Result } from './result-leases.ts';
import type { Run, Scene, Task } from './run.ts';

/** The pause before a transaction runs again, milliseconds. */
const pauses = new Backoff(2, 1000);

/** A task that is stored by its own host. */
export interface OutermostTask extends Task {
  /** Whether an earlier attempt may have been stored. */
  readonly isInDoubt: boolean;
  /** As in a transaction. */
  readonly mayBeRepeat: boolean;
  /** Called under the entity's lock before each run. @returns the outcome if it must not run */
  check(scene: Scene): Promise<Outcome | null> | Outcome | null;
  /** Writes to the draft of a run before the program does. */
  prepare?(run: Run): void;
  /** What is stored beside the writes of a run that has returned. */
  finish(result: Uint8Array, hasWritten: boolean): { changes?: Change[]; result?: Result };
}

/** A task that has freed its entity for the next one. */
export interface Done extends Omit<Ended, 'run'> {
  /** The outcome that may be told. It is `outcome`, unless the commit fails. Never rejects. */
  readonly confirmed: Promise<Outcome>;
}

/** Runs a task until it does not have to run again. Between its runs the entity is free, because
 * the winner of a deadlock may wait for it. The age stays, so the oldest wins. Never rejects. */
export async function transact(entity: Activation, task: OutermostTask): Promise<Done> {
  const { core, definition, names, newId } = entity.deps;
  using _ = entity.keep();
  // A call that commits alone counts as just younger than the transaction that waits for it.
  const parent = task.chain.findLast((id) => !id.includes('/'));
  const age = `${parent ?? `~${sortable(Math.floor(core.clock.wallMillis()))}`}-${newId()}`;
  const fixed = {
    origin: { set: names.name, id: entity.id, method: task.method },
    mayBeRepeat: task.mayBeRepeat,
    isSuspect: false,
    holdMillis: definition.ttlMillis,
  };
  for (let runs = 1, isSerial = false; ; runs++) {
    const id = `${age}-${runs}.`;
    const transaction = { id, known: {}, isSerial, ...fixed };
    const done = await runOnce(entity, task, transaction);
    const { outcome } = done;
    if (!('repeat' in outcome)) return done;
    // The entities of the waiting transaction may be a part of the deadlock.
    if (parent !== undefined && outcome.repeat === 'alike') return done;
    isSerial ||= outcome.repeat === 'serially';
    await entity.shard.pause(pauses.after(runs));
  }
}

/** Stores changes that no program has made, in the order of the entity's runs.
 * @throws the error of the read or of the commit */
export async function amend(
  entity: Activation,
  changesOf: (scene: Scene) => readonly Change[],
): Promise<void> {
  using _kept = entity.keep();
  using _turn = await entity.lock.take();
  const scene = await entity.open();
  await scene.gate.add({ changes: changesOf(scene), conditions: [] });
}

async function runOnce(
  entity: Activation,
  task: OutermostTask,
  transaction: Transaction,
): Promise<Done> {
  using _ = await entity.lock.take();
  let ended: Ended;
  try {
    const scene = await entity.open();
    if (scene.gate.isFull) await scene.gate.drained();
    const early = await task.check(scene);
    if (early !== null) return settled(early);
    ended = await entity.execute(task, transaction, task.prepare);
  } catch (error) {
    return settled(outcomeOfRead(error, entity, task.isInDoubt));
  }
  const { run, outcome } = ended;
  const { branch } = run;
  const isFinal = 'result' in outcome || 'failed' in outcome;
  if (branch !== null && !('result' in outcome)) tellEnd(entity, branch, 'undone');
  if (!isFinal) return settled(outcome);
  const confirmed = commit(entity, task, ended);
  if (branch === null || branch.parts.length === 0) return { ...ended, confirmed };
  // No run may build on this one, whose commit also depends on other entities.
  const final = await confirmed;
  if ('result' in outcome) {
    tellEnd(
      entity,
      branch,
      final === outcome ? 'stored' : mayBeStored(final) ? 'unknown' : 'undone',
    );
  }
  return { ...ended, outcome: final, confirmed };
}

async function commit(entity: Activation, task: OutermostTask, ended: Ended): Promise<Outcome> {
  const { run, outcome } = ended;
  using _ = entity.keep();
  try {
    await run.scene.gate.add(entryOf(task, ended));
    return outcome;
  } catch (error) {
    const refused = outcomeOfCommit(error, entity, run);
    if ('failed' in refused) {
      const fault = `the cluster has refused its commit with ${refused.failed.code}`;
      entity.deps.errors.failed(entity.id, task, refused.failed, { fault });
    }
    return refused;
  } finally {
    entity.shard.onAlarm(run.draft.alarmAt);
  }
}

function entryOf(task: OutermostTask, { run, outcome }: Ended): Entry {
  const { draft, effects, branch } = run;
  const conditions = branch?.conditions ?? [];
  if (!('result' in outcome)) return { changes: [], conditions };
  const written = [...(branch?.changes ?? []), ...draft.changes(), ...effects];
  const hasWritten = written.length > 0 || branch?.hasWritten === true;
  const { changes = [], result } = task.finish(outcome.result, hasWritten);
  return { changes: [...written, ...changes], conditions, result };
}

/** The shard waits for the notices, or a deploy would leave entities held. */
function tellEnd({ shard }: Activation, branch: Branch, state: Notice['state']): void {
  branch.close();
  shard.working(1);
  void branch.tell(state).then(() => shard.working(-1));
}

function settled(outcome: Outcome): Done {
  return { outcome, confirmed: Promise.resolve(outcome) };
}
