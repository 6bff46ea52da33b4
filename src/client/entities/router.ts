/**
 * Brings a program's calls to the owners of their entities, and repeats each until it has an
 * outcome or its time is over.
 *
 * Invariants: a caller has at most one call of an entity under way, so its calls keep their order
 * through all repeats, and the owner remembers only its last result. A call that may have been
 * stored fails only with TIMEOUT, DISCONNECTED or the reason of its signal.
 */

import { randomBytes } from 'node:crypto';
import { Backoff } from '../../base/backoff.ts';
import type { Clock } from '../../base/clock.ts';
import { QuorateError } from '../../base/errors.ts';
import { entityTakes } from '../arguments.ts';
import type { Failure } from '../fleet/handlers.ts';
import type { Program } from '../fleet/program.ts';
import { failureError } from '../fleet/sends.ts';
import type { ShardSet } from '../shards/shard-set.ts';
import { FirstAbort, until } from '../support/abort.ts';
import { decodeValue } from '../support/structured.ts';
import type { EntityCallOptions } from '../types/entity-shapes.ts';
import {
  encoded,
  moving,
  type Names,
  type Outcome,
  type Reply,
  type Request,
  windowMillisMax,
} from './protocol.ts';
import { currentTurn, type Turn } from './turn.ts';

/** Most calls of one caller that may wait for one entity. */
const lineMax = 10_000;

/** How long attempts wait for an answer, milliseconds. A repeat keeps its place in the owner's
 * line. The calls of a method begin with less, because their repeats find deadlocks. */
const patience = new Backoff(1000, windowMillisMax / 2);
const patienceOfTurns = new Backoff(100, windowMillisMax / 2);

/** The pause after a refused attempt, milliseconds. A new owner ends it. */
const pauses = new Backoff(2, 250);

/** How long a former owner's answer is awaited, milliseconds. In an orderly move it is on its way,
 * and a repeat would run a method that wrote nothing once more. */
const graceMillis = 50;

/** A result is kept this much longer than its caller may repeat the call, milliseconds. */
const marginMillis = 30_000;

/** How long a method on a moving shard waits for an entity without an owner, milliseconds. When all
 * programs stop, none will come. */
const ownerlessMillis = 1000;

/** The clocks of two programs may drift apart by this share, as for leases. */
const driftShare = 1 / 100;

/** Most hosts whose clocks are remembered. Each deploy brings new ones. */
const clocksMax = 1000;

/** What a router works with. */
export interface RouterDeps {
  readonly names: Names;
  readonly clock: Clock;
  readonly shards: ShardSet;
  readonly program: Pick<Program, 'call' | 'isEnded'>;
  /** Whether this program has a method. Its owner will then get it too, when a deploy goes on. */
  readonly hasMethod: (name: string) => boolean;
  readonly totals: { callsTotal: number; repeatsTotal: number };
}

/** The ownership of a shard that calls use. */
interface Route {
  /** 0: there is no owner. */
  readonly token: number;
  /** Aborted when the owner has changed, and when its answers are no longer awaited. */
  readonly changed: AbortController;
  readonly abandoned: AbortController;
}

/** A call without an outcome. */
interface Call {
  readonly fixed: Pick<
    Request,
    'id' | 'method' | 'argument' | 'caller' | 'call' | 'once' | 'keepMillis'
  >;
  readonly turn: Turn | undefined;
  /** When the time is over, on the monotonic clock and on the wall clock. */
  readonly endsAt: number;
  readonly endsAtWall: number;
  /** Aborted when the caller waits no longer. */
  readonly stop: FirstAbort;
  isInDoubt: boolean;
  /** Why the call has no outcome yet. */
  trouble: Failure;
}

/** The calls of one program to one set of entities. */
export class Router {
  readonly #id = randomBytes(12).toString('base64url');
  readonly #deps: RouterDeps;
  /** The last call of each caller to each entity, and how many calls wait there. */
  readonly #lines = new Map<string, { last: Promise<unknown>; length: number }>();
  readonly #routes = new Map<number, Route>();
  /** For each host: a reading of its clock, and when that arrived here. */
  readonly #clocks = new Map<string, { host: string; now: number; arrivedAt: number }>();
  #number = 0;

  constructor(deps: RouterDeps) {
    this.#deps = deps;
    // The error of the shards reaches the calls by their signal.
    this.#followOwners().catch(() => {});
  }

