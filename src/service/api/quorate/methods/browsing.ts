/**
 * Makes methods that read the applied state in place, such as a search through all keys.
 *
 * Invariants: a response has a limited size, and keeps no view of the store. An error in our code
 * fails only its call.
 */

import type { BaseDeps } from '../../../../core/base/base-deps.ts';
import type { Clock } from '../../../../core/base/clock.ts';
import { frameBytesMax } from '../../../../core/base/limits.ts';
import type { Log } from '../../../../core/base/log.ts';
import { type ByteText, byteText, textBytes } from '../../../../core/base/text/byte-text.ts';
import type { Writable } from '../../../../core/wire/protobuf.ts';
import { keyBytesMax } from '../../../model/limits.ts';
import { type GrpcError, GrpcFailure, statusCode } from '../../../proto/grpc/grpc-status.ts';
import type { ReplicaApi, StateView } from '../../../serving/api.ts';
import type { Authorizer } from '../../auth/authorizer.ts';
import type { Rule } from '../../auth/checked-call.ts';
import { type Handler, principalOf } from '../../auth/guarded-calls.ts';
import { type Call, whileOpen } from '../../grpc/methods.ts';
import { type BatchTraits, badRequest, failure, manyRows, orFail } from '../calls.ts';

/** The most rows in one page of a listing or search. */
export const rowsMax = 200;

/** Most bytes of keys and values in a response. The largest value fits, together with its key. */
const responseBytesMax = frameBytesMax;

/** The dependencies of the methods that `browsing` makes. */
export interface BrowsingDeps extends BaseDeps {
  readonly authorizer: Authorizer;
}

/** Gives one call access to this server's applied state, and limits the size of its response. */
export class View {
  readonly replica: ReplicaApi;
  readonly clock: Clock;
  /** True if the client has the cluster's secret or has logged in. While authentication is off, the
   * rule `root` also lets other clients in. */
  readonly isAuthenticated: boolean;
  #copiedBytes = 0;

  constructor({ authorizer, clock }: BrowsingDeps, call: Call<never>) {
    this.replica = authorizer.replica;
    this.clock = clock;
    const { isRoot, isChecked } = principalOf(call);
    this.isAuthenticated = isRoot || isChecked;
  }

  /** The applied state. Do not keep it across an `await`, because a snapshot may replace it.
   * @throws GrpcFailure if the state is not available */
  get state(): StateView {
    return this.#served().state;
  }

  /** The applied znodes. Do not keep them across an `await`, because a snapshot may replace them.
   * @throws GrpcFailure if the state is not available */
  get znodes(): NonNullable<ReplicaApi['znodes']> {
    return this.#served().znodes;
  }

  #served() {
    const { state, znodes } = this.replica;
    if (state === null)
      throw failure({ code: 'NOT_MEMBER', message: this.replica.noLeader().message });
    if (znodes !== null) return { state, znodes };
    const message = 'this server is stopping or installing a snapshot: ask again';
    throw failure({ code: 'STOPPING', message });
  }

  /** Copies a key or a value for the response.
   * @throws GrpcFailure if the response becomes too large */
  copy(bytes: ByteText | Uint8Array): Uint8Array {
    this.#copiedBytes += bytes.length;
    if (this.#copiedBytes > responseBytesMax) {
      const message = 'these keys are too long to list here: use Get, or the command line';
      throw failure({ code: 'TOO_LARGE', message });
    }
    return typeof bytes === 'string' ? textBytes(bytes) : new Uint8Array(bytes);
  }
}

/** Makes the handler of a method that reads the applied state in place. If the request has the
 * field `stale` and does not set it, the server first catches up with the cluster. A server that is
 * still joining catches up even for a stale read.
 * @param read builds the response, and may throw GrpcFailure */
export function browsing<Request extends object, Response>(
  deps: BrowsingDeps,
  rule: Rule<NoInfer<Request>>,
  read: (
    request: Request,
    view: View,
    call: Call<never>,
  ) => NoInfer<Writable<Response> | Promise<Writable<Response>>>,
): Handler<Request, Response> & BatchTraits<Request> {
  const answer = async (request: Request, call: Call<Response>): Promise<void> => {
    const response = read(request, new View(deps, call), call);
    // A response that is ready is sent without an `await`. Otherwise thousands of responses could
    // be built before the first is counted in the memory budget.
    call.reply((response instanceof Promise ? await response : response) as Writable<Response>);
  };
  return {
    rule,
    reads: manyRows,
    handle: (request, call) => {
      const serve = () =>
        answer(request, call).catch((error) => call.fail(errorOf(error, deps.log)));
      const { replica } = deps.authorizer;
      if ('stale' in request && (!request.stale || replica.isBehindJoin))
        replica.readState(orFail(call, serve), whileOpen(call));
      else void serve();
    },
  };
}

/** Converts an exception to the error for a client. An exception that is no GrpcFailure is logged,
 * and becomes INTERNAL. */
export function errorOf(error: unknown, log: Log): GrpcError {
  if (error instanceof GrpcFailure) return error.error;
  log.error({ error: (error as Error).stack }, 'a request could not be answered');
  return { code: statusCode.internal, message: 'internal error: see the log of the server' };
}

/** Converts a key, a prefix or a page position of a request to text.
 * @throws GrpcFailure if it is too long */
export function nameOf(bytes: Uint8Array): ByteText {
  // The position after a key is that key with a zero byte added, so it may be one byte longer than
  // a key.
  if (bytes.length <= keyBytesMax + 1) return byteText(bytes);
  throw badRequest(`a key has at most ${keyBytesMax} bytes`);
}
