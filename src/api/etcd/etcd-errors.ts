/**
 * Errors of etcd's API. Clients compare the texts. Source: etcd's file `rpctypes/error.go`.
 */

import type { ErrorCode, ErrorInfo } from '../../base/errors.js';
import { type GrpcError, statusCode } from '../../proto/grpc/grpc-status.js';

const { invalidArgument, failedPrecondition, notFound, outOfRange, resourceExhausted } = statusCode;
const { unavailable, unimplemented, unknown } = statusCode;

/** An error with one of etcd's texts. */
export function etcd(code: number, text: string): GrpcError {
  return { code, message: `etcdserver: ${text}` };
}

/** Errors that a front end detects itself. */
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
    'quorate: in a transaction, or unless sorted by key, a range has up to 100,000 keys, 64 MiB',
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

/** Errors of the replica. If the outcome of a write is unknown, it must not suggest a retry. */
const byCode: Partial<Record<ErrorCode, GrpcError>> = {
  NO_LEADER: etcdErrors.noLeader,
  NOT_LEADER: etcdErrors.noLeader,
  NOT_MEMBER: etcdErrors.noLeader,
  STOPPING: etcdErrors.stopped,
  LEADER_CHANGED: etcd(unavailable, 'request timed out, possibly due to previous leader failure'),
  TIMEOUT: etcd(unavailable, 'request timed out'),
  DISCONNECTED: etcd(unavailable, 'request timed out, possibly due to connection lost'),
  BEHIND: etcd(unavailable, 'request timed out'),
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

/** An error of the replica as etcd's clients know it. */
export function etcdError({ code, message }: ErrorInfo): GrpcError {
  return byCode[code] ?? { code: unknown, message: `quorate: ${message}` };
}
