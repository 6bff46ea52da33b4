/**
 * The guest of etcd-user-work.ts on the other interfaces. With the library, it reads, writes,
 * watches and follows. With ZooKeeper's protocol, it does the same to a znode. A second operator
 * takes away its permissions for the stream and the znode, and gives them back.
 *
 * What must hold: the guest sees no state from a time at which it had no access. A call is denied
 * only if the guest had no access at some time during the call. The model checks the writes.
 * A server never goes by permissions from before its start, and shows the guest nothing after ten
 * seconds without a leader. A session with an ephemeral node is not
 * served, and so not kept alive, without its permission.
 */

import type { QuorateError } from '../../../src/core/base/errors.ts';
import { Rng } from '../../../src/core/base/rng.ts';
import type { Index } from '../../../src/core/raft/types.ts';
import { type Client, createClient } from '../../../src/service/client/client.ts';
import { ClientCore } from '../../../src/service/client/core.ts';
import { resolveOptions } from '../../../src/service/client/options.ts';
import { named } from '../../../src/service/state/commands/auth-commands.ts';
import { prefixed } from '../../../src/service/state/commands/built-commands.ts';
import { changeAuth } from '../../support/client/auth-changes.ts';
import { type Session, ZkClient } from '../../support/zookeeper/zk-client.ts';
import { demand } from '../checkers/violation.ts';
import { guest } from '../env/sim-client-stream.ts';
import { simDialer } from '../env/sim-dialer.ts';
import type { SimHost } from '../env/sim-host.ts';
import type { SimProcess } from '../env/sim-process.ts';
import { SimSocket } from '../env/sim-socket.ts';
import type { Guarded } from '../models/auth-model.ts';
import { zooKeeperClass } from '../swarm.ts';
import type { World } from '../world.ts';

/** The name of the key and of the stream, and a znode that ZooKeeper's other clients change. */
const name = 'secret';
const path = '/a';

/** The operator changes a permission at one step in this many. */
const changesEvery = 8;

const cutOffMillis = 10_000;
const openMax = 8;
const forEver = Number.POSITIVE_INFINITY;

export class GuestWork {
  readonly #world: World;
  readonly #rng: Rng;
  readonly #host: number;
  readonly #processes: readonly [SimProcess, SimProcess];
  #clients: { readonly operator: Client; readonly guest: Client } | null = null;
  readonly #reading = new Set<Guarded>();
  #zooKeeper: ZkClient | 'dialling' | null = null;
  /** The session that has an ephemeral node; null: there is none. */
  #holder: Session | null = null;
  /** The runs of servers, and the last committed entry, as of the last step. */
  readonly #runs = new WeakSet<object>();
  #lastCommit = 0;
  /** The addresses of the servers without a leader at which a read of the guest is open. */
  readonly #visited = new Set<string>();
  #open = 0;
  #texts = 0;

  constructor(world: World, host: number) {
    this.#world = world;
    this.#host = host;
    this.#rng = new Rng(world.random.etcd.uint32());
    this.#processes = [world.newProcess('operator 2'), world.newProcess(`${guest} 2`)];
  }

