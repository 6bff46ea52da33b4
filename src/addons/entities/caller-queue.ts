/**
 * The calls of one caller to one entity, at their host. They begin in their order, each without
 * waiting for the commit of the call before it, and one reply has the outcomes of many.
 *
 * Invariant: no call begins after an earlier one that its caller will repeat. So the queue closes
 * as soon as a call gets `again`, or its commit fails. The next request begins a new queue, unless
 * it still has to fetch the outcome of a call that has begun.
 */

import type { Timer } from '../../core/base/clock.ts';
import type { Failure } from '../../service/client/fleet/handlers.ts';
import { encodeValue } from '../../service/client/support/structured.ts';
import type { Activation } from './activation.ts';
import { lateOutcome } from './busy.ts';
import { type Caller, CallTask } from './call-task.ts';
import { breakCycle } from './deadlocks.ts';
import { outcomeOfRead } from './errors.ts';
import { runNested } from './nested.ts';
import { transact } from './outermost.ts';
import { again, type Call, type Outcome, type Request, windowMillisMax } from './protocol.ts';
import type { Numbered } from './remembered.ts';

/** No further call begins while a caller's unanswered outcomes have this size, bytes. With the
 * largest result, they must fit into one value and into one reply. */
const unansweredBytesMax = 16 * 1024;

/** How long outcomes wait for those of the caller's later calls, milliseconds. */
const gatherMillis = 5;

const replaced = again('a later attempt has replaced this one');
const behindOutcomes = again('the results of earlier calls are still on their way');
const behindRepeat = again('an earlier call of this caller must be repeated first');

/** Gets the outcomes of a request's first calls. */
export type Answer = (outcomes: readonly Outcome[]) => void;

/** One caller's calls of one entity. */
export class CallerQueue implements Caller {
  readonly entity: Activation;
  readonly user: string | null;
  request: Request;
  isClosed = false;
  isOrphan = false;
  outcomes: Numbered[] | null;
  readonly #forget: () => void;
  /** The calls of the latest attempt. */
  #tasks: CallTask[] = [];
  /** The calls of earlier attempts that a later one may have again, by number. */
  readonly #known = new Map<number, CallTask>();
  /** The call that waits for the entity, or runs; null: there is none. */
  #current: CallTask | null = null;
  /** The number of the last call that has been `#current`. */
  #reached = 0;
  /** Null: the latest attempt has its reply. */
  #answer: Answer | null = null;
  /** Runs while outcomes are gathered, or after a reply that lacked some. */
  #timer: Timer | undefined;
  #lateTimer: Timer | undefined;

  /** @param forget called when no repeat needs this queue */
  constructor(entity: Activation, request: Request, user: string | null, forget: () => void) {
    this.entity = entity;
    this.request = request;
    this.user = user;
    this.outcomes = request.isInDoubt && request.once === null ? null : [];
    this.#forget = forget;
  }

  /** The method of each call that has not begun, and that its caller still waits for. */
  get waitingMethods(): string[] {
    const waiting = this.#tasks.filter(({ hasBegun, outcome }) => !hasBegun && outcome === null);
    return waiting.map(({ method }) => method);
  }

  /** Whether a repeat of this call gets its outcome here. */
  has(call: number): boolean {
    const task = this.#known.get(call);
    return task !== undefined && (task.hasBegun || !this.isClosed);
  }

  /** Takes an attempt, which replaces the one before it. */
  take(request: Request, answer: Answer): void {
    this.#reply([replaced]);
    this.request = request;
    this.#answer = answer;
    this.outcomes &&= this.outcomes.filter(([number]) => number >= request.call);
    for (const number of this.#known.keys()) if (number < request.call) this.#known.delete(number);
    for (const task of this.#tasks) task.wanted = null;
    const taskOf = (call: Call, method: string) => {
      const task = this.#known.getOrInsertComputed(
        call.call,
        () => new CallTask(this, call, method),
      );
      task.wanted = call;
      if (this.isClosed && task.number > this.#reached) task.outcome ??= behindRepeat;
      return task;
    };
    const more = (request.more ?? []).map((call) => taskOf(call, call.method));
    const first = taskOf(request, request.hiddenMethod ?? request.method);
    this.#tasks = [first, ...more];
    const broken = first.hasBegun || first.outcome ? null : breakCycle(this.entity, request);
    if (broken !== null) return void this.#refuse(first, broken);
    if (this.entity.lock.isBusy) this.#closeWhenLate();
    if (this.#current === null) void this.#serve();
    this.#replyIfDue();
  }

  /** Call this when the caller's transaction is over. */
  orphan(): void {
    this.isOrphan = true;
    this.#close();
  }

  async #serve(): Promise<void> {
    const { entity } = this;
    const waiter = () => this.request.waiting;
    using _ = entity.keep();
    entity.waiters.add(waiter);
    for (let task = this.#next(); task !== undefined; task = this.#next()) {
      this.#current = task;
      this.#reached = task.number;
      const unansweredBytes = bytesOf(this.outcomes ?? [], task.number);
      if (unansweredBytes > unansweredBytesMax) this.#end(task, behindOutcomes);
      else if (this.request.transaction === undefined) await this.#runOutermost(task);
      else this.#end(task, await runNested(entity, task));
    }
    this.#current = null;
    this.#lateTimer?.cancel();
    entity.waiters.delete(waiter);
  }

  #next(): CallTask | undefined {
    return this.isClosed ? undefined : this.#tasks.find(({ number }) => number > this.#reached);
  }

  async #runOutermost(task: CallTask): Promise<void> {
    const { outcome, confirmed } = await transact(this.entity, task);
    const isFinal = 'result' in outcome || 'failed' in outcome;
    // The caller may repeat a call whose method this program lacks, until a deploy brings it.
    if (!isFinal || ('failed' in outcome && !task.hasBegun)) this.#close({ ended: task });
    const isKnown = this.outcomes?.some(([number]) => number === task.number);
    if (isFinal && !isKnown) this.outcomes?.push([task.number, outcome]);
    void confirmed.then((final) => {
      if (final !== outcome) this.#close();
      this.#end(task, final);
    });
  }

