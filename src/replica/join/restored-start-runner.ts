/**
 * Runs the first start after a restore (membership/bootstrap/restored-start.ts). It dials PEERS,
 * the servers that mDNS finds and those that other restored servers know, and carries out each
 * step. Until it ends, this server is in no cluster, and serves no data.
 *
 * Invariant: a group is on disk before a handshake reports it, and no step is taken meanwhile.
 */

import type { Timer } from '../../base/clock.js';
import { isStartupState } from '../../membership/bootstrap/first-start.js';
import {
  hasSameBackup,
  type ReachedServer,
  restoredStep,
} from '../../membership/bootstrap/restored-start.js';
import type { Handshake, PeerId } from '../../network/transport.js';
import type { DiskError } from '../../storage/disk/disk.js';
import type { RestoredReport } from '../../wire/peer/handshake.js';
import { type JoinDeps, type Probed, probeAddress } from './join-deps.js';
import type { Seeds } from './seeds.js';

/** The time between two steps, milliseconds. A start takes about four. */
const tickMillis = 200;

/** How long one address may take to answer, and the pause after it, milliseconds. */
const probeMillisMax = 3000;
const probePauseMillis = 500;

/** How long a server without PEERS looks for others before it reports a group, milliseconds. mDNS
 * needs about a second. */
const searchMillis = 1500;

/** Most addresses that are dialled. */
const addressesMax = 256;

/** What the first start after a restore needs of the server. */
export interface RestoredPlan {
  /** EXPECT; null: not set. */
  readonly expect: number | null;
  /** Writes the group to the data directory, durably. */
  readonly saveGroup: (group: readonly string[], done: (error: DiskError | null) => void) => void;
  /** This server starts the cluster in its directory. */
  readonly start: () => void;
  /** It joins this cluster instead. @param addresses of the servers that it has reached */
  readonly join: (clusterId: string, addresses: readonly string[]) => void;
}

/** The first start of one restored server. */
export class RestoredStartRunner {
  readonly #plan: RestoredPlan;
  readonly #seeds: Seeds;
  readonly #deps: JoinDeps;
  readonly #answers = new Map<string, Probed>();
  /** Peers that have had a link to this server. */
  readonly #seen = new Set<PeerId>();
  /** What members have answered: whether their cluster knows the name of this server. */
  readonly #knowsName = new Map<PeerId, boolean>();
  #timer: Timer | null = null;
  #isStopped = false;
  #waitingFor = 'other restored servers';
  #hasConflict = false;

  constructor(plan: RestoredPlan, seeds: Seeds, deps: JoinDeps) {
    this.#plan = plan;
    this.#seeds = seeds;
    this.#deps = deps;
  }

  /** Begins, once the network is open. */
  start(): void {
    this.#dialSeeds();
    this.#tickAfter(this.#seeds.areGiven ? tickMillis : searchMillis);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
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
    if (!this.#seeds.areGiven) for (const address of addresses) this.#dial(address);
  }

  get #own(): RestoredReport {
    return this.#deps.peers.self.restored as RestoredReport;
  }

  #tickAfter(millis: number): void {
    if (!this.#isStopped) this.#timer = this.#deps.clock.after(millis, () => this.#tick());
  }

  #tick(): void {
    const { peers } = this.#deps;
    this.#dialSeeds();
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
        return this.#tickAfter(tickMillis);
    }
  }

  #dialSeeds(): void {
    this.#seeds.refresh();
    for (const address of this.#seeds.addresses) this.#dial(address);
  }

  /** Why seeds have not answered, one line each. */
  #unanswered(): readonly string[] {
    return this.#seeds.addresses.flatMap((address) => {
      const answer = this.#answers.get(address);
      if (answer === undefined) return `${address}: too many addresses; restart this server`;
      return answer.kind === 'unreachable' || answer.kind === 'foreign' ? answer.reason : [];
    });
  }

  /** The servers that have a link to this one, or have answered at an address. */
  #reached(): ReadonlyMap<PeerId, ReachedServer> {
    const { peers, transport } = this.#deps;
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
    for (const [address, answer] of this.#answers) {
      if (answer.kind !== 'answered') continue;
      const handshake = peers.peerHandshake(answer.peer) ?? answer.handshake;
      add(answer.peer, handshake, this.#seeds.addresses.includes(address));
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
    for (const address of peers.unlinkedAddresses()) this.#dial(address);
  }

  /** Asks servers of a cluster that began with this backup whether it knows this server's name. */
  #askMembers(reached: ReadonlyMap<PeerId, ReachedServer>): void {
    const { peers, requests } = this.#deps;
    const query = (ref: number) => ({ type: 'discoveryQuery', ref, seeds: [] }) as const;
    for (const [peerId, { clusterId, knowsName }] of reached) {
      if (clusterId === null || knowsName !== null) continue;
      if (!hasSameBackup(clusterId, this.#own.clusterId)) continue;
      peers.keepForNow([{ peerId, addresses: peers.addressesOf(peerId) }]);
      requests.ask(peerId, query, probeMillisMax, (result) => {
        if (result.type !== 'discoveryReply' || isStartupState(result.answer)) return;
        this.#knowsName.set(peerId, result.answer !== 'nameFree');
      });
    }
  }

  #report(group: readonly string[]): void {
    const { peers, fatal } = this.#deps;
    this.#plan.saveGroup(group, (error) => {
      if (error !== null) return fatal(`identity not written: ${error.message}`);
      peers.reportRestored({ ...this.#own, group });
      this.#tickAfter(0);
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

  /** Dials an address from now on. */
  #dial(address: string): void {
    if (this.#answers.has(address) || this.#answers.size >= addressesMax) return;
    this.#answers.set(address, { kind: 'unreachable', reason: `${address}: no answer yet` });
    void this.#probe(address);
  }

  async #probe(address: string): Promise<void> {
    const { clock, ownKeyAt } = this.#deps;
    if (this.#isStopped) return;
    const answer = await probeAddress(this.#deps, address, probeMillisMax);
    this.#answers.set(address, answer);
    if (this.#isStopped) return;
    if (answer.kind === 'ownKey') ownKeyAt(address);
    else clock.after(probePauseMillis, () => void this.#probe(address));
  }
}
