/**
 * What all services of etcd's API share: their options, response headers, and the execution of
 * commands.
 */

import type { Clock } from '../../../core/base/clock.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import type { StoreError } from '../../../core/base/store.ts';
import type { Writable } from '../../../core/wire/protobuf.ts';
import type { ResponseHeader } from '../../../proto/generated/etcdserverpb/kv.ts';
import type { Authorizer } from '../../../service/api/auth/authorizer.ts';
import { sessionOf } from '../../../service/api/auth/guarded-calls.ts';
import { type Backend, orFailWith } from '../../../service/api/common/api.ts';
import type { LocalState } from '../../../service/api/common/local-state.ts';
import type { ServerSession } from '../../../service/api/common/server-session.ts';
import type { Call } from '../../../service/api/grpc/methods.ts';
import { GrpcFailure } from '../../../service/proto/grpc/grpc-status.ts';
import type { ReplicaApi, StateView } from '../../../service/serving/api.ts';
import type { UntaggedCommand } from '../../../service/state/commands/built-commands.ts';
import type { Listings } from '../../../service/state/commands/cluster-commands.ts';
import type { Reply } from '../../../service/state/commands/commands.ts';
import { etcdError, etcdErrors } from './etcd-errors.ts';
import { idOf, listedMembers } from './listed-members.ts';

/** Long work on a frozen state, divided into short steps so that the caller can pause between them.
 * A step without a result yields null. The first step freezes the state. */
export type Steps<T> = Generator<T | null, void>;

/** Presents the replicated state as etcd would store it, for Snapshot, Hash and HashKV. */
export interface EtcdStorage {
  /** Yields the parts of an etcd snapshot file, each with the number of bytes that follow it. The
   * last part is the SHA-256 of all other parts, and does not count in `remaining`. */
  snapshot(state: StateView): Steps<{ readonly bytes: Uint8Array; readonly remaining: number }>;
  /** etcd's hash of the keys at a revision, which must not be compacted. */
  hash(state: StateView, revision: number): Steps<number>;
}

/** What etcd's API needs from its server. */
export interface EtcdOptions {
  /** Hashes a text, for example with SHA-256. etcd's numeric ids of the cluster and its members are
   * derived with this function. */
  readonly hash: (text: string) => Uint8Array;
  /** A random whole number from 0 to below 2^47. */
  readonly random: () => number;
  /** Time between progress reports for watches that ask for them, milliseconds. */
  readonly progressMillis: number;
  /** While this many bytes wait to be sent to a client, its watches get no further events. The
   * events stay in the store, and take no memory. @default 256 KiB */
  readonly watchBytesMax?: number;
  /** The size of the largest response that is encoded in one piece, bytes. Such a response is in
   * memory several times, and its encoding blocks the event loop. */
  readonly responseBytesMax: number;
  /** The maximum number of comparisons in a transaction, and of operations in each of its branches.
   * For a nested transaction, the limit is lower by the longest list of each transaction around
   * it. */
  readonly txnOpsMax: number;
  /** The maximum size of a write request, bytes. */
  readonly requestBytesMax: number;
  readonly storage: EtcdStorage;
  /** Returns the file of this server's store, or null while the server has no store. @default the
   * state is not kept in a file */
  readonly storeFile?: () => StoreFile | null;
}

/** The file of this server's store. */
export interface StoreFile {
  readonly sizes: { readonly fileBytes: number; readonly usedBytes: number };
  /** Returns the file's free space to the file system. Resolves to null on success, else to the
   * error. */
  shrink(): Promise<StoreError | null>;
}

/** Executes commands and makes response headers for the services. */
export class EtcdContext implements Backend {
  readonly replica: ReplicaApi;
  readonly session: ServerSession;
  readonly local: LocalState;
  readonly authorizer: Authorizer;
  readonly clock: Clock;
  readonly options: EtcdOptions;
  #clusterId: bigint | null = null;
  #memberId = 0n;
  #lastLeaseId = 0;
  /** The listings (ids and URLs of the members) from which `#memberId` was computed. The id is
   * computed again when the state has other listings. */
  #listings: Listings | undefined | null = null;

  constructor({ replica, session, local, authorizer, clock }: Backend, options: EtcdOptions) {
    this.replica = replica;
    this.session = session;
    this.local = local;
    this.authorizer = authorizer;
    this.clock = clock;
    this.options = options;
  }

  /** Returns an id for a new lease, from 2^32 to 2^53. Some clients use the lower 32 bits of the id
   * as a time to live. The first id is random. Later ids ascend as in etcd, so that older leases
   * are listed first. */
  leaseId(): number {
    this.#lastLeaseId ||= 2 ** 32 + this.options.random() * 63;
    return ++this.#lastLeaseId;
  }

  /** Builds the header of a response. @param revision 0 for a header without a revision */
  header(revision: number = this.replica.revision): Writable<ResponseHeader> {
    const { clusterId, term } = this.replica;
    this.#clusterId ??= clusterId === null ? null : idOf(clusterId, this.options);
    if (this.#listings !== this.replica.state?.listings) this.#findMemberId();
    const cluster_id = this.#clusterId ?? 0;
    return { cluster_id, member_id: this.#memberId, revision, raft_term: term };
  }

  #findMemberId(): void {
    const { replica, options } = this;
    const { peerId } = replica.status().self;
    const own = listedMembers(replica, options).find(({ listing }) => listing.peerId === peerId);
    this.#memberId = own?.listing.id ?? idOf(peerId, options);
    this.#listings = replica.state?.listings;
  }

  /** The applied state. @throws GrpcFailure while this server is in no cluster */
  get state(): StateView {
    const { state } = this.replica;
    if (state === null) throw new GrpcFailure(etcdErrors.noLeader);
    return state;
  }

  /** Calls `done` when this server has applied all entries that were committed before now. Fails
   * the call if the server cannot catch up. */
  whenCurrent<R>(call: Call<R>, done: () => void): void {
    this.local.catchUp((error) => (error === null ? done() : call.fail(etcdError(error))));
  }

  /** Proposes a client's command to the log.
   * @param done called after the command was applied on this server, or earlier if this server
   * lags behind the leader */
  execute<R>(
    command: UntaggedCommand,
    call: Call<R>,
    done: (reply: Reply) => void,
    failed: (error: ErrorInfo) => void = (error) => call.fail(etcdError(error)),
  ): void {
    sessionOf(call).execute(command, (outcome) => {
      if (outcome.ok) done(outcome.value);
      else failed(outcome.error);
    });
  }
}

/** Wraps a callback for the outcome of a read: the callback gets the value, and a failure ends the
 * gRPC call with etcd's error. */
export const orFail = orFailWith(etcdError);
