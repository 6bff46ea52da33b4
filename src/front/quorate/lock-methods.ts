/**
 * The methods about leases and locks. The locks are those of the client library, with the same keys
 * (client/calls/lock-queue.ts).
 */

import type { Timer } from '../../base/clock.js';
import type { ErrorInfo } from '../../base/errors.js';
import { leaseNotFound } from '../../base/lease-id.js';
import { leaseTtlMillisDefault, lockNameBytesMax } from '../../base/limits.js';
import { isOneLine } from '../../base/one-line.js';
import { utf8Bytes, utf8Length } from '../../base/utf8.js';
import { type Call, type Service, unary } from '../../grpc/methods.js';
import type { ValueOf, Writable } from '../../grpc/protobuf.js';
import { fenced, wholeRange } from '../../machine/commands/built-commands.js';
import type { Reply } from '../../machine/commands/commands.js';
import { type KeyRange, sequentialKey, type TxnOp } from '../../machine/commands/key-commands.js';
import { type Backend, replyOf } from '../grpc/api.js';
import { checkWhileWaiting, sessionOf } from '../grpc/guarded-calls.js';
import { LockTurn, type Place } from '../grpc/lock-turn.js';
import { badRequest, claimOf, grpcError, orFail, whileServing } from './calls.js';
import * as messages from './messages.js';

type LockRequest = ValueOf<typeof messages.LockRequest>;
type LockCall = Call<Writable<typeof messages.Fence.fields>>;

const locked: ErrorInfo = { code: 'LOCKED', message: 'another client holds the lock' };

const semaphore: ErrorInfo = {
  code: 'CONFLICT',
  message: 'others use this lock with more than one holder: use another name',
};

/** The methods by their names. */
export function lockMethods(backend: Backend): Service {
  const { session } = backend;
  return {
    GrantLease: unary(messages.GrantLeaseRequest, messages.LeaseResponse, (request, call) => {
      const answer = orFail(call, (reply: Reply) => {
        const { lease, ttlMillis } = replyOf(reply, 'leaseGranted');
        call.reply({ lease, ttl_millis: ttlMillis });
      });
      const ttlMillis = request.ttl_millis || leaseTtlMillisDefault;
      sessionOf(call).execute({ op: 'grantLease', lease: 0, ttlMillis }, answer);
    }),

    KeepAlive: unary(messages.LeaseRequest, messages.LeaseResponse, ({ lease }, call) => {
      const answer = orFail(call, (reply: Reply) => {
        const [ttlMillis = 0] = replyOf(reply, 'leasesRenewed').ttls;
        if (ttlMillis === 0) call.fail(grpcError(leaseNotFound(lease)));
        else call.reply({ lease, ttl_millis: ttlMillis });
      });
      session.executeRepeatable({ op: 'renewLeases', leases: [lease] }, answer);
    }),

    RevokeLease: unary(messages.LeaseRequest, messages.Empty, ({ lease }, call) => {
      const answer = orFail(call, () => call.reply({}));
      sessionOf(call).execute({ op: 'revokeLease', lease }, answer);
    }),

    Lock: unary(messages.LockRequest, messages.Fence, (request, call) => {
      const { name, lease } = request;
      const isValid = isOneLine(name) && utf8Length(name) <= lockNameBytesMax;
      if (!isValid || /^$|\/\/|\/$/.test(name)) {
        const size = `1 to ${lockNameBytesMax} bytes`;
        throw badRequest(`the name of a lock is one line of ${size}, without // or a / at its end`);
      }
      if (lease === 0) throw badRequest('a lock needs a lease: call GrantLease first');
      enter(backend, request, call);
    }),

    Unlock: unary(messages.Fence, messages.Empty, (fence, call) => {
      const remove = { op: 'deleteRange', key: fence.key, end: null, prevKv: false } as const;
      const answer = orFail(call, () => call.reply({}));
      sessionOf(call).execute(fenced(remove, claimOf(fence)), answer);
    }),
  };
}

/** Takes a place, or takes over the one that the lease has, and waits for its turn. */
function enter(backend: Backend, request: LockRequest, call: LockCall): void {
  const entered = orFail(call, (reply: Reply) => {
    const place = placeOf(request, reply);
    if (place === null) return call.fail(grpcError(semaphore));
    if (place.isNew) return awaitTurn(backend, request, place, call);
    // After this write, the earlier call no longer deletes the key when it ends.
    const { value, lease } = request;
    const put = { op: 'put', key: place.key, value, lease, prevKv: false } as const;
    const written = orFail(call, (again: Reply) => {
      if (replyOf(again, 'txn').succeeded) awaitTurn(backend, request, place, call);
      else if (!call.isOver) enter(backend, request, call);
    });
    sessionOf(call).execute(fenced(put, place), written);
  });
  sessionOf(call).execute(entering(request), entered);
}

/** The places of a lock. A colon comes after all digits. */
function queueOf(name: string): KeyRange {
  return { key: utf8Bytes(`lock/${name}//`), end: utf8Bytes(`lock/${name}//:`) };
}

/** Takes a place at the end of the queue. If the lease has one already, reads the queue instead. So
 * a client that repeats its call does not wait for itself. */
function entering({ name, lease, value }: LockRequest): TxnOp {
  const queue = queueOf(name);
  const take: TxnOp = {
    op: 'txn',
    compares: [{ ...queue, relation: '!=', target: { of: 'lease', number: lease } }],
    success: [{ op: 'put', key: queue.key, sequential: true, value, lease, prevKv: false }],
    failure: [{ ...wholeRange(queue), keysOnly: true }],
  };
  const ofSemaphores = { key: queue.end as Uint8Array, end: utf8Bytes(`lock/${name}//~`) };
  const none = { ...ofSemaphores, relation: '=', target: { of: 'version', number: 0 } } as const;
  return { op: 'txn', compares: [none], success: [take], failure: [] };
}

/** The place that `entering` has taken or found; null: the name is that of a semaphore. */
function placeOf({ name, lease }: LockRequest, reply: Reply): Place | null {
  const { results, revision } = replyOf(reply, 'txn');
  const [take] = results;
  const [result] = take?.kind === 'txn' ? take.results : [];
  if (result?.kind === 'put') {
    const key = sequentialKey(queueOf(name).key, revision);
    return { key, createRevision: revision, isNew: true };
  }
  const own = result?.kind === 'range' && result.keys.find((each) => each.lease === lease);
  return own ? { key: own.key, createRevision: own.createRevision, isNew: false } : null;
}

function awaitTurn(
  backend: Backend,
  { name, wait_millis: waitMillis = Number.POSITIVE_INFINITY }: LockRequest,
  place: Place,
  call: LockCall,
): void {
  const turn = new LockTurn(backend, queueOf(name), place);
  let timer: Timer | null = null;
  const done = (error: ErrorInfo | null): void => {
    timer?.cancel();
    if (error === null) call.reply({ key: place.key, token: place.createRevision });
    else call.fail(grpcError(error));
  };
  turn.wait(done, () => {
    timer ??= backend.clock.after(waitMillis, () => turn.fail(locked));
  });
  whileServing(backend, call, turn.cancel);
  if (call.isOver) turn.cancel();
  checkWhileWaiting(call);
}
