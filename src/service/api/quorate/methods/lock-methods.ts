/**
 * The methods about locks, semaphores and elections. Each name has a queue of sequential keys, one
 * for each lease that has asked for the lock. With n holders, the first n keys hold the name. The
 * number of a key is its holder's fencing token. The keys of a semaphore have `of-n/` before their
 * number.
 *
 * Invariant: a key is only created while the name has no keys for another n, so all clients in a
 * queue agree on n. Source: the recipes of ZooKeeper; docs/adr/0021.
 */

import type { Timer } from '../../../../core/base/clock.ts';
import type { ErrorInfo } from '../../../../core/base/errors.ts';
import { byteText } from '../../../../core/base/text/byte-text.ts';
import { isOneLine } from '../../../../core/base/text/one-line.ts';
import { utf8Bytes, utf8Length } from '../../../../core/base/text/utf8.ts';
import type { Decoded } from '../../../../core/wire/protobuf.ts';
import type * as v1 from '../../../../proto/generated/quorate/v1/quorate.ts';
import type { KeyRange, KeyResult, KeyValue } from '../../../model/data.ts';
import { type LeaseId, leaseIdOf64 } from '../../../model/lease-id.ts';
import { keyBytesMax, lockHoldersMax, lockNameBytesMax } from '../../../model/limits.ts';
import { type Need, toRead, toWrite } from '../../../state/commands/auth-commands.ts';
import {
  fenced,
  fenceLost,
  prefixEnd,
  wholeRange,
} from '../../../state/commands/built-commands.ts';
import type { Reply } from '../../../state/commands/commands.ts';
import {
  type Claim,
  type Compare,
  type KeyOp,
  sequentialKey,
  type TxnOp,
} from '../../../state/commands/key-commands.ts';
import { checkWhileWaiting, sessionOf } from '../../auth/guarded-calls.ts';
import { type Backend, replyOf } from '../../common/api.ts';
import {
  etcdQueueOf,
  etcdSuffixOf,
  type LockQueue,
  LockTurn,
  mayBeQueued,
  type QueueEntry,
} from '../../common/lock-turn.ts';
import { type Leader, observeLeader, readLeader } from '../../common/queue-leader.ts';
import { type Call, whileOpen } from '../../grpc/methods.ts';
import {
  badRequest,
  claimOf,
  expect,
  failure,
  grpcError,
  type Methods,
  manyRows,
  oneOf,
  oneRow,
  orFail,
  shortText,
  whileServing,
  writing,
} from '../calls.ts';
import { keyValueOf } from './operations.ts';

type Kind = 'lock' | 'election';

const locked: ErrorInfo = { code: 'LOCKED', message: 'another client holds the lock' };
const notHeld: ErrorInfo = {
  code: 'FENCED',
  message: 'this token does not hold it any more: nothing was released',
};

/** The most keys in a response of GetLock: all holders, and at least as many waiters. */
const listedMax = 2 * lockHoldersMax;

/** AwaitRelease begins with a watch instead of a read if the token is within this many revisions of
 * the current revision. Such a watch is cheap, and saves a brief holder the read of its key. */
const recentRevisionsMax = 1000;

/** After this time, AwaitRelease reads the key even if it began with a watch, milliseconds. No
 * watch would report a fence that never held. */
const firstReadMillis = 2000;

/** The handlers of the methods about locks and elections, by method name. */
export function lockMethods(backend: Backend) {
  const toReadLeader = (request: v1.LeaderRequest): Need => [toRead(observed(request).keys)];
  return {
    lock: waitingMethod(backend, 'lock'),
    campaign: waitingMethod(backend, 'election'),

    joinQueue: joinMethod(),
    awaitTurn: awaitMethod(backend),

    unlock: writing({ command: releasing, response: (reply) => expect(reply, 'txn') }),

    releaseLock: writing({
      command: releasing,
      response: (reply) => {
        if (!expect(reply, 'txn').succeeded) throw failure(notHeld);
        return {};
      },
    }),

    awaitRelease: {
      waits: true,
      isWatch: true,
      rule: ({ key }) => [toRead({ key, end: null })],
      handle: (fence, call) => awaitRelease(backend, claimOf(fence) as Claim, call),
    },

    getLock: statusMethod(backend),

    proclaim: writing({
      command: ({ fence, value }) => {
        if (fence === null) throw badRequest('give the fence that Campaign has returned');
        const put = { op: 'put', key: fence.key, value, lease: null, prevKv: false } as const;
        return fenced(put, claimOf(fence));
      },
      response: (reply) => {
        if (!expect(reply, 'txn').succeeded) throw failure(fenceLost().info);
        return {};
      },
    }),

    getLeader: {
      rule: toReadLeader,
      reads: oneRow,
      handle: (request, call) => {
        const answer = orFail(call, (leader: Leader) => call.reply(leaderResponse(leader)));
        readLeader(backend.replica, observed(request), answer);
      },
    },

    observe: {
      rule: toReadLeader,
      handle: (request, call) => {
        const queue = { ...observed(request), revision: request.revision };
        const report = orFail(call, (leader: Leader) => call.send(leaderResponse(leader)));
        whileServing(backend, call, observeLeader(backend.replica, queue, call, report));
      },
    },
  } satisfies Partial<Methods>;
}

