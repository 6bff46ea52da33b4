/**
 * Runs the first start after a restore (cluster/bootstrap/rules/restored-start.ts). It dials PEERS,
 * the servers that mDNS finds and those that other restored servers know, and carries out each
 * step. Until it ends, this server is in no cluster, and serves no data.
 *
 * Invariant: a group is on disk before a handshake reports it, and no step is taken meanwhile.
 */

import type { RestoredReport } from '../../transport/messages/handshake.js';
import type { Handshake, PeerId } from '../../transport/transport.js';
import type { Search } from '../discovery/address-prober.js';
import type { Seeds } from '../discovery/seeds.js';
import type { JoinDeps } from '../join/join-deps.js';
import { isStartupState } from './rules/first-start.js';
import { hasSameBackup, type ReachedServer, restoredStep } from './rules/restored-start.js';

/** The time between two steps, milliseconds. A start takes about four. */
const stepMillis = 200;

/** How long a member may take to answer, milliseconds. */
const answerMillisMax = 3000;

/** How long a server without PEERS looks for others before it reports a group, milliseconds. mDNS
 * needs about a second. */
const searchMillis = 1500;

/** Most addresses that are dialled besides the seeds. */
const addressesMax = 256;

/** What the first start after a restore needs of the server. */
export interface RestoredPlan {
  /** EXPECT; null: not set. */
  readonly expect: number | null;
  /** Writes the group to the data directory, durably. If that fails, the process ends. */
  readonly saveGroup: (group: readonly string[], saved: () => void) => void;
  /** This server starts the cluster in its directory. */
  readonly start: () => void;
  /** It joins this cluster instead. @param addresses of the servers that it has reached */
  readonly join: (clusterId: string, addresses: readonly string[]) => void;
}

/** The first start of one restored server. */
export class RestoredStartRunner implements Search {
  readonly #plan: RestoredPlan;
  readonly #seeds: Seeds;
  readonly #deps: JoinDeps;
  /** Addresses that mDNS or other restored servers have reported. */
  readonly #discovered = new Set<string>();
  /** Peers that have had a link to this server. */
  readonly #seen = new Set<PeerId>();
  /** What members have answered: whether their cluster knows the name of this server. */
  readonly #knowsName = new Map<PeerId, boolean>();
  /** When the next step is due, monotonic milliseconds. Infinite while one is carried out. */
  #stepAtMillis = Number.POSITIVE_INFINITY;
  #waitingFor = 'other restored servers';
  #hasConflict = false;

  constructor(plan: RestoredPlan, seeds: Seeds, deps: JoinDeps) {
    this.#plan = plan;
    this.#seeds = seeds;
    this.#deps = deps;
  }

  /** Begins, once the network is open. */
  start(): void {
    this.#seeds.refresh();
    this.#stepAfter(this.#seeds.areGiven ? stepMillis : searchMillis);
    this.#deps.prober.add(this);
  }

  stop(): void {
    this.#deps.prober.remove(this);
  }

