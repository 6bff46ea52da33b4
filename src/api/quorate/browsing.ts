/**
 * Makes methods that read the applied state in place, such as a search through all keys.
 *
 * Invariants: a response has a limited size, and keeps no view of the store. An error in our code
 * fails only its call.
 */

import type { Clock } from '../../base/clock.js';
import { frameBytesMax, keyBytesMax } from '../../base/limits.js';
import type { Log } from '../../base/log.js';
import { type ByteText, byteText, textBytes } from '../../base/text/byte-text.js';
import { type GrpcError, GrpcFailure, statusCode } from '../../proto/grpc/grpc-status.js';
import type { Writable } from '../../proto/protobuf.js';
import type { ReplicaApi, StateView } from '../../replica/api.js';
import type { Authorizer } from '../auth/authorizer.js';
import { type Handler, principalOf, type Rule } from '../auth/guarded-calls.js';
import { type Call, whileOpen } from '../grpc/methods.js';
import { type BatchTraits, badRequest, failure, manyRows, orFail } from './calls.js';

/** Most rows in one part of a list. */
export const rowsMax = 200;

/** Most bytes of keys and values in a response. The largest value fits, together with its key. */
const responseBytesMax = frameBytesMax;

/** What such methods work with. */
export interface BrowsingDeps {
  readonly authorizer: Authorizer;
  readonly clock: Clock;
  readonly log: Log;
}

/** The state of this server, as one call sees it. */
export class View {
  readonly replica: ReplicaApi;
  readonly clock: Clock;
  /** The caller has the secret or has logged in. Otherwise the rule `root` lets anyone in. */
  readonly isAuthenticated: boolean;
  #copiedBytes = 0;

  constructor({ authorizer, clock }: BrowsingDeps, call: Call<never>) {
    this.replica = authorizer.replica;
    this.clock = clock;
    this.isAuthenticated = principalOf(call).isRoot || authorizer.hasUsers;
  }

  /** Do not keep it over a pause. @throws GrpcFailure */
  get state(): StateView {
    return this.#served().state;
  }

  /** Do not keep it over a pause. @throws GrpcFailure */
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

  /** Copies a key or a value for the response. @throws GrpcFailure if that becomes too large */
  copy(bytes: ByteText | Uint8Array): Uint8Array {
    this.#copiedBytes += bytes.length;
    if (this.#copiedBytes > responseBytesMax) {
      const message = 'these keys are too long to list here: use Get, or the command line';
      throw failure({ code: 'TOO_LARGE', message });
    }
    return typeof bytes === 'string' ? textBytes(bytes) : new Uint8Array(bytes);
  }
}

/** Makes such a method. If its request has the field `stale` and does not set it, the server
 * catches up first. A server that is joining does so anyway. @param read may throw GrpcFailure */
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
    // With an `await` in between, thousands of responses could be built before the first counts.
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

/** The error for a client. An exception that is no GrpcFailure is logged. */
export function errorOf(error: unknown, log: Log): GrpcError {
  if (error instanceof GrpcFailure) return error.error;
  log.error({ error: (error as Error).stack }, 'a request could not be answered');
  return { code: statusCode.internal, message: 'internal error: see the log of the server' };
}

/** A key, a prefix or a position of a request. @throws GrpcFailure */
export function nameOf(bytes: Uint8Array): ByteText {
  // A position may be one byte longer than a key.
  if (bytes.length <= keyBytesMax + 1) return byteText(bytes);
  throw badRequest(`a key has at most ${keyBytesMax} bytes`);
}