/** The queue of a lock or an election, for one number of holders. */
interface Queue extends LockQueue {
  /** The ranges in which the same name would have keys for other numbers of holders. */
  readonly others: readonly KeyRange[];
}

/** The queue of the lock or election with this name.
 * @throws GrpcFailure if the name or the number of holders is invalid */
export function queueOf(kind: Kind, name: string, holders = 1): Queue {
  const isValid = isOneLine(name) && utf8Length(name) <= lockNameBytesMax;
  if (!isValid || /^$|\/\/|\/$/.test(name)) {
    const size = `1 to ${lockNameBytesMax} bytes`;
    throw badRequest(`the name of a lock is one line of ${size}, without // or a / at its end`);
  }
  if (holders > (kind === 'lock' ? lockHoldersMax : 1)) {
    throw badRequest(`a lock has at most ${lockHoldersMax} holders, and an election one`);
  }
  const range = (from: string, to: string) => ({ key: utf8Bytes(from), end: utf8Bytes(to) });
  const all = `${kind}/${name}//`;
  const own = holders === 1 ? all : `${all}of-${holders}/`;
  // A colon sorts after all digits, so `keys` has only this queue's numbered keys. A tilde sorts
  // after all letters, so `later` reaches past all `of-n/`.
  const [keys, later] = [range(own, `${own}:`), range(`${own}:`, `${all}~`)];
  const others = own === all ? [later] : [range(all, own), later];
  return { keys, holders, isSequential: true, others };
}

function queueIn({ name, isElection, holders }: v1.QueueRequest): Queue {
  return queueOf(isElection ? 'election' : 'lock', name, holders || 1);
}

function observed({ name, lockHolders }: v1.LeaderRequest): Queue {
  return queueOf(lockHolders > 0 ? 'lock' : 'election', name, lockHolders || 1);
}

/** The lease of a lock request. @throws GrpcFailure if the request has none */
function leaseIn(request: { readonly lease: string }): LeaseId {
  const lease = leaseIdOf64(request.lease);
  if (lease === 0) throw badRequest('a lock needs a lease: call GrantLease first');
  return lease;
}

/** The operations that add a key at the end of a lock's queue, and read that key with the keys
 * directly ahead. */
function joining({ keys, holders }: Queue, lease: LeaseId, value: Uint8Array): readonly KeyOp[] {
  return [
    { op: 'put', key: keys.key, sequential: true, value, lease, prevKv: false },
    { ...wholeRange(keys), descending: true, limit: holders + 1, keysOnly: true },
  ];
}

/** The key that the operations of `joining` have added, and whether it holds the lock. Null: the
 * results come from other operations. */
function joined({ keys, holders }: Queue, [put, last]: readonly KeyResult[], revision: number) {
  if (put?.kind !== 'put' || last?.kind !== 'range') return null;
  const key = sequentialKey(keys.key, revision);
  return { key, createRevision: revision, isNew: true, hasTurn: last.keys.length <= holders };
}

/** A transaction that executes `success`, unless the lock has keys for another number of
 * holders. */
function ifAgreed({ others }: Queue, success: readonly KeyOp[]): TxnOp {
  const compares = others.map(
    (range): Compare => ({ ...range, relation: '=', target: { of: 'version', number: 0 } }),
  );
  return { op: 'txn', compares, success, failure: [] };
}

function disagreement({ holders }: Queue): ErrorInfo {
  const what = `others use this lock with a number of holders other than ${holders}`;
  return { code: 'CONFLICT', message: `${what}: use the same number, or another name` };
}

function joinMethod(): Methods['joinQueue'] {
  return writing({
    command: (request) => {
      const queue = queueIn(request);
      return ifAgreed(queue, joining(queue, leaseIn(request), request.value));
    },
    response: (reply, request) => {
      const { results, revision } = expect(reply, 'txn');
      const entry = joined(queueIn(request), results, revision);
      if (entry === null) throw failure(disagreement(queueIn(request)));
      return { position: { key: entry.key, token: revision }, hasTurn: entry.hasTurn };
    },
  });
}

