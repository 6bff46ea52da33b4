/**
 * Sends one attempt of a caller's oldest calls to the owner of their entity, and reads its reply.
 * For each host it has a window, and a reading of the clock by which a request says when it is too
 * late.
 *
 * A host forgets a call when it replies, and that reply may cross a repeat. So a repeat is first a
 * question, which a host refuses if it has forgotten the call. Messages keep their order, so the
 * reply is here before that refusal (trail.ts). A question leaves a large argument out, and the
 * host takes that of the attempt that it still works on (held-arguments.ts).
 *
 * Invariant: a call counts as sent only when its attempt has got room in the window. No call leaves
 * after its caller was told that it did nothing.
 */

import { hasCode, QuorateError } from '../../core/base/errors.ts';
import type { ClientCore } from '../../service/client/core.ts';
import { type AttemptEnd, CallWindow } from '../../service/client/fleet/call-window.ts';
import type { Failure } from '../../service/client/fleet/handlers.ts';
import type { SentCall } from '../../service/client/fleet/sends.ts';
import type { ShardOwner } from '../shards/shard-shapes.ts';
import { MethodTopics } from './method-topics.ts';
import type { Names } from './names.ts';
import { type OpenCall, unanswered } from './open-call.ts';
import {
  type Call,
  type Held,
  largeArgumentBytes,
  type Outcome,
  type Reply,
  type Request,
  receiptRequest,
  windowMillisMax,
} from './protocol.ts';
import { charsOf } from './traces.ts';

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

/** Why an attempt has got no answer. Only the last kind may have done anything. */
const silences: Record<Extract<AttemptEnd<Reply>, string>, Failure> = {
  waited: { code: 'OVERLOADED', message: 'earlier calls to its owner are still on their way' },
  unsent: { code: 'UNREACHABLE', message: "no server took this program's messages" },
  unanswered,
};

/** The window for a host, and what its last reply has shown. */
interface KnownHost {
  readonly window: CallWindow<Reply>;
  /** Empty: no reply has come yet. */
  host: string;
  /** A reading of its clock, and when that arrived here. */
  now: number;
  arrivedAt: number;
  /** Whether it takes several calls in one request, and questions. One of 0.3.0 does not. */
  takesMore: boolean;
}

/** Gets the function that ends the present wait of an attempt. */
type Waits = (cancel: () => void) => void;

/** One attempt. */
export interface Attempt {
  readonly caller: string;
  readonly calls: readonly [OpenCall, ...OpenCall[]];
  readonly owner: ShardOwner;
  readonly held: Held;
  /** How long the reply may take, from when the request has left. */
  readonly timeoutMillis: number;
}

/** The attempts of one program at one set. */
export class Attempts {
  readonly #core: ClientCore;
  readonly #topics: MethodTopics;
  readonly #hasMethod: (name: string) => boolean;
  readonly #hosts = new Map<string, KnownHost>();
  #number = 0;

  /** @param hasMethod whether this program has a method. Its owner will then get it too, when a
   *   deploy goes on */
  constructor(core: ClientCore, names: Names, hasMethod: (name: string) => boolean) {
    this.#core = core;
    this.#topics = new MethodTopics(names);
    this.#hasMethod = hasMethod;
  }

  /** The first calls of a queue, as far as they may travel together. */
  batchOf(queue: Iterable<OpenCall>, owner: ShardOwner): Attempt['calls'] {
    const takesMore = this.#hosts.get(owner.value)?.takesMore === true;
    const calls: OpenCall[] = [];
    let bytes = 0;
    for (const call of queue) {
      bytes += call.ask.argument.length + charsOf(call.ask.trace);
      const hasRoom = bytes <= bytesMax && calls.length < callsMax;
      const fits = call.once === null && hasRoom && this.#topics.mayJoin(calls[0] ?? call, call);
      if (calls.length === 0 || fits) calls.push(call);
      if (!fits || !takesMore) break;
    }
    return calls as [OpenCall];
  }

