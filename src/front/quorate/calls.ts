/**
 * What all methods of Quorate's own gRPC service share: the check of numbers, errors, and the end
 * of long calls at a server that is cut off.
 */

import type { ErrorCode, ErrorInfo } from '../../base/errors.js';
import {
  counterMax,
  idempotencyMillisDefault,
  idempotencyTextBytesMax,
} from '../../base/limits.js';
import { isOneLine } from '../../base/one-line.js';
import { utf8Length } from '../../base/utf8.js';
import { type GrpcError, GrpcFailure, statusCode } from '../../grpc/grpc-status.js';
import type { Call, Method, Service } from '../../grpc/methods.js';
import type { ValueOf } from '../../grpc/protobuf.js';
import type { once } from '../../machine/commands/built-commands.js';
import type { Claim } from '../../machine/commands/key-commands.js';
import { type Backend, orFailWith } from '../grpc/api.js';
import type { Fence } from './messages.js';

/** While this many bytes wait for a client that follows or watches, nothing more is read for it. */
export const queuedBytesMax = 256 * 1024;

/** A server without a leader ends its long calls after this time, milliseconds: several
 * elections. */
const leaderlessMillisMax = 3000;
const lookMillis = 1000;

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
export function grpcError({ code, message, expected }: ErrorInfo): GrpcError {
  const details = { error: code, ...(expected !== undefined && { expected: String(expected) }) };
  return { code: statusCode[statuses[code] ?? 'failedPrecondition'], message, details };
}

/** The exception for a wrong request. */
export function badRequest(message: string): GrpcFailure {
  return new GrpcFailure(grpcError({ code: 'BAD_REQUEST', message }));
}

/** Handles an outcome. If it failed, the call ends with the error. */
export const orFail = orFailWith(grpcError);

/** Makes the methods with one request check its numbers first. */
export function withCheckedNumbers(service: Service): Service {
  const checked = (method: Method): Method => {
    if (!('handle' in method)) return method;
    return { ...method, handle: (request, call) => method.handle(checkNumbers(request), call) };
  };
  return Object.fromEntries(Object.entries(service).map(([name, one]) => [name, checked(one)]));
}

/** Returns a request. @throws GrpcFailure if it has a number that the cluster cannot store */
export function checkNumbers<T>(value: T, name = ''): T {
  if (typeof value === 'number' && (value < 0 || value >= counterMax)) {
    throw badRequest(`${name} must be from 0 to ${counterMax - 1}`);
  }
  if (typeof value !== 'object' || value instanceof Uint8Array) return value;
  for (const field in value) checkNumbers(value[field], Array.isArray(value) ? name : field);
  return value;
}

/** The options for `once`. An empty key is none. @throws GrpcFailure */
export function idempotency(key: string): Parameters<typeof once>[1] {
  if (!isOneLine(key) || utf8Length(key) > idempotencyTextBytesMax) {
    throw badRequest(`idempotency_key is one line of at most ${idempotencyTextBytesMax} bytes`);
  }
  return { idempotencyKey: key || undefined, idempotencyMillis: idempotencyMillisDefault };
}

/** The lock that protects a write; undefined: none. @throws GrpcFailure */
export function claimOf(fence: ValueOf<typeof Fence> | undefined): Claim | undefined {
  if (fence === undefined) return undefined;
  // A missing key has create revision 0, so this fence would hold exactly when the lock is lost.
  if (fence.token === 0) throw badRequest('a fence needs the key and the token of a lock');
  return { key: fence.key, createRevision: fence.token };
}

/**
 * Calls `stop` when the client leaves a long call. Also ends the call if this server has no leader
 * for long, because its client would get nothing and not know why.
 */
export function whileServing<R>(
  { replica, clock }: Backend,
  call: Call<R>,
  stop: () => void,
): void {
  const look = (): void => {
    if (call.isOver) return;
    if ((replica.leaderless()?.millis ?? 0) < leaderlessMillisMax) {
      timer = clock.after(lookMillis, look);
      return;
    }
    call.fail(grpcError(replica.noLeader()));
    stop();
  };
  let timer = clock.after(lookMillis, look);
  call.onCancelled(() => {
    timer.cancel();
    stop();
  });
}
