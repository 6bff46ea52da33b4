/**
 * Finds out which clusters are on the network of a server that is in none. In each round the server
 * listens for about a second: mDNS finds servers, and members that lost a server dial its address
 * (lost-members.ts). Then the server queries all servers that it has found, and
 * bootstrap/rules/first-start.ts decides from their answers.
 *
 * Invariant: a cluster that has answered is never forgotten. So a server that may belong to that
 * cluster neither creates nor joins another while the cluster restarts. The exception is an unused
 * cluster, which never answers again if its server has given it up.
 */

import { formatAddress, hostOf, portOf } from '../../base/encoding/addresses.ts';
import { chooseCluster } from '../../proto/client/cluster-advice.ts';
import { type DiscoveryReply, seedsMax } from '../../transport/messages/peer-messages.ts';
import type { Handshake, PeerId } from '../../transport/transport.ts';
import {
  decisiveAnswer,
  type FirstStep,
  type FoundCluster,
  firstStep,
  isStartupState,
  type Survey,
} from '../bootstrap/rules/first-start.ts';
import type { JoinDeps } from '../join/join-deps.ts';
import type { Seeds } from './seeds.ts';

/**
 * How long a round of the discovery listens for servers: `steps` times `stepMillis` milliseconds. A
 * pause of the process counts as one step, not as the whole second. mDNS repeats its query in this
 * time, because datagrams are easily lost.
 */
const steps = 12;
const stepMillis = 100;

/** How long mDNS needs to find the servers on the network, milliseconds. */
export const listenMillis = steps * stepMillis;

/** How long a server may take to answer a discovery query, milliseconds. A member may dial
 * addresses before it answers. */
const answerMillisMax = 3000;

/** A server that has not answered in this many rounds of queries in a row is no longer waited for.
 * Such a server is gone, or has another secret. */
const silentRoundsMax = 3;

/** The most rounds of queries that wait for servers which have not proved their key. Anyone can
 * announce new servers by mDNS, without the secret. */
const unprovenRoundsMax = 6;

/** The most servers that are queried. Limits the cost of a flood of false mDNS announcements. */
const serversMax = 256;

/** The setting that creates a cluster, as each way to start a server spells it. */
export const leaderSetting = '--leader (make: LEADER=1; in a program: leader: true)';

/** What an operator can do about a server that waits for a cluster which it has found. */
export const createInsteadAdvice = `to create a new one instead, start it with ${leaderSetting}`;

type Answer = DiscoveryReply['answer'];

/** The settings that decide which clusters a server may join. */
export interface ClusterDiscoveryOptions {
  /** The addresses in PEERS. If there are any, a cluster is joined only if one of them is the
   * address of a member. */
  readonly seeds: Seeds;
  /**
   * Whether mDNS is on. If not, a cluster is joined only if it has lost a member that this server
   * replaces.
   * @default false
   */
  readonly usesMdns?: boolean;
}

/** What follows from servers that may have another secret, and so answer no query. */
export interface Strangers {
  /** What the operator must do before this server can get in, in one line; null: nothing. */
  readonly step: string | null;
  /** What this server waits for instead of creating a cluster, in one line; null: it may create
   * one. */
  readonly objection: string | null;
}

export interface ClusterDiscoveryDeps extends Omit<JoinDeps, 'send' | 'fatal'> {
  /**
   * Called with the cluster to join. Either `join` or `create` is called, once.
   * @param addresses those of the cluster's members that answered
   */
  readonly join: (cluster: FoundCluster, addresses: readonly string[]) => void;
  /**
   * Called when there is no cluster to join.
   * @param others clusters of the same name that this server does not join
   */
  readonly create: (others: readonly FoundCluster[]) => void;
  /** Called after each round of queries that leaves this server waiting. `waitingFor` or `question`
   * says why. */
  readonly changed: () => void;
  /** What the server has heard from servers to which it has no link. @default nothing */
  readonly strangers?: Strangers | undefined;
}

interface FoundServer {
  readonly addresses: readonly string[];
  silentRounds: number;
  /** Whether the server has completed a handshake, and so has proved its key. */
  isProven: boolean;
  /** The cluster for which the server has answered; null: it has not answered as a member. */
  cluster: FoundCluster | null;
}

/** Finds the clusters on the network of an empty server, and decides which to join. */
export class ClusterDiscovery {
  readonly #options: ClusterDiscoveryOptions;
  readonly #deps: ClusterDiscoveryDeps;
  readonly #servers = new Map<PeerId, FoundServer>();
  readonly #clusters = new Map<string, FoundCluster>();
  /** The ids of the found clusters that were unused at their last answer, and may be given up. */
  readonly #unused = new Set<string>();
  /** The clusters among which the operator must choose. */
  #choices: readonly FoundCluster[] = [];
  /** The names of the servers that were about to start a cluster in the last round of queries. */
  #creators: readonly string[] = [];
  /** Whether a complete round of queries has found no cluster to join. */
  hasFoundNone = false;
  #unprovenRounds = 0;
  #phase: 'new' | 'running' | 'stopped' = 'new';

