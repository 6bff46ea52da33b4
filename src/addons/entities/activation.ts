/**
 * One entity in its owner's memory: its storage, the state that `load` has built, and its current
 * run. outermost.ts and nested.ts decide what becomes of a run's writes.
 *
 * Invariant: the state never outlives a write that it has seen and that is undone. It is dropped
 * after a run that has failed, and with the storage after a commit that has failed.
 */

import { hasCode } from '../../core/base/errors.ts';
import { type Failure, failureOf } from '../../service/client/fleet/handlers.ts';
import { contextOf, contextOfLoad } from './context.ts';
import { EntityLock } from './entity-lock.ts';
import type { HostDeps } from './host-deps.ts';
import { SelfCall } from './last-errors.ts';
import { OutputGate } from './output-gate.ts';
import type { OwnedShard } from './owned-shard.ts';
import { notHere, type Outcome, type Transaction } from './protocol.ts';
import { Run, type RunEnd, type Scene, type Task } from './run.ts';
import { Storage } from './storage.ts';
import { TimerLock } from './timer-lock.ts';

const heldBackFault = 'it is held back, because hosts have crashed';

/** How a run has ended, before anything is stored. */
export interface Ended {
  readonly run: Run;
  readonly outcome: Outcome;
  /** What the program has thrown. */
  readonly thrown?: unknown;
}

/** One entity in memory. */
export class Activation {
  readonly id: string;
  readonly shard: OwnedShard;
  readonly deps: HostDeps;
  readonly lock = new EntityLock();
  /** Functions that say what waits for the entity, as in `waiting` of a request. */
  readonly waiters = new Set<() => readonly string[]>();
  run: Run | null = null;
  /** Resolves when `run` has ended. */
  runEnded: Promise<unknown> = Promise.resolve();
  /** Whether any call has come. Otherwise only an alarm has loaded the entity, and it leaves. */
  wasCalled = false;
  readonly #leave: () => void;
  #timers: TimerLock | undefined;
  #scene: Scene | null = null;
  #loaded: { readonly state: never } | null = null;
  #work = 0;
  #idleSince = 0;
  #isWatchingIdleness = false;

  /** @param leave called when the entity is idle, and must be forgotten */
  constructor(id: string, shard: OwnedShard, deps: HostDeps, leave: () => void) {
    this.id = id;
    this.shard = shard;
    this.deps = deps;
    this.#leave = leave;
  }

  get subject(): string {
    return this.deps.names.subject(this.id);
  }

  get isLoaded(): boolean {
    return this.#loaded !== null;
  }

  get timers(): TimerLock {
    this.#timers ??= new TimerLock();
    return this.#timers;
  }

  get waiting(): string[] {
    return [...this.waiters].flatMap((waiter) => waiter());
  }

  /** Keeps the entity in memory, and its shard here, until the result is disposed of. */
  keep(): Disposable {
    this.#work += 1;
    this.shard.working(1);
    return this.#kept;
  }

