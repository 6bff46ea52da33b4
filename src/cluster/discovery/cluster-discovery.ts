/**
 * Finds out which clusters are on the network of a server that has none. It listens for about a
 * second: mDNS finds servers, and members that lost a server dial its address (lost-members.ts).
 * Then it asks all of them, and cluster/bootstrap/rules/first-start.ts decides from their answers.
 *
 * Invariant: a cluster that has answered is never forgotten. So a server that may belong to it
 * neither creates a cluster nor joins another one while that cluster restarts. The exception is an
 * unused cluster: its server may have given it up, and then it never answers again.
 */

import { formatAddress, hostOf, portOf } from '../../base/encoding/addresses.js';
import { chooseCluster } from '../../proto/client/cluster-advice.js';
import { type DiscoveryReply, seedsMax } from '../../transport/messages/peer-messages.js';
import type { Handshake, PeerId } from '../../transport/transport.js';
import {
  decisiveAnswer,
  type FirstStep,
  type FoundCluster,
  firstStep,
  isStartupState,
  type Survey,
} from '../bootstrap/rules/first-start.js';
import type { JoinDeps } from '../join/join-deps.js';
import type { Seeds } from './seeds.js';

/** How long it listens: the number of steps, and milliseconds per step. A pause of the process
 * counts as one step, not as the whole second. mDNS repeats its query in this time, because
 * datagrams are easily lost. */
const steps = 12;
const stepMillis = 100;

/** How long a server may take to answer, milliseconds. A member may dial addresses first. */
const answerMillisMax = 3000;

/** A server that has not answered in this many looks in a row is no longer waited for. It is gone,
 * or has another secret. */
const silentRoundsMax = 3;

/** The most looks that wait for servers which have not proved their key. Anyone can announce new
 * ones, without the secret. */
const unprovenRoundsMax = 6;

/** The most servers that are asked: limits a flood of false announcements. */
const serversMax = 256;

/** What an operator can do about a server that waits for a cluster which it has found. */
export const createInsteadAdvice =
  'to create a new one instead, start it with --leader (make: LEADER=1)';

type Answer = DiscoveryReply['answer'];

/** The settings that decide which clusters a server may join. */
export interface ClusterDiscoveryOptions {
  /** PEERS. If there are any, only a cluster that lists one of them is joined. */
  readonly seeds: Seeds;
  /** Without mDNS, only a cluster that misses this server is joined. @default false */
  readonly usesMdns?: boolean;
}

export interface ClusterDiscoveryDeps extends Omit<JoinDeps, 'send' | 'fatal'> {
  /** One of these two is called, once. @param addresses of the members that answered */
  readonly join: (cluster: FoundCluster, addresses: readonly string[]) => void;
  /** @param others clusters of the same name that this server does not join */
  readonly create: (others: readonly FoundCluster[]) => void;
  /** Called after each look at which it has to wait: `waitingFor` or `question` says why. */
  readonly changed: () => void;
}

interface FoundServer {
  readonly addresses: readonly string[];
  silentRounds: number;
  /** Whether it has completed a handshake. */
  isProven: boolean;
  /** Its answer, if it is a member. */
  cluster: FoundCluster | null;
}

/** The search of one server. */
export class ClusterDiscovery {
  readonly #options: ClusterDiscoveryOptions;
  readonly #deps: ClusterDiscoveryDeps;
  readonly #servers = new Map<PeerId, FoundServer>();
  readonly #clusters = new Map<string, FoundCluster>();
  /** Those of them that were unused at their last answer. */
  readonly #unused = new Set<string>();
  /** The clusters among which the operator must choose. */
  #choices: readonly FoundCluster[] = [];
  /** The servers that were about to start a cluster at the last look. */
  #creators: readonly string[] = [];
  #unprovenRounds = 0;
  #phase: 'new' | 'running' | 'stopped' = 'new';

  constructor(options: ClusterDiscoveryOptions, deps: ClusterDiscoveryDeps) {
    this.#options = options;
    this.#deps = deps;
  }

  /** Begins, unless it has begun before. Until then it only notes the servers that are found. */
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

  /** One line: what it waits for while there is no `question`. */
  get waitingFor(): string {
    if (this.#creators.length === 0) return 'a cluster to join; if there is none, it creates one';
    const creators = this.#creators.join(', ');
    return `the cluster that ${creators} is about to start; ${createInsteadAdvice}`;
  }

  /** What the operator must decide, one line; null: nothing. */
  get question(): string | null {
    const [first] = this.#choices;
    if (first === undefined) return null;
    const { name } = this.#deps.peers.self;
    const why =
      first.relation === 'missedElsewhere'
        ? `a server named ${name} is missed at another address`
        : `this server may belong to ${this.#choices.length} clusters`;
    const create = 'to create a new cluster, add --leader (make: LEADER=1)';
    return `a decision: ${why}. ${chooseCluster(this.#choices)}; ${create}`;
  }

  // ---- events ----

  /** mDNS found a server, or that server opened a link. */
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

  /** Asks all servers, also those that are found meanwhile, and acts on their answers. */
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
    // Nothing is awaited from here on: a server that has asked this one is among the answers.
    if (this.#phase !== 'running') return;
    const { peers, transport } = this.#deps;
    const self = { name: peers.self.name, peerId: transport.self };
    const isOneGone = unusedBefore.some((clusterId) => !this.#clusters.has(clusterId));
    // Others must learn that this server is searching again, before it may create a cluster.
    if (isOneGone) this.#choices = [];
    const isIncomplete = this.#waitsForSilent() || isOneGone;
    const earlierCreators = this.#creators;
    this.#creators = others.filter(({ state }) => state === 'creating').map(({ name }) => name);
    // A restored server may wait for its peers for a long time.
    if (this.#creators.some((name) => earlierCreators.includes(name))) this.#deps.changed();
    this.#take(firstStep({ self, clusters: [...this.#clusters.values()], others, isIncomplete }));
  }

  /** Whether a server that has not answered is still waited for. Called once a look. */
  #waitsForSilent(): boolean {
    const silent = [...this.#servers.values()].filter(
      (one) => one.silentRounds > 0 && !isGone(one),
    );
    if (silent.some(({ isProven }) => isProven)) return true;
    return silent.length > 0 && ++this.#unprovenRounds <= unprovenRoundsMax;
  }

  /** Notes the answer of a server. @returns the server, if it has no cluster either. */
  #record(
    peer: PeerId,
    server: FoundServer,
    answer: Answer | null,
  ): Survey['others'][number] | null {
    const { peers } = this.#deps;
    const handshake = peers.peerHandshake(peer);
    server.isProven ||= handshake !== undefined;
    // A server of the same name is about to change what its cluster answers.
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
      // Which member answered last is no reason to ask again.
      if (keyOf(step.clusters) !== keyOf(this.#choices)) this.#choices = step.clusters;
      this.#deps.changed();
    }
  }

  /** A server with a link replaces one that may be forged. */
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

  /** Asks a server. Null: there is no link, or no answer came. */
  #ask(peer: PeerId, seeds: readonly string[]): Promise<Answer | null> {
    const query = (ref: number) => ({ type: 'discoveryQuery', ref, seeds }) as const;
    return new Promise((resolve) => {
      const isSent = this.#deps.requests.ask(peer, query, answerMillisMax, (result) =>
        resolve(result.type === 'discoveryReply' ? result.answer : null),
      );
      if (!isSent) resolve(null);
    });
  }

  /** PEERS as they were given and as numbers. Addresses of this machine become loopback addresses,
   * because other machines may have the same ones (172.17.0.1). */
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