  constructor(options: ClusterDiscoveryOptions, deps: ClusterDiscoveryDeps) {
    this.#options = options;
    this.#deps = deps;
  }

  /** Starts the queries, unless they were started before. Until this call, the discovery only notes
   * the servers that are found. */
  start(): void {
    if (this.#phase !== 'new') return;
    this.#phase = 'running';
    const { transport, log } = this.#deps;
    for (const [peer, { addresses }] of this.#servers) transport.keep(peer, addresses);
    this.#run().catch((error: unknown) => {
      log.error({ error: String(error) }, 'looking for a cluster failed');
    });
  }

  stop(): void {
    if (this.#phase === 'running') this.#forget(() => true);
    this.#phase = 'stopped';
    this.#choices = [];
  }

  /** Describes in one line what the discovery waits for while `question` is null. */
  get waitingFor(): string {
    if (this.#objection !== null) return this.#objection;
    if (this.#creators.length === 0) return 'a cluster to join; if there is none, it creates one';
    const creators = this.#creators.join(', ');
    return `the cluster that ${creators} is about to start; ${createInsteadAdvice}`;
  }

  /** Why a cluster that has not answered may exist. One that has answered is judged by that. */
  get #objection(): string | null {
    return this.#clusters.size === 0 ? (this.#deps.strangers?.objection ?? null) : null;
  }

  /** One line that asks the operator to choose a cluster for this server; null: no need to. */
  get question(): string | null {
    const [first] = this.#choices;
    if (first === undefined) return null;
    const { name } = this.#deps.peers.self;
    const why =
      first.relation === 'missedElsewhere'
        ? `a server named ${name} is missed at another address`
        : `this server may belong to ${this.#choices.length} clusters`;
    const create = `to create a new cluster, add ${leaderSetting}`;
    return `a decision: ${why}. ${chooseCluster(this.#choices)}; ${create}`;
  }

  // ---- events ----

  /** Notes a server that mDNS has found, or that has opened a link to this server. */
  found(peer: PeerId, addresses: readonly string[]): void {
    if (!this.#servers.has(peer)) {
      if (this.#servers.size >= serversMax) this.#makeRoomFor(peer);
      if (this.#servers.size >= serversMax) return;
      this.#servers.set(peer, { addresses, silentRounds: 0, isProven: false, cluster: null });
    }
    if (this.#phase === 'running') this.#deps.transport.keep(peer, addresses);
  }

  // ---- the search ----

  async #run(): Promise<void> {
    while (this.#phase === 'running') {
      for (let step = 0; step < steps; step++) await this.#pause(stepMillis);
      await this.#askAll(await this.#resolvedSeeds());
    }
  }

  /** Runs one round: queries all servers, including servers that are found meanwhile, and acts on
   * their answers. */
  async #askAll(seeds: readonly string[]): Promise<void> {
    const asked = new Set<PeerId>();
    const unusedBefore = [...this.#unused];
    this.#unused.clear();
    for (const clusterId of unusedBefore) this.#clusters.delete(clusterId);
    const others: Survey['others'][number][] = [];
    while (this.#phase === 'running') {
      const unasked = [...this.#servers].filter(([peer]) => !asked.has(peer));
      if (unasked.length === 0) break;
      const answers = unasked.map(async ([peer, server]) => {
        asked.add(peer);
        const other = this.#record(peer, server, await this.#ask(peer, seeds));
        if (other !== null) others.push(other);
      });
      await Promise.all(answers);
    }
    // Nothing may be awaited from here on. Otherwise a server could query this server without being
    // among the answers, and both could create a cluster.
    if (this.#phase !== 'running') return;
    const { peers, transport } = this.#deps;
    const self = { name: peers.self.name, peerId: transport.self };
    const isOneGone = unusedBefore.some((clusterId) => !this.#clusters.has(clusterId));
    // An unused cluster has vanished. Other servers must learn that this server is searching again,
    // before this server may create a cluster.
    if (isOneGone) this.#choices = [];
    const isIncomplete = this.#waitsForSilent() || isOneGone;
    const earlierCreators = this.#creators;
    this.#creators = others.filter(({ state }) => state === 'creating').map(({ name }) => name);
    // A restored server may wait for its peers for a long time, so the wait for it is reported.
    if (this.#creators.some((name) => earlierCreators.includes(name))) this.#deps.changed();
    this.#take(firstStep({ self, clusters: [...this.#clusters.values()], others, isIncomplete }));
  }

  /** Whether a server that has not answered is still waited for. Call it only once per round of
   * queries, because it counts the rounds. */
  #waitsForSilent(): boolean {
    const silent = [...this.#servers.values()].filter(
      (one) => one.silentRounds > 0 && !isGone(one),
    );
    if (silent.some(({ isProven }) => isProven)) return true;
    return silent.length > 0 && ++this.#unprovenRounds <= unprovenRoundsMax;
  }

  /** Notes the answer of a server. @returns the server if it is in no cluster either, else null */
  #record(
    peer: PeerId,
    server: FoundServer,
    answer: Answer | null,
  ): Survey['others'][number] | null {
    const { peers } = this.#deps;
    const handshake = peers.peerHandshake(peer);
    server.isProven ||= handshake !== undefined;
    // A joining server with this server's name is about to change what its cluster answers, so the
    // decision waits as if that server were silent.
    const isPending = answer === 'joining' && handshake?.name === peers.self.name;
    if (answer === null || handshake === undefined || isPending) {
      server.silentRounds += 1;
      return null;
    }
    server.silentRounds = 0;
    const { name, clusterId } = handshake;
    if (isStartupState(answer)) return { name, peerId: peer, state: answer };
    if (clusterId === null) return null;
    const relation = answer === 'nameFree' && !this.#options.usesMdns ? 'unrelated' : answer;
    const address = this.#addressOf(peer, handshake);
    const cluster: FoundCluster = { clusterId, server: name, address, relation };
    server.cluster = cluster;
    if (handshake.mayGiveUp) this.#unused.add(clusterId);
    this.#clusters.set(
      clusterId,
      decisiveAnswer(this.#clusters.get(clusterId) ?? cluster, cluster),
    );
    return null;
  }

  #take(step: FirstStep): void {
    if (step.kind === 'create' && this.#objection !== null) return this.#deps.changed();
    this.hasFoundNone ||= step.kind === 'create';
    if (step.kind === 'join') {
      const members = [...this.#servers.values()].flatMap(({ cluster }) => {
        return cluster?.clusterId === step.cluster.clusterId ? [cluster.address] : [];
      });
      this.stop();
      this.#deps.join(step.cluster, members);
    } else if (step.kind === 'create' && !this.#options.seeds.areGiven) {
      this.stop();
      this.#deps.create([...this.#clusters.values()]);
    } else if (step.kind === 'ask') {
      // The choices are kept if only the answering member differs, or the question would be logged
      // again.
      if (keyOf(step.clusters) !== keyOf(this.#choices)) this.#choices = step.clusters;
      this.#deps.changed();
    }
  }

  /** Frees a slot in the full table of found servers. Servers that are gone are dropped. A peer
   * with a link also replaces a server whose announcement may be forged. */
  #makeRoomFor(peer: PeerId): void {
    const { transport } = this.#deps;
    this.#forget(isGone);
    if (this.#servers.size < serversMax || !transport.isLinked(peer)) return;
    const [, unproven] =
      [...this.#servers].find(([id, { isProven }]) => !isProven && !transport.isLinked(id)) ?? [];
    this.#forget((server) => server === unproven);
  }

  #forget(which: (server: FoundServer) => boolean): void {
    const { transport, peers } = this.#deps;
    for (const [peer, server] of this.#servers) {
      if (!which(server)) continue;
      this.#servers.delete(peer);
      if (!peers.isKept(peer)) transport.release(peer);
    }
  }

  /** Sends a discovery query to a server. Resolves with null if there is no link, or no answer
   * came. */
  #ask(peer: PeerId, seeds: readonly string[]): Promise<Answer | null> {
    const query = (ref: number) => ({ type: 'discoveryQuery', ref, seeds }) as const;
    return new Promise((resolve) => {
      const isSent = this.#deps.requests.ask(peer, query, answerMillisMax, (result) =>
        resolve(result.type === 'discoveryReply' ? result.answer : null),
      );
      if (!isSent) resolve(null);
    });
  }

  /** The addresses in PEERS, both as given and resolved to IP addresses. Addresses of this machine
   * become loopback addresses, because other machines may have the same addresses (172.17.0.1). */
  async #resolvedSeeds(): Promise<readonly string[]> {
    const { transport } = this.#deps;
    const seeds = this.#options.seeds.addresses;
    const resolved = await Promise.all(seeds.map((seed) => transport.resolve(seed)));
    const ownHosts = new Set(transport.addresses().map(hostOf));
    const addresses = [...resolved.flat(), ...seeds].map((address) => {
      if (!ownHosts.has(hostOf(address))) return address;
      return formatAddress({ host: '127.0.0.1', port: portOf(address) });
    });
    return [...new Set(addresses)].slice(0, seedsMax);
  }

  /** The address at which this server reaches a member, as far as known. */
  #addressOf(peer: PeerId, { addresses }: Handshake): string {
    const remote = this.#deps.peers.remoteAddressOf(peer);
    const host = remote.slice(0, remote.lastIndexOf(':') + 1);
    return addresses.find((address) => address.startsWith(host)) ?? addresses[0] ?? remote;
  }

  #pause(millis: number): Promise<void> {
    return new Promise((resolve) => this.#deps.clock.after(millis, resolve));
  }
}

function isGone({ silentRounds }: FoundServer): boolean {
  return silentRounds >= silentRoundsMax;
}

function keyOf(clusters: readonly FoundCluster[]): string {
  return clusters.map(({ clusterId, relation }) => `${clusterId} ${relation}`).join();
}