function awaitMethod(backend: Backend): Methods['awaitTurn'] {
  return {
    waits: true,
    isWatch: true,
    rule: (request) => [toRead(queueIn(request).keys)],
    handle: (request, call) => {
      const queue = queueIn(request);
      const createRevision = request.position?.token ?? 0;
      // The key is derived from the token. The key in the request could be a key that the caller
      // may not read.
      const key = sequentialKey(queue.keys.key, createRevision);
      const turn = new LockTurn(backend, queue, { key, createRevision, modRevision: null });
      whileServing(backend, call, turn.cancel);
      turn.wait((error) => (error === null ? call.reply({}) : call.fail(grpcError(error))));
    },
  };
}

/** One call of Lock or Campaign, with its queue and its lease. */
interface Waiter {
  readonly queue: Queue;
  readonly lease: LeaseId;
  readonly request: Decoded<v1.LockRequest>;
  readonly call: Call<v1.Fence>;
}

function waitingMethod(backend: Backend, kind: Kind): Methods['lock'] {
  return {
    waits: true,
    rule: ({ name }) => [toRead, toWrite].map((access) => access(wholeQueue({ name, kind }).keys)),
    handle: (request, call) => {
      const queue = queueOf(kind, request.name, request.holders || 1);
      // A lock without a value shows its client's IP address. The value of a leader is for its
      // observers, so it stays as it is, even if empty.
      const isNamed = kind === 'election' || request.value.length > 0;
      const value = isNamed ? request.value : utf8Bytes(call.client.host ?? '');
      enter(backend, { queue, lease: leaseIn(request), request: { ...request, value }, call });
    },
  };
}

/** Adds a key to the lock's queue, or takes over the key that the lease already has there, and
 * waits for the lock. */
function enter(backend: Backend, waiter: Waiter): void {
  const { queue, lease, request, call } = waiter;
  const entered = orFail(call, (reply: Reply) => {
    const entry = entryOf(waiter, reply);
    if (entry === null) return call.fail(grpcError(disagreement(queue)));
    // A client that has left gets no reply. Its key is deleted by `awaitTurn` below.
    if (entry.hasTurn && !call.isClosed)
      return call.reply({ key: entry.key, token: entry.createRevision });
    const wait = (modRevision: number): void =>
      awaitTurn(backend, waiter, { ...entry, modRevision });
    if (entry.isNew) return wait(entry.createRevision);
    // This call repeats an earlier call. Writing the key again changes its mod revision, so that
    // the earlier call no longer deletes the key when it ends.
    const put = { op: 'put', key: entry.key, value: request.value, lease, prevKv: false } as const;
    const written = orFail(call, (again: Reply) => {
      const { succeeded, revision } = replyOf(again, 'txn');
      if (succeeded) wait(revision);
      else if (!call.isClosed) enter(backend, waiter);
    });
    sessionOf(call).execute(fenced(put, entry), written);
  });
  sessionOf(call).execute(entering(waiter), entered);
}

/** The transaction that adds a key at the end of a lock's queue. If the lease has a key there
 * already, it reads the queue instead. So a client that repeats its call does not wait for
 * itself. */
function entering({ queue, lease, request }: Waiter): TxnOp {
  const take: TxnOp = {
    op: 'txn',
    compares: [{ ...queue.keys, relation: '!=', target: { of: 'lease', number: lease } }],
    success: joining(queue, lease, request.value),
    failure: [{ ...wholeRange(queue.keys), keysOnly: true }],
  };
  return ifAgreed(queue, [take]);
}

/** The key that the transaction of `entering` has added or found; null: the lock is in use with
 * another number of holders. */
function entryOf({ queue, lease }: Waiter, reply: Reply): ReturnType<typeof joined> {
  const { results, revision } = replyOf(reply, 'txn');
  const inner = results[0]?.kind === 'txn' ? results[0].results : [];
  const own = inner[0]?.kind === 'range' && inner[0].keys.find((each) => each.lease === lease);
  if (!own) return joined(queue, inner, revision);
  return { key: own.key, createRevision: own.createRevision, isNew: false, hasTurn: false };
}