  /** Reads the storage, unless it is in memory. The caller must have the lock. */
  async open(): Promise<Scene> {
    if (this.#scene?.gate.isBroken) this.drop();
    this.#scene ??= await this.#read();
    return this.#scene;
  }

  /** Waits until the earlier runs are stored, or have failed. The caller must have the lock. */
  async settle(): Promise<void> {
    await this.#scene?.gate.drained().catch(() => {});
  }

  /** Runs a task. Its writes stay in the storage only if the outcome is a result. The caller must
   * have the lock. @param prepare may write to the draft before the program does */
  async execute(
    task: Task,
    transaction: Transaction,
    prepare?: (run: Run) => void,
  ): Promise<Ended> {
    const run = new Run(task, transaction, this.#scene as Scene);
    const { suspects, names, errors } = this.deps;
    const mark = task.isSuspect ? names.running(this.id, run.callId, task.round) : null;
    using marked = mark ? await suspects.mark(mark, this.shard.store, transaction.isSuspect) : null;
    if (mark && marked === null) {
      const failed = heldBack(run);
      errors.failed(this.id, task, failed, { fault: heldBackFault });
      return { run, outcome: { failed, isHeldBack: true } };
    }
    if (this.shard.lock.signal.aborted) return { run, outcome: notHere };
    prepare?.(run);
    this.run = run;
    const { span, end: measure } = this.deps.meters.begin(task, this.id);
    const invoke = () => this.#invoke(run);
    const ending = run.execute(span === null ? invoke : () => span.within(invoke));
    this.runEnded = ending;
    const end = await ending;
    this.run = null;
    const outcome = this.#outcomeOf(run, end);
    measure(outcome, run.branch?.awaitedMillis ?? 0);
    // A method may have changed the state before it threw, even if it wrote nothing.
    if (!('result' in outcome) || run.draft.wasCleared) this.unload();
    if ('result' in outcome) {
      errors.returned(this.id, task);
      return { run, outcome };
    }
    run.state = 'failed';
    run.draft.undo();
    run.branch?.undo();
    const thrown = 'thrown' in end ? end.thrown : undefined;
    if ('failed' in outcome) {
      errors.failed(this.id, task, outcome.failed, { thrown, fault: faultOf(run, end) });
    }
    return { run, outcome, thrown };
  }

  /** Drops the state. The next run calls `load`. */
  unload(): void {
    const loaded = this.#loaded;
    this.#loaded = null;
    if (loaded !== null) this.#free(loaded.state);
  }

  /** Drops the state and the storage. The next run reads what the cluster has. */
  drop(): void {
    this.#scene = null;
    this.unload();
  }

  readonly #kept: Disposable = {
    [Symbol.dispose]: () => {
      this.#work -= 1;
      if (this.#work === 0) this.#becameIdle();
      this.shard.working(-1);
    },
  };

  #becameIdle(): void {
    if (!this.wasCalled) return this.#leave();
    this.#idleSince = this.deps.core.clock.monotonicMillis();
    if (!this.#isWatchingIdleness) this.#leaveWhenIdle();
  }

  /** Uses one timer for many calls. */
  #leaveWhenIdle(): void {
    const { core, definition } = this.deps;
    const leftMillis = this.#idleSince + definition.idleMillis - core.clock.monotonicMillis();
    this.#isWatchingIdleness = this.#work === 0 && leftMillis > 0;
    if (this.#isWatchingIdleness)
      core.clock.after(Math.ceil(leftMillis), () => this.#leaveWhenIdle());
    else if (this.#work === 0) this.#leave();
  }

  async #read(): Promise<Scene> {
    const { deps, id } = this;
    const { number, lock, stopping, store } = this.shard;
    const place = { names: deps.names, shard: number, id };
    return {
      storage: await Storage.read(deps.keys, place, lock.signal),
      gate: new OutputGate({ clock: deps.core.clock, store, results: deps.results }),
      token: lock.token,
      stopping,
      lost: lock.signal,
      waiting: () => this.waiting,
      deps,
    };
  }

  async #invoke(run: Run): Promise<Uint8Array> {
    if (this.#loaded === null) {
      const state = (await this.deps.definition.load(contextOfLoad(run))) as never;
      // The next run may have loaded the entity already.
      if (run.state !== 'running') this.#free(state);
      run.assertRunning();
      this.#loaded = { state };
    }
    return run.task.invoke(this.#loaded.state, contextOf(run));
  }

  #outcomeOf(run: Run, end: RunEnd): Outcome {
    const { branch } = run;
    if (this.shard.lock.signal.aborted || branch?.isCut) return notHere;
    if ('aborted' in end) return { failed: failureOf(run.subject, end.aborted) };
    if (branch?.repeat) return { repeat: branch.repeat };
    if (!('thrown' in end)) return end;
    return { failed: failureOf(run.subject, end.thrown), isHeldBack: branch?.isHeldBack === true };
  }

  #free(state: never): void {
    const { definition, report } = this.deps;
    if (definition.unload !== undefined) Promise.try(definition.unload, state).catch(report);
  }
}

/** What the library knows to be wrong with a run that has failed; undefined: nothing. */
function faultOf({ branch }: Run, end: RunEnd): string | undefined {
  if ('aborted' in end && hasCode(end.aborted, 'TIMEOUT')) return 'it has reached its time limit';
  if ('thrown' in end && end.thrown instanceof SelfCall) return 'it has awaited its own entity';
  return branch?.isHeldBack ? heldBackFault : undefined;
}

function heldBack({ subject }: Run): Failure {
  const why = 'two hosts have crashed or stalled while they ran it';
  return { code: 'HANDLER_FAILED', message: `${subject} is held back, and stored nothing: ${why}` };
}
