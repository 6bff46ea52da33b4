/**
 * The common part of the services of etcd's API.
 */

import type { Clock } from '../../base/clock.js';
import type { ErrorInfo } from '../../base/errors.js';
import type { StoreError } from '../../base/store.js';
import type { ResponseHeader } from '../../proto/generated/etcdserverpb/kv.js';
import { GrpcFailure } from '../../proto/grpc/grpc-status.js';
import type { Writable } from '../../proto/protobuf.js';
import type { ReplicaApi, StateView } from '../../replica/api.js';
import type { UntaggedCommand } from '../../state/commands/built-commands.js';
import type { Listings } from '../../state/commands/cluster-commands.js';
import type { Reply } from '../../state/commands/commands.js';
import type { Authorizer } from '../auth/authorizer.js';
import { sessionOf } from '../auth/guarded-calls.js';
import { type Backend, orFailWith } from '../common/api.js';
import type { LocalState } from '../common/local-state.js';
import type { ServerSession } from '../common/server-session.js';
import type { Call } from '../grpc/methods.js';
import { etcdError, etcdErrors } from './etcd-errors.js';
import { idOf, listedMembers } from './listed-members.js';

/** Long work in short steps. Null: a step without a result. The first step freezes the state. */
export type Steps<T> = Generator<T | null, void>;

/** Shows a state as etcd would store it. */
export interface EtcdStorage {
  /** The parts of a snapshot file, each with the number of bytes that follow it. The last part is
   * the SHA-256 of all others, and is not counted. */
  snapshot(state: StateView): Steps<{ readonly bytes: Uint8Array; readonly remaining: number }>;
  /** etcd's hash of the keys at a revision, which must not be compacted. */
  hash(state: StateView, revision: number): Steps<number>;
}

/** What etcd's API needs from its server. */
export interface EtcdOptions {
  /** A hash of a text, such as SHA-256. */
  readonly hash: (text: string) => Uint8Array;
  /** A random whole number from 0 to below 2^47. */
  readonly random: () => number;
  /** Time between progress reports for watches that ask for them, milliseconds. */
  readonly progressMillis: number;
  /** While this many bytes wait for a client's watches, further events stay in the store, not in
   * memory. @default 256 KiB */
  readonly watchBytesMax?: number;
  /** The longest response that is encoded at once, bytes. It is in memory several times, and
   * blocks the server meanwhile. */
  readonly responseBytesMax: number;
  /** Most comparisons, and most operations in each branch, of a transaction. For a nested one,
   * subtract the longest list of each transaction around it. */
  readonly txnOpsMax: number;
  /** Largest request that writes, bytes. */
  readonly requestBytesMax: number;
  readonly storage: EtcdStorage;
  /** Returns null while this server has no store. @default the rows are not in a file */
  readonly storeFile?: () => StoreFile | null;
}

/** The file of this server's store. */
export interface StoreFile {
  readonly sizes: { readonly fileBytes: number; readonly usedBytes: number };
  /** Gives its free space back. Resolves to null, or to why it could not. */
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
  /** The listings from which `#memberId` comes. */
  #listings: Listings | undefined | null = null;

  constructor({ replica, session, local, authorizer, clock }: Backend, options: EtcdOptions) {
    this.replica = replica;
    this.session = session;
    this.local = local;
    this.authorizer = authorizer;
    this.clock = clock;
    this.options = options;
  }

  /** An id for a lease, from 2^32 to 2^53. Some clients use its lower 32 bits as a time to live.
   * The first one is random. Then they ascend as in etcd, so older leases are listed first. */
  leaseId(): number {
    this.#lastLeaseId ||= 2 ** 32 + this.options.random() * 63;
    return ++this.#lastLeaseId;
  }

  /** The header of a response. @param revision 0: without one */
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

  /** Calls `done` when this server has applied all that was committed before. */
  whenCurrent<R>(call: Call<R>, done: () => void): void {
    this.local.catchUp((error) => (error === null ? done() : call.fail(etcdError(error))));
  }

  /** Adds a command of a client to the log.
   * @param done called after it was applied here, or earlier if this server lags */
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

/** Handles the outcome of a read. If it failed, the call ends with the error. */
export const orFail = orFailWith(etcdError);
