/**
 * etcd's Lock and Election services. Both are queues of keys with leases: `NAME/LEASE`, with the
 * lease in hexadecimal. The client whose key was created first holds the lock, or leads.
 *
 * Clients that use etcd's Go package `concurrency` create the same keys themselves, and wait in the
 * same queue. Source: its files `mutex.go`, `election.go` and `key.go`.
 */

import { replyOf } from '../../api/base/api.js';
import { checkWhileWaiting, type Handlers } from '../../api/base/guarded-calls.js';
import { LockTurn, type Place } from '../../api/base/lock-turn.js';
import { assert } from '../../base/assert.js';
import type { Timer } from '../../base/clock.js';
import { errorTable } from '../../base/errors.js';
import { type LeaseId, leaseIdOf64 } from '../../base/lease-id.js';
import { utf8Bytes } from '../../base/utf8.js';
import type {
  ElectionDefinition,
  LeaderRequest,
  LeaderResponse,
  ResignRequest,
} from '../../generated/v3electionpb/election.js';
import type { LockDefinition, LockRequest } from '../../generated/v3lockpb/lock.js';
import { type GrpcError, GrpcFailure, statusCode } from '../../grpc/grpc-status.js';
import { type Call, isFull } from '../../grpc/methods.js';
import { type Need, toRead, toWrite } from '../../machine/commands/auth-commands.js';
import { type UntaggedCommand, wholeRange } from '../../machine/commands/built-commands.js';
import { compareBytes } from '../../machine/commands/byte-order.js';
import type { Reply } from '../../machine/commands/commands.js';
import type {
  Compare,
  KeyOp,
  KeyRange,
  KeyValue,
  RangeOp,
  TxnResult,
} from '../../machine/commands/key-commands.js';
import type { ClientWatches } from '../../replica/api.js';
import type { WatchRow } from '../../wire/client/client-messages.js';
import type { EtcdContext } from './etcd-context.js';
import { etcdError, etcdErrors } from './etcd-errors.js';
import { keyValue } from './key-requests.js';

/** Time to live of the lease for a client that brings none, milliseconds. */
const sessionMillis = 60_000;

/** While this many bytes wait for an observer, further values stay in the store. */
const observedBytesMax = 256 * 1024;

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

/** Receives a place when it is the first. */
type Taken = (place: Place & { readonly lease: LeaseId }) => void;

/** Without a lease, the key is not known yet. The machine checks it later. */
const toQueue = ({ name, lease }: LockRequest): Need => [
  toRead(queueOf(name)),
  ...(lease === 0n ? [] : [toWrite({ key: placeOf(name, lease), end: null })]),
];

const toLead = ({ leader }: ResignRequest): Need =>
  leader === undefined ? [] : [toWrite({ key: leader.key, end: null })];

const toReadLeader = ({ name }: LeaderRequest): Need => [toRead(queueOf(name))];