  /** Never rejects. @returns the outcomes of the first calls, at least of one */
  async send(attempt: Attempt, waits: Waits): Promise<readonly Outcome[]> {
    const { calls, owner } = attempt;
    const [{ trail }] = calls;
    const known = this.#hosts.get(owner.value) ?? this.#meet(owner.value);
    // A host refuses a request without a reading of its clock, and its reply has one.
    const sparesArgument =
      isLarge(calls) && (known.host === '' || (trail.hasBegun && known.takesMore));
    if (sparesArgument || (trail.isAlive && known.takesMore)) {
      const outcomes = await this.#exchange(attempt, known, true, waits);
      if (!outcomes.some((outcome) => 'isUnknown' in outcome)) return outcomes;
    }
    return await this.#exchange(attempt, known, false, waits);
  }

  /** Sends a request or a question through the window of its host. */
  async #exchange(attempt: Attempt, known: KnownHost, isQuestion: boolean, waits: Waits) {
    const { calls, owner, held, timeoutMillis: patienceMillis } = attempt;
    const [first] = calls;
    const topic = this.#topics.of(first, calls);
    const omitsArgument = isQuestion && isLarge(calls);
    const read = (reply: Reply) =>
      this.#topics.answered(calls, topic, this.#outcomesOf(calls, reply));
    let sent = null as SentCall<Reply> | null;
    const send = (transitMillis: number, left: () => void) => {
      if (first.trail.outcome !== null || !calls.every(({ isOpen }) => isOpen)) return null;
      const request = this.#requestOf(attempt, known, transitMillis);
      for (const call of calls) {
        call.sentTo = held;
        call.trail.hasBegun = true;
      }
      // The outcome of a later call may rest on a run that this request replaces.
      if (!isQuestion && first.trail.isAlive) {
        for (const call of first.line?.calls ?? []) call.trail.cancel();
      }
      const data = isQuestion ? questionOf(request, known, omitsArgument) : request;
      sent = this.#core.program.request(owner.value, topic, data, left);
      return sent;
    };
    const bytes = omitsArgument ? 0 : calls.reduce((sum, { ask }) => sum + ask.argument.length, 0);
    const isUrgent = first.trail.hasBegun || Boolean(first.maker?.branch);
    const { answer, cancel } = known.window.run({ bytes, isUrgent, patienceMillis, send });
    waits(cancel);
    try {
      const end = await answer;
      if (typeof end !== 'string') return read(this.#heard(known, end.answer));
      if (sent !== null) keepListening(calls, sent, read);
      return calls.map(({ trail }) => trail.outcome ?? { again: silences[end] });
    } catch (error) {
      if (hasCode(error, 'PERMISSION_DENIED')) {
        const { code, message } = error as QuorateError;
        return this.#topics.refused(calls, topic, { code, message });
      }
      const isInDoubt = calls.some((call) => call.isInDoubt);
      return calls.map(() => outcomeOf(error, isInDoubt));
    }
  }

