/**
 * The cluster that the meter measures: three servers with the default settings, and clients of the
 * library, on the simulator's clock, network and disk. The servers have their real front end, and
 * authentication is on.
 *
 * Invariant: each packet and each sync takes a fixed time, and work takes none. So how requests are
 * batched depends neither on the machine nor on random numbers.
 */

import type { Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { TLSSocket } from 'node:tls';
import { etcdApiOf } from '../../src/addons/etcd/server-part.ts';
import { silentLog as log } from '../../src/core/base/log.ts';
import type { Meters } from '../../src/core/base/metrics/meters.ts';
import { Rng } from '../../src/core/base/rng.ts';
import { mebibyte } from '../../src/core/base/text/units.ts';
import { guardedClock } from '../../src/core/replica/checkpoints/guarded-store.ts';
import { ClientMemory } from '../../src/service/api/admission/client-memory.ts';
import { GrpcFront } from '../../src/service/api/http/grpc-front.ts';
import { quorateApi } from '../../src/service/api/quorate/quorate-api.ts';
import { type Client, connectWith } from '../../src/service/client/connect.ts';
import { BatchStream } from '../../src/service/client/connection/batch-stream.ts';
import { resolveOptions } from '../../src/service/client/options.ts';
import { tokenKeyBytes } from '../../src/service/model/limits.ts';
import { nodeLogins } from '../../src/service/server/auth/node-logins.ts';
import type { OpenDirectory } from '../../src/service/server/data-directory/data-directory.ts';
import { readConfig, type ServerConfig } from '../../src/service/server/settings/config.ts';
import { policyOf, replicaOptions } from '../../src/service/server/settings/replica-options.ts';
import type { ReplicaApi } from '../../src/service/serving/api.ts';
import type { Permission } from '../../src/service/state/commands/auth-commands.ts';
import { SimProcess } from '../sim/env/sim-process.ts';
import { LocalNetwork, type UncheckedServer } from '../sim/env/unchecked-server.ts';
import { calmSwarm } from '../sim/scenarios/many-servers.ts';
import type { Swarm } from '../sim/swarm.ts';
import { type Change, changeAuth } from '../support/client/auth-changes.ts';
import { MemorySocket } from './memory-socket.ts';

/** The times of a packet and of a sync in a data centre, milliseconds. */
const latencyMillis = 0.1;
const syncMillis = 0.25;

/** A server writes a checkpoint when its log has been idle for this long, milliseconds. The default
 * is ten seconds, whose heartbeats would outweigh the operations. */
const checkpointIdleMillis = 25;

/** The time after which a cluster without requests has written its checkpoints, milliseconds. */
const settleMillis = 4 * checkpointIdleMillis;

/** No step of a measurement takes this much simulated time, milliseconds. */
const waitMillisMax = 60_000;

const addresses = ['192.168.0.1:5555', '192.168.0.2:5555', '192.168.0.3:5555'];

/** The user of all measured clients. It is not root, whose permissions are never looked up. */
const user = 'program';

const config = defaultConfig();

function defaultConfig(): ServerConfig {
  const read = readConfig({ flags: {}, environment: {}, options: { id: 'meter' } });
  if (!read.ok) throw new Error(read.errors.join('; '));
  return read.config;
}

function steadySwarm(): Swarm {
  const calm = calmSwarm(addresses.length);
  const segmentBytes = 4 * mebibyte;
  const directory = { segmentBytes, keptBytesMax: Number.POSITIVE_INFINITY } as OpenDirectory;
  const replica = replicaOptions(config, directory);
  return {
    ...calm,
    ...replica,
    policy: policyOf(config),
    segmentBytesMax: segmentBytes,
    checkpoints: { ...calm.checkpoints, ...replica.checkpoints, idleMillis: checkpointIdleMillis },
    network: { ...calm.network, latencyMillisMin: latencyMillis, latencyMillisSpread: 0 },
    disk: { ...calm.disk, syncMillisMin: syncMillis, syncMillisSpread: 0 },
  };
}

/** The front end of a running server, as src/service/server/fronts.ts makes it. */
function frontOf(server: UncheckedServer): GrpcFront {
  const clock = guardedClock(server.process as SimProcess, log);
  const meters = server.meters as Meters;
  const replica = server.replica as ReplicaApi;
  const memory = new ClientMemory(clock);
  memory.replica = replica;
  const front = new GrpcFront({
    ...{ clock, log, meters, memory },
    hostNames: [],
    // A random key for tokens would make the state, and so its digest, differ in each run.
    logins: { ...nodeLogins(config, { clock, log }), newKey: () => new Uint8Array(tokenKeyBytes) },
    apis: (backend) => [
      etcdApiOf(config, backend, () => null),
      quorateApi(backend, { log, meters }),
    ],
  });
  front.serve(replica);
  return front;
}

/** The changes that turn authentication on, and let `user` use all keys, streams and topics. */
function authChanges(): readonly Change[] {
  const all: Permission = { access: 'readWrite', key: Uint8Array.of(0), end: new Uint8Array(0) };
  const permissions: Permission[] = [
    all,
    { ...all, space: 'streams' },
    { ...all, space: 'topics' },
  ];
  return [
    { kind: 'addUser', user: 'root', hash: null },
    { kind: 'grantRole', user: 'root', role: 'root' },
    { kind: 'addUser', user, hash: null },
    { kind: 'addRole', role: user },
    ...permissions.map(
      (permission): Change => ({ kind: 'grantPermission', role: user, permission }),
    ),
    { kind: 'grantRole', user, role: user },
    { kind: 'enable' },
  ];
}

/** Three servers. Time stands still, except while a method waits. */
export class Cluster {
  readonly #local = new LocalNetwork(1, steadySwarm());
  readonly #fronts = new Map<UncheckedServer, GrpcFront>();

  /** Resolves when the cluster has a leader, and authentication is on. */
  static async start(): Promise<Cluster> {
    const cluster = new Cluster();
    await cluster.#startServers();
    const root = await cluster.#connect('leader', 'root');
    for (const change of authChanges()) await cluster.until(changeAuth(root, change));
    await cluster.until(root.close());
    return cluster;
  }

  /** Connects a program, which joins the cluster and stays at this server. */
  connect(at: 'leader' | 'follower'): Promise<Client> {
    return this.#connect(at, user);
  }

  /** Lets time pass until `promise` settles. */
  async until<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settled = (): void => {
      isSettled = true;
    };
    promise.then(settled, settled);
    await this.#runUntil(() => isSettled);
    return promise;
  }

  /** Lets time pass until all servers have applied the last entry, and written a checkpoint. */
  settle(): Promise<void> {
    return this.pass(settleMillis);
  }

  /** Lets this much time pass. */
  async pass(millis: number): Promise<void> {
    const { scheduler } = this.#local;
    const { promise, resolve } = Promise.withResolvers<void>();
    scheduler.at(scheduler.nowMillis + millis, null, resolve);
    await this.until(promise);
  }

  async #runUntil(isDone: () => boolean): Promise<void> {
    const { scheduler } = this.#local;
    const endMillis = scheduler.nowMillis + waitMillisMax;
    // Node's streams work in `process.nextTick`, so each event needs a turn of the real event loop.
    for (await nextTurn(); !isDone(); await nextTurn()) {
      if (scheduler.nowMillis >= endMillis) throw new Error('too much simulated time has passed');
      scheduler.run(endMillis, () => true);
    }
  }

  async #startServers(): Promise<void> {
    const shared = { seeds: addresses, expect: addresses.length, hasMdns: false, hasMeters: true };
    const servers = addresses.map((address, n) =>
      this.#local.add({ ...shared, name: `server${n + 1}`, address }),
    );
    for (const server of servers) server.start();
    await this.#runUntil(() => servers.every(({ status }) => status?.leader != null));
    for (const server of servers) this.#fronts.set(server, frontOf(server));
  }

  #connect(at: 'leader' | 'follower', certifiedName: string): Promise<Client> {
    const [server, front] =
      this.#fronts.entries().find(([{ status }]) => status?.self.role === at) ?? [];
    if (server === undefined || front === undefined) throw new Error(`there is no ${at}`);
    const number = this.#local.nextProcess();
    const clientId = `client${number}`;
    const clock = new SimProcess(clientId, number, this.#local.scheduler);
    const path = { host: clientId, isOnThisHost: false, usesTls: true, isCertified: true };
    const dial = async (address: string): Promise<BatchStream> => {
      if (address !== server.address) throw new Error(`${clientId} must stay at the ${at}`);
      const [near, far] = MemorySocket.pair(clock, server.process as SimProcess, latencyMillis);
      front.accept(far as unknown as Socket, { ...path, certifiedName });
      const socket = near as unknown as TLSSocket;
      const stream = new BatchStream({ socket, isVerified: true, address, clientId, clock });
      await stream.opened;
      return stream;
    };
    const settings = resolveOptions({ targets: [server.address], preferLeader: false, join: true });
    const dialer = { dial, stop: async () => {} };
    return this.until(connectWith(settings, { dialer, clock, rng: new Rng(number) }));
  }
}
