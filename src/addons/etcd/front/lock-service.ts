/**
 * etcd's Lock and Election services. Both are queues of keys with leases: `NAME/LEASE`, with the
 * lease in hexadecimal. The client whose key was created first holds the lock, or leads.
 *
 * Clients that use etcd's Go package `concurrency` create the same keys themselves, and wait in the
 * same queue. Source: its files `mutex.go`, `election.go` and `key.go`.
 */

import type { Timer } from '../../../core/base/clock.ts';
import { joinBytes } from '../../../core/base/encoding/join-bytes.ts';
import { errorTable } from '../../../core/base/errors.ts';
import { utf8Bytes } from '../../../core/base/text/utf8.ts';
import type { Writable } from '../../../core/wire/protobuf.ts';
import type {
  ElectionDefinition,
  LeaderKey,
  LeaderRequest,
  ResignRequest,
} from '../../../proto/generated/v3electionpb/election.ts';
import type { LockDefinition, LockRequest } from '../../../proto/generated/v3lockpb/lock.ts';
import { checkWhileWaiting, type Handlers } from '../../../service/api/auth/guarded-calls.ts';
import { replyOf } from '../../../service/api/common/api.ts';
import { etcdQueueOf, etcdSuffixOf, LockTurn } from '../../../service/api/common/lock-turn.ts';
import {
  type Leader,
  observeLeader,
  readLeader,
} from '../../../service/api/common/queue-leader.ts';
import type { Call } from '../../../service/api/grpc/methods.ts';
import { type LeaseId, leaseIdOf64 } from '../../../service/model/lease-id.ts';
import {
  type GrpcError,
  GrpcFailure,
  statusCode,
} from '../../../service/proto/grpc/grpc-status.ts';
import { type Need, toRead, toWrite } from '../../../service/state/commands/auth-commands.ts';
import { fenced, type UntaggedCommand } from '../../../service/state/commands/built-commands.ts';
import type { Reply } from '../../../service/state/commands/commands.ts';
import { type EtcdContext, orFail } from './etcd-context.ts';
import { etcdError, etcdErrors } from './etcd-errors.ts';
import { keyValue } from './key-requests.ts';

/** The time to live of the lease that the server grants if a Lock or Campaign request names no
 * lease, milliseconds. */
const sessionMillis = 60_000;

const noLeader: GrpcError = { code: statusCode.unknown, message: 'election: no leader' };
const notLeader: GrpcError = { code: statusCode.unknown, message: 'election: not leader' };
const noLeaderKey: GrpcError = {
  code: statusCode.unknown,
  message: '"leader" field must be provided',
};
const expired: GrpcError = {
  code: statusCode.unknown,
  message: 'mutex: session is expired',
};

/** The permissions that Lock and Campaign need: to read the queue, and to write the client's key.
 * For a request without a lease, that key is not known yet; the state machine checks it later. */
const toQueue = ({ name, lease }: LockRequest): Need => [
  toRead(etcdQueueOf(name).keys),
  ...(lease === 0n ? [] : [toWrite({ key: keyOf(name, lease), end: null })]),
];

const toLead = ({ leader }: ResignRequest): Need =>
  leader === undefined ? [] : [toWrite({ key: leader.key, end: null })];

const toReadLeader = ({ name }: LeaderRequest): Need => [toRead(etcdQueueOf(name).keys)];

/** Creates the handlers of etcd's Lock service, by method name. */
export function lockService(context: EtcdContext): Handlers<LockDefinition> {
  return {
    lock: {
      rule: toQueue,
      handle: (request, call) => {
        takeTurn(context, call, request, ({ key }) => {
          call.reply({ header: context.header(), key });
        });
      },
    },

    unlock: {
      rule: ({ key }) => [toWrite({ key, end: null })],
      handle: ({ key }, call) => {
        if (key.length === 0)
          throw new GrpcFailure({ ...etcdErrors.emptyKey, code: statusCode.unknown });
        const command = { op: 'deleteRange', key, end: null, prevKv: false } as const;
        execute(context, command, call, (reply) => {
          call.reply({ header: context.header(replyOf(reply, 'deleted').revision) });
        });
      },
    },
  };
}