  #heard(known: KnownHost, reply: Reply): Reply {
    known.host = reply.host;
    known.now = reply.now;
    known.arrivedAt = this.#core.clock.monotonicMillis();
    known.takesMore = reply.more !== undefined;
    return reply;
  }

  #outcomesOf(calls: Attempt['calls'], reply: Reply): readonly Outcome[] {
    const { more } = reply;
    return [reply, ...(more ?? [])].map((outcome, at) => {
      if (!('failed' in outcome) || outcome.failed.code !== 'NOT_FOUND') return outcome;
      if (more === undefined && hidesMethod(calls)) return { again: outdated };
      const mayWait = this.#hasMethod(calls[at]?.ask.method ?? '');
      return mayWait && isLacking(outcome.failed) ? { again: outcome.failed } : outcome;
    });
  }

  #meet(name: string): KnownHost {
    const { clock, program } = this.#core;
    const window = new CallWindow<Reply>({
      clock,
      askReceipt: () => program.request(name, this.#topics.working, receiptRequest, () => {}),
      bytesOf: (reply) => ('result' in reply ? reply.result.length : 0),
    });
    const known = { window, host: '', now: 0, arrivedAt: 0, takesMore: false };
    if (this.#hosts.size >= hostsMax) this.#hosts.clear();
    this.#hosts.set(name, known);
    return known;
  }

  /** @param transitMillis how long the network and a slow host may delay the request */
  #requestOf(attempt: Attempt, known: KnownHost, transitMillis: number): Request {
    const { caller, calls, owner, timeoutMillis } = attempt;
    // The reading is older than its arrival, so `notAfter` is never later than meant.
    const { host, now, arrivedAt } = known;
    const keptMillis = Math.max(2 * timeoutMillis, placeMillis);
    const waitMillis = Math.min(keptMillis + transitMillis, windowMillisMax);
    const beginsBy = this.#core.clock.monotonicMillis() + waitMillis;
    const { token } = owner;
    const callOf = ({ ask, number, keepMillis, endsAt, silentOwner }: OpenCall): Call => ({
      call: number,
      method: ask.method,
      argument: ask.argument,
      ...(ask.trace && { trace: ask.trace }),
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
    if (maker !== undefined) request.round = maker.run.task.round;
    if (maker?.isNested && maker.branch) {
      request.transaction = { ...maker.branch.transaction, isSuspect: maker.run.task.isSuspect };
      if (once === maker.name.once) request.formerOnce = maker.name.formerOnce;
    }
    if (others.length > 0) request.more = others.map(callOf);
    if (hidesMethod(calls)) {
      request.hiddenMethod = ask.method;
      request.method = '';
    }
    for (const call of others.length > 0 ? calls : []) call.hasTravelledWithOthers = true;
    return request;
  }
}

/** Whether a host of 0.3.0 must not run the first of these calls. */
function hidesMethod(calls: Attempt['calls']): boolean {
  const [{ maker, hasTravelledWithOthers }] = calls;
  return maker?.isNested || (hasTravelledWithOthers && calls.some((call) => call.isInDoubt));
}

/** Whether a question leaves the argument out. A host holds only that of a request's first call. */
function isLarge(calls: Attempt['calls']): boolean {
  const [{ ask, hasTravelledWithOthers }] = calls;
  return calls.length === 1 && !hasTravelledWithOthers && ask.argument.length >= largeArgumentBytes;
}

/** A host that takes no questions must refuse one, or it would run the method without argument. */
function questionOf(request: Request, { takesMore }: KnownHost, omitsArgument: boolean): Request {
  const host = takesMore ? request.host : '';
  const argument = omitsArgument ? new Uint8Array() : request.argument;
  return { ...request, host, argument, isQuestion: true };
}

/** Puts an attempt that was given up on the trails of its calls, until the last has let it go. */
function keepListening(
  calls: Attempt['calls'],
  sent: SentCall<Reply>,
  read: (reply: Reply) => readonly Outcome[],
): void {
  let listeners = calls.length;
  const cancel = (): void => {
    listeners -= 1;
    if (listeners === 0) sent.cancel();
  };
  // An `again` holds for all later calls too.
  const finals = sent.answer.then(
    (reply) => {
      const outcomes = read(reply);
      const repeated = outcomes.findIndex((outcome) => 'again' in outcome);
      return repeated < 0 ? outcomes : outcomes.slice(0, repeated);
    },
    () => [],
  );
  for (const [at, { isOpen, trail }] of calls.entries()) {
    if (isOpen) trail.keep({ answer: finals.then((outcomes) => outcomes[at]), cancel });
    else cancel();
  }
}

/** An operation of `also` can fail with NOT_FOUND too. */
function isLacking({ message }: Failure): boolean {
  return message.startsWith('the owner of ');
}

function outcomeOf(error: unknown, isInDoubt: boolean): Outcome {
  if (!(error instanceof QuorateError)) return { again: unanswered };
  const { code, message, retry } = error;
  // No handler has run, and a later attempt may succeed.
  if (retry === 'same' || code === 'NOT_FOUND') {
    return { again: { code: code === 'OVERLOADED' ? code : 'UNREACHABLE', message } };
  }
  if (retry === 'never' && !isInDoubt) return { failed: { code, message } };
  return { again: { code: 'TIMEOUT', message } };
}
