/**
 * One run of an entity's method or alarm, from its start to its return, its throw or its time
 * limit. Each run has its own draft, signal and calls.
 *
 * Invariant: a run that has ended writes nothing more. If it has not returned, it makes no more
 * calls either, because those would be stored without it.
 */

import { AsyncLocalStorage } from 'node:async_hooks';
import { hash } from 'node:crypto';
import type { Timer } from '../../core/base/clock.ts';
import { invalidInput, QuorateError } from '../../core/base/errors.ts';
import { Branch } from './branch.ts';
import type { Change } from './changes.ts';
import type { EntityContext } from './entity-shapes.ts';
import type { EntityRun } from './entity-view-shapes.ts';
import type { HostDeps } from './host-deps.ts';
import type { OutputGate } from './output-gate.ts';
import { moving, type Request, type Transaction } from './protocol.ts';
import { Draft, type Storage } from './storage.ts';
import type { Carrier } from './traces.ts';

/** The run to which the running code belongs. It may have ended, if the code runs in a timer. */
export const currentRun = new AsyncLocalStorage<Run>();

/** A run that lasts this long is reported, milliseconds: the default time limit of a call. */
const slowMillis = 30_000;

/** A call, an alarm or a send. It may need several runs. */
export interface Task {
  readonly kind: EntityRun['kind'];
  /** Null for the alarm. */
  readonly method: string | null;
  /** Names it in errors, as in `the method "add"`. */
  readonly title: string;
  /** Names it among the tasks of its entity, in all of its runs. */
  readonly name: string;
  /** Its name in 0.3.0, if that differs. */
  readonly formerName?: string | undefined;
  readonly user: string | null;
  /** How long the task may be repeated, milliseconds. */
  readonly keepMillis: number;
  /** Whether a former owner may have begun the task. */
  readonly isSuspect: boolean;
  /** How often the alarm or the send that has led to this task has failed; 0: there is none. */
  readonly round: number;
  /** As in a request; empty if no method has made this call. */
  readonly chain: readonly string[];
  /** The context of its caller or sender, for traces. */
  readonly trace?: Carrier | undefined;
  /** Runs the program's function. @returns the encoded result */
  invoke(state: never, context: EntityContext): Promise<Uint8Array>;
}

/** The entity of a run, as it is loaded. */
export interface Scene {
  readonly storage: Storage;
  readonly gate: OutputGate;
  /** The fencing token of its shard. */
  readonly token: number;
  /** Aborted when its shard is to move, and when its shard is lost. */
  readonly stopping: AbortSignal;
  readonly lost: AbortSignal;
  /** What waits for the entity now, as in `waiting` of a request. */
  readonly waiting: () => readonly string[];
  readonly deps: HostDeps;
}

/** The name of a call that a run makes. */
export type CallName = Pick<Request, 'once' | 'formerOnce'>;

/** How the program's code has ended. `aborted` has the reason why it is not awaited any longer. */
export type RunEnd =
  { readonly result: Uint8Array } | { readonly thrown: unknown } | { readonly aborted: unknown };

/** One run of a task. */
export class Run {
  readonly id: string;
  readonly task: Task;
  readonly scene: Scene;
  readonly transaction: Transaction;
  readonly draft: Draft;
  /** What the method has passed to `send` and `also`. */
  readonly effects: Change[] = [];
  state: 'running' | 'returned' | 'failed' = 'running';
  /** Null: the method has made no call of its transaction. */
  branch: Branch | null = null;
  /** Whether its end is decided, so that `abort` could no longer keep it from being stored. */
  hasEnded = false;
  /** When the run began, monotonic milliseconds. */
  readonly #beganAt: number;
  readonly #aborted = Promise.withResolvers<RunEnd>();
  #signals: { readonly own: AbortController; readonly any: AbortSignal } | undefined;
  #abortion: { readonly aborted: unknown } | null = null;
  /** Waits for the report of a slow run, and then for the time limit. */
  #timer: Timer | undefined;
  /** How often the run has made each call. */
  #made: Map<string, number> | undefined;

  constructor(task: Task, transaction: Transaction, scene: Scene) {
    this.id = `${transaction.id}/${scene.deps.newId()}`;
    this.task = task;
    this.scene = scene;
    this.transaction = transaction;
    this.draft = new Draft(scene.storage);
    this.#beganAt = scene.deps.core.clock.monotonicMillis();
  }

  get subject(): string {
    const { names, id } = this.scene.storage.place;
    return `${this.task.title} of ${names.subject(id)}`;
  }

