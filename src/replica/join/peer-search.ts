/**
 * The servers that a member looks for besides its links: members at new addresses, members that
 * lost their disk (lost-members.ts), and other clusters of its name (gossip/other-clusters.ts). It
 * also logs why a link was rejected.
 *
 * While there is no leader, it dials the addresses that the server was started with (PEERS) and all
 * that it remembers. Servers that answer send their handshake, which contains addresses. So the
 * members find one another even if all addresses have changed, and a new member finds members that
 * its log does not name yet.
 *
 * It makes no server a member. It only opens links, on which the rules of the log apply.
 */

import type { ClusterRelation } from '../../membership/bootstrap/first-start.js';
import type { Handshake, PeerId } from '../../network/transport.js';
import type { OtherClusters } from '../gossip/other-clusters.js';
import type { Member } from '../member.js';
import { type JoinDeps, probeAddress } from './join-deps.js';
import { LostMembers, type LostMembersDeps } from './lost-members.js';

/** How long the leader must be unknown before the search begins, milliseconds. An election alone is
 * no reason to search. */
const waitLimitMillis = 1500;

/** The pause between two dials, milliseconds. */
const pauseMillis = 250;

/** How long one address may take, milliseconds. */
const probeMillisMax = 2000;

export interface PeerSearchDeps extends LostMembersDeps, Pick<JoinDeps, 'log' | 'ownKeyAt'> {
  readonly others: OtherClusters;
}

/** The searches of one server. */
export class PeerSearch {
  readonly #deps: PeerSearchDeps;
  readonly #lost: LostMembers;
  #leaderlessSince: number | null = null;
  #askedAt = Number.NEGATIVE_INFINITY;
  #next = 0;
  /** Addresses to dial once, all at the same time, with or without a leader: first the seeds, later
   * others where members may be. So an operator soon learns of a server in another cluster, or of
   * one that runs on a copy of this server's directory. */
  readonly #unasked: Set<string>;
  /** The number of dials in progress. */
  #asking = 0;
  #isReported = false;
  #isStopped = false;

  constructor(deps: PeerSearchDeps) {
    this.#deps = deps;
    this.#unasked = new Set(deps.seeds.addresses);
    this.#lost = new LostMembers(deps);
  }

  /** Called when this server starts as a member: the seeds of its sources are dialled once, too. */
  start(): void {
    this.#refresh();
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Once a tick. */
  ticked(member: Member, hasLeader: boolean): void {
    for (const address of this.#deps.others.takeDials()) this.#unasked.add(address);
    this.#search(hasLeader);
    this.#lost.ticked(member);
  }

  /** Tests whether a member can be reached at the host from which it connects. */
  linkUp(peer: PeerId): void {
    for (const address of this.#deps.peers.untriedAddresses(peer)) this.#unasked.add(address);
  }

  /** mDNS found a server. */
  discovered(peer: PeerId, addresses: readonly string[]): void {
    const { transport, peers, others } = this.#deps;
    if (peers.isKnown(peer)) peers.learnMember(peer, addresses);
    else if (!transport.isLinked(peer)) others.announced(peer, addresses);
  }

  /** This server rejected the handshake of a peer. */
  rejected(peer: PeerId, handshake: Handshake, reason: string): void {
    const { peers, others, log } = this.#deps;
    if (others.met(peer, handshake) || !peers.isNews(peer, reason)) return;
    log.warn({ server: handshake.name, peer, reason }, 'handshake rejected');
  }

  /** A peer rejected the handshake of this server. @param address where it was dialled, if so */
  rejectedBy(peer: PeerId, address: string | null, reason: string): void {
    const { peers, others } = this.#deps;
    const handshake = peers.peerHandshake(peer);
    // The two may have been linked until this server got into another cluster.
    if (handshake !== undefined) others.met(peer, handshake);
    if (!others.has(peer)) peers.rejectedBy(peer, address, reason);
  }

  /** Answers a server that looks for a cluster: see `LostMembers.relationTo`. */
  relationTo(member: Member, peer: PeerId, seeds: readonly string[]): Promise<ClusterRelation> {
    return this.#lost.relationTo(member, peer, seeds);
  }

  #search(hasLeader: boolean): void {
    const now = this.#deps.clock.monotonicMillis();
    if (this.#asking > 0 || this.#isStopped || now - this.#askedAt < pauseMillis) return;
    const own = new Set(this.#deps.transport.addresses());
    for (const address of this.#unasked) if (!own.has(address)) void this.#ask(address, now);
    this.#unasked.clear();
    if (hasLeader) {
      this.#leaderlessSince = null;
      this.#isReported = false;
      return;
    }
    this.#leaderlessSince ??= now;
    if (now - this.#leaderlessSince >= waitLimitMillis) this.#askNext(now);
  }

  #refresh(): void {
    const { seeds } = this.#deps;
    seeds.refresh(() => {
      for (const address of seeds.addresses) this.#unasked.add(address);
    });
  }

  #askNext(now: number): void {
    this.#refresh();
    const { peers, log, seeds } = this.#deps;
    const addresses = [...new Set([...seeds.addresses, ...peers.unlinkedAddresses()])];
    const address = addresses[this.#next % Math.max(1, addresses.length)];
    if (address === undefined) return;
    this.#next += 1;
    if (!this.#isReported) log.info({ addresses }, 'no leader; looking for the other members');
    this.#isReported = true;
    void this.#ask(address, now);
  }

  /** A peer that answers has completed the handshake, which is all that is needed. */
  async #ask(address: string, now: number): Promise<void> {
    this.#askedAt = now;
    this.#asking += 1;
    const { kind } = await probeAddress(this.#deps, address, probeMillisMax);
    this.#asking -= 1;
    if (kind === 'ownKey') this.#deps.ownKeyAt(address);
  }
}
