/**
 * What all methods of Quorate's own service share: their types, errors, helpers for reads and
 * writes, and the end of long calls at a server without a leader.
 */

import type { ErrorCode, ErrorInfo } from '../../../core/base/errors.ts';
import { isOneLine } from '../../../core/base/text/one-line.ts';
import { utf8Length } from '../../../core/base/text/utf8.ts';
import type { Decoded, Writable } from '../../../core/wire/protobuf.ts';
import type { Fence, QuorateDefinition } from '../../../proto/generated/quorate/v1/quorate.ts';
import { idempotencyMillisDefault, idempotencyTextBytesMax } from '../../model/limits.ts';
import type { Consistency } from '../../proto/client/client-messages.ts';
import {
  catchFailure,
  type GrpcError,
  GrpcFailure,
  statusCode,
} from '../../proto/grpc/grpc-status.ts';
import { needOf, once, type UntaggedCommand } from '../../state/commands/built-commands.ts';
import type { Reply } from '../../state/commands/commands.ts';
import type { Claim, WriteOp } from '../../state/commands/key-commands.ts';
import { type Handler, type HandlerOf, type RequestOf, sessionOf } from '../auth/guarded-calls.ts';
import { type Backend, orFailWith } from '../common/api.ts';
import type { Call } from '../grpc/methods.ts';

/** While this many bytes wait to be sent to a client that follows or watches, nothing more is read
 * for that client. */
export const queuedBytesMax = 256 * 1024;

/** A server without a leader ends its long calls after this time, milliseconds: several
 * elections. */
const leaderlessMillisMax = 3000;
const leaderCheckMillis = 1000;

/** The default limit for a text in a request, bytes. It is more than any name of a stream or group,
 * or any key of a record, can have. */
const textBytesMax = 1024;

/** Describes a method that writes: how a request becomes a command of the state machine, and how
 * the reply becomes the response. Both functions may throw GrpcFailure. */
export interface Write<Request, Response> {
  readonly command: (request: Request) => UntaggedCommand;
  readonly response: (reply: Reply, request: Request) => NoInfer<Writable<Response>>;
}

/** What a stream of the method Batch must know about a method in order to carry its calls. */
export interface BatchTraits<Request = never> {
  /** Set if the method is a write, which a client can then make in its own session. */
  readonly write?: Write<Request, unknown>;
  /** Set if the method reads the applied state. The function returns true if a request reads only a
   * single row, which counts less against the limit of concurrent reads. */
  readonly reads?: (request: Request) => boolean;
  /** Set if the method has one response, but may wait for it as long as its client wants. */
  readonly waits?: true;
}

type Definitions = QuorateDefinition['methods'];
type Request<Name extends keyof Definitions> = Decoded<RequestOf<Definitions[Name]>>;

/** The handlers of all methods of Quorate's own gRPC service. */
export type Methods = {
  readonly [Name in keyof Definitions]: HandlerOf<Definitions[Name], Request<Name>> &
    BatchTraits<Request<Name>>;
};

/** The value of `BatchTraits.reads` for a method that always reads a single row. */
export const oneRow = (): boolean => true;

/** The value of `BatchTraits.reads` for a method that may read many rows. */
export const manyRows = (): boolean => false;

/** The gRPC status of each error. Clients and proxies repeat calls after UNAVAILABLE, so a write
 * that may have been applied never gets that status. */
const statuses: Partial<Record<ErrorCode, keyof typeof statusCode>> = {
  NO_LEADER: 'unavailable',
  NOT_LEADER: 'unavailable',
  NOT_MEMBER: 'unavailable',
  STOPPING: 'unavailable',
  BEHIND: 'unavailable',
  DISK_FAILED: 'unavailable',
  TIMEOUT: 'deadlineExceeded',
  LEADER_CHANGED: 'deadlineExceeded',
  DISCONNECTED: 'deadlineExceeded',
  OVERLOADED: 'resourceExhausted',
  STATE_FULL: 'resourceExhausted',
  BAD_REQUEST: 'invalidArgument',
  TOO_LARGE: 'invalidArgument',
  NOT_FOUND: 'notFound',
  LEASE_NOT_FOUND: 'notFound',
  CONFLICT: 'aborted',
  LOCKED: 'aborted',
  TRIMMED: 'outOfRange',
  COMPACTED: 'outOfRange',
  FUTURE_REVISION: 'outOfRange',
  UNAUTHENTICATED: 'unauthenticated',
  LOGIN_EXPIRED: 'unauthenticated',
  PERMISSION_DENIED: 'permissionDenied',
  DAMAGED: 'dataLoss',
};

/** Converts an error to the gRPC status and trailers that clients of Quorate's service get. */
export function grpcError(cause: ErrorInfo): GrpcError {
  const { code, message, expected } = cause;
  const details = { error: code, ...(expected !== undefined && { expected: String(expected) }) };
  return { code: statusCode[statuses[code] ?? 'failedPrecondition'], message, details, cause };
}

/** Makes the exception that a handler throws to end its call with this error. */
export function failure(error: ErrorInfo): GrpcFailure {
  return new GrpcFailure(grpcError(error));
}

/** Makes the exception that ends a call with BAD_REQUEST. */
export function badRequest(message: string): GrpcFailure {
  return failure({ code: 'BAD_REQUEST', message });
}

/** The error for a request that cannot be decoded. */
export function malformed(reason: string): GrpcError {
  return badRequest(`the request cannot be read: ${reason}`).error;
}

