/**
 * A simulated client of etcd. Like Go's `clientv3`, it has connections to several servers, and
 * never repeats a write. It stays with a server for some calls, and leaves one that fails.
 * Every header and every error is checked (etcd-checker.ts).
 */

import { Rng } from '../../../src/core/base/rng.ts';
import type { Writable } from '../../../src/core/wire/protobuf.ts';
import type { ResponseHeader } from '../../../src/proto/generated/etcdserverpb/kv.ts';
import { statusCode } from '../../../src/service/proto/grpc/grpc-status.ts';
import type { Since } from '../checkers/client-checker.ts';
import {
  type Failure,
  failureOf,
  type HeaderCheck,
  type HeaderChecker,
  isResumed,
  type Rejection,
} from '../checkers/etcd-checker.ts';
import { demand } from '../checkers/violation.ts';
import type { SimProcess } from '../env/sim-process.ts';
import type { World } from '../world.ts';
import { rpcs } from './etcd-translation.ts';
import { GrpcChannel, type OpenCall, type Rpc, type Status, sentAway } from './grpc-channel.ts';

/** A client changes its server before one call in this many. */
const movesEvery = 10;

/** Windows of calls, bytes. Small ones make responses wait at the server. */
const windows = [300, 4000, 65_535];

/** How to make a call with one request, and what to do with its outcome. */
export interface UnaryPlan<R> {
  /** The errors that it may get, besides those of any call. @default none */
  readonly rejections?: readonly Rejection[];
  /** Its header only informs: it may be older than earlier ones. @default false */
  readonly mayLag?: boolean;
  /** It is answered from the server's own state, which need only be as recent as what that server
   * has shown before. @default false */
  readonly isStale?: boolean;
  /** @default it has the deadline of the world's clients */
  readonly waitsForEver?: boolean;
  /** @param since how recent the answer must be */
  done?(response: R, revision: number, since: Since): void;
  failed?(failure: Failure, since: Since): void;
}

/** A call in which both sides send many messages. */
export interface EtcdStream<Q> extends Pick<OpenCall<Q>, 'stall'> {
  /** @returns the check for the headers of the responses to this request. */
  send(request: Writable<Q>): HeaderCheck;
}

export class EtcdClient {
  readonly world: World;
  readonly process: SimProcess;
  readonly rng: Rng;
  /** Number of pending calls, without streams. */
  open = 0;
  /** The number of its machine. */
  readonly host: number;
  readonly #headers: HeaderChecker;
  readonly #channels = new Map<string, GrpcChannel>();
  /** Null: it chooses a server for the next call. */
  #address: string | null = null;
  #texts = 0;

  constructor(world: World, name: string, host: number, headers: HeaderChecker) {
    this.world = world;
    this.process = world.newProcess(name);
    this.rng = new Rng(world.random.etcd.uint32());
    this.host = host;
    this.#headers = headers;
  }

  /** A value that no other write has. */
  text(): string {
    this.#texts += 1;
    return `${this.process.name}-${this.#texts}-${'x'.repeat(this.rng.below(30))}`;
  }

  call<Q, R>(rpc: Rpc<Q, R>, request: Writable<Q>, plan: UnaryPlan<R>): void {
    const { checkers, swarm } = this.world;
    const { address, channel } = this.#choose();
    const check = this.#headers.asked(address);
    const { isStale = false } = plan;
    const shown = checkers.model.indexOfRevision(this.#headers.revisionShownAt(address));
    const since = { index: isStale ? shown : checkers.commits.commitMax, isStale };
    const responses: R[] = [];
    const ended = (status: Status): void => {
      this.open -= 1;
      if (status.code !== statusCode.ok) {
        const failure = this.#failed(address, rpc, status, plan.rejections ?? []);
        return plan.failed?.(failure, since);
      }
      const [response] = responses;
      demand(response !== undefined && responses.length === 1, () => `${rpc.path}: no response`);
      const revision = check((response as { header: ResponseHeader }).header, plan.mayLag !== true);
      plan.done?.(response, revision, since);
    };
    this.open += 1;
    const timeoutMillis = plan.waitsForEver === true ? undefined : swarm.workload.timeoutMillis;
    const message = (response: R): void => void responses.push(response);
    channel.open(rpc, { timeoutMillis, message, ended }).send(request, true);
  }

  /** Opens a stream. Half of them ask to be ended while there is no leader. */
  stream<Q, R>(
    rpc: Rpc<Q, R>,
    receiver: { message(response: R): void; ended(): void },
  ): EtcdStream<Q> {
    const { address, channel } = this.#choose();
    const needsLeader = this.rng.below(2) === 0;
    const call = channel.open(rpc, {
      metadata: needsLeader ? ['hasleader', 'true'] : [],
      message: receiver.message,
      ended: (status) => {
        this.#failed(address, rpc, status, []);
        const isRight = needsLeader || rpc.path !== rpcs.watch.path || isResumed(status);
        demand(isRight, () => `${address} has ended watches for good: ${status.message}`);
        receiver.ended();
      },
    });
    const send = (request: Writable<Q>): HeaderCheck => {
      call.send(request);
      return this.#headers.asked(address);
    };
    return { send, stall: call.stall };
  }

  /** Ends the process. */
  die(): void {
    this.process.end();
    this.world.network.processEnded(this.process, false);
  }

  #failed(address: string, { path }: Rpc, status: Status, allowed: readonly Rejection[]): Failure {
    const { trace, marks } = this.world;
    trace.event(`${this.process.name}: ${status.message}`, `in ${path} at ${address}`);
    if (status === sentAway) marks.hit('etcd call sent away');
    const failure = failureOf(path, status, allowed);
    const isUnwell = failure === 'undone' || failure === 'unknown';
    if (isUnwell && address === this.#address) this.#address = null;
    return failure;
  }

  #choose(): { readonly address: string; readonly channel: GrpcChannel } {
    const { world, rng, process } = this;
    if (this.#address === null || rng.below(movesEvery) === 0) {
      const addresses = world.addresses();
      this.#address = addresses[rng.below(addresses.length)] as string;
    }
    const address = this.#address;
    let channel = this.#channels.get(address);
    if (channel?.isUsable !== true) {
      const windowBytes = windows[rng.below(windows.length)] as number;
      channel = new GrpcChannel({ host: this.host, process }, world.network, address, windowBytes);
      this.#channels.set(address, channel);
    }
    return { address, channel };
  }
}
