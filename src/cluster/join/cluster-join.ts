/**
 * Joins a server to an existing cluster. The server dials the addresses that it was given (PEERS),
 * or that mDNS finds, and asks one member at a time for admission, until a member admits it. If
 * members of several clusters answer, none is asked. A join never creates a cluster: finding no
 * server is no reason to.
 */

import { Backoff } from '../../base/backoff.ts';
import type { PeerAddresses } from '../../base/encoding/address-list.ts';
import { type ClusterContact, chooseCluster } from '../../proto/client/cluster-advice.ts';
import { whyIncompatible } from '../../replica/links/peers.ts';
import type { ControlMessage } from '../../transport/messages/peer-messages.ts';
import type { Handshake, PeerId } from '../../transport/transport.ts';
import type { ProbedServer, ProbeResult, Search } from '../discovery/address-prober.ts';
import type { Seeds } from '../discovery/seeds.ts';
import type { ControlResult } from '../operator/control-requests.ts';
import type { JoinDeps } from './join-deps.ts';

/** How long admission may take, milliseconds. An election may be in progress. */
const admissionMillisMax = 25_000;

/** The first and the longest pause after a failed join request, milliseconds. The pause doubles
 * each time. */
const backoff = new Backoff(200, 2000);

/**
 * How long a join waits for the other addresses after the first member has answered, milliseconds.
 * Their answers may show a second cluster. A silent address delays the join by no more than this.
 */
const secondAnswerMillisMax = 500;

/** The most discovered addresses that are kept. Any host can announce false addresses, so the
 * oldest are dropped. */
const discoveredMax = 256;

/** What the last dial of an address found. */
interface Finding {
  readonly address: string;
  /** `foreign`: another program, or a server that rejects the handshake. `waiting`: a server that
   * has no cluster either. */
  readonly kind: 'unreachable' | 'itself' | 'foreign' | 'waiting' | 'restored' | 'member';
  /** The result of the dial for operators, one line. */
  readonly text: string;
}

/** A server that is in a cluster. */
type FoundMember = ClusterContact & ProbedServer;

/** The answer of a cluster that admitted this server. */
export type Joined = Extract<ControlMessage, { type: 'joined' }>;

export interface ClusterJoinDeps extends Omit<JoinDeps, 'send' | 'fatal'> {
  /** Called for each server that has answered at one of the addresses, again in each round of
   * dials. */
  readonly met: (peer: PeerId) => void;
  /** Whether the member that sent this handshake may be asked to admit this server. */
  readonly mayAsk: (handshake: Handshake) => boolean;
  /** Writes this server's identity to the data directory, so that it survives a restart, then calls
   * `kept`. */
  readonly keepIdentity: (kept: () => void) => void;
  /** Called in each round of dials, because the text of `waitingFor` may have changed. */
  readonly changed: () => void;
  /** Called when a cluster has admitted this server. */
  readonly joined: (joined: Joined) => void;
  /**
   * Called in each round in which all addresses have been dialled, and none leads to a cluster.
   * @param isComplete whether all sources of seed addresses, such as DNS, work
   */
  readonly foundNone: (isComplete: boolean) => void;
}

/** The search of one server for a cluster that admits it. */
export class ClusterJoin implements Search {
  readonly #deps: ClusterJoinDeps;
  readonly #seeds: Seeds;
  readonly #discovered = new Set<string>();
  /** Why the member at each address did not admit this server; null: the member was asked, and has
   * not answered yet. */
  readonly #rejections = new Map<string, string | null>();
  /** The number of failed join requests. It sets the backoff, and rotates through the members,
   * because a member may be unable to reach its leader. */
  #requests = 0;
  /** When the first member answered a dial, monotonic milliseconds; null: no member answers. */
  #foundAtMillis: number | null = null;
  /** When the next request may be sent, monotonic milliseconds. Infinite during a request. */
  #askAtMillis = 0;
  #isStopped = false;

  constructor(seeds: Seeds, deps: ClusterJoinDeps) {
    this.#seeds = seeds;
    this.#deps = deps;
  }

  start(): void {
    this.#deps.prober.add(this);
  }

