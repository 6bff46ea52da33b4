/**
 * The failures of one host's runs. A caller gets no stack, so the host keeps the last one of each
 * entity for its view, and passes those that show a bug to `onError`.
 *
 * Invariant: the memory is bounded, and an error outlasts the unloading of its entity.
 */

import type { Clock } from '../../core/base/clock.ts';
import { QuorateError } from '../../core/base/errors.ts';
import { oneLine } from '../../core/base/text/one-line.ts';
import type { Failure } from '../../service/client/fleet/handlers.ts';
import { failureError } from '../../service/client/fleet/sends.ts';
import type { EntityFailure, EntityRun, EntityView } from './entity-view-shapes.ts';

/** Most entities whose last error is kept. */
const entitiesMax = 1000;

/** The longest message and stack that are kept, characters. With the largest argument, they must
 * fit into the row of a send. */
const textLengthMax = 4096;

/** For how long the fault of a call counts as a problem of its entity, milliseconds. */
const failingMillis = 300_000;

/** The longest text of a bug in the list of stuck entities, bytes. */
const reasonBytesMax = 200;

/** A method's bugs are reported once in this time, milliseconds. Each call may hit the same one. */
const quietMillis = 10_000;

/** The errors that JavaScript itself throws. Other errors may be a method's way to refuse. */
const bugs = [TypeError, ReferenceError, RangeError, SyntaxError];

/** The end of a stack, from the `invoke` of a task and the `#invoke` that has called it. If a
 * bundler has renamed those, the stack stays whole. */
const libraryFrames = /\n +at (?:async )?\w+\.invoke \(.*\n +at (?:async )?#invoke \([\s\S]*/;

/** The error of a method that awaits a call of its own entity. */
export class SelfCall extends QuorateError {}

type Task = Pick<EntityRun, 'kind' | 'method'>;

/** Why a run has failed. */
interface Cause {
  /** What the program has thrown. */
  readonly thrown?: unknown;
  /** What the library knows to be wrong, in words. */
  readonly fault?: string | undefined;
}

/** A failure of a call that cannot be its method's way to refuse. */
interface Fault {
  readonly method: string;
  readonly reason: string;
  readonly at: number;
}

interface Kept {
  readonly error: EntityFailure;
  /** The latest fault, until its method ends without one. Another method's refusal leaves it. */
  fault: Fault | null;
  readonly task: Task;
  /** Whether a later run of the same kind and method has returned. */
  hasRecovered: boolean;
}

/** The last errors of the entities of one host. */
export class LastErrors {
  readonly #clock: Clock;
  readonly #warn: (error: unknown) => void;
  /** By id, the oldest first. */
  readonly #kept = new Map<string, Kept>();
  /** When a bug of each method was last reported, monotonic milliseconds. */
  readonly #reportedAt = new Map<string | null, number>();

  constructor(clock: Clock, warn: (error: unknown) => void) {
    this.#clock = clock;
    this.#warn = warn;
  }

  of(id: string): Pick<EntityView, 'lastError' | 'hasRecovered'> {
    const { error = null, hasRecovered = false } = this.#kept.get(id) ?? {};
    return { lastError: error, hasRecovered };
  }

  /** The entities whose last call of a method has recently shown a fault. */
  *failing(): Generator<readonly [id: string, fault: Fault]> {
    const since = this.#clock.wallMillis() - failingMillis;
    for (const [id, { fault }] of this.#kept) {
      if (fault !== null && fault.at >= since) yield [id, fault];
    }
  }

  failed(id: string, { kind, method }: Task, failure: Failure, cause: Cause): void {
    const { thrown } = cause;
    shortenStack(thrown);
    const error = recordOf(failure, thrown, this.#clock);
    const isBug = bugs.some((bug) => thrown instanceof bug);
    const reason = isBug ? bugText(failure) : cause.fault;
    let fault = this.#kept.get(id)?.fault ?? null;
    if (fault?.method === method) fault = null;
    if (kind === 'call' && method !== null && reason) fault = { method, reason, at: error.at };
    this.forget(id);
    this.#kept.set(id, { error, fault, task: { kind, method }, hasRecovered: false });
    if (this.#kept.size > entitiesMax) this.forget(this.#kept.keys().next().value as string);
    // timed-tasks.ts reports each failure of an alarm or a send.
    if (kind !== 'call' || !isBug) return;
    const now = this.#clock.monotonicMillis();
    if (now - (this.#reportedAt.get(method) ?? Number.NEGATIVE_INFINITY) < quietMillis) return;
    this.#reportedAt.set(method, now);
    this.#warn(reportOf(failure, thrown));
  }

  returned(id: string, { kind, method }: Task): void {
    const kept = this.#kept.get(id);
    if (kept === undefined) return;
    if (kept.fault?.method === method) kept.fault = null;
    kept.hasRecovered ||= kept.task.method === method && kept.task.kind === kind;
  }

  forget(id: string): void {
    this.#kept.delete(id);
  }
}

/** A failure, as a view shows it. @param thrown what the program has thrown, if anything */
export function recordOf({ message }: Failure, thrown: unknown, clock: Clock): EntityFailure {
  const stack = stackOf(thrown);
  return { at: Math.floor(clock.wallMillis()), message: cut(message), stack: stack && cut(stack) };
}

/** A failure, as `onError` gets it. Only what the program has thrown has a stack: the library's own
 * would be long, and would say nothing about the program. */
export function reportOf(failure: Failure, thrown: unknown): QuorateError {
  const error = failureError(failure);
  for (const own of [error, error.cause]) {
    if (own instanceof Error) own.stack = `${own.name}: ${own.message}`;
  }
  if (thrown !== undefined) error.cause = thrown;
  return error;
}

function bugText({ cause, message }: Failure): string {
  return oneLine(cause ? `${cause.name}: ${cause.message}` : message, reasonBytesMax);
}

/** Most frames of an error in a method are the library's, and would bury the program's own. */
function shortenStack(thrown: unknown): void {
  const stack = thrown instanceof Error ? stackOf(thrown) : null;
  if (stack !== null) Reflect.set(thrown as Error, 'stack', stack.replace(libraryFrames, ''));
}

function stackOf(thrown: unknown): string | null {
  try {
    const { stack } = Object(thrown);
    return typeof stack === 'string' ? stack : null;
  } catch {
    return null;
  }
}

function cut(text: string): string {
  return text.slice(0, textLengthMax).toWellFormed();
}
