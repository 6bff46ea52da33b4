/**
 * The common part of the services of etcd's API.
 */

import type { Clock } from '../../base/clock.js';
import type { ErrorInfo } from '../../base/errors.js';
import type { Call } from '../../grpc/methods.js';
import type { Writable } from '../../grpc/protobuf.js';
import type { Order } from '../../machine/commands/built-commands.js';
import type { Reply } from '../../machine/commands/commands.js';
import type { Outcome, ReplicaApi } from '../../replica/api.js';
import type { Gate } from '../base/gate.js';
import type { LocalState } from '../base/local-state.js';
import type { ServerSession } from '../base/server-session.js';
import type { Backend } from '../grpc/api.js';
import { sessionOf } from '../grpc/guarded-calls.js';
import { etcdError } from './etcd-errors.js';
import type { ResponseHeader } from './etcd-messages.js';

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
}

/** Executes commands and makes response headers for the services. */
export class EtcdContext implements Backend {
  readonly replica: ReplicaApi;
  readonly session: ServerSession;
  readonly local: LocalState;
  readonly gate: Gate;
  readonly clock: Clock;
  readonly options: EtcdOptions;
  #clusterId: bigint | null = null;
  #memberId: bigint | null = null;

  constructor({ replica, session, local, gate, clock }: Backend, options: EtcdOptions) {
    this.replica = replica;
    this.session = session;
    this.local = local;
    this.gate = gate;
    this.clock = clock;
    this.options = options;
  }

  /** etcd's number for a cluster id or a peer id: 64 bits of its hash. */
  idOf(text: string): bigint {
    const { buffer, byteOffset } = this.options.hash(text);
    return new DataView(buffer, byteOffset).getBigUint64(0);
  }

  /** A random id for a lease, from 2^32 to 2^53. Some clients use its lower 32 bits as a time to
   * live. */
  leaseId(): number {
    return 2 ** 32 + this.options.random() * 63;
  }

  /** The header of a response. @param revision 0: without one */
  header(revision: number = this.replica.revision): Writable<typeof ResponseHeader.fields> {
    const { clusterId, term } = this.replica;
    this.#clusterId ??= clusterId === null ? null : this.idOf(clusterId);
    this.#memberId ??= this.idOf(this.replica.status().self.peerId);
    const cluster_id = this.#clusterId ?? 0;
    return { cluster_id, member_id: this.#memberId, revision, raft_term: term };
  }

  /** Adds a command of a client to the log. @param done called after it was applied here */
  execute<R>(
    order: Order,
    call: Call<R>,
    done: (reply: Reply) => void,
    failed: (error: ErrorInfo) => void = (error) => call.fail(etcdError(error)),
  ): void {
    sessionOf(call).execute(order, (outcome) => {
      if (outcome.ok) done(outcome.value);
      else failed(outcome.error);
    });
  }
}

/** Handles the outcome of a read. If it failed, the call ends with the error. */
export function orFail<R, T>(
  call: Call<R>,
  done: (value: T) => void,
): (outcome: Outcome<T>) => void {
  return (outcome) => {
    if (outcome.ok) done(outcome.value);
    else call.fail(etcdError(outcome.error));
  };
}