  /** The next step of both. */
  step(): void {
    const started = this.#startedServers();
    if (!this.#world.checkers.model.auth.facts.has('on')) return;
    // A client without the id could take a server of another cluster for its own.
    const { clusterId } = this.#world.clients.find((one) => one.clusterId !== null) ?? {};
    if (clusterId == null) return;
    for (const [address, since] of started) this.#visitStarted(address, since, clusterId);
    for (const host of this.#world.hosts) this.#visitIfCutOff(host, clusterId);
    if (this.#open >= openMax) return;
    this.#clients ??= {
      operator: this.#client(this.#processes[0], clusterId),
      guest: this.#client(this.#processes[1], clusterId),
    };
    this.#operate(this.#clients.operator);
    this.#visit(this.#clients.guest);
    if (this.#world.swarm.faults.has(zooKeeperClass)) this.#visitZooKeeper();
  }

  /** Ends both processes. */
  die(): void {
    for (const process of this.#processes) {
      process.end();
      this.#world.network.processEnded(process, false);
    }
  }

  /** The addresses of the servers that have started since the last step, each with the last entry
   * that was committed at that step. */
  #startedServers(): readonly (readonly [string, Index])[] {
    const since = this.#lastCommit;
    this.#lastCommit = this.#world.checkers.commits.commitMax;
    return this.#world.hosts.flatMap(({ address, server }) => {
      if (server?.replica == null || this.#runs.has(server)) return [];
      this.#runs.add(server);
      return [[address, since] as const];
    });
  }

  /** A new client has seen nothing, so it accepts any state of the server. */
  #visitStarted(address: string, since: Index, clusterId: string): void {
    const client = this.#client(this.#processes[1], clusterId, [address]);
    const read = client.range(name, { consistency: 'stale', timeoutMillis: 1000 });
    const done = ({ revision }: { readonly revision: number }): void => {
      if (client.address !== address) return;
      const end = this.#world.checkers.model.indexOfRevision(revision + 1) || forEver;
      this.#was(true, 'keys', `read revision ${revision} after a start`, [since, end - 1]);
    };
    this.#when(
      read.finally(() => void client.close()),
      done,
    );
  }

  /** Reads at a server that has long had no leader. The read may only succeed at another server, or
   * after the outage. A server that was cut off before authentication was turned on cannot know of
   * that, and has only data that was open to all. */
  #visitIfCutOff(host: SimHost, clusterId: string): void {
    const { address } = host;
    // The server may restart during the read. Its former run then stays without a leader for ever.
    const isCutOff = () => (host.server?.replica?.leaderless()?.millis ?? 0) >= cutOffMillis;
    const hasUsers = host.server?.replica?.auth?.state.tokenKey != null;
    if (!hasUsers || !isCutOff() || this.#visited.has(address)) return;
    this.#visited.add(address);
    const client = this.#client(this.#processes[1], clusterId, [address]);
    const read = client.range(name, { consistency: 'stale', timeoutMillis: 1000 });
    const ended = (): void => {
      this.#visited.delete(address);
      void client.close();
    };
    this.#when(read.finally(ended), () => {
      const isRight = client.address !== address || !isCutOff();
      demand(isRight, () => `the guest read at ${address}, which has long had no leader`);
    });
  }

  #client(process: SimProcess, clusterId: string, targets = this.#world.addresses()): Client {
    const { network, swarm } = this.#world;
    const { timeoutMillis, preferLeader } = swarm.workload;
    const cluster = { targets, clusterId };
    const settings = resolveOptions({ ...cluster, timeoutMillis, preferLeader });
    const dialer = simDialer({ host: this.#host, process }, network, 1 << 20);
    return createClient(new ClientCore(settings, { dialer, clock: process, rng: this.#rng }));
  }

  #operate(operator: Client): void {
    if (this.#rng.below(changesEvery) > 0) {
      return this.#when(operator.append(this.#text(), { stream: name }));
    }
    const range = this.#rng.below(2) === 0 ? named('streams', name) : prefixed('znodes', path);
    const has = this.#world.checkers.model.auth.facts.has(`permission ${range.space}`);
    const permission = { access: 'readWrite', ...range } as const;
    const change = has
      ? ({ kind: 'revokePermission', role: guest, range } as const)
      : ({ kind: 'grantPermission', role: guest, permission } as const);
    this.#when(changeAuth(operator, change));
  }

  #visit(client: Client): void {
    const { model, commits } = this.#world.checkers;
    const since = commits.commitMax;
    const kind = this.#rng.below(4);
    const denied = (what: Guarded) => () => this.#was(false, what, 'was denied', [since, forEver]);
    if (kind === 0) this.#when(client.put(name, this.#text()), undefined, denied('keys'));
    else if (kind === 1)
      this.#when(client.append(this.#text(), { stream: name }), undefined, denied('streams'));
    else {
      const isStale = kind === 2;
      const read = client.range(name, { consistency: isStale ? 'stale' : 'linearizable' });
      const done = ({ revision }: { readonly revision: number }): void => {
        const first = Math.max(model.indexOfRevision(revision), isStale ? 0 : since);
        const end = model.indexOfRevision(revision + 1) || forEver;
        this.#was(true, 'keys', `read revision ${revision}`, [first, end - 1]);
      };
      this.#when(read, done, isStale ? undefined : denied('keys'));
    }
    this.#read(
      'keys',
      () => client.watch({ key: name, revision: model.revision + 1 }),
      ({ revision }) => model.indexOfRevision(revision),
    );
    this.#read(
      'streams',
      () => client.follow({ stream: name, from: model.records(name).length + 1 }),
      ({ index }) => index,
    );
  }

  /** Keeps one watch or follow open. A guest who has access again may see earlier changes. */
  #read<T>(
    what: Guarded,
    open: () => AsyncIterator<T, undefined>,
    indexOf: (item: T) => Index,
  ): void {
    if (this.#reading.has(what)) return;
    this.#reading.add(what);
    const source = open();
    const { checkers, marks } = this.#world;
    let hasRead = false;
    const ended = ({ code }: QuorateError): void => {
      if (code === 'PERMISSION_DENIED' && hasRead) marks.hit('native reader lost its permission');
      this.#reading.delete(what);
    };
    const got = ({ value }: IteratorResult<T, undefined>): void => {
      if (value === undefined) return;
      hasRead = true;
      checkers.check(() => this.#was(true, what, 'got a change', [indexOf(value), forEver]));
      source.next().then(got, ended);
    };
    source.next().then(got, ended);
  }

  #visitZooKeeper(): void {
    const link = this.#zooKeeper;
    if (link === null) return this.#dial();
    if (link === 'dialling' || link.session === null) return;
    const { checkers, marks } = this.#world;
    const statesOf = (zxid: number): readonly [Index, Index] => [
      checkers.model.indexOfZxid(zxid),
      checkers.model.indexOfZxid(zxid + 1) || forEver,
    ];
    if (this.#rng.below(3) === 0) link.send({ op: 'setData', path, data: this.#text() }, () => {});
    const { session } = link;
    const isHolder = this.#holder?.id === session.id;
    if (!isHolder && this.#rng.below(8) === 0) {
      const data = this.#text();
      link.send({ op: 'create', path: `${path}-${this.#texts}`, data, flags: 1 }, ({ error }) => {
        if (error === 0) this.#holder = session;
      });
    }
    link.send({ op: 'addWatch', path }, ({ error, zxid }) => {
      if (error === -4) return;
      if (isHolder) {
        const [first] = statesOf(zxid);
        checkers.check(() => this.#was(true, 'znodes', 'kept its session', [first, forEver]));
      }
      if (error !== 0) marks.hit('zookeeper guest denied');
      checkers.check(() =>
        this.#was(error === 0, 'znodes', `got ${error} at ${zxid}`, statesOf(zxid)),
      );
      const since = statesOf(zxid)[0];
      link.onEvent = () =>
        checkers.check(() => this.#was(true, 'znodes', 'got an event', [since, forEver]));
    });
  }

  /** Half of the connections continue the session with the ephemeral node. Others expire. */
  #dial(): void {
    const { network, checkers, marks } = this.#world;
    const addresses = this.#world.addresses();
    const address = addresses[this.#rng.below(addresses.length)] as string;
    const party = { host: this.#host, process: this.#processes[1] };
    this.#zooKeeper = 'dialling';
    network.dial(party, address, 'zookeeper', 1000, (end) => {
      const hello = { timeoutMillis: 4000, session: this.#rng.below(2) ? this.#holder : null };
      const link = end && new ZkClient(new SimSocket(end, network), hello);
      this.#zooKeeper = link;
      if (link === null) return;
      party.process.after(5000, () => link.close());
      link.onClose = () => {
        const isRevoked = checkers.model.znodes.isRevoked(Number(link.session?.id ?? 0));
        if (isRevoked) marks.hit('zookeeper guest disconnected');
        this.#zooKeeper = null;
      };
    });
  }

  #when<T>(call: Promise<T>, done?: (result: T) => void, denied?: () => void): void {
    const { checkers } = this.#world;
    this.#open += 1;
    call
      .then(
        (result) => checkers.check(() => done?.(result)),
        ({ code }: QuorateError) =>
          code === 'PERMISSION_DENIED' && checkers.check(() => denied?.()),
      )
      .finally(() => {
        this.#open -= 1;
      });
  }

  #was(
    hasAccess: boolean,
    what: Guarded,
    event: string,
    [first, last]: readonly [Index, Index],
  ): void {
    const isRight = this.#world.checkers.model.auth.was(what, hasAccess, first, last);
    demand(isRight, () => `the guest ${event}, against its permission for ${what} at ${first}`);
  }

  #text(): string {
    this.#texts += 1;
    return `${guest} 2-${this.#texts}`;
  }
}