  stop(): void {
    this.#isStopped = true;
    this.#deps.prober.remove(this);
  }

  /** Adds the addresses of a server that was found on the network. */
  discovered(addresses: readonly string[]): void {
    for (const address of addresses) this.#discovered.add(address);
    for (const old of [...this.#discovered].slice(0, -discoveredMax)) this.#discovered.delete(old);
  }

  addresses(): readonly string[] {
    return [...new Set([...this.#seeds.addresses, ...this.#discovered])];
  }

  poll(): void {
    const { prober, met, foundNone, changed } = this.#deps;
    this.#seeds.refresh();
    const addresses = this.addresses();
    for (const old of this.#rejections.keys()) {
      if (!addresses.includes(old)) this.#rejections.delete(old);
    }
    for (const { peer } of prober.serversAt(addresses, 'accepted')) met(peer);
    const { areAllDialled } = this;
    this.#askIfDue(areAllDialled);
    if (areAllDialled && !this.#hasFound('member', 'restored')) {
      foundNone(this.#seeds.problems.length === 0);
    }
    if (!this.#isStopped) changed();
  }

  /** Whether a dial of each known address has ended. */
  get areAllDialled(): boolean {
    return this.addresses().every((address) => this.#deps.prober.resultAt(address) !== undefined);
  }

  /** Describes in one line what the join waits for. */
  waitingFor(): string {
    if (this.addresses().length === 0) {
      if (this.#seeds.areGiven) return 'the addresses of its peers';
      return 'a server of the cluster to be found by mDNS; without mDNS, give --peers';
    }
    const findings = this.findings();
    if (findings.length === 0) return `an answer of ${this.addresses().join(', ')}`;
    return `a cluster to join (${findings.join('; ')})`;
  }

  /** One line that asks the operator to choose a cluster for this server; null: no need to. */
  get question(): string | null {
    const clusters = oneOfEachCluster(this.#candidates());
    if (clusters.length < 2) return null;
    const advice = chooseCluster(clusters);
    return `a decision: this server may belong to ${clusters.length} clusters. ${advice}`;
  }

  /**
   * The result of the last dial of each address, one line each.
   * @param except the kind of result to leave out
   */
  findings(except?: Finding['kind']): readonly string[] {
    return this.#findings()
      .filter(({ kind }) => kind !== except)
      .map(({ address, text }) => `${address}: ${text}`);
  }

  /** Whether a server without a cluster answers at every address. Any other address may lead to a
   * cluster. */
  get metOnlyWaitingPeers(): boolean {
    const waiting = this.#findings().filter(({ kind }) => kind === 'waiting' || kind === 'itself');
    return waiting.length > 0 && waiting.length === this.addresses().length;
  }

  /** Whether PEERS names this server among others, as a list of all members does. */
  get isOneOfItsPeers(): boolean {
    return this.#hasFound('itself') && this.#hasFound('waiting', 'unreachable');
  }

  /** The other servers that have answered, each with the addresses that lead to it. */
  get namedPeers(): readonly PeerAddresses[] {
    const named = new Map<PeerId, string[]>();
    for (const { peer, address } of this.#deps.prober.serversAt(this.addresses(), 'accepted')) {
      named.getOrInsert(peer, []).push(address);
    }
    return [...named].map(([peerId, at]) => ({ peerId, addresses: at }));
  }

  /** Whether a server of another cluster, or another program, answers at an address. */
  get metUnknownPeers(): boolean {
    return this.#hasFound('foreign');
  }

  /** The name of the cluster at the addresses in PEERS, if it differs from this server's cluster
   * name. Null if there is no such cluster, or if the clusters there have several names. */
  get otherClusterName(): string | null {
    const servers = this.#deps.prober.serversAt(this.#seeds.addresses, 'accepted', 'rejected');
    const { self } = this.#deps.peers;
    const names = servers.flatMap(({ handshake }) => {
      const mayJoin = handshake.clusterId !== null && whyIncompatible(self, handshake) === null;
      return mayJoin ? handshake.clusterName : [];
    });
    const [name = null, ...more] = new Set(names);
    return more.length > 0 || name === self.clusterName ? null : name;
  }

  #hasFound(...kinds: readonly Finding['kind'][]): boolean {
    return this.#findings().some(({ kind }) => kinds.includes(kind));
  }

  #findings(): readonly Finding[] {
    return this.addresses().flatMap((address) => {
      const result = this.#deps.prober.resultAt(address);
      return result === undefined ? [] : { address, ...this.#findingOf(address, result) };
    });
  }

  #findingOf(address: string, result: ProbeResult): Omit<Finding, 'address'> {
    if (result.kind !== 'accepted') {
      const isForeign = result.kind === 'foreign' || result.kind === 'rejected';
      const text = result.reason.replace(`${address}: `, '');
      if (result.kind === 'ownKey') return { kind: 'itself', text };
      return { kind: isForeign ? 'foreign' : 'unreachable', text };
    }
    const { name, clusterId, restored } = result.handshake;
    if (clusterId !== null) {
      return { kind: 'member', text: this.#rejections.get(address) ?? `${name} is in a cluster` };
    }
    return restored === undefined
      ? { kind: 'waiting', text: `${name} has not joined a cluster yet` }
      : { kind: 'restored', text: `${name} is restored, and has not started its cluster yet` };
  }

  /** The members that have answered, and that this server may ask. */
  #candidates(): readonly FoundMember[] {
    const { prober, mayAsk } = this.#deps;
    return prober.serversAt(this.addresses(), 'accepted').flatMap((found) => {
      const { clusterId, name: server } = found.handshake;
      return clusterId !== null && mayAsk(found.handshake) ? { ...found, clusterId, server } : [];
    });
  }

  #askIfDue(areAllDialled: boolean): void {
    const { clock, transport } = this.#deps;
    const now = clock.monotonicMillis();
    const candidates = this.#candidates();
    this.#foundAtMillis = candidates.length === 0 ? null : (this.#foundAtMillis ?? now);
    if (oneOfEachCluster(candidates).length !== 1 || now < this.#askAtMillis) return;
    if (!areAllDialled && now - (this.#foundAtMillis ?? now) < secondAnswerMillisMax) return;
    const linked = candidates.filter(({ peer }) => transport.isLinked(peer));
    const member = linked[this.#requests % linked.length];
    if (member !== undefined) this.#ask(member);
  }

  /** Asks a member to admit this server. */
  #ask(member: FoundMember): void {
    const { peers, requests, transport, keepIdentity, log } = this.#deps;
    const { address, server, peer, handshake } = member;
    if (!this.#rejections.has(address)) {
      this.#rejections.set(address, null);
      log.info({ address, server }, 'asking to join');
    }
    this.#askAtMillis = Number.POSITIVE_INFINITY;
    transport.keep(peer, [address, ...handshake.addresses]);
    const { incarnation, name, machineVersion } = peers.self;
    const self = { peerId: transport.self, incarnation, name };
    const request = (ref: number) => ({ type: 'join', ref, member: self, machineVersion }) as const;
    const end = (result: ControlResult): void => this.#answered(member, result);
    // The identity is written first. The cluster may admit this server and the answer get lost, and
    // then the server must ask again with the same identity, even after a restart.
    keepIdentity(() => {
      const isSent = !this.#isStopped && requests.ask(peer, request, admissionMillisMax, end);
      if (!isSent) end({ type: 'disconnected' });
    });
  }

  #answered({ address, peer }: FoundMember, result: ControlResult): void {
    if (this.#isStopped) return;
    const { clock, transport, joined } = this.#deps;
    if (result.type === 'joined') {
      this.stop();
      return joined(result);
    }
    transport.release(peer);
    const silence =
      result.type === 'timeout' ? 'did not answer in time' : 'the connection was lost';
    this.#rejections.set(address, result.type === 'rejected' ? result.error.message : silence);
    this.#requests += 1;
    this.#askAtMillis = clock.monotonicMillis() + backoff.after(this.#requests);
  }
}

function oneOfEachCluster(members: readonly FoundMember[]): readonly FoundMember[] {
  return [...new Map(members.map((member) => [member.clusterId, member])).values()];
}