  addresses(): readonly string[] {
    return [...this.#seeds.addresses, ...this.#discovered];
  }

  poll(): void {
    if (this.#deps.clock.monotonicMillis() < this.#stepAtMillis) return;
    this.#stepAtMillis = Number.POSITIVE_INFINITY;
    this.#step();
  }

  /** One line. */
  get waitingFor(): string {
    return this.#waitingFor;
  }

  /** Whether it only waits for servers that are not started yet. */
  get isEarly(): boolean {
    return !this.#hasConflict;
  }

  /** A link to this peer is up. */
  seen(peer: PeerId): void {
    if (this.#seen.size < addressesMax) this.#seen.add(peer);
  }

  /** mDNS found a server. With PEERS, it does not count. */
  discovered(addresses: readonly string[]): void {
    if (!this.#seeds.areGiven) this.#addAddresses(addresses);
  }

  get #own(): RestoredReport {
    return this.#deps.peers.self.restored as RestoredReport;
  }

  #stepAfter(millis: number): void {
    this.#stepAtMillis = this.#deps.clock.monotonicMillis() + millis;
  }

  #step(): void {
    const { peers } = this.#deps;
    this.#seeds.refresh();
    const reached = this.#reached();
    this.#introduce(reached);
    this.#askMembers(reached);
    const step = restoredStep({
      name: peers.self.name,
      own: this.#own,
      expect: this.#plan.expect,
      unanswered: [...this.#seeds.problems, ...this.#unanswered()],
      servers: [...reached.values()],
    });
    switch (step.kind) {
      case 'start':
        return this.#plan.start();
      case 'join':
        return this.#plan.join(
          step.clusterId,
          [...reached.keys()].flatMap((peer) => peers.addressesOf(peer)),
        );
      case 'report':
        return this.#report(step.group);
      default:
        this.#log(step.waitingFor, step.kind === 'conflict');
        return this.#stepAfter(stepMillis);
    }
  }

  /** Why seeds have not answered, one line each. */
  #unanswered(): readonly string[] {
    return this.#seeds.addresses.flatMap((address) => {
      const result = this.#deps.prober.resultAt(address);
      if (result === undefined) return `${address}: no answer yet`;
      return result.kind === 'accepted' || result.kind === 'ownKey' ? [] : result.reason;
    });
  }

  /** The servers that have a link to this one, or have answered at an address. */
  #reached(): ReadonlyMap<PeerId, ReachedServer> {
    const { peers, transport, prober } = this.#deps;
    const reached = new Map<PeerId, ReachedServer>();
    const add = (peer: PeerId, handshake: Handshake | undefined, isSeed: boolean): void => {
      if (handshake === undefined || reached.get(peer)?.isSeed === true) return;
      const { name, restored = null } = handshake;
      const clusterId = handshake.clusterId ?? handshake.formerClusterId ?? null;
      const knowsName = this.#knowsName.get(peer) ?? null;
      reached.set(peer, { name, clusterId, knowsName, restored, isSeed });
    };
    for (const peer of this.#seen) {
      if (transport.isLinked(peer)) add(peer, peers.peerHandshake(peer), false);
      else this.#seen.delete(peer);
    }
    for (const { address, peer, handshake } of prober.serversAt(this.addresses(), 'accepted')) {
      add(peer, handshake, this.#seeds.addresses.includes(address));
    }
    return reached;
  }

  /** All restored servers must reach one another, even if PEERS name only some. */
  #introduce(reached: ReadonlyMap<PeerId, ReachedServer>): void {
    const { peers, send } = this.#deps;
    const known = [...reached]
      .filter(([, { clusterId }]) => clusterId === null)
      .map(([peerId]) => ({ peerId, addresses: peers.addressesOf(peerId) }));
    peers.keepForNow(known);
    for (const [peer, { restored }] of reached) {
      if (restored !== null) send(peer, { type: 'peers', peers: known });
    }
    this.#addAddresses(peers.unlinkedAddresses());
  }

  /** Asks servers of a cluster that began with this backup whether it knows this server's name. */
  #askMembers(reached: ReadonlyMap<PeerId, ReachedServer>): void {
    const { peers, requests } = this.#deps;
    const query = (ref: number) => ({ type: 'discoveryQuery', ref, seeds: [] }) as const;
    for (const [peerId, { clusterId, knowsName }] of reached) {
      if (clusterId === null || knowsName !== null) continue;
      if (!hasSameBackup(clusterId, this.#own.clusterId)) continue;
      peers.keepForNow([{ peerId, addresses: peers.addressesOf(peerId) }]);
      requests.ask(peerId, query, answerMillisMax, (result) => {
        if (result.type !== 'discoveryReply' || isStartupState(result.answer)) return;
        this.#knowsName.set(peerId, result.answer !== 'nameFree');
      });
    }
  }

  #report(group: readonly string[]): void {
    this.#plan.saveGroup(group, () => {
      this.#deps.peers.reportRestored({ ...this.#own, group });
      this.#stepAfter(0);
    });
  }

  #log(waitingFor: string, isConflict: boolean): void {
    const { log } = this.#deps;
    const line = isConflict ? `an operator, because ${waitingFor}` : waitingFor;
    if (line === this.#waitingFor) return;
    this.#waitingFor = line;
    this.#hasConflict = isConflict;
    if (isConflict) log.error({ reason: waitingFor }, 'the restored cluster cannot start');
    else log.info({ waitingFor }, 'restored; looking for other restored servers');
  }

  #addAddresses(addresses: readonly string[]): void {
    for (const address of addresses) {
      if (this.#discovered.size < addressesMax) this.#discovered.add(address);
    }
  }
}
