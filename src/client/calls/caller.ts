/**
 * How the client makes every call. A call rejects at once if the client is closed or an argument is
 * wrong. Writes go to the session, all other calls to `Requests`. Each call turns the reply into
 * its result.
 */

import { type ErrorCode, QuorateError } from '../../base/errors.js';
import { commandBytesMax } from '../../base/limits.js';
import { transmissionMillis } from '../../base/transmission-time.js';
import { type ApiMethod, callOf, type EncodedCall } from '../../proto/client/api.js';
import type { Consistency } from '../../proto/client/client-messages.js';
import type { Decoded, Writable } from '../../proto/protobuf.js';
import { lengthOf, type SharedRecord } from '../connection/backlog.js';
import type { RequestLimits } from '../connection/requests.js';
import type { ClientCore } from '../core.js';
import type { CallOptions } from '../types/calls.js';

/** A write with its checked arguments. @internal */
export interface Write<Request, Response, T> {
  readonly request: Writable<Request>;
  /** The same as an append that may share its command with others. @default it may not */
  readonly shared?: SharedRecord;
  readonly options: CallOptions;
  /** Turns the response into a result. @param position of a shared record in its command */
  readonly result: (response: Decoded<Response>, position: number) => T;
}

/** The options of a request outside the session. See `Question` for the last two. */
export interface AskOptions extends CallOptions {
  readonly consistency?: Consistency;
  readonly removes?: string;
}

/** Makes the calls of one client. @internal */
export class Caller {
  readonly core: ClientCore;

  constructor(core: ClientCore) {
    this.core = core;
  }

  /** Repeats a request until it is answered. */
  async ask<Request, Response>(
    method: ApiMethod<Request, Response>,
    request: NoInfer<Writable<Request>>,
    options: AskOptions,
  ): Promise<Decoded<Response>> {
    const { consistency, removes } = options;
    const freshness = typeof consistency === 'object' ? consistency : { stale: true };
    const isPlain = consistency === undefined || consistency === 'linearizable';
    const complete = isPlain ? request : Object.assign({}, request, freshness);
    const { request: bytes, responseType } = limited(callOf(method, complete), 'BAD_REQUEST');
    // Spreading the call would take a seventh of a client's time for a read.
    const query = { method: method.name, request: bytes, responseType, consistency, removes };
    const limits = this.#begin(options, consistency === 'linearizable');
    const response = await this.core.requests.ask(query, limits);
    return response as Decoded<Response>;
  }

  /**
   * Executes a command once, after all writes that were called before. It is encoded within the
   * call: later changes of the arguments have no effect, and a command that cannot be encoded fails
   * alone. Not `async`: each layer of promises slows appends down measurably.
   * @param make reads the arguments, or throws what is wrong with them
   */
  write<Request, Response, T>(
    method: ApiMethod<Request, Response>,
    make: () => Write<NoInfer<Request>, NoInfer<Response>, T>,
  ): Promise<T> {
    try {
      const { request, shared, options, result } = make();
      const work = shared ?? limited(callOf(method, request), 'TOO_LARGE');
      const limits = this.#begin(options, true, lengthOf(work));
      return new Promise((resolve, reject) => {
        const waiter = {
          resolve: (response: Decoded<Response>, position: number) => {
            try {
              resolve(result(response, position));
            } catch (error) {
              reject(error);
            }
          },
          reject,
          watch: null,
        };
        this.core.session.submit(work, { waiter, limits });
      });
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Prepares a call, follow or watch. @throws QuorateError if the client is closed. */
  begin(): void {
    if (this.core.isEnded) throw new QuorateError('STOPPING', closedText);
    this.core.startTicking();
  }

  #begin(options: CallOptions, asksLeader: boolean, bytes = 0): RequestLimits {
    const { settings, session } = this.core;
    const wayMillis = bytes === 0 ? 0 : transmissionMillis(session.bytes + bytes);
    const { timeoutMillis = settings.timeoutMillis + wayMillis, signal } = options;
    this.begin();
    if (asksLeader) this.core.serverChoice.askedLeader(this.core.clock.monotonicMillis());
    return { deadlineMillis: this.core.runningClock.monotonicMillis() + timeoutMillis, signal };
  }
}

/** For a call that begins now and may need several requests. Returns a function that gives the
 * limits of a further request: the time that the call has left. @internal */
export function remainingLimits(core: ClientCore, limits: CallOptions): () => CallOptions {
  const { runningClock, settings } = core;
  const { timeoutMillis = settings.timeoutMillis, signal } = limits;
  const deadlineMillis = runningClock.monotonicMillis() + timeoutMillis;
  return () => {
    const leftMillis = Math.ceil(deadlineMillis - runningClock.monotonicMillis());
    return { timeoutMillis: Math.max(leftMillis, 1), signal };
  };
}

const closedText = 'this client is closed, and nothing was done: connect again';

/** The error for a reply that does not match the request. */
export function unexpectedReply(what: string): QuorateError {
  const message = `the server sent an unexpected reply: "${what}"`;
  return new QuorateError('BAD_REQUEST', message);
}

/** Returns a call. @throws QuorateError with this code if it is too large */
function limited(call: EncodedCall, code: ErrorCode): EncodedCall {
  const { length } = call.request;
  if (length <= commandBytesMax) return call;
  const size = `it has ${length} bytes, and may have ${commandBytesMax}`;
  throw new QuorateError(code, `the request cannot be sent: ${size}`);
}
