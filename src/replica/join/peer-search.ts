/**
 * The servers that a member looks for besides its links: members at new addresses
 * (peer-rediscovery.ts), members that lost their disk (lost-members.ts), and other clusters of its
 * name (gossip/other-clusters.ts). It passes each event to the search that it concerns, and logs
 * why a link was rejected.
 */

import type { Log } from '../../base/log.js';
import type { ClusterRelation } from '../../membership/bootstrap/first-start.js';
import type { Handshake, PeerId } from '../../network/transport.js';
import type { OtherClusters } from '../gossip/other-clusters.js';
import type { Member } from '../member.js';
import { LostMembers, type LostMembersDeps } from './lost-members.js';
import { PeerRediscovery } from './peer-rediscovery.js';

export interface PeerSearchDeps extends LostMembersDeps {
  readonly log: Log;
  readonly others: OtherClusters;
  /** A server with this server's own key answers there. */
  readonly ownKeyAt: (address: string) => void;
}

/** The searches of one server. */
export class PeerSearch {
  readonly #deps: PeerSearchDeps;
  readonly #rediscovery: PeerRediscovery;
  readonly #lost: LostMembers;

  constructor(deps: PeerSearchDeps) {
    this.#deps = deps;
    this.#rediscovery = new PeerRediscovery(deps.seeds, deps);
    this.#lost = new LostMembers(deps);
  }

  stop(): void {
    this.#rediscovery.stop();
  }

  /** Once a tick. */
  ticked(member: Member, hasLeader: boolean): void {
    for (const address of this.#deps.others.takeDials()) this.#rediscovery.askOnce(address);
    this.#rediscovery.ticked(hasLeader);
    this.#lost.ticked(member);
  }

  /** Tests whether a member can be reached at the host from which it connects. */
  linkUp(peer: PeerId): void {
    for (const address of this.#deps.peers.untriedAddresses(peer)) {
      this.#rediscovery.askOnce(address);
    }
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
}
