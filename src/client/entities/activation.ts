/**
 * One entity in its owner's memory. It runs its calls and alarms one after another, and stores the
 * writes of each together with its result, in one transaction under the shard's fence.
 *
 * Invariants: no turn sees a change that is not stored. No caller gets a result or an error before
 * the cluster has confirmed the fence, by that transaction or by a read after the method.
 */

import { Backoff } from '../../base/backoff.ts';
import type { Timer } from '../../base/clock.ts';
import { hasCode, invalidInput, QuorateError } from '../../base/errors.ts';
import { oneLine } from '../../base/text/one-line.ts';
import { entityTakes, type takes } from '../arguments.ts';
import { isTemporary } from '../calls/holding-loop.ts';
import { type Failure, failureOf } from '../fleet/handlers.ts';
import { failureError } from '../fleet/sends.ts';
import type { FleetDeps } from '../support/fleet.ts';
import { decodeValue, encodeValue } from '../support/structured.ts';
import type { EntityContext } from '../types/entity-shapes.ts';
import type { KeyAction } from '../types/key-shapes.ts';
import type { ShardLock } from '../types/shard-shapes.ts';
import {
  encoded,
  moving,
  type Names,
  notHere,
  type Outcome,
  type Received,
  type Request,
} from './protocol.ts';
import type { ResultLeases } from './result-leases.ts';
import { Storage } from './storage.ts';
import { currentTurn, Turn } from './turn.ts';

/** Most callers that may wait for one entity. */
const callersMax = 1000;

/** The pause before an alarm that has thrown runs again doubles between these bounds,
 * milliseconds. */
const alarmBackoff = new Backoff(1000, 300_000);

/** How long the calls of an alarm are remembered, milliseconds: beyond the longest such pause. */
const alarmKeepMillis = 480_000;

/** The checked options of a program that hosts entities. */
export type Definition = NonNullable<ReturnType<typeof takes.entities.options>>;

/** What all entities of a host share. */
export interface HostDeps extends FleetDeps {
  readonly names: Names;
  readonly definition: Definition;
  readonly results: ResultLeases;
  readonly report: (error: unknown) => void;
}

/** One ownership of the shard of an entity. */
export interface Home {
  readonly shard: number;
  readonly lock: ShardLock;
  /** Aborted when the shard is to move. */
  readonly stopping: AbortSignal;
  readonly entities: Map<string, Activation>;
  alarmSet(at: number): void;
  /** Called with 1 when work begins that the shard must not move before, and with -1 after it. */
  working(change: 1 | -1): void;
}

/** A call that has no outcome yet, with its latest attempt. */
interface Job {
  request: Received;
  answer: (outcome: Outcome) => void;
  /** Whether its method has begun, so that it cannot be refused any more. */
  hasBegun?: true;
  timer?: Timer;
}

/** What a turn runs, and for which call. */
interface Work<Result> {
  readonly call: string;
  readonly keepMillis: number;
  /** Missing for an alarm. */
  readonly job?: Job;
  readonly run: (state: never, context: EntityContext) => Promise<Result>;
}

/** One entity in memory. */
export class Activation {
  readonly #id: string;
  readonly #home: Home;
  readonly #deps: HostDeps;
  /** The calls without an outcome, by caller and number. */
  readonly #jobs = new Map<string, Job>();
  #last: Promise<unknown> = Promise.resolve();
  #queued = 0;
  #storage: Storage | null = null;
  #loaded: { readonly state: never } | null = null;
  #turn: Turn | null = null;
  /** Whether any call has come. Otherwise only an alarm has loaded the entity, and it leaves. */
  #wasCalled = false;
  #idleTimer: Timer | undefined;

  constructor(id: string, home: Home, deps: HostDeps) {
    this.#id = id;
    this.#home = home;
    this.#deps = deps;
  }

