/**
 * What all methods of Quorate's own service share: their types, errors, the two usual kinds of
 * methods, and the end of long calls at a server that is cut off.
 */

import type { ErrorCode, ErrorInfo } from '../../base/errors.js';
import { idempotencyMillisDefault, idempotencyTextBytesMax } from '../../base/limits.js';
import { isOneLine } from '../../base/text/one-line.js';
import { utf8Length } from '../../base/text/utf8.js';
import type { Consistency } from '../../proto/client/client-messages.js';
import type { Fence, QuorateDefinition } from '../../proto/generated/quorate/v1/quorate.js';
import {
  catchFailure,
  type GrpcError,
  GrpcFailure,
  statusCode,
} from '../../proto/grpc/grpc-status.js';
import type { Decoded, Writable } from '../../proto/protobuf.js';
import { needOf, once, type UntaggedCommand } from '../../state/commands/built-commands.js';
import type { Reply } from '../../state/commands/commands.js';
import type { Claim, WriteOp } from '../../state/commands/key-commands.js';
import { type Handler, type HandlerOf, type RequestOf, sessionOf } from '../auth/guarded-calls.js';
import { type Backend, orFailWith } from '../common/api.js';
import type { Call } from '../grpc/methods.js';

/** While this many bytes wait for a client that follows or watches, nothing more is read for it. */
export const queuedBytesMax = 256 * 1024;

/** A server without a leader ends its long calls after this time, milliseconds: several
 * elections. */
const leaderlessMillisMax = 3000;
const leaderCheckMillis = 1000;

/** More than any name of a stream, a group or a record has. */
const textBytesMax = 1024;

/** A write: its command, and what the reply of that means. Both may throw GrpcFailure. */
export interface Write<Request, Response> {
  readonly command: (request: Request) => UntaggedCommand;
  readonly response: (reply: Reply, request: Request) => NoInfer<Writable<Response>>;
}

/** What a batch must know about a method. */
export interface BatchTraits<Request = never> {
  /** It is a write, and can be made in a client's session. */
  readonly write?: Write<Request, unknown>;
  /** It reads the applied state. The function says whether it reads only a single row. */
  readonly reads?: (request: Request) => boolean;
  /** It has one response, but may wait for it as long as its client wants. */
  readonly waits?: true;
}

type Definitions = QuorateDefinition['methods'];
type Request<Name extends keyof Definitions> = Decoded<RequestOf<Definitions[Name]>>;

/** All methods of the service. */
export type Methods = {
  readonly [Name in keyof Definitions]: HandlerOf<Definitions[Name], Request<Name>> &
    BatchTraits<Request<Name>>;
};

/** For `BatchTraits.reads`. */
export const oneRow = (): boolean => true;

/** For `BatchTraits.reads`. */
export const manyRows = (): boolean => false;

/** The gRPC status of each error. Clients and proxies repeat calls after UNAVAILABLE, so a write
 * that may have been applied never gets it. */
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

/** An error as clients of this service get it. */
export function grpcError(cause: ErrorInfo): GrpcError {
  const { code, message, expected } = cause;
  const details = { error: code, ...(expected !== undefined && { expected: String(expected) }) };
  return { code: statusCode[statuses[code] ?? 'failedPrecondition'], message, details, cause };
}

/** The exception that ends a call with an error. */
export function failure(error: ErrorInfo): GrpcFailure {
  return new GrpcFailure(grpcError(error));
}

/** The exception for a wrong request. */
export function badRequest(message: string): GrpcFailure {
  return failure({ code: 'BAD_REQUEST', message });
}

/** The error for a request that cannot be decoded. */
export function malformed(reason: string): GrpcError {
  return badRequest(`the request cannot be read: ${reason}`).error;
}

/** Handles an outcome. If it failed, the call ends with the error. */
export const orFail = orFailWith(grpcError);

/** Replies with what `make` returns, or fails with the GrpcFailure that it throws. */
export function replyWith<R>(call: Call<R>, make: () => Writable<R>): void {
  catchFailure(
    () => call.reply(make()),
    (error) => call.fail(error),
  );
}

/** Makes the method of a write. It needs what the machine will check again. */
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

/** The exception for a stored reply that does not fit the request. */
export function otherWrite(): GrpcFailure {
  return badRequest('another kind of write has used this idempotency key or sequence number');
}

/** Returns a reply with the type of its kind. @throws GrpcFailure if it is of another kind */
export function expect<K extends Reply['kind']>(
  reply: Reply,
  kind: K,
): Extract<Reply, { readonly kind: K }> {
  if (reply.kind !== kind) throw otherWrite();
  return reply as Extract<Reply, { readonly kind: K }>;
}

/** Checks a field with a few possible words. @throws GrpcFailure */
export function oneOf<Choice extends string>(
  name: string,
  given: string,
  choices: readonly Choice[],
) {
  if (choices.includes(given as Choice)) return given as Choice;
  throw badRequest(`${name} must be one of ${choices.map((choice) => `"${choice}"`).join(', ')}`);
}

/** Checks the length of a text. The log has limits for those of writes. All others need this,
 * because they are kept, quoted in errors, or sent to other servers. @throws GrpcFailure */
export function shortText(field: string, text: string, bytesMax = textBytesMax): string {
  if (text.length <= bytesMax && utf8Length(text) <= bytesMax) return text;
  throw badRequest(`${field} has at most ${bytesMax} bytes`);
}

/** How fresh a read must be. */
export function consistencyOf(request: {
  readonly stale: boolean;
  readonly maxStalenessMillis: number | null;
}): Consistency {
  const { stale, maxStalenessMillis } = request;
  if (maxStalenessMillis !== null) return { maxStalenessMillis };
  return stale ? 'stale' : 'linearizable';
}

/** Applies the idempotency key of a request, if it has one. See `once`. @throws GrpcFailure */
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

/** The lock that protects a write; undefined: none. @throws GrpcFailure */
export function claimOf(fence: Fence | null, mayBeZnode = false): Claim | undefined {
  if (fence === null) return undefined;
  const { key, token, isZnode } = fence;
  // A missing key has create revision 0, so this fence would hold exactly when the lock is lost.
  if (token === 0) throw badRequest('a fence needs the key and the token of a lock');
  if (isZnode && !mayBeZnode) throw badRequest('only an append can have a znode as its fence');
  return { key, createRevision: token, ...(isZnode && { isZnode }) };
}

/**
 * Calls `stop` when the client leaves a long call. Also ends the call if this server has no leader
 * for long, because its client would get nothing and not know why.
 * @param error of that end @default NO_LEADER, which says that nothing was written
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

/** Makes a function that returns one object for all calls of a connection. */
export function perConnection<T>(make: () => T): (call: Pick<Call<never>, 'client'>) => T {
  const all = new WeakMap<object, T>();
  return ({ client }) => {
    if (!all.has(client)) all.set(client, make());
    return all.get(client) as T;
  };
}