  async call(id: string, method: string, argument: unknown, options?: EntityCallOptions) {
    const { clock, shards, totals } = this.#deps;
    const read = entityTakes.options(options);
    const call = this.#newCall(id, method, encoded(argument, 'the argument'), read);
    const { stop, turn, fixed } = call;
    const key = `${fixed.caller} ${id}`;
    const line = this.#lines.getOrInsert(key, { last: Promise.resolve(), length: 0 });
    const [before, done] = [line.last, Promise.withResolvers<void>()];
    const timer = clock.after(read.timeoutMillis, () => stop.abort(late));
    line.last = done.promise;
    totals.callsTotal += 1;
    try {
      if (++line.length > lineMax) {
        throw new QuorateError('OVERLOADED', `${lineMax} calls wait for "${id}": nothing was done`);
      }
      if (line.length > 1) await until(stop.signal, (next) => before.then(next));
      // What the client starts for this call must not count as code of the calling method.
      const outcome = await currentTurn.exit(() => this.#repeat(call));
      if (outcome === null) {
        const isOver = shards.signal.aborted || stop.signal.reason === ownerless;
        if (isOver && turn?.purpose.stopping.aborted) turn.isCut = true;
        throw this.#errorOfStopped(call);
      }
      if ('failed' in outcome) throw failureError(outcome.failed);
      return decodeValue(outcome.result);
    } finally {
      timer.cancel();
      stop.stop();
      if (--line.length === 0) this.#lines.delete(key);
      done.resolve(before as Promise<void>);
    }
  }

  #newCall(
    id: string,
    method: string,
    argument: Uint8Array,
    {
      timeoutMillis,
      signal,
      idempotencyKey,
      idempotencyMillis,
    }: ReturnType<typeof entityTakes.options>,
  ): Call {
    const { clock, shards, names } = this.#deps;
    const running = currentTurn.getStore();
    const turn = running?.isRunning ? running : undefined;
    // Each entity is a caller of its own. Behind other calls, its deadlocks would stay unseen.
    const caller = this.#id + (turn?.purpose.address ?? '');
    const [once, onceMillis] =
      idempotencyKey === undefined
        ? [turn?.nameOf(names.data(id), method, argument) ?? null, turn?.purpose.keepMillis ?? 0]
        : [`key/${idempotencyKey}`, idempotencyMillis];
    const keepMillis = Math.max(onceMillis, timeoutMillis + marginMillis);
    return {
      fixed: { id, method, argument, caller, call: ++this.#number, once, keepMillis },
      turn,
      endsAt: clock.monotonicMillis() + timeoutMillis,
      endsAtWall: clock.wallMillis() + timeoutMillis,
      stop: new FirstAbort([signal, shards.signal, turn?.purpose.lost]),
      isInDoubt: false,
      trouble: { code: 'OVERLOADED', message: 'earlier calls of this entity have not ended' },
    };
  }

  /** @returns null if the caller waits no longer */
  async #repeat(call: Call): Promise<Exclude<Outcome, { again: unknown }> | null> {
    const { clock, shards, totals, program } = this.#deps;
    const { stop, turn, fixed } = call;
    const shard = shards.shardOf(fixed.id);
    let [timeouts, failures, ownedAt] = [0, 0, clock.monotonicMillis()];
    while (!stop.signal.aborted) {
      const owner = shards.holderOf(shard);
      const route = this.#routes.getOrInsertComputed(shard, () => newRoute(owner?.token ?? 0));
      call.trouble = ownerless;
      if (owner !== null) {
        const attempt = new FirstAbort([stop.signal, route.abandoned.signal]);
        const waitMillis = (turn ? patienceOfTurns : patience).after(timeouts + 1);
        const outcome = await this.#attempt(call, owner, waitMillis, attempt.signal);
        attempt.stop();
        if (!('again' in outcome)) return outcome;
        [call.trouble, ownedAt] = [outcome.again, clock.monotonicMillis()];
        totals.repeatsTotal += 1;
      }
      if (call.trouble.code === 'TIMEOUT') [call.isInDoubt, timeouts] = [true, timeouts + 1];
      const pause = new FirstAbort([stop.signal, route.changed.signal]);
      await until(pause.signal, (next) => clock.after(pauses.after(++failures), next));
      pause.stop();
      if (route.changed.signal.aborted) [timeouts, failures] = [0, 0];
      const isStuck = clock.monotonicMillis() - ownedAt > ownerlessMillis;
      if (program.isEnded || (isStuck && turn?.purpose.stopping.aborted)) stop.abort(ownerless);
      // The monotonic clock stands still while a machine is suspended, but results expire.
      if (clock.wallMillis() > call.endsAtWall + marginMillis / 2) stop.abort(late);
    }
    return null;
  }

