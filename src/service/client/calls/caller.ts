/**
 * How the client makes every call. A call rejects at once if the client is closed or an argument is
 * wrong. Writes go to the session, all other calls to `Requests`. Each call turns the reply into
 * its result.
 */

import { type ErrorCode, invalidInput, QuorateError } from '../../../core/base/errors.ts';
import { commandBytesMax } from '../../../core/base/limits.ts';
import { transmissionMillis } from '../../../core/base/transmission-time.ts';
import type { Decoded, Writable } from '../../../core/wire/protobuf.ts';
import { type ApiMethod, callOf, type EncodedCall } from '../../proto/client/api.ts';
import type { Consistency } from '../../proto/client/client-messages.ts';
import { lengthOf, type SharedRecord } from '../connection/backlog.ts';
import type { RequestLimits } from '../connection/requests.ts';
import type { ClientCore } from '../core.ts';
import type { CallOptions } from '../types/calls.ts';

/** A write with its checked arguments. @internal */
export interface Write<Request, Response, T> {
  readonly request: Writable<Request>;
  /**
   * Set for an append whose record may be batched with others in one command. Then `request` is not
   * used.
   * @default the write has a command of its own
   */
  readonly shared?: SharedRecord;
  readonly options: CallOptions;
  /**
   * Turns the response into the call's result.
   * @param position for a batched append, the position of its record in the command, from 0
   */
  readonly result: (response: Decoded<Response>, position: number) => T;
}

/** The options of a request outside the session. They become the fields of a `Query`. */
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
    // The fields are listed one by one. An object spread would take a seventh of the client's time
    // for a read.
    const query = { method: method.name, request: bytes, responseType, consistency, removes };
    const limits = this.#begin(options, consistency === 'linearizable');
    const response = await this.core.requests.ask(query, limits);
    return response as Decoded<Response>;
  }

  /**
   * Executes a write exactly once, after all writes that were called before. The write is encoded
   * within this call: later changes of the arguments have no effect, and a write that cannot be
   * encoded fails alone. Not `async`, because each layer of promises slows appends down measurably.
   * @param make checks the arguments and builds the write; throws if an argument is wrong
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

  /**
   * Call this before each call, follow or watch: has the client's time limits checked.
   * @throws QuorateError if the client is closed.
   */
  begin(): void {
    if (this.core.isEnded)
      throw new QuorateError('STOPPING', this.core.fault?.message ?? closedText);
    this.core.startTicking();
  }

  #begin(options: CallOptions, asksLeader: boolean, bytes = 0): RequestLimits {
    const { settings, session } = this.core;
    const wayMillis = bytes === 0 ? 0 : transmissionMillis(session.bytes + bytes);
    const { timeoutMillis = settings.timeoutMillis + wayMillis, signal } = options;
    this.begin();
    if (asksLeader) this.core.serverChoice.askedLeader(this.core.clock.monotonicMillis());
    const deadlineMillis = this.core.runningClock.monotonicMillis() + timeoutMillis;
    return { deadlineMillis, timeoutMillis, signal };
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
  return invalidInput(`the server sent an unexpected reply: "${what}"`);
}

/** Returns the call unchanged. @throws QuorateError with `code` if its request is too large */
function limited(call: EncodedCall, code: ErrorCode): EncodedCall {
  const { length } = call.request;
  if (length <= commandBytesMax) return call;
  const size = `it has ${length} bytes, and may have ${commandBytesMax}`;
  throw new QuorateError(code, `the request cannot be sent: ${size}`);
}