/** The methods of Lock by their names. */
export function lockService(context: EtcdContext): Handlers<LockDefinition> {
  return {
    lock: {
      rule: toQueue,
      handle: ({ name, lease }, call) => {
        new Turn(context, call, name, new Uint8Array(0)).take(leaseIdOf64(lease), ({ key }) => {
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

/** The methods of Election by their names. */
export function electionService(context: EtcdContext): Handlers<ElectionDefinition> {
  return {
    campaign: {
      rule: toQueue,
      handle: ({ name, lease, value }, call) => {
        new Turn(context, call, name, value).take(leaseIdOf64(lease), (place) => {
          const leader = { name, key: place.key, rev: place.createRevision, lease: place.lease };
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
        ifCreatedAt(
          context,
          call,
          { key: leader.key, createRevision: leader.rev },
          [put],
          (result, revision) => {
            if (result.succeeded) call.reply({ header: context.header(revision) });
            else call.fail(notLeader);
          },
        );
      },
    },

    leader: {
      rule: toReadLeader,
      handle: ({ name }, call) => {
        read(context, call, firstOf(name), ([first], revision) => {
          if (first === undefined) call.fail(noLeader);
          else call.reply({ header: context.header(revision), kv: keyValue(first) });
        });
      },
    },

    observe: {
      rule: toReadLeader,
      handle: ({ name }, call) => {
        const observer = new Observer(context, call, name);
        call.onCancelled(() => observer.stop());
      },
    },

    resign: {
      rule: toLead,
      handle: ({ leader }, call) => {
        if (leader === undefined) throw new GrpcFailure(noLeaderKey);
        const remove = { op: 'deleteRange', key: leader.key, end: null, prevKv: false } as const;
        ifCreatedAt(
          context,
          call,
          { key: leader.key, createRevision: leader.rev },
          [remove],
          (_result, revision) => {
            call.reply({ header: context.header(revision) });
          },
        );
      },
    },
  };
}

/** Like `EtcdContext.execute`. In these services, etcd's errors have no code of their own. But
 * those that pass keep theirs, so that clients try again. */
function execute<R>(
  context: EtcdContext,
  order: UntaggedCommand,
  call: Call<R>,
  done: (reply: Reply) => void,
): void {
  context.execute(order, call, done, (error) => {
    const isFinal = errorTable[error.code].retry === 'never';
    call.fail(isFinal ? { ...etcdError(error), code: statusCode.unknown } : etcdError(error));
  });
}

/** Executes operations if a key still has this create revision. */
function ifCreatedAt<R>(
  context: EtcdContext,
  call: Call<R>,
  { key, createRevision }: Pick<KeyValue, 'key' | 'createRevision'>,
  success: readonly KeyOp[],
  done: (result: TxnResult, revision: number) => void,
): void {
  const target = { of: 'create', number: createRevision } as const;
  const compare: Compare = { key, end: null, relation: '=', target };
  const command = { op: 'txn', compares: [compare], success, failure: [] } as const;
  execute(context, command, call, (reply) => {
    const result = replyOf(reply, 'txn');
    done(result, result.revision);
  });
}

/** Reads the current state of keys. */
function read<R>(
  { replica }: EtcdContext,
  call: Call<R>,
  op: RangeOp,
  done: (keys: readonly KeyValue[], revision: number) => void,
): void {
  replica.readKeys(op, 'linearizable', (outcome) => {
    if (!outcome.ok) return call.fail(etcdError(outcome.error));
    const { result, revision } = outcome.value;
    assert(result.kind === 'range', 'a range has a result of its kind');
    done(result.keys, revision);
  });
}

/** All places of a queue. */
function queueOf(name: Uint8Array): KeyRange {
  // `0` comes right after `/`.
  return { key: withSuffix(name, '/'), end: withSuffix(name, '0') };
}

/** The key that a lease has in a queue. */
function placeOf(name: Uint8Array, lease: LeaseId): Uint8Array {
  return withSuffix(name, `/${lease.toString(16)}`);
}

function withSuffix(name: Uint8Array, suffix: string): Uint8Array {
  const key = new Uint8Array(name.length + suffix.length);
  key.set(name);
  key.set(utf8Bytes(suffix), name.length);
  return key;
}

/** The place that was taken first. */
function firstOf(name: Uint8Array): RangeOp {
  return { ...wholeRange(queueOf(name)), sortBy: 'create', limit: 1 };
}

/** A client that waits in a queue for its turn. */
class Turn<R> {
  readonly #context: EtcdContext;
  readonly #call: Call<R>;
  readonly #name: Uint8Array;
  readonly #value: Uint8Array;
  #ownsLease = false;
  #renewal: Timer | null = null;

  constructor(context: EtcdContext, call: Call<R>, name: Uint8Array, value: Uint8Array) {
    this.#context = context;
    this.#call = call;
    this.#name = name;
    this.#value = value;
  }

  /** Takes a place. @param lease 0: grants one. @param first called when the place is the first */
  take(lease: LeaseId, first: Taken): void {
    const context = this.#context;
    if (lease !== 0) {
      this.#put(lease, first);
      return;
    }
    const granted = context.leaseId();
    const command = { op: 'grantLease', lease: granted, ttlMillis: sessionMillis } as const;
    this.#ownsLease = true;
    execute(context, command, this.#call, () => this.#put(granted, first));
  }

  /** The client does not know this lease yet, so the server renews it during the wait. */
  #keepAlive(lease: LeaseId): void {
    const { clock, session } = this.#context;
    this.#renewal = clock.after(sessionMillis / 3, () => {
      // After an error, the next renewal is still in time.
      session.executeRepeatable({ op: 'renewLeases', leases: [lease] }, () => {});
      this.#keepAlive(lease);
    });
  }

  #put(lease: LeaseId, first: Taken): void {
    const key = placeOf(this.#name, lease);
    const put = { op: 'put', key, value: this.#value, lease, prevKv: false } as const;
    execute(this.#context, put, this.#call, (reply) => {
      const { createRevision, version } = replyOf(reply, 'put');
      this.#await({ key, createRevision, lease, isNew: version === 1 }, first);
    });
  }

  #await(place: Place & { readonly lease: LeaseId }, first: Taken): void {
    const queue = { keys: queueOf(this.#name), holders: 1, isSequential: false };
    const turn = new LockTurn(this.#context, queue, place);
    if (this.#ownsLease) this.#keepAlive(place.lease);
    turn.wait((error) => {
      this.#renewal?.cancel();
      if (error === null) first(place);
      else this.#call.fail(error.code === 'LEASE_NOT_FOUND' ? expired : etcdError(error));
    });
    this.#call.onCancelled(turn.cancel);
    if (this.#call.isClosed) turn.cancel();
    checkWhileWaiting(this.#call);
  }
}

/** Sends a client each new leader, and each value that a leader proclaims. */
class Observer {
  readonly #context: EtcdContext;
  readonly #call: Call<LeaderResponse>;
  readonly #name: Uint8Array;
  readonly #watches: ClientWatches;
  /** Null: there is no leader, so the next key that is put belongs to one. */
  #leader: Uint8Array | null = null;

  constructor(context: EtcdContext, call: Call<LeaderResponse>, name: Uint8Array) {
    this.#context = context;
    this.#call = call;
    this.#name = name;
    this.#watches = context.replica.watches({
      mayReport: () => !isFull(call, observedBytesMax),
      reported: (_id, { rows }) => this.#changed(rows),
      ended: () => this.#look(),
    });
    call.onDrained(() => this.#watches.drained());
    this.#look();
  }

  stop(): void {
    this.#watches.stop();
  }

  /** Reads who leads, and watches the queue from there on. */
  #look(): void {
    this.stop();
    read(this.#context, this.#call, firstOf(this.#name), ([first], revision) => {
      if (this.#call.isClosed) return;
      this.#leader = null;
      if (first !== undefined) this.#send(first, revision);
      const all = { only: null, previous: false };
      const error = this.#watches.watch(0, {
        ...queueOf(this.#name),
        ...all,
        revision: revision + 1,
      });
      if (error !== null) this.#call.fail(etcdError(error));
    });
  }

  #changed(rows: readonly WatchRow[]): void {
    for (const { kind, pair } of rows) {
      if (this.#leader !== null && compareBytes(pair.key, this.#leader) !== 0) continue;
      if (kind === 'delete') return this.#look();
      this.#send(pair, pair.modRevision);
    }
  }

  #send(leader: KeyValue, revision: number): void {
    this.#leader = leader.key;
    this.#call.send({ header: this.#context.header(revision), kv: keyValue(leader) });
  }
}