  async #attempt(
    { fixed, turn, endsAt, isInDoubt }: Call,
    { value: name, token }: { value: string; token: number },
    timeoutMillis: number,
    signal: AbortSignal,
  ): Promise<Outcome> {
    const { clock, program, names, hasMethod } = this.#deps;
    // The reading is older than its arrival, so `notAfter` is never later than meant. Without a
    // reading, the owner refuses the request, and its reply has one.
    const { host = '', now = 0, arrivedAt = 0 } = this.#clocks.get(name) ?? {};
    const beginsBy = Math.min(endsAt, clock.monotonicMillis() + 2 * timeoutMillis);
    const notAfter = now + (beginsBy - arrivedAt) * (1 - driftShare);
    const [attempt, waiting] = [++this.#number, waitingFor(turn)];
    const request: Request = { ...fixed, attempt, isInDoubt, token, host, notAfter, waiting };
    try {
      const limits = { timeoutMillis, signal };
      const reply = await program.call<Reply>(name, names.topic, request, limits);
      if (this.#clocks.size >= clocksMax) this.#clocks.clear();
      this.#clocks.set(name, {
        host: reply.host,
        now: reply.now,
        arrivedAt: clock.monotonicMillis(),
      });
      const isLacking = 'failed' in reply && reply.failed.code === 'NOT_FOUND';
      return isLacking && hasMethod(fixed.method) ? { again: reply.failed } : reply;
    } catch (error) {
      if (signal.aborted || !(error instanceof QuorateError)) return { again: unanswered };
      const { code, message, retry } = error;
      // No handler has run, and a later attempt may succeed.
      if (retry === 'same' || code === 'NOT_FOUND') {
        return { again: { code: code === 'OVERLOADED' ? code : 'UNREACHABLE', message } };
      }
      if (retry === 'never' && !isInDoubt) return { failed: { code, message } };
      return { again: { code: 'TIMEOUT', message } };
    }
  }

  #errorOfStopped({ stop, trouble, isInDoubt, fixed }: Call): unknown {
    const { reason } = stop.signal;
    const { signal } = this.#deps.shards;
    const hasEnded = signal.aborted && reason === signal.reason;
    if (!hasEnded && reason !== late && reason !== ownerless) return reason;
    if (hasEnded && !isInDoubt) return reason;
    const why = hasEnded ? reason.message : trouble.message;
    const subject = `the call of "${fixed.id}" of "${this.#deps.names.name}"`;
    if (!isInDoubt) return new QuorateError(trouble.code, `${subject} did nothing: ${why}`);
    const message = `${subject} was not confirmed; it may still take effect (${why})`;
    return new QuorateError(hasEnded ? 'DISCONNECTED' : 'TIMEOUT', message);
  }

  async #followOwners(): Promise<void> {
    const { shards, clock } = this.#deps;
    for await (const _ of shards.changes()) {
      for (const [shard, { token, changed, abandoned }] of this.#routes) {
        if ((shards.holderOf(shard)?.token ?? 0) === token) continue;
        this.#routes.delete(shard);
        changed.abort();
        clock.after(graceMillis, () => abandoned.abort());
      }
    }
  }
}

/** The reasons for which a router stops a call or an attempt. */
const late = Symbol('the time is over');
const ownerless: Failure = { code: 'UNREACHABLE', message: 'no program hosts the entity' };
const unanswered: Failure = { code: 'TIMEOUT', message: 'its owner has not answered' };

function newRoute(token: number): Route {
  return { token, changed: new AbortController(), abandoned: new AbortController() };
}

/** What waits for the calls of a turn, as in `waiting` of a request. */
function waitingFor(turn: Turn | undefined): string[] {
  if (!turn?.isRunning) return [];
  const { waiting, stopping } = turn.purpose;
  return [...new Set([turn.id, ...waiting(), ...(stopping.aborted ? [moving] : [])])];
}
