/**
 * Runs the first start after a restore from a backup (rules/restored-start.ts). The runner dials
 * PEERS, the servers that mDNS finds and the servers that other restored servers know, and carries
 * out each step. Until the runner ends, this server is in no cluster, and serves no data.
 *
 * Invariant: this server's group (the names of the restored servers that it has heard of) is on
 * disk before a handshake reports the group, and no step is taken during the write.
 */

import type { RestoredReport } from '../../transport/messages/handshake.ts';
import type { Handshake, PeerId } from '../../transport/transport.ts';
import type { Search } from '../discovery/address-prober.ts';
import type { Seeds } from '../discovery/seeds.ts';
import type { JoinDeps } from '../join/join-deps.ts';
import { isStartupState } from './rules/first-start.ts';
import { hasSameBackup, type ReachedServer, restoredStep } from './rules/restored-start.ts';

/** The time between two decisions of a restored server, milliseconds. A start takes about four. */
const stepMillis = 200;

/** How long a member may take to answer, milliseconds. */
const answerMillisMax = 3000;

/** How long a restored server without PEERS looks for other servers before its first decision,
 * milliseconds. mDNS needs about a second. */
const searchMillis = 1500;

/** Most addresses that are dialled besides the seeds. */
const addressesMax = 256;

/** What the first start after a restore needs of the server. */
export interface RestoredPlan {
  /** The setting EXPECT: how many servers must be found before the cluster starts; null: not
   * set. */
  readonly expect: number | null;
  /** Writes the names of the known restored servers to the data directory, durably. If the write
   * fails, the process ends. */
  readonly saveGroup: (group: readonly string[], saved: () => void) => void;
  /** Called when this server is to start the restored cluster in its data directory. */
  readonly start: () => void;
  /**
   * Called when this server is to join another server's cluster instead of starting its own.
   * @param addresses those of the servers that this server has reached
   */
  readonly join: (clusterId: string, addresses: readonly string[]) => void;
}

/** Decides with the other restored servers whether this server starts the cluster or joins it. */
export class RestoredStartRunner implements Search {
  readonly #plan: RestoredPlan;
  readonly #seeds: Seeds;
  readonly #deps: JoinDeps;
  /** Addresses that mDNS or other restored servers have reported. */
  readonly #discovered = new Set<string>();
  /** Peers that have had a link to this server. */
  readonly #seen = new Set<PeerId>();
  /** For each member that has answered: whether its cluster knows the name of this server. */
  readonly #knowsName = new Map<PeerId, boolean>();
  /** When the next step is due, monotonic milliseconds. Infinite while a step is carried out. */
  #stepAtMillis = Number.POSITIVE_INFINITY;
  #waitingFor = 'other restored servers';
  #hasConflict = false;

  constructor(plan: RestoredPlan, seeds: Seeds, deps: JoinDeps) {
    this.#plan = plan;
    this.#seeds = seeds;
    this.#deps = deps;
  }

  /** Starts looking for other restored servers. The transport must have started before. */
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

  /** Describes in one line what this restored server waits for. */
  get waitingFor(): string {
    return this.#waitingFor;
  }

  /** Whether this server only waits for servers that are not started yet, and not for an
   * operator. */
  get isEarly(): boolean {
    return !this.#hasConflict;
  }

  /** Notes that a link to this peer is up. */
  seen(peer: PeerId): void {
    if (this.#seen.size < addressesMax) this.#seen.add(peer);
  }

  /** Adds the addresses of a server that mDNS found. They are ignored if PEERS is set. */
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

  /** Why seed addresses have not answered, one line for each address. */
  #unanswered(): readonly string[] {
    return this.#seeds.addresses.flatMap((address) => {
      const result = this.#deps.prober.resultAt(address);
      if (result === undefined) return `${address}: no answer yet`;
      return result.kind === 'accepted' || result.kind === 'ownKey' ? [] : result.reason;
    });
  }

  /** The servers that have a link to this server, or have answered at a dialled address. */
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

  /** Tells each restored server the addresses of the others. All restored servers must reach one
   * another, even if PEERS names only some. */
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

  /** Asks members of a cluster that began with the same backup whether their cluster knows this
   * server's name. */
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