/** Creates the handlers of etcd's Election service, by method name. */
export function electionService(context: EtcdContext): Handlers<ElectionDefinition> {
  return {
    campaign: {
      rule: toQueue,
      handle: (request, call) => {
        takeTurn(context, call, request, (leader) => {
          call.reply({ header: context.header(), leader });
        });
      },
    },

    proclaim: {
      rule: toLead,
      handle: ({ leader, value }, call) => {
        if (leader === undefined) throw new GrpcFailure(noLeaderKey);
        const lease = leaseIdOf64(leader.lease);
        const put = { op: 'put', key: leader.key, value, lease, prevKv: false } as const;
        const command = fenced(put, { key: leader.key, createRevision: leader.rev });
        execute(context, command, call, (reply) => {
          const { succeeded, revision } = replyOf(reply, 'txn');
          if (succeeded) call.reply({ header: context.header(revision) });
          else call.fail(notLeader);
        });
      },
    },

    leader: {
      rule: toReadLeader,
      handle: ({ name }, call) => {
        const answer = orFail(call, ({ first, revision }: Leader) => {
          if (first === undefined) call.fail(noLeader);
          else call.reply({ header: context.header(revision), kv: keyValue(first) });
        });
        readLeader(context.replica, etcdQueueOf(name), answer);
      },
    },

    observe: {
      rule: toReadLeader,
      handle: ({ name }, call) => {
        const report = orFail(call, ({ first, revision }: Leader) => {
          if (first) call.send({ header: context.header(revision), kv: keyValue(first) });
        });
        call.onCancelled(observeLeader(context.replica, etcdQueueOf(name), call, report));
      },
    },

    resign: {
      rule: toLead,
      handle: ({ leader }, call) => {
        if (leader === undefined) throw new GrpcFailure(noLeaderKey);
        const remove = { op: 'deleteRange', key: leader.key, end: null, prevKv: false } as const;
        const command = fenced(remove, { key: leader.key, createRevision: leader.rev });
        execute(context, command, call, (reply) => {
          call.reply({ header: context.header(replyOf(reply, 'txn').revision) });
        });
      },
    },
  };
}

/** Like `EtcdContext.execute`, with the errors of etcd's Lock and Election services: permanent
 * errors get the gRPC code UNKNOWN, as in etcd. Transient errors keep their code, so that clients
 * try again. */
function execute<R>(
  context: EtcdContext,
  command: UntaggedCommand,
  call: Call<R>,
  done: (reply: Reply) => void,
): void {
  context.execute(command, call, done, (error) => {
    const isFinal = errorTable[error.code].retry === 'never';
    call.fail(isFinal ? { ...etcdError(error), code: statusCode.unknown } : etcdError(error));
  });
}

/** The key with which the holder of a lease waits for a lock or an election: `NAME/LEASE`. */
function keyOf(name: Uint8Array, lease: LeaseId): Uint8Array {
  return joinBytes([name, utf8Bytes(etcdSuffixOf(lease))]);
}

/** Puts the client's key into the queue of a lock or an election, and calls `done` when the key is
 * first in the queue. Grants a lease if the request names none. */
function takeTurn<R>(
  context: EtcdContext,
  call: Call<R>,
  request: LockRequest & { readonly value?: Uint8Array },
  done: (leader: Writable<LeaderKey>) => void,
): void {
  const { name, value = new Uint8Array(0) } = request;
  const hasLease = request.lease !== 0n;
  const lease = hasLease ? leaseIdOf64(request.lease) : context.leaseId();
  const key = keyOf(name, lease);
  let renewal: Timer | null = null;
  // The client does not know its new lease yet, so the lease would expire during the wait unless
  // the server renews it.
  const renewLater = (): void => {
    renewal = context.clock.after(sessionMillis / 3, () => {
      // An error is ignored: the next renewal still comes before the lease expires.
      context.session.executeRepeatable({ op: 'renewLeases', leases: [lease] }, () => {});
      renewLater();
    });
  };
  const wait = (reply: Reply): void => {
    const { createRevision: rev, revision } = replyOf(reply, 'put');
    const own = { key, createRevision: rev, modRevision: revision };
    const turn = new LockTurn(context, etcdQueueOf(name), own);
    if (!hasLease) renewLater();
    turn.wait((error) => {
      renewal?.cancel();
      if (error === null) done({ name, key, rev, lease });
      else call.fail(error.code === 'LEASE_NOT_FOUND' ? expired : etcdError(error));
    });
    call.onCancelled(turn.cancel);
    if (call.isClosed) turn.cancel();
    checkWhileWaiting(call);
  };
  const enter = () => execute(context, { op: 'put', key, value, lease, prevKv: false }, call, wait);
  if (hasLease) enter();
  else execute(context, { op: 'grantLease', lease, ttlMillis: sessionMillis }, call, enter);
}
