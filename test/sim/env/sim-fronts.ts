/**
 * The real front ends that a simulated server has besides the native one. Each reads the bytes of a
 * socket (sim-socket.ts). A client reaches one by `network.dial`, with the protocol as the purpose.
 *
 * A protocol has the name of its kind in swarm.ts. Only worlds of that kind have the front end, so
 * all others are unaffected. To add a protocol, add its kind and a row to `fronts`.
 */

import { createHash } from 'node:crypto';
import { etcdStorage } from '../../../src/addons/etcd/files/etcd-storage.ts';
import { etcdApi } from '../../../src/addons/etcd/front/etcd-api.ts';
import { ZooKeeperFront } from '../../../src/addons/zookeeper/front/zookeeper-front.ts';
import type { Log } from '../../../src/core/base/log.ts';
import { Meters } from '../../../src/core/base/metrics/meters.ts';
import { Rng } from '../../../src/core/base/rng.ts';
import { ClientMemory } from '../../../src/service/api/admission/client-memory.ts';
import type { Authorizer } from '../../../src/service/api/auth/authorizer.ts';
import type { Front } from '../../../src/service/api/common/front.ts';
import { GrpcFront } from '../../../src/service/api/http/grpc-front.ts';
import { nodeLogins } from '../../../src/service/server/auth/node-logins.ts';
import type { ReplicaApi } from '../../../src/service/serving/api.ts';
import { testGate } from '../../support/api/test-gate.ts';
import { checkUnused } from '../checkers/memory-checker.ts';
import { demand } from '../checkers/violation.ts';
import { type FaultClass, usersClass } from '../swarm.ts';
import type { ConnectionEnd } from './connection.ts';
import type { Network, Protocol } from './network.ts';
import { guest } from './sim-client-stream.ts';
import { SimHttp2 } from './sim-http2.ts';
import type { SimProcess } from './sim-process.ts';
import { SimSocket } from './sim-socket.ts';

/** What a front end gets from its server. */
export interface FrontDeps {
  readonly process: SimProcess;
  readonly network: Network;
  readonly log: Log;
}

/** A front end, and how it accepts a connection. */
interface Hosted {
  readonly front: Front;
  /** @param user whom the client's certificate names, in worlds with users */
  readonly accept: (socket: SimSocket, user: string | undefined) => void;
}

const fronts: Readonly<
  Record<
    Protocol,
    (deps: FrontDeps, memory: ClientMemory, authorizer: () => Authorizer | null) => Hosted
  >
> = {
  etcd: etcdFront,
  zookeeper: zooKeeperFront,
};

/** These front ends of one run of a server. */
export class SimFronts {
  /** For all front ends of the server. */
  authorizer: () => Authorizer | null;
  readonly #network: Network;
  readonly #hasUsers: boolean;
  readonly #hosted = new Map<string, Hosted>();
  readonly #memory: ClientMemory;
  #sockets = 0;

  constructor(kinds: ReadonlySet<FaultClass>, replica: ReplicaApi, deps: FrontDeps) {
    this.#network = deps.network;
    this.#memory = new ClientMemory(deps.process.workClock);
    this.#memory.replica = replica;
    this.#hasUsers = kinds.has(usersClass);
    this.authorizer = testGate(replica, deps.process);
    for (const [protocol, create] of Object.entries(fronts)) {
      if (!kinds.has(protocol as Protocol)) continue;
      const hosted = create(deps, this.#memory, () => this.authorizer());
      const { front } = hosted;
      front.serve(replica);
      if (front instanceof GrpcFront) this.authorizer = () => front.authorizer;
      this.#hosted.set(protocol, hosted);
    }
  }

  accept(protocol: Protocol, end: ConnectionEnd): void {
    const socket = new SimSocket(end, this.#network);
    const user = end.other.process.name.startsWith(guest) ? guest : 'root';
    const { accept } = this.#hosted.get(protocol) as Hosted;
    accept(socket, this.#hasUsers ? user : undefined);
    this.#sockets += 1;
    // Later, because a front end may listen for this event only after us.
    socket.on('close', () => {
      this.#sockets -= 1;
      end.process.afterTurn(() => this.#checkUnused(end.process));
    });
  }

  /** A connection of ZooKeeper outlives its socket until the writes that have arrived are begun. */
  #checkUnused(process: SimProcess, seconds = 0): void {
    if (this.#sockets > 0) return;
    if (this.#hosted.get('zookeeper')?.front.clients) {
      // The sessions of worlds time out after at most 4 s.
      demand(seconds < 15, () => 'a connection of ZooKeeper has outlived its session');
      process.after(1000, () => this.#checkUnused(process, seconds + 1));
    } else checkUnused(this.#memory);
  }

  /** See `Front.leave`. */
  leave(): void {
    for (const { front } of this.#hosted.values()) front.leave();
  }
}

function etcdFront({ process: clock, log }: FrontDeps, memory: ClientMemory): Hosted {
  const rng = new Rng(clock.number);
  const options = {
    hash: (text: string) => createHash('sha256').update(text).digest(),
    random: () => rng.uint32(),
    // Both are small, so that watches often meet them.
    txnOpsMax: 128,
    requestBytesMax: 1_572_864,
    responseBytesMax: 2 ** 26,
    storage: etcdStorage,
    progressMillis: 700,
    watchBytesMax: 500,
  };
  const front = new GrpcFront({
    clock,
    log,
    hostNames: [],
    memory,
    logins: {
      ...nodeLogins({ tokenTtl: 300_000, bcryptCost: 4 }, { clock, log }),
      // A random key would make each run of a seed different.
      newKey: () => new Uint8Array(32).fill(clock.number),
    },
    apis: (backend) => [etcdApi(backend, options)],
  });
  return {
    front,
    accept: (socket, certifiedName) =>
      new SimHttp2(socket, clock, front, { isOnThisHost: false, usesTls: false, certifiedName }),
  };
}

function zooKeeperFront(
  { process: clock, log }: FrontDeps,
  memory: ClientMemory,
  authorizer: () => Authorizer | null,
): Hosted {
  const rng = new Rng(clock.number);
  const limits = { requestBytesMax: 0xf_ffff, connectionsMax: 1000 };
  const front = new ZooKeeperFront(
    { timeoutMillisMin: 1000, timeoutMillisMax: 40_000, ...limits },
    {
      ...{ clock, log, authorizer, meters: new Meters(clock), superDigest: null, saslUsers: null },
      hash: (algorithm, bytes) => createHash(algorithm).update(bytes).digest(),
      randomBytes: (length) => Uint8Array.from({ length }, () => rng.below(256)),
      describe: () => ({}),
      memory,
    },
  );
  const client = { remoteAddress: 'a client', isOnThisHost: false, usesTls: false, identities: [] };
  return {
    front,
    accept: (socket, certifiedName) => front.accept(socket, { ...client, certifiedName }),
  };
}
