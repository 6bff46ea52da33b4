/**
 * Keeps a caller to the methods that its user may call. A server checks only the topic of a
 * message. So such a caller sends on a topic that names the method, and the host runs no other.
 *
 * A caller does not know its permissions. It uses the kind of topic that has last worked, and a
 * call fails only when both kinds have refused it. A host of 0.3.0 handles no topic of a method.
 */

import { hasCode, QuorateError } from '../../core/base/errors.ts';
import { isOneLine } from '../../core/base/text/one-line.ts';
import type { Failure } from '../../service/client/fleet/handlers.ts';
import { callMark, methodOfTopic } from '../../service/model/entity-names.ts';
import { topicBytesMax } from '../../service/model/limits.ts';
import type { Names } from './names.ts';
import type { Final, OpenCall } from './open-call.ts';
import type { Outcome, Request } from './protocol.ts';
import type { Run } from './run.ts';

type Calls = readonly [OpenCall, ...OpenCall[]];

/** The outcome of a call that will be sent again on another topic. */
const onOtherTopic: Outcome = {
  again: { code: 'PERMISSION_DENIED', message: 'the topic of its set is refused' },
};

/** Chooses the topics of one program's calls of one set. */
export class MethodTopics {
  /** The topic on which a host has last answered. */
  working: string;
  readonly #own: string;
  /** The topic that has refused a call, and its reason. */
  readonly #refusals = new WeakMap<OpenCall, { topic: string; failed: Failure }>();

  constructor({ topic }: Names) {
    this.#own = topic;
    this.working = topic;
  }

  /** The topic for an attempt. @param calls all that travel with the first, which is among them */
  of(first: OpenCall, calls: readonly OpenCall[] = []): string {
    const refused = this.#refusals.get(first)?.topic;
    const isByMethod = refused === undefined ? this.working !== this.#own : refused === this.#own;
    // `working` may have changed since these calls were put together.
    const fits = isByMethod && calls.every(({ ask }) => ask.method === first.ask.method);
    return fits ? this.#ofMethod(first) : this.#own;
  }

  /** Takes the reply to an attempt. @returns the outcomes of its calls */
  answered(calls: Calls, topic: string, outcomes: readonly Outcome[]): readonly Outcome[] {
    const [first] = outcomes;
    this.working = topic;
    if (topic === this.#own || !calls[0].maker?.isNested) return outcomes;
    // A nested call may write only on the set's own topic, which its user may have got meanwhile.
    const isRefused = first && 'failed' in first && first.failed.code === 'PERMISSION_DENIED';
    if (!isRefused) return outcomes;
    return this.refused(calls, topic, first.failed).map((one) => ({
      ...one,
      parts: first.parts ?? [],
    }));
  }

  /** Whether a call may travel behind another. */
  mayJoin(first: OpenCall, call: OpenCall): boolean {
    return first.ask.method === call.ask.method || this.of(first) === this.#own;
  }

  /** Takes the refusal of an attempt. @returns the outcomes of its calls */
  refused(calls: Calls, topic: string, failed: Failure): Outcome[] {
    const [first, ...others] = calls;
    const earlier = this.#refusals.get(first);
    const isFinal = earlier !== undefined || this.#ofMethod(first) === this.#own;
    if (!isFinal) this.#refusals.set(first, { topic, failed });
    // The refusal of the method's topic asks for the smaller grant.
    const told = topic === this.#own ? (earlier?.failed ?? failed) : failed;
    const final: Outcome = first.isInDoubt
      ? { again: { ...told, code: 'TIMEOUT' } }
      : { failed: told };
    return [isFinal ? final : onOtherTopic, ...others.map(() => onOtherTopic)];
  }

  /** No permission can name a method that fits into no topic. */
  #ofMethod({ ask }: OpenCall): string {
    const topic = this.#own + callMark + ask.method;
    return isOneLine(topic) && Buffer.byteLength(topic) <= topicBytesMax ? topic : this.#own;
  }
}

/**
 * What a host may take of a request on the topic of a method; null: it names another method.
 * @param subtopic what follows the set's topic
 * @param holdMillis the longest hold that the host allows such a caller to cause
 */
export function limitedTo(subtopic: string, request: Request, holdMillis: number): Request | null {
  const { method, hiddenMethod, more = [], transaction } = request;
  const methods = [hiddenMethod ?? method, ...more.map((call) => call.method)];
  if (methods.some((one) => one !== methodOfTopic(subtopic))) return null;
  return {
    ...request,
    isLimited: true,
    transaction: transaction && { ...transaction, holdMillis },
  };
}

/** The outcome of a request that does not fit its topic. */
export const offTopic: Outcome = {
  failed: { code: 'PERMISSION_DENIED', message: 'this topic carries only calls of its own method' },
};

const needsHost = 'a call that writes needs commitAlone, or the permission host';

/** The error of a limited caller's nested call that has written. Its transaction could not store
 * the step, and could not send the notice that ends the hold. */
export function mayNotHold({ subject }: Run): QuorateError {
  return new QuorateError('PERMISSION_DENIED', `${subject} stored nothing: ${needsHost}`);
}

/** Adds the missing grant to such an error at the caller. Only a server knows the roles of the
 * caller's user, and it names them when it refuses a read of the set's keys. Never rejects. */
export async function withGrant(outcome: Final, run: Run, names: Names): Promise<Final> {
  if (!('failed' in outcome) || !outcome.failed.message.endsWith(needsHost)) return outcome;
  const { failed } = outcome;
  try {
    await run.scene.deps.keys.get(names.topic, { signal: run.signal });
  } catch (error) {
    const message = `${failed.message}; ${(error as Error).message}`;
    if (hasCode(error, 'PERMISSION_DENIED')) return { ...outcome, failed: { ...failed, message } };
  }
  return outcome;
}
