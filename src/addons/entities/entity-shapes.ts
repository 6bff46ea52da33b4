/**
 * Options and results of `client.entities`: plain shapes, part of the public API.
 */

import type { CallOptions, IdempotencyOptions } from '../../service/client/types/calls.ts';
import type { KeyAction } from '../../service/client/types/key-shapes.ts';

/** The stored values of one entity. Its owner has them in memory, so no method waits. Changes are
 * stored together, when the entity's method returns. Values may be what a message may hold, apart
 * from objects with private fields. A write after the method's end throws. */
export interface EntityStorage {
  /** A copy of a value; undefined: there is none. */
  get<Value = unknown>(key: string): Value | undefined;
  /** Copies of the values whose keys begin with `prefix`, sorted by key. */
  list<Value = unknown>(prefix?: string): Map<string, Value>;
  /** @param key one line of 1 to 255 bytes. @throws TOO_LARGE beyond the limits of a storage. */
  put(key: string, value: unknown): void;
  /** Deletes a value, if there is one. */
  delete(key: string): void;
  /** Deletes all values, but not the alarm. The next call loads the entity anew. */
  deleteAll(): void;
}

/** What `load`, a method and `alarm` get. */
export interface EntityContext {
  readonly id: string;
  readonly storage: EntityStorage;
  /** Replaces the entity's one alarm by one after this time; null: by none. A time in the past
   * means now. */
  readonly setAlarm: (delayMillis: number | null) => void;
  /** Makes a one-way call, which is stored with this method, and then runs exactly once. An entity
   * may send to itself. The sends of one entity to another keep their order. */
  readonly send: <Target extends object>(entity: Target, options?: SendOptions) => Sends<Target>;
  /** Adds operations to the commit of this method. If one is refused, nothing is stored. */
  readonly also: (actions: readonly KeyAction[]) => void;
  /** The same in each repeat of this call, and in no other call. Use it as the idempotency key of
   * effects outside the storage. */
  readonly callId: string;
  /** The user of the program that calls, as a handler of messages gets it. Null: it is unknown, or
   * an alarm or a send runs. For a call from another entity, it is the user of that entity's
   * host. */
  readonly user: string | null;
  /** Aborted when this run has reached `runMillisMax`, an operator has cancelled it, or this
   * program has lost the entity. The run then stores nothing. */
  readonly signal: AbortSignal;
}

/** Options of `send`. */
export interface SendOptions {
  /** The method runs after this time, milliseconds. A time in the past means now. @default 0 */
  readonly delayMillis?: number | undefined;
}

/** The methods of an entity, as `send` calls them. They have no result. */
export type Sends<Target> = {
  readonly [Name in keyof Target]: Target[Name] extends (argument: infer Argument) => unknown
    ? undefined extends Argument
      ? (argument?: Argument) => void
      : (argument: Argument) => void
    : never;
};

/** The methods of entities with this state. Each takes at most one argument from its caller. */
export type EntityMethods<State = never> = Readonly<
  Record<string, (state: State, argument: never, context: EntityContext) => unknown>
>;

/** Options of `entities`, for a program that hosts them. */
export interface EntitiesOptions<State, Methods> {
  /** Builds the state in memory from the storage, before the first call and after a failed one. */
  readonly load: (context: EntityContext) => State | Promise<State>;
  readonly methods: Methods;
  /** Runs when the alarm is due. If it throws, it runs again after a pause. */
  readonly alarm?: ((state: State, context: EntityContext) => unknown) | undefined;
  /** Frees what `load` has opened, when the state is dropped. It cannot write. */
  readonly unload?: ((state: State) => unknown) | undefined;
  /** An entity without calls is unloaded after this time, milliseconds. @default 60000 */
  readonly idleMillis?: number | undefined;
  /** How long a program that died or is cut off keeps its entities, milliseconds; at least 1000.
   * @default 3000 */
  readonly ttlMillis?: number | undefined;
  /** The time limit of one run of a method or of `alarm`, milliseconds. At the limit the run stores
   * nothing, and the entity is loaded anew. @default 300000 */
  readonly runMillisMax?: number | undefined;
  /** The most bytes of remembered results of all these entities: once for results that are kept for
   * up to ten minutes, and once for the others. @default 268435456 */
  readonly resultBytesMax?: number | undefined;
  /** Gets the errors that no caller gets, such as those of alarms and sends, and the errors
   * of methods that show a bug, such as a TypeError, with their stacks.
   * @default `console.error` */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/** Options of a call of an entity. `timeoutMillis` is 30,000 by default, and at most an hour. */
export interface EntityCallOptions extends CallOptions, IdempotencyOptions {
  /** For a call that a method makes: stores the call by itself, even if that method fails later.
   * @default false */
  readonly commitAlone?: boolean | undefined;
}

/**
 * One entity, as its callers see it. Its methods reject with HANDLER_FAILED if the method has
 * thrown, and with CONFLICT if the call would wait for itself. Only after TIMEOUT, DISCONNECTED or
 * an abort may the call have been stored.
 */
export type Entity<Methods> = {
  readonly [Name in keyof Methods]: Methods[Name] extends (
    state: never,
    argument: infer Argument,
    context: never,
  ) => infer Result
    ? undefined extends Argument
      ? (argument?: Argument, options?: EntityCallOptions) => Promise<Awaited<Result>>
      : (argument: Argument, options?: EntityCallOptions) => Promise<Awaited<Result>>
    : never;
};

/** Numbers about one method at one host, since the start. */
export interface MethodMetrics {
  /** Its runs, for calls and for sends. */
  readonly callsTotal: number;
  /** The runs that have thrown, reached their time limit, or were cancelled. */
  readonly errorsTotal: number;
  /** The time of all runs, with `load` and the calls that they await, but without their commits. */
  readonly millisTotal: number;
}

/** Numbers about a set of entities, as one program sees it. */
export interface EntitiesMetrics {
  /** The entities in this program's memory. */
  readonly loaded: number;
  /** Since the start: this program's calls, the requests by which it has repeated them, and the
   * errors that went to `onError`. */
  readonly callsTotal: number;
  readonly repeatsTotal: number;
  readonly errorsTotal: number;
  /** The methods that have run in this program. The alarm is `(alarm)`, and all methods that the
   * program lacks are `(unknown)`. */
  readonly methods: Readonly<Record<string, MethodMetrics>>;
}

/** A program's part in a set of entities. It keeps the process alive until it has ended. */
export interface Entities<Methods> extends AsyncDisposable {
  /** Aborted when this part has ended. The reason is the error, or STOPPING after `close`. */
  readonly signal: AbortSignal;
  /** The entity with this id, one line of 1 to 255 bytes. Every id exists, and this costs
   * nothing. */
  get(id: string): Entity<Methods>;
  /** Resolves when every entity has an owner. Calls need not wait for it.
   * @throws PERMISSION_DENIED. */
  ready(options?: CallOptions): Promise<void>;
  /** Numbers for the program's own monitoring. */
  metrics(): EntitiesMetrics;
  /** Lets running methods end, and hands the entities over. Pending calls of this program fail. */
  close(): Promise<void>;
}