  get ageMillis(): number {
    return Math.round(this.scene.deps.core.clock.monotonicMillis() - this.#beganAt);
  }

  get callId(): string {
    return this.#callIdOf(this.task.name);
  }

  /** The program's signal. It is made on demand, because most methods never use it. */
  get signal(): AbortSignal {
    if (this.#signals === undefined) {
      const own = new AbortController();
      if (this.#abortion !== null) own.abort(this.#abortion.aborted);
      this.#signals = { own, any: AbortSignal.any([own.signal, this.scene.lost]) };
    }
    return this.#signals.any;
  }

  /** The `chain` of this run's calls. */
  get chain(): string[] {
    return [...new Set([...this.task.chain, this.transaction.id, this.id])];
  }

  /** The `waiting` of this run's calls. Only the ids of older transactions are passed on, so only
   * the oldest of a cycle comes round, and only the one that waits for it loses (edge chasing, as
   * by Chandy, Misra and Haas). */
  get waiting(): string[] {
    const own = this.transaction.id;
    const others = [...this.scene.waiting(), ...(this.branch?.waiting ?? [])].filter(
      (id) => id.startsWith(`${own}/`) || (id < own && !id.includes('/')),
    );
    return [
      ...new Set([...this.chain, ...others, ...(this.scene.stopping.aborted ? [moving] : [])]),
    ];
  }

  /** Runs the program's code, and waits for its calls. Never rejects. */
  async execute(code: () => Promise<Uint8Array>): Promise<RunEnd> {
    const { core, definition } = this.scene.deps;
    this.#timer =
      definition.runMillisMax > slowMillis
        ? core.clock.after(slowMillis, () => this.#becameSlow())
        : core.clock.after(definition.runMillisMax, () => this.#timeOut());
    const end = await Promise.race([this.#invoke(code), this.#aborted.promise]);
    if (this.branch !== null) await this.branch.settled();
    this.#timer.cancel();
    this.hasEnded = true;
    return this.#abortion ?? end;
  }

  /** Ends the run without waiting for its method. */
  abort(reason: unknown): void {
    this.#abortion ??= { aborted: reason };
    this.state = 'failed';
    this.#aborted.resolve(this.#abortion);
    this.branch?.stop(reason);
    this.#signals?.own.abort(reason);
  }

  /** @throws QuorateError BAD_REQUEST if the run has ended */
  assertRunning(): void {
    if (this.state === 'running') return;
    const advice = 'await this work in the method, or begin it with send';
    throw invalidInput(`${this.subject} has ended, and can write only while it runs: ${advice}`);
  }

  openBranch(): Branch {
    this.branch ??= new Branch(this.transaction, this.scene.deps);
    return this.branch;
  }

  /** Names the next call of this run. The name gives the called method its `callId`, and finds a
   * result that was stored outside the transaction. Only the same method with the same argument
   * gets the same name in a repeat, which may take another path than the first run. */
  nameOf(address: string, method: string, argument: Uint8Array): CallName {
    const call = [address, method, hash('sha256', argument)].join('\n');
    this.#made ??= new Map();
    const number = (this.#made.get(call) ?? 0) + 1;
    this.#made.set(call, number);
    const within = (task: string) =>
      hash('sha256', `${this.#callIdOf(task)}\n${call}\n${number}`, 'base64url');
    const { name, formerName } = this.task;
    return { once: within(name), formerOnce: formerName && within(formerName) };
  }

  #becameSlow(): void {
    const { core, definition, warn } = this.scene.deps;
    const { subject, ageMillis } = this;
    const leftMillis = Math.max(0, definition.runMillisMax - ageMillis);
    this.#timer = core.clock.after(leftMillis, () => this.#timeOut());
    const message = `${subject} has run for ${ageMillis} ms, and keeps its entity busy`;
    warn(new QuorateError('OVERLOADED', `${message}; see "quorate entities show"`));
  }

  #timeOut(): void {
    const { runMillisMax } = this.scene.deps.definition;
    const advice = 'it has stored nothing; make it shorter, or raise runMillisMax';
    const message = `it has not ended within ${runMillisMax} ms: ${advice}`;
    this.abort(new QuorateError('TIMEOUT', message));
  }

  #callIdOf(task: string): string {
    return hash('sha256', `${this.scene.storage.prefix}\n${task}`, 'base64url');
  }

  async #invoke(code: () => Promise<Uint8Array>): Promise<RunEnd> {
    try {
      const result = await currentRun.run(this, code);
      if (this.state === 'running') this.state = 'returned';
      return { result };
    } catch (thrown) {
      this.state = 'failed';
      return { thrown };
    }
  }
}
