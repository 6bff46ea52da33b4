/**
 * Sends one attempt of a caller's oldest calls to the owner of their entity, and reads its reply.
 * It remembers the clock of each host, by which a request says when it is too late.
 */

import { QuorateError } from '../../base/errors.ts';
import type { ClientCore } from '../core.ts';
import type { Failure } from '../fleet/handlers.ts';
import type { ShardOwner } from '../types/shard-shapes.ts';
import type { Names } from './names.ts';
import { type OpenCall, unanswered } from './open-call.ts';
import type { Call, Outcome, Reply, Request } from './protocol.ts';

/** The clocks of two programs may drift apart by this share, as for leases. */
const driftShare = 1 / 100;

/** A call keeps its place at a busy entity at least this long without a repeat, milliseconds. If
 * the winner of a deadlock lost its place, the loser would take the entity again. */
const placeMillis = 2000;

/** Most hosts that are remembered. Each deploy brings new ones. */
const hostsMax = 1000;

/** Most calls in one request, and most bytes of their arguments. A request that is answered in
 * part is sent again, so it must stay small. */
const callsMax = 256;
const bytesMax = 64 * 1024;

const outdated: Failure = {
  code: 'UNREACHABLE',
  message: 'its owner runs Quorate 0.3.0, which has no transactions: upgrade that program',
};

/** What the last reply of a host has shown. */
interface KnownHost {
  readonly host: string;
  /** A reading of its clock, and when that arrived here. */
  readonly now: number;
  readonly arrivedAt: number;
  /** Whether it takes several calls in one request. */
  readonly takesMore: boolean;
}

/** One attempt. */
export interface Attempt {
  readonly caller: string;
  readonly calls: readonly [OpenCall, ...OpenCall[]];
  readonly owner: ShardOwner;
  readonly timeoutMillis: number;
}

/** The attempts of one program at one set. */
export class Attempts {
  readonly #core: ClientCore;
  readonly #names: Names;
  readonly #hasMethod: (name: string) => boolean;
  readonly #hosts = new Map<string, KnownHost>();
  #number = 0;

  /** @param hasMethod whether this program has a method. Its owner will then get it too, when a
   *   deploy goes on */
  constructor(core: ClientCore, names: Names, hasMethod: (name: string) => boolean) {
    this.#core = core;
    this.#names = names;
    this.#hasMethod = hasMethod;
  }

  /** The first calls of a queue, as far as they may travel together. */
  batchOf(queue: Iterable<OpenCall>, owner: ShardOwner): Attempt['calls'] {
    const takesMore = this.#hosts.get(owner.value)?.takesMore === true;
    const calls: OpenCall[] = [];
    let bytes = 0;
    for (const call of queue) {
      bytes += call.ask.argument.length;
      const fits = call.once === null && bytes <= bytesMax && calls.length < callsMax;
      if (calls.length === 0 || fits) calls.push(call);
      if (!fits || !takesMore) break;
    }
    return calls as [OpenCall];
  }

  /** Never rejects. @returns the outcomes of the first calls, at least of one */
  async send(attempt: Attempt): Promise<readonly Outcome[]> {
    const { clock, program } = this.#core;
    const { calls, owner, timeoutMillis } = attempt;
    const request = this.#requestOf(attempt);
    try {
      const limits = { timeoutMillis };
      const reply = await program.call<Reply>(owner.value, this.#names.topic, request, limits);
      const { host, now, more } = reply;
      if (this.#hosts.size >= hostsMax) this.#hosts.clear();
      const arrivedAt = clock.monotonicMillis();
      this.#hosts.set(owner.value, { host, now, arrivedAt, takesMore: more !== undefined });
      const isOutdated = more === undefined && request.hiddenMethod !== undefined;
      return [reply, ...(more ?? [])].map((outcome, at) => {
        if (!('failed' in outcome) || outcome.failed.code !== 'NOT_FOUND') return outcome;
        if (isOutdated) return { again: outdated };
        const mayWait = this.#hasMethod(calls[at]?.ask.method ?? '');
        return mayWait && isLacking(outcome.failed) ? { again: outcome.failed } : outcome;
      });
    } catch (error) {
      return calls.map(() => outcomeOf(error, request));
    }
  }

  #requestOf({ caller, calls, owner, timeoutMillis }: Attempt): Request {
    // The reading is older than its arrival, so `notAfter` is never later than meant. Without a
    // reading, the owner refuses the request, and its reply has one.
    const { host = '', now = 0, arrivedAt = 0 } = this.#hosts.get(owner.value) ?? {};
    const beginsBy = this.#core.clock.monotonicMillis() + Math.max(2 * timeoutMillis, placeMillis);
    const { token } = owner;
    const callOf = ({ ask, number, keepMillis, endsAt, silentOwner }: OpenCall): Call => ({
      call: number,
      method: ask.method,
      argument: ask.argument,
      keepMillis,
      notAfter: now + (Math.min(endsAt, beginsBy) - arrivedAt) * (1 - driftShare),
      isSuspect: (silentOwner?.token ?? token) !== token,
    });
    const [first, ...others] = calls;
    const { ask, once, maker } = first;
    const isInDoubt = calls.some((call) => call.isInDoubt);
    this.#number += 1;
    const request: Request = Object.assign(callOf(first), {
      ...{ id: ask.id, caller, attempt: this.#number, once, isInDoubt, token, host },
      waiting: maker?.branch ? maker.run.waiting : [],
    });
    if (maker?.branch) request.chain = maker.run.chain;
    if (maker?.isNested && maker.branch) {
      request.transaction = { ...maker.branch.transaction, isSuspect: maker.run.task.isSuspect };
      if (once === maker.name.once) request.formerOnce = maker.name.formerOnce;
    }
    if (others.length > 0) request.more = others.map(callOf);
    if (maker?.isNested || (isInDoubt && first.hasTravelledWithOthers)) {
      request.hiddenMethod = ask.method;
      request.method = '';
    }
    for (const call of others.length > 0 ? calls : []) call.hasTravelledWithOthers = true;
    return request;
  }
}

/** An operation of `also` can fail with NOT_FOUND too. */
function isLacking({ message }: Failure): boolean {
  return message.startsWith('the owner of ');
}

function outcomeOf(error: unknown, { isInDoubt }: Request): Outcome {
  if (!(error instanceof QuorateError)) return { again: unanswered };
  const { code, message, retry } = error;
  // No handler has run, and a later attempt may succeed.
  if (retry === 'same' || code === 'NOT_FOUND') {
    return { again: { code: code === 'OVERLOADED' ? code : 'UNREACHABLE', message } };
  }
  if (retry === 'never' && !isInDoubt) return { failed: { code, message } };
  return { again: { code: 'TIMEOUT', message } };
}
