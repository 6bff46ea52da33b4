/**
 * The errors of etcd's API. Clients compare the texts, so they must equal etcd's. Source: etcd's
 * file `rpctypes/error.go`.
 */

import type { ErrorCode, ErrorInfo } from '../../../core/base/errors.ts';
import { inCleartext } from '../../../service/api/auth/logins.ts';
import { type GrpcError, statusCode } from '../../../service/proto/grpc/grpc-status.ts';
import { tooLargeRanges } from '../../../service/state/keys/key-answers.ts';

const { invalidArgument, failedPrecondition, notFound, outOfRange, resourceExhausted } = statusCode;
const { unavailable, unimplemented, unknown } = statusCode;

/** Builds a gRPC error with etcd's prefix `etcdserver:`. */
export function etcd(code: number, text: string): GrpcError {
  return { code, message: `etcdserver: ${text}` };
}

/** The gRPC errors that the handlers of etcd's API return, by name. */
export const etcdErrors = {
  emptyKey: etcd(invalidArgument, 'key is not provided'),
  keyNotFound: etcd(invalidArgument, 'key not found'),
  valueProvided: etcd(invalidArgument, 'value is provided'),
  leaseProvided: etcd(invalidArgument, 'lease is provided'),
  invalidSortOption: etcd(invalidArgument, 'invalid sort option'),
  sortedStream: { code: unimplemented, message: 'RangeStream does not support custom sort orders' },
  filteredStream: { code: unimplemented, message: 'RangeStream does not support revision filters' },
  compacted: etcd(outOfRange, 'mvcc: required revision has been compacted'),
  leaseNotFound: etcd(notFound, 'requested lease not found'),
  leaseExists: etcd(failedPrecondition, 'lease already exists'),
  leaseTtlTooLarge: etcd(outOfRange, 'too large lease TTL'),
  memberNotFound: etcd(notFound, 'member not found'),
  tooManyKeys: etcd(
    resourceExhausted,
    'quorate: in a transaction, or unless sorted by key, all ranges have up to 100,000 keys, 64 MiB',
  ),
  tooManyBytes: etcd(
    resourceExhausted,
    'quorate: a response has at most 2 GiB: use a limit, and read the rest after it',
  ),
  tooManyEvents: etcd(
    unavailable,
    'quorate: too many watches wait for a large revision: watch again, or use `fragment`',
  ),
  noLeader: etcd(unavailable, 'no leader'),
  timedOut: etcd(unavailable, 'request timed out'),
  stopped: etcd(unavailable, 'server stopped'),
  invalidDowngrade: etcd(invalidArgument, 'invalid downgrade target version'),
  noDowngrade: etcd(failedPrecondition, 'no inflight downgrade job'),
  notLeader: etcd(failedPrecondition, 'not leader'),
  badTransferee: etcd(failedPrecondition, 'bad leader transferee'),
  tooLarge: etcd(invalidArgument, 'request is too large'),
  tooManyOps: etcd(invalidArgument, 'too many operations in txn request'),
  tooManyRequests: etcd(resourceExhausted, 'too many requests'),
  futureRevision: etcd(outOfRange, 'mvcc: required revision is a future revision'),
  invalidUrls: etcd(invalidArgument, 'given member URLs are invalid'),
  peerUrlExists: etcd(failedPrecondition, 'Peer URLs already exists'),
  tooManyLearners: etcd(failedPrecondition, 'too many learner members in cluster'),
  notLearner: etcd(failedPrecondition, 'can only promote a learner member'),
  learnerNotReady: etcd(
    failedPrecondition,
    'can only promote a learner member which is in sync with leader',
  ),
  notEnoughStarted: etcd(
    failedPrecondition,
    're-configuration failed due to not enough started members',
  ),
  notRead: {
    code: statusCode.deadlineExceeded,
    message: 'quorate: the client has stopped reading',
  },
} as const satisfies Record<string, GrpcError>;

/** etcd's error for each of Quorate's error codes. If the outcome of a write is unknown, the error
 * must not suggest that a retry is safe. */
const byCode: Partial<Record<ErrorCode, GrpcError>> = {
  NO_LEADER: etcdErrors.noLeader,
  NOT_LEADER: etcdErrors.noLeader,
  NOT_MEMBER: etcdErrors.noLeader,
  STOPPING: etcdErrors.stopped,
  LEADER_CHANGED: etcd(unavailable, 'request timed out, possibly due to previous leader failure'),
  TIMEOUT: etcdErrors.timedOut,
  DISCONNECTED: etcd(unavailable, 'request timed out, possibly due to connection lost'),
  BEHIND: etcdErrors.timedOut,
  OVERLOADED: etcdErrors.tooManyRequests,
  STATE_FULL: etcd(resourceExhausted, 'mvcc: database space exceeded'),
  DISK_FAILED: etcd(resourceExhausted, 'mvcc: database space exceeded'),
  DAMAGED: etcd(statusCode.dataLoss, 'corrupt cluster'),
  TOO_LARGE: etcdErrors.tooLarge,
  TOO_MANY_OPS: etcdErrors.tooManyOps,
  DUPLICATE_KEY: etcd(invalidArgument, 'duplicate key given in txn request'),
  UNAUTHENTICATED: etcd(invalidArgument, 'user name is empty'),
  LOGIN_EXPIRED: etcd(statusCode.unauthenticated, 'invalid auth token'),
  PERMISSION_DENIED: etcd(statusCode.permissionDenied, 'permission denied'),
  NOT_FOUND: etcdErrors.keyNotFound,
  LEASE_NOT_FOUND: etcdErrors.leaseNotFound,
  COMPACTED: etcdErrors.compacted,
  FUTURE_REVISION: etcdErrors.futureRevision,
};

/** Translates an error of Quorate into the gRPC error that etcd's clients know. */
export function etcdError(error: ErrorInfo): GrpcError {
  const message = `quorate: ${error.message}`;
  // etcd has no such error, and its text for a missing login would not say what to do.
  if (error === inCleartext) return { code: failedPrecondition, message };
  if (error.message === tooLargeRanges.message) return etcdErrors.tooManyKeys;
  return byCode[error.code] ?? { code: unknown, message };
}