  /** Ends a call that closes a cycle, unless an earlier attempt has been stored. */
  async #refuse(task: CallTask, outcome: Outcome): Promise<void> {
    const { entity, request } = this;
    using _ = entity.keep();
    // The caller learns that its call has failed, so it must never run.
    this.isClosed = true;
    const answer = this.#answer;
    this.#answer = null;
    this.#forget();
    const mayBeStored = 'failed' in outcome && request.transaction === undefined;
    const onError = (error: unknown) => outcomeOfRead(error, entity, request.isInDoubt);
    answer?.([(mayBeStored && (await task.search().catch(onError))) || outcome]);
  }

  #end(task: CallTask, outcome: Outcome): void {
    task.outcome ??= outcome;
    if ('again' in outcome) this.#close();
    this.#replyIfDue();
  }

  /** Gives `why` to the calls that have not begun. `ended` gets an outcome of its own. */
  #close({ ended, why = behindRepeat }: { ended?: CallTask; why?: Outcome } = {}): void {
    if (this.isClosed) return;
    this.isClosed = true;
    for (const task of this.#tasks) {
      const isWaiting = task === this.#current && task !== ended && !task.hasBegun;
      if (!isWaiting && task.number <= this.#reached) continue;
      task.outcome ??= why;
      task.wanted = null;
    }
    this.#replyIfDue();
  }

  /** Behind a method that hangs, calls that may no longer begin would fill the memory for the
   * messages of all entities. */
  #closeWhenLate(): void {
    const { clock } = this.entity.deps.core;
    this.#lateTimer?.cancel();
    const leftMillis = this.request.notAfter - clock.monotonicMillis();
    this.#lateTimer = clock.after(leftMillis + 1, () => {
      const current = this.#current;
      // The method that hangs may be an earlier call of this caller, which has given that up.
      if (current === null || (current.hasBegun && current.number >= this.request.call)) return;
      this.#close({ why: lateOutcome(this.entity, this.request) });
      this.request = { ...this.request, argument: new Uint8Array(), more: [] };
    });
  }

  #replyIfDue(): void {
    if (this.#answer === null || this.#tasks[0]?.outcome === null) return;
    if (this.#tasks.at(-1)?.outcome && this.#tasks.every(({ outcome }) => outcome !== null)) {
      this.#reply(this.#told);
      return this.#forget();
    }
    const { clock } = this.entity.deps.core;
    this.#timer ??= clock.after(gatherMillis, () => {
      this.#reply(this.#told);
      // The caller asks for the rest at once. Without this queue, those calls could run twice.
      this.#timer = clock.after(windowMillisMax, () => {
        this.#close();
        this.#forget();
      });
    });
  }

  /** The outcomes of the first calls of the latest attempt. */
  get #told(): Outcome[] {
    const open = this.#tasks.findIndex(({ outcome }) => outcome === null);
    return this.#tasks
      .slice(0, open < 0 ? undefined : open)
      .map(({ outcome }) => outcome as Outcome);
  }

  #reply(outcomes: readonly Outcome[]): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#answer?.(outcomes);
    this.#answer = null;
  }
}

/** Each later call of a batch adds up the same failures again. */
const failureBytes = new WeakMap<Failure, number>();

function failureBytesOf(failure: Failure): number {
  return failureBytes.getOrInsertComputed(failure, () => encodeValue(failure, 'an error').length);
}

/** The size of the outcomes of the calls before one, bytes. */
function bytesOf(outcomes: readonly Numbered[], before: number): number {
  let bytes = 0;
  for (const [number, outcome] of outcomes) {
    if (number >= before) break;
    if ('failed' in outcome) bytes += 24 + failureBytesOf(outcome.failed);
    else if ('result' in outcome) bytes += 24 + outcome.result.length;
  }
  return bytes;
}
