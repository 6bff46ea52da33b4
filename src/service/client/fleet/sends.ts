/**
 * What a program has sent or is about to send: its broadcasts, calls and flushes, until they end,
 * and its answers, until they leave. All leave in order, and wait while the program moves.
 *
 * Invariant: each ends once, and its error says whether it may have reached anybody.
 */

import { afterEvents, type Clock, type Timer } from '../../../core/base/clock.ts';
import { Queue } from '../../../core/base/collections/queue.ts';
import { QuorateError } from '../../../core/base/errors.ts';
import type { Decoded } from '../../../core/wire/protobuf.ts';
import type * as v1 from '../../../proto/generated/quorate/v1/quorate.ts';
import { openCallsMax } from '../../model/limits.ts';
import { errorOf } from '../../proto/client/api.ts';
import { AbortWatch, abortReason } from '../support/abort.ts';
import { decodeValue } from '../support/structured.ts';
import { bytesOf, type Failure } from './handlers.ts';
import type { Lines } from './lines.ts';

/** How long a sender waits for its refusal if it is overloaded, milliseconds. */
export const overloadMillis = 50;

/** Who waits for the end of a send. Only a call has limits of its own. */
export interface Waiter {
  resolve(value: never): void;
  reject(error: unknown): void;
  readonly timeoutMillis?: number;
  readonly signal?: AbortSignal | undefined;
  /** Called when the message is handed to a line. */
  left?(): void;
}

/** A call whose answer is awaited until it is cancelled. */
export interface SentCall<Answer> {
  readonly answer: Promise<Answer>;
  /** Rejects `answer`. A call that has not left is never sent. */
  readonly cancel: () => void;
}

interface Send {
  readonly id: number;
  /** Null: a flush. The data is dropped once it has left. */
  message: v1.ProgramMessage | null;
  /** Null: an answer, which nobody waits for. */
  readonly waiter: Waiter | null;
  /** What it counts against the limit. */
  bytes: number;
  readonly queuedAtMillis: number;
  isSent: boolean;
  timer?: Timer;
  abort?: AbortWatch;
}

export interface SendsDeps {
  readonly clock: Clock;
  readonly firstId: number;
  readonly bytesMax: number;
  /** How long a send may wait for a server, milliseconds. */
  readonly waitMillis: number;
  readonly hold: (isHeld: boolean) => void;
}

const nothing = new Uint8Array();

const cancelled = new QuorateError('TIMEOUT', 'the call was given up');

export class Sends {
  readonly #lines: Lines;
  readonly #deps: SendsDeps;
  readonly #open = new Map<number, Send>();
  readonly #queue = new Queue<Send>();
  #lastId: number;
  #bytes = 0;
  #whenSent: (() => void) | null = null;

  constructor(lines: Lines, deps: SendsDeps) {
    this.#lines = lines;
    this.#deps = deps;
    this.#lastId = deps.firstId;
  }

  get size(): number {
    return this.#open.size;
  }

