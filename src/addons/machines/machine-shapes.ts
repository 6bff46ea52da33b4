/**
 * Options and results of `client.machine`: plain shapes, part of the public API.
 *
 * States, commands and results are plain data: objects, arrays, `Map`, `Set`, `Date`, `Uint8Array`,
 * `Buffer`, text, numbers, `bigint`, booleans, null and undefined.
 */

import type { CallOptions, IdempotencyOptions } from '../../service/client/types/calls.ts';

/** What `apply` may know about a command. It is the same in every participant. */
export interface CommandContext {
  /** The number of the command: 1, 2, 3, … */
  readonly seq: number;
  /** When the cluster stored the command, milliseconds since 1970. Use it instead of a clock. */
  readonly timeMillis: number;
  /** The `version` with which the command was submitted. */
  readonly version: number;
}

/** Options of `machine`. `timeoutMillis` limits the wait for the first answer of the cluster;
 * `signal` also closes the machine. */
export interface MachineOptions<State, Command, Result> extends CallOptions {
  /** The state of a new machine: an object, an array or a `Map`. An existing one ignores it. */
  readonly initial: State;
  /** Changes `state` in place, and returns the result of the command. It must be synchronous, and
   * depend only on its arguments. If it throws, `submit` rejects, and the changes so far stay. */
  readonly apply: (state: State, command: Command, context: CommandContext) => Result;
  /** The newest version of commands that `apply` knows. A participant that meets a newer command
   * ends with UPGRADE_PENDING. @default 1 */
  readonly version?: number | undefined;
  /** A snapshot is taken after this many bytes of commands, but not before they have half the size
   * of the last snapshot. @default 1048576 */
  readonly snapshotBytes?: number | undefined;
  /** Opens the machine although its old commands give another state than they did before. Give it
   * for one start only, because it hides every such change. @default false */
  readonly force?: boolean | undefined;
  /** Gets each error that no call reports. @default `console.error` */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/** Options of `submit`. */
export interface SubmitOptions extends CallOptions, IdempotencyOptions {
  /** An older version for this command, while older programs still run.
   * @default the machine's `version` */
  readonly version?: number | undefined;
}

/** Numbers about one participant of a machine. */
export interface MachineMetrics {
  /** The number of the last command that was applied. */
  readonly seq: number;
  /** How many calls of `submit` wait for their results. */
  readonly pending: number;
  /** The size of the state at the last comparison, and of the log since the last snapshot. */
  readonly stateBytes: number;
  readonly logBytes: number;
  /** Since the start: snapshots that this participant has saved and loaded, comparisons of states,
   * those among them that found a difference, and errors that went to `onError`. */
  readonly savedTotal: number;
  readonly loadedTotal: number;
  readonly checksTotal: number;
  readonly differencesTotal: number;
  readonly errorsTotal: number;
}

/** A program's copy of a replicated state. It keeps the process alive until it has ended. */
export interface StateMachine<State, Command, Result> extends AsyncDisposable {
  /** This participant's own state, which can be behind. Only `apply` may change it. Do not keep a
   * reference: a snapshot can replace the object. */
  readonly state: Readonly<State>;
  /** Aborted when this participant has ended. The reason is the error, or STOPPING after `close`.
   * All calls then throw that reason. */
  readonly signal: AbortSignal;
  /**
   * Has every participant apply a command once, after this participant's earlier commands.
   * @returns a copy of what `apply` has returned
   * @throws what `apply` has thrown; TIMEOUT if the command may still be applied.
   */
  submit(command: Command, options?: SubmitOptions): Promise<Result>;
  /** A copy of the state, with every command whose `submit` has resolved anywhere. */
  read(query?: undefined, options?: CallOptions): Promise<State>;
  /** Like `read`, but copies only what `query` returns. */
  read<Part>(query: (state: Readonly<State>) => Part, options?: CallOptions): Promise<Part>;
  /** Gives `state` now, and after each command; a slow loop gets several commands at once. Ends
   * after `close`. */
  changes(): AsyncIterable<Readonly<State>>;
  /** Numbers for the program's own monitoring. */
  metrics(): MachineMetrics;
  /** Ends this participant. The machine stays in the cluster. */
  close(): Promise<void>;
}
