/**
 * One call at its host, from its first attempt to its outcome. It decides whether the method may
 * begin, whether it has run before, and what is remembered of it.
 *
 * Invariant: a method begins only while its caller still waits for it, and after the search for an
 * earlier outcome.
 */

import { oneLine } from '../../core/base/text/one-line.ts';
import { decodeValue } from '../../service/client/support/structured.ts';
import type { Activation } from './activation.ts';
import { tooLate } from './busy.ts';
import type { EntityContext } from './entity-shapes.ts';
import { holds } from './hold.ts';
import type { NestedTask } from './nested.ts';
import type { OutermostTask } from './outermost.ts';
import { type Call, encoded, moving, notHere, type Outcome, type Request } from './protocol.ts';
import { NamedRecord, type Numbered, readOutcomes, recordOfCaller } from './remembered.ts';
import type { Scene } from './run.ts';

/** What a call knows of its caller. */
export interface Caller {
  readonly entity: Activation;
  readonly user: string | null;
  /** The latest attempt. */
  readonly request: Request;
  /** Whether no more of its calls may begin. */
  readonly isClosed: boolean;
  /** Whether a notice has said that its transaction is over. */
  readonly isOrphan: boolean;
  /** The outcomes that it may not have got, in order; null: they are still to be read. */
  outcomes: Numbered[] | null;
}

/** A call at its host. */
export class CallTask implements OutermostTask, NestedTask {
  /** The call, as its latest attempt has it; null: its caller has given it up. */
  wanted: Call | null;
  /** Whether its method runs or has run, so that it cannot be refused any more. */
  hasBegun = false;
  /** The outcome that may be told; null: it is not known yet. */
  outcome: Outcome | null = null;
  readonly kind = 'call';
  readonly method: string;
  readonly trace: Call['trace'];
  readonly number: number;
  readonly name: string;
  readonly formerName: string | undefined;
  readonly user: string | null;
  readonly call: string;
  readonly keepMillis: number;
  readonly isSuspect: boolean;
  readonly round: number;
  readonly chain: readonly string[];
  readonly #caller: Caller;
  readonly #record: NamedRecord | null;
  /** The argument of the run. The caller may give the call up while its entity loads. */
  #argument: Uint8Array = new Uint8Array();

  constructor(caller: Caller, call: Call, method: string) {
    const { entity, request, user } = caller;
    const { once } = request;
    this.wanted = call;
    this.trace = call.trace;
    this.number = call.call;
    this.call = `${request.caller} ${call.call}`;
    this.keepMillis = call.keepMillis;
    this.isSuspect = call.isSuspect === true || request.transaction?.isSuspect === true;
    this.round = request.round ?? 0;
    this.user = user;
    this.chain = request.chain ?? [];
    this.#caller = caller;
    this.method = method;
    const named = { method, user, keepMillis: call.keepMillis };
    this.#record =
      once === null ? null : new NamedRecord(entity, request.formerOnce ?? once, named);
    this.name = this.#record?.isKeyed ? this.#record.name : (once ?? this.call);
    this.formerName = this.isKeyed ? (once as string) : request.formerOnce;
  }

  get title(): string {
    return `the method "${oneLine(this.method, 64)}"`;
  }

  get transaction() {
    return this.#caller.request.transaction as NestedTask['transaction'];
  }

  get isInDoubt(): boolean {
    return this.#caller.request.isInDoubt;
  }

  get mayBeRepeat(): boolean {
    return this.isInDoubt || this.#record !== null;
  }

  get isKeyed(): boolean {
    return this.#record?.isKeyed === true;
  }

  get isLimited(): boolean {
    return this.#caller.request.isLimited === true;
  }

  get isOrphan(): boolean {
    return this.#caller.isOrphan;
  }

  async check({ gate }: Scene): Promise<Outcome | null> {
    const early = this.#refusal();
    if (early !== null) return early;
    if (this.#mustSearch) {
      await gate.drained();
      const found = await this.search();
      if (found !== null) return found;
    }
    const known = this.#caller.outcomes?.find(([number]) => number === this.number);
    if (known !== undefined) return known[1];
    const late = this.#refusal();
    if (late !== null) return late;
    const { deps, subject } = this.#caller.entity;
    if (!deps.definition.methods.has(this.method)) {
      deps.meters.lacked();
      const message = `the owner of ${subject} has no method "${oneLine(this.method, 64)}"`;
      return { failed: { code: 'NOT_FOUND', message } };
    }
    this.hasBegun = true;
    this.#argument = (this.wanted as Call).argument;
    return null;
  }

  /** Reads what is remembered of a call with a name, or else of its caller. */
  async search(): Promise<Outcome | null> {
    const { entity, request } = this.#caller;
    if (this.#record === null) {
      this.#caller.outcomes ??= await readOutcomes(entity, request.caller);
      return this.#caller.outcomes.find(([number]) => number === this.number)?.[1] ?? null;
    }
    const steps = holds.get(entity)?.steps ?? [];
    return this.#record.find(
      steps.some(({ keyed }) => keyed?.name.startsWith(`${request.once}\n`)),
    );
  }

  async invoke(state: never, context: EntityContext): Promise<Uint8Array> {
    const method = this.#caller.entity.deps.definition.methods.get(this.method);
    return encoded(
      await method?.(state, decodeValue(this.#argument) as never, context),
      'the result',
    );
  }

  finish(result: Uint8Array, hasWritten: boolean) {
    if (!hasWritten && !this.isKeyed) return {};
    if (this.#record !== null) return { result: this.resultOf(result) };
    const { entity, request } = this.#caller;
    const calls = [request, ...(request.more ?? []), this];
    const keepMillis = Math.max(...calls.map((call) => call.keepMillis));
    const earlier = () => (this.#caller.outcomes ?? []).filter(([number]) => number < this.number);
    const kept = { caller: request.caller, keepMillis };
    return { result: recordOfCaller(entity, kept, [this.number, result], earlier) };
  }

  resultOf(result: Uint8Array) {
    return (this.#record as NamedRecord).resultOf(result);
  }

  /** A nested call has a stored result only by its idempotency key, or from a host of 0.3.0. */
  get #mustSearch(): boolean {
    const { request, outcomes } = this.#caller;
    if (this.#record === null) return outcomes === null;
    return this.isKeyed || (request.transaction?.mayBeRepeat ?? true);
  }

  /** Why the method may not begin; null: it may. A moving shard still serves its holders, and the
   * calls that a moving shard waits for. Otherwise an entity that calls its neighbour would keep
   * both from moving. */
  #refusal(): Outcome | null {
    const { entity, request, isClosed } = this.#caller;
    const { shard, deps } = entity;
    if (shard.lock.remainingMillis === 0) return notHere;
    if (isClosed || this.wanted === null) return tooLate;
    if (deps.core.clock.monotonicMillis() > this.wanted.notAfter) return tooLate;
    return shard.isOpen || holds.has(entity) || request.waiting.includes(moving) ? null : notHere;
  }
}