  /** Puts a call in line. A repeat takes the place of its former attempt. */
  call(request: Received, answer: (outcome: Outcome) => void): void {
    const key = `${request.caller} ${request.call}`;
    const job = this.#jobs.get(key);
    if (this.#turn !== null && !job?.hasBegun && request.waiting.includes(this.#turn.id)) {
      // The caller learns that its call has failed, so an attempt in line must never run.
      this.#jobs.delete(key);
      job?.answer(notHere);
      const message = `the call would wait for itself: ${this.#subject} waits for its caller`;
      void this.#refuse(request, { code: 'CONFLICT', message }).then(answer);
    } else if (job !== undefined) {
      job.answer(notHere);
      Object.assign(job, { request, answer });
    } else if (this.#jobs.size >= callersMax) {
      answer({ again: { code: 'OVERLOADED', message: `${callersMax} callers wait already` } });
    } else void this.#serve(key, { request, answer });
  }

  /** Runs the alarm whose key in the index has this time. */
  ring(at: number): Promise<void> {
    return this.#inLine(async () => {
      const { names, definition, core, report } = this.#deps;
      if (this.#home.stopping.aborted) return;
      const storage = await this.#read();
      const { alarm } = storage;
      // If someone has deleted the entity's keys, the key in the index would be found for ever.
      if (alarm?.at !== at)
        return this.#commit([{ delete: names.alarm(this.#home.shard, at, this.#id) }]);
      storage.replaceAlarm(undefined);
      const run = async (state: never, context: EntityContext) => {
        if (definition.alarm === undefined) throw noAlarm();
        await definition.alarm(state, context);
      };
      const end = await this.#run(storage, { call: alarm.id, keepMillis: alarmKeepMillis, run });
      if (end === null) return;
      if ('thrown' in end) {
        const error = failureError(failureOf(`the alarm of ${this.#subject}`, end.thrown));
        report(Object.assign(error, { cause: end.thrown }));
        const failures = alarm.failures + 1;
        const later = Math.ceil(core.clock.wallMillis() + alarmBackoff.after(failures));
        storage.replaceAlarm({ at: later, id: alarm.id, failures });
      }
      await this.#commit(storage.takeChanges());
    });
  }

  /** Removes the entity from memory. It must have no work. */
  leave(): void {
    this.#idleTimer?.cancel();
    this.#home.entities.delete(this.#id);
    this.#unload();
  }

  get #subject(): string {
    return `"${this.#id}" of "${this.#deps.names.name}"`;
  }

  async #serve(key: string, job: Job): Promise<void> {
    this.#wasCalled = true;
    this.#jobs.set(key, job);
    const isWanted = () => this.#jobs.get(key) === job && this.#mayBegin(job.request);
    let outcome: Outcome;
    if (this.#queued > 0) this.#dropWhenLate(key, job);
    this.#home.working(1);
    try {
      const end = await this.#inLine(() => this.#execute(job, isWanted));
      outcome = end.outcome;
      // The next turn need not wait for this read.
      if (!end.isConfirmed) await this.#asOwner([]);
    } catch (error) {
      outcome = this.#outcomeOf(error, job.request);
    }
    job.timer?.cancel();
    if (this.#jobs.get(key) === job) this.#jobs.delete(key);
    job.answer(outcome);
    this.#home.working(-1);
  }

  /** Ends a waiting call once it may no longer begin. Behind a method that hangs, such calls would
   * fill the memory for the messages of all entities. */
  #dropWhenLate(key: string, job: Job): void {
    const { clock } = this.#deps.core;
    job.timer = clock.after(job.request.notAfter - clock.monotonicMillis() + 1, () => {
      if (job.hasBegun || this.#jobs.get(key) !== job) return;
      if (clock.monotonicMillis() <= job.request.notAfter) return this.#dropWhenLate(key, job);
      this.#jobs.delete(key);
      job.request = { ...job.request, argument: new Uint8Array() };
      job.answer(notHere);
    });
  }

  /** A moving shard still serves the calls that a moving shard waits for. Otherwise an entity that
   * calls its neighbour would keep both from moving. */
  #mayBegin({ notAfter, waiting }: Request): boolean {
    const { lock, stopping } = this.#home;
    if (lock.remainingMillis === 0 || this.#deps.core.clock.monotonicMillis() > notAfter)
      return false;
    return !stopping.aborted || waiting.includes(moving);
  }

  async #execute(job: Job, isWanted: () => boolean) {
    const { definition, names, results } = this.#deps;
    const confirmed = (outcome: Outcome) => ({ outcome, isConfirmed: true });
    if (!isWanted()) return confirmed(notHere);
    const reads = [this.#read(), this.#remembered(job.request)] as const;
    // A read that outlasted this turn could replace the storage after the next turn has written.
    await Promise.allSettled(reads);
    const [storage, known] = await Promise.all(reads);
    if (known !== null) return confirmed(known);
    if (!isWanted()) return confirmed(notHere);
    const { method, argument, once, caller, call, keepMillis } = job.request;
    const subject = `the method "${oneLine(method, 64)}" of ${this.#subject}`;
    const own = definition.methods.get(method);
    if (own === undefined) {
      const message = `the owner of ${this.#subject} has no method "${oneLine(method, 64)}"`;
      return confirmed({ failed: { code: 'NOT_FOUND', message } });
    }
    const run = async (state: never, context: EntityContext) =>
      encoded(await own(state, decodeValue(argument) as never, context), 'the result');
    job.hasBegun = true;
    const end = await this.#run(storage, {
      call: once ?? `${caller} ${call}`,
      keepMillis,
      job,
      run,
    });
    if (end === null) return confirmed(notHere);
    const outcome = 'thrown' in end ? { failed: failureOf(subject, end.thrown) } : end;
    const changes = storage.takeChanges();
    if (changes.length === 0 || 'thrown' in end) return { outcome, isConfirmed: false };
    const value = encodeValue([call, end.result], 'the result');
    const key = names.result(this.#id, once ?? caller);
    await this.#commit(changes, results.remember(key, value, keepMillis));
    return confirmed(outcome);
  }

  /** Runs the program's code. Its changes stay in the storage only if it has returned.
   * @returns null if the turn must be repeated by the next owner */
  async #run<Result>(storage: Storage, { call, keepMillis, job, run }: Work<Result>) {
    const { definition, names, core } = this.#deps;
    const { stopping, lock } = this.#home;
    const waiting = () =>
      [...this.#jobs.values()].flatMap((one) =>
        one === job || !one.hasBegun ? one.request.waiting : [],
      );
    const address = names.data(this.#id);
    const turn = new Turn({ address, call, keepMillis, stopping, lost: lock.signal, waiting });
    const context: EntityContext = {
      id: this.#id,
      storage: storage.view,
      signal: lock.signal,
      user: job?.request.user ?? null,
      get callId() {
        return turn.callId;
      },
      setAlarm: (delayMillis) => {
        const millis = entityTakes.delayMillis(delayMillis);
        if (millis !== null && definition.alarm === undefined) throw noAlarm();
        storage.setAlarm(millis === null ? null : Math.ceil(core.clock.wallMillis() + millis));
      },
    };
    [this.#turn, storage.isOpen] = [turn, true];
    const end = await currentTurn.run(turn, async () => {
      try {
        this.#loaded ??= { state: (await definition.load(context)) as never };
        return { result: await run(this.#loaded.state, context) };
      } catch (thrown) {
        return { thrown };
      }
    });
    [this.#turn, storage.isOpen, turn.isRunning] = [null, false, false];
    const hasFailed = 'thrown' in end || turn.isCut;
    // A method may have changed the state before it threw, even if it wrote nothing.
    if (hasFailed || storage.wasCleared) this.#unload();
    if (hasFailed) storage.undo();
    return turn.isCut ? null : (end as { result: Result } | { thrown: unknown });
  }

  async #read(): Promise<Storage> {
    const { shard, lock } = this.#home;
    const place = { names: this.#deps.names, shard, id: this.#id };
    this.#storage ??= await Storage.read(this.#deps.keys, place, lock.signal);
    return this.#storage;
  }

  async #commit(changes: readonly KeyAction[], result?: Promise<KeyAction>): Promise<void> {
    const alarm = this.#storage?.alarm;
    try {
      const actions = result === undefined ? changes : [...changes, await result];
      await this.#asOwner(actions);
    } catch (error) {
      // The commit may still take effect. The client holds the next read back until that is known.
      this.#storage = null;
      this.#unload();
      if (hasCode(error, 'LEASE_NOT_FOUND')) this.#deps.results.reset();
      throw error;
    } finally {
      if (alarm !== undefined) this.#home.alarmSet(alarm.at);
    }
  }

  /** The stored result of a call; null: it has none. */
  async #remembered({
    once,
    caller,
    call,
    isInDoubt,
    keepMillis,
  }: Request): Promise<Outcome | null> {
    if (once === null && !isInDoubt) return null;
    const { names, results } = this.#deps;
    const key = names.result(this.#id, once ?? caller);
    const [read] = await this.#asOwner([{ range: key }]);
    const [found] = read?.kind === 'range' ? read.keys : [];
    if (found === undefined) return null;
    const [stored, result] = decodeValue(found.value) as [number, Uint8Array];
    // An alarm that keeps throwing repeats its calls without end, so each repeat extends the time.
    if (once !== null && keepMillis === alarmKeepMillis) {
      await this.#asOwner([await results.remember(key, found.value, keepMillis)]);
    }
    return once !== null || stored === call ? { result } : null;
  }

  /** Reads or writes, if the shard is still this program's. The lease would show that only by
   * clocks. The option `fence` would nest the transaction, which then shares no log entry. */
  async #asOwner(actions: readonly KeyAction[]) {
    const { key, token, signal } = this.#home.lock;
    const fenced = { if: [{ keys: key, createRevision: token }], do: actions };
    const { succeeded, results } = await this.#deps.keys.txn(fenced, { signal });
    if (succeeded) return results;
    throw new QuorateError('FENCED', 'the entity has another owner');
  }

  /** Fails a call, unless an earlier attempt has been stored. */
  #refuse(request: Request, failed: Failure): Promise<Outcome> {
    return this.#remembered(request).then(
      (known) => known ?? { failed },
      (error) => this.#outcomeOf(error, request),
    );
  }

  /** The outcome of an attempt whose read or commit has failed. */
  #outcomeOf(error: unknown, { isInDoubt }: Request): Outcome {
    const { code, message } = error as QuorateError;
    if (code === 'PERMISSION_DENIED') this.#deps.report(error);
    else if (error instanceof QuorateError && !this.#home.lock.signal.aborted) {
      // Only a commit gets these errors, and a commit follows the search for an earlier result.
      const isRefused = ['STATE_FULL', 'TOO_LARGE', 'TOO_MANY_OPS'].includes(code);
      const isFinal = !isInDoubt && code !== 'COMPACTED' && !isTemporary(error);
      if (isRefused || isFinal) return { failed: { code, message } };
    }
    return { again: { code: 'TIMEOUT', message: String(message) } };
  }

  #inLine<Result>(work: () => Promise<Result>): Promise<Result> {
    if (this.#queued++ === 0) this.#home.working(1);
    this.#idleTimer?.cancel();
    const done = this.#last.then(work);
    const next = (): void => {
      if (--this.#queued > 0) return;
      const { core, definition } = this.#deps;
      if (!this.#wasCalled) this.leave();
      else this.#idleTimer = core.clock.after(definition.idleMillis, () => this.leave());
      this.#home.working(-1);
    };
    this.#last = done.then(next, next);
    return done;
  }

  #unload(): void {
    const { definition, report } = this.#deps;
    const loaded = this.#loaded;
    this.#loaded = null;
    if (loaded !== null && definition.unload !== undefined) {
      Promise.try(definition.unload, loaded.state).catch(report);
    }
  }
}

function noAlarm(): QuorateError {
  return invalidInput('these entities have no function "alarm" in this program');
}
