/**
 * The searches that a member runs besides its links: for members at new addresses, members that
 * lost their disk (lost-members.ts), and other clusters of the same name
 * (gossip/other-clusters.ts). This file also logs why a link was rejected.
 *
 * While there is no leader, the member dials the addresses that it was started with (PEERS), and
 * all addresses that it remembers. Servers that answer send their handshake, which contains
 * addresses. So the members find one another even if all addresses have changed, and a new member
 * finds members that its log does not name yet.
 *
 * A search makes no server a member. It only opens links, on which the rules of the log apply.
 */

import { noMember } from '../../raft/types.ts';
import type { Handshake, PeerId } from '../../transport/transport.ts';
import type { OtherClusters } from '../gossip/other-clusters.ts';
import type { JoinDeps } from '../join/join-deps.ts';
import type { Search } from './address-prober.ts';
import { LostMembers, type LostMembersDeps } from './lost-members.ts';

/** How long the leader must be unknown before the search begins, milliseconds. An election alone is
 * no reason to search. */
const waitLimitMillis = 1500;

export interface PeerSearchDeps extends LostMembersDeps, Pick<JoinDeps, 'log' | 'clock'> {
  readonly others: OtherClusters;
}

/** Looks for the servers that a member has no link to. */
export class PeerSearch implements Search {
  /** Searches for lost members, and answers servers that look for a cluster. */
  readonly lost: LostMembers;
  readonly #deps: PeerSearchDeps;
  #leaderlessSince: number | null = null;
  /**
   * Addresses to dial once, with or without a leader: first the seeds, later other addresses where
   * members may be. So an operator soon learns of a server in another cluster, or of a server that
   * runs on a copy of this server's data directory.
   */
  readonly #unasked: Set<string>;
  #isReported = false;
  /** The last peer whose handshake was rejected only because one side is about to adopt the other's
   * cluster name. Its rejection of this server is not logged. */
  #renaming: PeerId | null = null;

  constructor(deps: PeerSearchDeps) {
    this.#deps = deps;
    this.#unasked = new Set(deps.seeds.addresses);
    this.lost = new LostMembers(deps);
  }

  /** Starts the searches. This server must be a member. */
  start(): void {
    this.#refreshSeeds();
    this.#deps.prober.add(this);
    this.#deps.prober.add(this.lost);
  }

  addresses(): readonly string[] {
    const { prober, others, transport } = this.#deps;
    for (const address of this.#unasked) {
      const isOwn = transport.addresses().includes(address);
      if (isOwn || prober.resultAt(address) !== undefined) this.#unasked.delete(address);
    }
    for (const address of others.takeDials()) this.#unasked.add(address);
    return [...this.#unasked, ...this.#whileLeaderless()];
  }

  /** Has the peer dialled at the host from which it connects, to test whether it can be reached
   * there. */
  linkUp(peer: PeerId): void {
    for (const address of this.#deps.peers.untriedAddresses(peer)) this.#unasked.add(address);
  }

  /** Handles a server that mDNS found: learns a member's addresses, or checks a stranger for
   * another cluster. */
  discovered(peer: PeerId, addresses: readonly string[]): void {
    const { transport, peers, others } = this.#deps;
    if (peers.isKnown(peer)) peers.learnMember(peer, addresses);
    else if (!transport.isLinked(peer)) others.announced(peer, addresses);
  }

  /** Logs that this server rejected the handshake of a peer, unless the rejection is expected or
   * known. */
  rejected(peer: PeerId, handshake: Handshake, reason: string): void {
    const { peers, others, log } = this.#deps;
    if (takesNameOf(handshake, peers.self) || takesNameOf(peers.self, handshake)) {
      this.#renaming = peer;
      return;
    }
    if (others.met(peer, handshake) || !peers.isNews(peer, reason)) return;
    log.warn({ server: handshake.name, peer, reason }, 'handshake rejected');
  }

  /**
   * Handles a peer's rejection of this server's handshake.
   * @param address where the peer was dialled; null: the peer dialled this server
   */
  rejectedBy(peer: PeerId, address: string | null, reason: string): void {
    const { peers, others } = this.#deps;
    const handshake = peers.peerHandshake(peer);
    // The peer's handshake may still be known from a link that lasted until this server got into
    // another cluster.
    if (handshake !== undefined) others.met(peer, handshake);
    if (!others.has(peer) && peer !== this.#renaming) peers.rejectedBy(peer, address, reason);
  }

  /** All known addresses, if there has been no leader for a while. */
  #whileLeaderless(): readonly string[] {
    const { clock, peers, log, seeds, replica } = this.#deps;
    if (replica().core.leader !== noMember) {
      this.#leaderlessSince = null;
      this.#isReported = false;
      return [];
    }
    const now = clock.monotonicMillis();
    this.#leaderlessSince ??= now;
    if (now - this.#leaderlessSince < waitLimitMillis) return [];
    this.#refreshSeeds();
    const addresses = [...new Set([...seeds.addresses, ...peers.unlinkedAddresses()])];
    if (addresses.length > 0 && !this.#isReported) {
      log.info({ addresses }, 'no leader; looking for the other members');
      this.#isReported = true;
    }
    return addresses;
  }

  #refreshSeeds(): void {
    const { seeds } = this.#deps;
    seeds.refresh(() => {
      for (const address of seeds.addresses) this.#unasked.add(address);
    });
  }
}

type Named = Pick<Handshake, 'clusterName' | 'takesClusterName'>;

/** Whether `server` has another cluster name than `other` only because it was given none, and will
 * adopt that of its peers. This is a normal step of a join, and no reason for a warning. */
function takesNameOf(server: Named, other: Named): boolean {
  return server.takesClusterName === true && server.clusterName !== other.clusterName;
}
