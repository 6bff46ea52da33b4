/**
 * The calls of this server's program that wait for an answer.
 *
 * Invariant: each call ends once: by its answer, its time limit, its signal, or the end of the
 * process that it was sent to.
 */

import { randomInt } from 'node:crypto';
import { afterEvents, type Clock } from '../../base/clock.ts';
import { QuorateError } from '../../base/errors.ts';
import type { Usage } from '../../base/metrics/usage.ts';
import { AbortWatch, abortReason } from '../../client/support/abort.ts';
import { decodeValue } from '../../client/support/structured.ts';
import type { ClusterMember } from '../../proto/client/member-events.ts';
import type { Message } from '../../transport/messages/envelope-codec.ts';
import type { Failure } from './handlers.ts';

/** The most calls that wait. Each takes about a kilobyte. */
const callsMax = 32_768;

/** A call, before it is sent. */
export interface NewCall {
  readonly member: ClusterMember;
  readonly topic: string;
  readonly timeoutMillis: number;
  readonly signal: AbortSignal | undefined;
  resolve(value: unknown): void;
  reject(error: unknown): void;
}

export class Calls {
  readonly #clock: Clock;
  readonly #open = new Map<number, { readonly call: NewCall; readonly stop: () => void }>();
  /** Ids begin at random, so that an answer to this server's previous process fits no call. */
  #lastId = randomInt(2 ** 47);
  #overflows = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get usage(): Usage {
    const [used, overflows] = [this.#open.size, this.#overflows];
    return { name: 'member-calls', unit: 'items', used, limit: callsMax, overflows };
  }

  /** Begins the wait for an answer. @returns the id of the call
   * @throws QuorateError OVERLOADED; the reason of a signal that is aborted already */
  begin(call: NewCall): number {
    const { member, topic, timeoutMillis, signal } = call;
    if (signal?.aborted) throw abortReason(signal);
    if (this.#open.size >= callsMax) {
      this.#overflows += 1;
      throw new QuorateError('OVERLOADED', `${callsMax} calls wait for answers: nothing was sent`);
    }
    const id = ++this.#lastId;
    const timer = afterEvents(this.#clock, timeoutMillis, () => {
      const message = `${member.name} has not answered "${topic}" within ${timeoutMillis} ms`;
      this.fail(id, new QuorateError('TIMEOUT', message));
    });
    const abort = signal && new AbortWatch(signal, () => this.fail(id, abortReason(signal)));
    const stop = (): void => {
      timer.cancel();
      abort?.stop();
    };
    this.#open.set(id, { call, stop });
    return id;
  }

  isOpen(id: number): boolean {
    return this.#open.has(id);
  }

  answered({ kind, id, data }: Message): void {
    const call = this.#end(id);
    try {
      if (kind === 'reply') call?.resolve(decodeValue(data));
      else call?.reject(errorOf(decodeValue(data) as Failure));
    } catch (error) {
      call?.reject(error);
    }
  }

  fail(id: number, error: unknown): void {
    this.#end(id)?.reject(error);
  }

  /** Ends the calls to members that are not among `running`, or have restarted.
   * @param why what happened, as a clause */
  disconnect(running: readonly ClusterMember[], why: string): void {
    const runs = new Map(running.map(({ peerId, startedAt }) => [peerId, startedAt]));
    for (const [id, { call }] of this.#open) {
      const { name, peerId, startedAt } = call.member;
      if (runs.get(peerId) === startedAt) continue;
      const message = `before ${name} answered "${call.topic}", ${why}`;
      this.fail(id, new QuorateError('DISCONNECTED', message));
    }
  }

  #end(id: number): NewCall | undefined {
    const open = this.#open.get(id);
    this.#open.delete(id);
    open?.stop();
    return open?.call;
  }
}

function errorOf({ code, message, cause }: Failure): QuorateError {
  const error = new QuorateError(code, message);
  if (cause !== undefined) error.cause = Object.assign(new Error(cause.message), cause);
  return error;
}