  /** @throws QuorateError OVERLOADED */
  assertRoom(): void {
    const isFull = this.#bytes >= this.#deps.bytesMax / 2;
    if (!isFull && this.#open.size < openCallsMax) return;
    const why = isFull
      ? 'this program sends faster than the members receive'
      : `${openCallsMax} messages wait`;
    const details = { retryAfterMillis: overloadMillis };
    throw new QuorateError('OVERLOADED', `${why}: nothing was sent`, details);
  }

  /** Begins a broadcast, a call or a flush.
   * @returns its id. @throws the reason of a signal that is aborted */
  begin(message: v1.ProgramMessage | null, waiter: Waiter): number {
    const { timeoutMillis, signal } = waiter;
    if (signal?.aborted) throw abortReason(signal);
    const send = this.#add(++this.#lastId, message, waiter);
    if (this.#open.set(send.id, send).size === 1) this.#deps.hold(true);
    if (signal) send.abort = new AbortWatch(signal, () => this.#fail(send, abortReason(signal)));
    if (message !== null && timeoutMillis !== undefined) {
      const { name, topic } = message;
      send.timer = afterEvents(this.#deps.clock, timeoutMillis, () => {
        const late = `${name} has not answered "${topic}" within ${timeoutMillis} ms`;
        this.#fail(send, send.isSent ? new QuorateError('TIMEOUT', late) : this.#unsent());
      });
    }
    this.pump();
    return send.id;
  }

  cancel(id: number): void {
    const send = this.#open.get(id);
    if (send !== undefined) this.#fail(send, cancelled);
  }

  /** Sends an answer, unless far too much waits. Its caller then gets a timeout. */
  answer(message: v1.ProgramMessage): void {
    if (this.#bytes >= this.#deps.bytesMax) return;
    this.#add(message.id, message, null);
    this.pump();
  }

  /** Sends what waits, as far as a line takes it. */
  pump(): void {
    while (this.#lines.isWritable) {
      const send = this.#queue.shift();
      if (send === undefined) {
        const then = this.#whenSent;
        this.#whenSent = null;
        return then?.();
      }
      const { id, message, waiter } = send;
      if (waiter !== null && !this.#open.has(id)) continue;
      send.isSent = true;
      this.#lines.send(
        message ? { $case: 'message', value: { ...message, id } } : { $case: 'flush', value: id },
      );
      send.message &&= { ...send.message, data: nothing };
      // A broadcast counts until it has left the server, which slows a flood down.
      if (message?.kind !== 'broadcast') this.#release(send);
      waiter?.left?.();
    }
  }

  /** Calls `then` when nothing waits, and a line takes more. */
  whenSent(then: () => void): void {
    this.#whenSent = then;
    this.pump();
  }

  done({ id, error }: Decoded<v1.JoinResponse_Done>): void {
    const send = this.#open.get(id);
    if (send === undefined) return;
    if (error === null) this.#end(send)?.resolve(undefined as never);
    else this.#fail(send, QuorateError.from(errorOf(error)));
  }

  answered({ kind, id, name, data }: v1.ProgramMessage): void {
    const send = this.#open.get(id);
    // Only the member that was called may answer.
    if (send?.message?.kind !== 'call' || send.message.name !== name) return;
    const waiter = this.#end(send);
    try {
      if (kind === 'reply') waiter?.resolve(decodeValue(data) as never);
      else if (data.length > 0) waiter?.reject(failureError(decodeValue(data) as Failure));
      else throw new QuorateError('NOT_FOUND', `${name} has no handler of "${send.message.topic}"`);
    } catch (error) {
      waiter?.reject(error);
    }
  }

  /** Ends what was sent, and may never be confirmed.
   * @param callee only the calls to this member; null: all. @param why as a clause */
  disconnect(callee: string | null, why: string): void {
    for (const send of this.#open.values()) {
      const { message, isSent } = send;
      if (!isSent || (callee !== null && message?.name !== callee)) continue;
      const isCall = message?.kind === 'call';
      const before = isCall ? `${message.name} answered "${message.topic}"` : 'it was confirmed';
      this.#fail(send, new QuorateError('DISCONNECTED', `before ${before}, ${why}`));
    }
  }

  /** Ends what has waited too long for a server. Called regularly. A slow line is no reason. */
  expire(): void {
    const { clock, waitMillis } = this.#deps;
    if (this.#lines.isWorking) return;
    this.#dropUnsent(this.#unsent, clock.monotonicMillis() - waitMillis);
  }

  /** Ends what waits for a server, because the servers refuse the program.
   * @returns whether anybody has got the error */
  refuse(error: QuorateError): boolean {
    const { size } = this;
    if (!this.#lines.isWritable) this.#dropUnsent(() => error);
    return this.size < size;
  }

  end(why: string): void {
    this.#dropUnsent(() => new QuorateError('STOPPING', `${why}: nothing was sent`));
    this.disconnect(null, why);
  }

  #add(id: number, message: v1.ProgramMessage | null, waiter: Waiter | null): Send {
    const [bytes, queuedAtMillis] = [
      message ? bytesOf(message) : 0,
      this.#deps.clock.monotonicMillis(),
    ];
    const send = { id, message, waiter, bytes, queuedAtMillis, isSent: false };
    this.#bytes += bytes;
    this.#queue.push(send);
    return send;
  }

  /** @param beforeMillis only what was queued before this time. Calls then keep their own limit. */
  #dropUnsent(errorOf: () => QuorateError, beforeMillis = Number.POSITIVE_INFINITY): void {
    const isForAll = beforeMillis === Number.POSITIVE_INFINITY;
    this.#queue.filter((send) => {
      const hasLimit = send.timer !== undefined && this.#open.has(send.id);
      if (send.queuedAtMillis >= beforeMillis || (hasLimit && !isForAll)) return true;
      if (send.waiter === null) this.#release(send);
      else this.#fail(send, errorOf());
      return false;
    });
  }

  readonly #unsent = (): QuorateError =>
    new QuorateError(
      'UNREACHABLE',
      `no server took this program's messages (${this.#lines.trouble})`,
    );

  #fail(send: Send, error: unknown): void {
    this.#end(send)?.reject(error);
  }

  #end(send: Send): Waiter | null {
    if (!this.#open.delete(send.id)) return null;
    if (this.#open.size === 0) this.#deps.hold(false);
    send.timer?.cancel();
    send.abort?.stop();
    this.#release(send);
    return send.waiter;
  }

  #release(send: Send): void {
    this.#bytes -= send.bytes;
    send.bytes = 0;
  }
}

/** The exception for a failure. */
export function failureError({ code, message, cause }: Failure): QuorateError {
  const error = new QuorateError(code, message);
  if (cause !== undefined) error.cause = Object.assign(new Error(cause.message), cause);
  return error;
}