function awaitTurn(backend: Backend, { queue, request, call }: Waiter, entry: QueueEntry): void {
  const turn = new LockTurn(backend, queue, entry);
  let timer: Timer | null = null;
  const done = (error: ErrorInfo | null): void => {
    timer?.cancel();
    if (error === null) call.reply({ key: entry.key, token: entry.createRevision });
    else call.fail(grpcError(error));
  };
  turn.wait(done, () => {
    const { waitMillis } = request;
    if (waitMillis !== null) timer ??= backend.clock.after(waitMillis, () => turn.fail(locked));
  });
  whileServing(backend, call, turn.cancel, mayBeQueued);
  if (call.isClosed) turn.cancel();
  checkWhileWaiting(call);
}

/** The write that releases a lock: it deletes the holder's key, and nothing else of its lease.
 * @throws GrpcFailure if the fence is invalid */
function releasing(fence: v1.Fence) {
  return fenced({ op: 'deleteRange', key: fence.key, end: null, prevKv: false }, claimOf(fence));
}

/** Serves AwaitRelease: replies when the key of a lock's holder is gone, or has another token.
 * @throws GrpcFailure if the key is too long */
function awaitRelease(backend: Backend, claim: Claim, call: Call<v1.Empty>): void {
  const { replica } = backend;
  const { createRevision: token } = claim;
  const own = { key: claim.key, end: null };
  if (own.key.length > keyBytesMax) throw badRequest(`a key has at most ${keyBytesMax} bytes`);
  const watchAfter = (revision: number): void => {
    const from = { revision: revision + 1, only: 'delete', previous: false } as const;
    const error = watches.watch(0, { ...own, ...from });
    if (error !== null) call.fail(grpcError(error));
  };
  const onRead = orFail(call, ({ result, revision }: { result: KeyResult; revision: number }) => {
    if (call.isClosed) return;
    if (replyOf(result, 'range').keys[0]?.createRevision === token) watchAfter(revision);
    else call.reply({});
  });
  const readKey = (): void => {
    watches.stop();
    // A server that is behind the token does not have the key yet, and a stale read would report a
    // release.
    const consistency = replica.revision < token ? 'linearizable' : 'stale';
    replica.readKeys({ ...wholeRange(own), keysOnly: true }, consistency, onRead);
  };
  const watches = replica.watches({ mayReport: () => true, reported: readKey, lost: readKey });
  const firstRead = backend.clock.after(firstReadMillis, () => call.isClosed || readKey());
  whileServing(backend, call, () => {
    firstRead.cancel();
    watches.stop();
  });
  if (Math.abs(replica.revision - token) <= recentRevisionsMax) watchAfter(token);
  else readKey();
}

/** The range with all keys of a lock or election, whatever its number of holders is.
 * @throws GrpcFailure if the name or the kind is invalid */
function wholeQueue({ name, kind }: v1.GetLockRequest): LockQueue {
  const checked = oneOf('kind', kind || 'lock', ['lock', 'election', 'etcd']);
  if (checked === 'etcd') return etcdQueueOf(utf8Bytes(shortText('name', name)));
  const { key } = queueOf(checked, name).keys;
  return { keys: { key, end: prefixEnd(key) }, holders: 1, isSequential: true };
}

function statusMethod({ replica }: Backend): Methods['getLock'] {
  return {
    rule: (request) => [toRead(wholeQueue(request).keys)],
    reads: manyRows,
    handle: (request, call) => {
      const { keys: range, isSequential } = wholeQueue(request);
      const sortBy = isSequential ? 'key' : 'create';
      // Any prefix could be given as the name of an etcd lock. Keys that do not end in their
      // lease's id are left out, so that nobody deletes ordinary keys by ReleaseLock.
      const isInQueue = ({ key, lease }: KeyValue): boolean =>
        isSequential || (lease !== 0 && byteText(key).endsWith(etcdSuffixOf(lease)));
      const answer = orFail(call, ({ result }: { result: KeyResult }) => {
        const { keys, more } = replyOf(result, 'range');
        const all = keys.filter(isInQueue).map(keyValueOf);
        const suffix = isSequential && all[0] ? all[0].key.subarray(range.key.length) : null;
        const count = Number((suffix && /^of-(\d+)\//.exec(byteText(suffix))?.[1]) ?? 1);
        call.reply({ holders: all.slice(0, count), waiters: all.slice(count), more });
      });
      replica.readKeys(
        { ...wholeRange(range), sortBy, limit: listedMax },
        'linearizable',
        answer,
        whileOpen(call),
      );
    },
  };
}

function leaderResponse({ first, revision }: Leader): v1.LeaderResponse {
  return { leader: first === undefined ? null : keyValueOf(first), revision };
}