/** Makes a callback for an outcome, which passes a value to its second argument, and ends the call
 * with the error of a failure. */
export const orFail = orFailWith(grpcError);

/** Replies with what `make` returns, or fails with the GrpcFailure that it throws. */
export function replyWith<R>(call: Call<R>, make: () => Writable<R>): void {
  catchFailure(
    () => call.reply(make()),
    (error) => call.fail(error),
  );
}

/** Makes the handler of a method that writes. Its rule asks for the permissions that the state
 * machine checks again when it applies the command. */
export function writing<Request, Response>(
  write: Write<Request, Response>,
): Handler<Request, Response> & BatchTraits<Request> {
  return {
    write,
    rule: (request) => needOf(write.command(request)),
    handle: (request, call) => {
      const command = write.command(request);
      const answer = (reply: Reply) => replyWith(call, () => write.response(reply, request));
      sessionOf(call).execute(command, orFail(call, answer));
    },
  };
}

/** The exception for a reply that does not fit the request, because it was stored for another write
 * with the same idempotency key or sequence number. */
export function otherWrite(): GrpcFailure {
  return badRequest('another kind of write has used this idempotency key or sequence number');
}

/** Narrows a reply of the state machine to the type of `kind`.
 * @throws GrpcFailure if the reply is of another kind */
export function expect<K extends Reply['kind']>(
  reply: Reply,
  kind: K,
): Extract<Reply, { readonly kind: K }> {
  if (reply.kind !== kind) throw otherWrite();
  return reply as Extract<Reply, { readonly kind: K }>;
}

/** Returns the value of the request's field `name`, typed as one of `choices`.
 * @throws GrpcFailure if it is none of them */
export function oneOf<Choice extends string>(
  name: string,
  given: string,
  choices: readonly Choice[],
) {
  if (choices.includes(given as Choice)) return given as Choice;
  throw badRequest(`${name} must be one of ${choices.map((choice) => `"${choice}"`).join(', ')}`);
}

/** Checks the length of a text in a request. The texts of writes are limited by the log's codec.
 * All other texts need this check, because they are kept, quoted in errors, or sent to other
 * servers.
 * @throws GrpcFailure if the text is too long */
export function shortText(field: string, text: string, bytesMax = textBytesMax): string {
  if (text.length <= bytesMax && utf8Length(text) <= bytesMax) return text;
  throw badRequest(`${field} has at most ${bytesMax} bytes`);
}

/** The consistency that a read request asks for: linearizable, stale, or with bounded staleness. */
export function consistencyOf(request: {
  readonly stale: boolean;
  readonly maxStalenessMillis: number | null;
}): Consistency {
  const { stale, maxStalenessMillis } = request;
  if (maxStalenessMillis !== null) return { maxStalenessMillis };
  return stale ? 'stale' : 'linearizable';
}

/** Wraps a write so that it is applied only once for the request's idempotency key, if there is
 * one. See `once`.
 * @throws GrpcFailure if the idempotency key is invalid */
export function idempotent(
  write: WriteOp,
  request: { readonly idempotencyKey: string; readonly idempotencyMillis: number },
  call: string,
  target: string | Uint8Array,
): UntaggedCommand {
  const { idempotencyKey } = request;
  if (idempotencyKey === '') return write;
  if (!isOneLine(idempotencyKey) || utf8Length(idempotencyKey) > idempotencyTextBytesMax) {
    throw badRequest(`idempotency_key is one line of at most ${idempotencyTextBytesMax} bytes`);
  }
  const idempotencyMillis = request.idempotencyMillis || idempotencyMillisDefault;
  return once(write, { idempotencyKey, idempotencyMillis }, call, target);
}

/** Converts the fence of a request to the lock that its write must still hold; undefined: no fence.
 * @throws GrpcFailure if the fence is invalid */
export function claimOf(fence: Fence | null, mayBeZnode = false): Claim | undefined {
  if (fence === null) return undefined;
  const { key, token, isZnode } = fence;
  // A missing key has create revision 0, so a fence with token 0 would hold exactly when the lock
  // is lost.
  if (token === 0) throw badRequest('a fence needs the key and the token of a lock');
  if (isZnode && !mayBeZnode) throw badRequest('only an append can have a znode as its fence');
  return { key, createRevision: token, ...(isZnode && { isZnode }) };
}

/**
 * Calls `stop` when the client cancels a long call. Also ends the call if this server has no leader
 * for long, because its client would get nothing and not know why.
 * @param error the error for a missing leader
 * @default NO_LEADER, which says that nothing was written
 */
export function whileServing<R>(
  { replica, clock }: Backend,
  call: Call<R>,
  stop: () => void,
  error?: ErrorInfo,
): void {
  if (call.client.isRedirected) return call.onCancelled(stop);
  const checkLeader = (): void => {
    if (call.isClosed) return;
    if ((replica.leaderless()?.millis ?? 0) < leaderlessMillisMax) {
      timer = clock.after(leaderCheckMillis, checkLeader);
      return;
    }
    call.fail(grpcError(error ?? replica.noLeader()));
    stop();
  };
  let timer = clock.after(leaderCheckMillis, checkLeader);
  call.onCancelled(() => {
    timer.cancel();
    stop();
  });
}

/** Returns a function that finds the object of a call's connection. `make` creates that object at
 * the connection's first call. */
export function perConnection<T>(make: () => T): (call: Pick<Call<never>, 'client'>) => T {
  const all = new WeakMap<object, T>();
  return ({ client }) => all.getOrInsertComputed(client, make);
}
