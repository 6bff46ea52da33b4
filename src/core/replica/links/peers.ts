/**
 * The servers that this server knows, and how to reach them: address book, handshakes, and which
 * links to keep. A peer is identified by its key; its addresses only show where to dial it. Only
 * the log decides who is a member, and `follow` receives each configuration.
 *
 * Invariant: no handshake is accepted from another cluster, or with a member's id but another key
 * or incarnation than in a committed configuration.
 */

import type { BaseDeps } from '../../base/base-deps.ts';
import type { Timer } from '../../base/clock.ts';
import type { PeerAddresses } from '../../base/encoding/address-list.ts';
import {
  formatAddress,
  hostOf,
  isLoopbackHost,
  isWildcardHost,
  parseAddress,
  portOf,
} from '../../base/encoding/addresses.ts';
import type { Configuration, Index, MemberId, MemberInfo } from '../../raft/types.ts';
import type { RestoredReport } from '../../transport/messages/handshake.ts';
import type { Handshake, LinkPath, PeerId, Transport } from '../../transport/transport.ts';
import { addressesForRemote } from '../../wire/status/remote-view.ts';
import { probeTopology } from './probe-topology.ts';

/** The most peers in the address book. Beyond this limit, a new peer replaces an unused peer. */
const savedPeersMax = 1024;

/**
 * When this many handshakes are stored, the handshakes of unknown peers without a link are dropped.
 */
const peerHandshakesMax = 4096;

/** A handshake without a link after this time has failed, milliseconds: twice the transport's
 * limit. */
const handshakeTimeoutMillisMax = 10_000;

/** How long a removed member keeps its link, so that it learns of its removal, milliseconds. */
const releaseDelayMillis = 1000;

/** Version of the protocol between servers. Raise it with every change that an older server would
 * misread: servers with different versions do not connect, and say why. 1: development builds. */
export const peerProtocol = 11;

/** Why this server cannot work with the program that has sent a handshake, in one line; null: it
 * can. The other server logs the line too. */
export function whyIncompatible(self: SelfIdentity, other: Handshake): string | null {
  if (other.protocol !== peerProtocol) {
    return (
      `the protocols differ: ${self.name} (version ${self.version}) uses ${peerProtocol}, ` +
      `${other.name} (version ${other.version}) uses ${other.protocol}; ` +
      'install the same version on both'
    );
  }
  // The number of the protocol cannot tell these releases from 0.3, which accepts no other number.
  if (!/^0\.[12]\./.test(other.version)) return null;
  return (
    `${other.name} (version ${other.version}) is too old for ${self.name} (version ` +
    `${self.version}): stop all servers and upgrade them together, as the changelog says`
  );
}

/** What this server's handshakes say about it. */
export interface SelfIdentity
  extends Omit<Handshake, 'protocol' | 'addresses' | 'reachedYouAt' | 'run'> {
  /** The newest version of the state machine that this server supports. */
  readonly machineVersion: number;
}

export interface PeersDeps extends BaseDeps {
  readonly transport: Transport;
  /**
   * Saves the address book for the next start; errors are ignored. Peers in use come first, because
   * a server that must join again asks only the first peers in the book.
   */
  readonly save: (addressBook: readonly PeerAddresses[]) => void;
}

/**
 * The last handshake of a peer, and the addresses at which the two servers have reached each other.
 * A server behind a published port (a container, a cloud's address) does not know its public
 * address, but peers that dialled it report it in their handshakes. A dial verifies the key of the
 * server that answers. But a malicious member can report false addresses, so these never replace
 * what a server finds out by itself (transport/network/own-addresses.ts).
 */
interface Contact {
  readonly handshake: Handshake;
  readonly path: LinkPath;
  /** When the handshake arrived, monotonic milliseconds. */
  readonly atMillis: number;
  /** The address at which this server last dialled the peer; null if it never has. */
  readonly reachedAt: string | null;
  /** The address at which the peer last dialled this server; null if unknown. */
  readonly reachedUsAt: string | null;
}

/** The peers of one server. */
export class Peers {
  readonly #deps: PeersDeps;
  #self: SelfIdentity;
  readonly #addressBook = new Map<PeerId, readonly string[]>();
  readonly #contacts = new Map<PeerId, Contact>();
  /**
   * When the link to each peer was lost, monotonic milliseconds. A new handshake removes the entry.
   */
  readonly #lostAt = new Map<PeerId, number>();
  /** All members of all configurations since this process started. Messages still have to reach
   * members that were just removed, or added by a change that was rolled back. */
  readonly #directory = new Map<MemberId, MemberInfo>();
  /**
   * The index of the newest configuration that is known to be committed. A member's id is the index
   * of the entry that admitted it. So `#directory` may lack a higher id, or have it from an entry
   * that was rolled back.
   */
  #committedIndex: Index = 0;
  /** How many live members name each address as theirs; null if the counts are outdated. */
  #claims: ReadonlyMap<string, number> | null = null;
  /** Why each peer last rejected this server, or was rejected. */
  readonly #errors = new Map<PeerId, string>();
  /** Peers to which the transport keeps a link, dialling again when the link breaks. */
  readonly #kept = new Set<PeerId>();
  /**
   * Peers to which the active configuration requires links, and all members of that configuration.
   */
  #wanted: ReadonlySet<PeerId> = new Set();
  #members: ReadonlySet<PeerId> = new Set();
  /** Members to which programs have sent messages, and to which a link is kept for that. */
  readonly #messaged = new Set<PeerId>();
  /** Peers that sent their own addresses since this process started. Addresses that others report
   * for these peers are ignored. */
  readonly #located = new Set<PeerId>();
  /** The addresses that mDNS last found for known peers. */
  readonly #announced = new Map<PeerId, readonly string[]>();
  #saveScheduled = false;
  /** The timers that release or forget a peer; null: the server has stopped. */
  #timers: Set<Timer> | null = new Set();

  constructor(self: SelfIdentity, addressBook: readonly PeerAddresses[], deps: PeersDeps) {
    this.#self = self;
    this.#deps = deps;
    for (const { peerId, addresses } of addressBook) this.#addressBook.set(peerId, addresses);
  }

  get self(): SelfIdentity {
    return this.#self;
  }

  /** Announces in new handshakes that this server has become a member.
   * @param mayGiveUp true if the cluster is unused, and the server would leave it for another
   * cluster that it finds */
  becameMember(clusterId: string, memberId: MemberId, mayGiveUp = false): void {
    const { restored: _, takesClusterName: __, ...self } = this.#self;
    this.#self = { ...self, clusterId, memberId, ...(mayGiveUp && { mayGiveUp }) };
    this.#deps.transport.repeatHandshake();
  }

  /** Records that this server's cluster is in use, so that handshakes no longer offer to give it
   * up. */
  clusterUsed(): void {
    const { mayGiveUp, ...self } = this.#self;
    this.#self = self;
    if (mayGiveUp) this.#deps.transport.repeatHandshake();
  }

  /** Announces in new handshakes what this server, which was restored from a backup, has heard of
   * other servers. */
  reportRestored(restored: RestoredReport): void {
    this.#self = { ...this.#self, restored };
    this.#deps.transport.repeatHandshake();
  }

  /**
   * Announces in new handshakes that this server, not in a cluster yet, has started over with a new
   * incarnation.
   */
  renewed(incarnation: string): void {
    this.#self = { ...this.#self, incarnation };
    this.#deps.transport.repeatHandshake();
  }

  /** Announces in new handshakes what this server's cluster replaces, or what keeps the server from
   * its work. */
  announce(news: Pick<SelfIdentity, 'replaces' | 'whyReplaced' | 'waitsForSpace'>): void {
    this.#self = { ...this.#self, ...news };
    this.#deps.transport.repeatHandshake();
  }

  /** Whether to log this error of a peer: true only if it differs from the peer's last error. */
  isNews(peer: PeerId, reason: string): boolean {
    if (this.#errors.get(peer) === reason) return false;
    if (this.#errors.size >= savedPeersMax) this.#errors.clear();
    this.#errors.set(peer, reason);
    return true;
  }

  /** Logs that a peer rejected this server's connection.
   * @param address where the peer was dialled; null if the peer dialled */
  rejectedBy(peer: PeerId, address: string | null, reason: string): void {
    if (!this.isNews(peer, reason)) return;
    this.#deps.log.warn(
      { peer, address, reason },
      'a server rejected the connection from this one',
    );
  }

  /** This server's handshake for a peer. */
  handshake(peer: PeerId, path: LinkPath): Handshake {
    const own = this.#deps.transport.addresses();
    const addresses = path.isOnThisHost ? own : addressesForRemote(own);
    const reachedYouAt = this.#reachedAt(peer, path);
    const contact = reachedYouAt === null ? {} : { reachedYouAt };
    return { ...this.#self, protocol: peerProtocol, addresses, ...contact };
  }

  /** Checks a handshake. @returns null to accept it, else the reason in one line. */
  handshakeDone(peer: PeerId, handshake: Handshake, path: LinkPath): string | null {
    const error = this.#errorOf(peer, handshake);
    if (error !== null) return error;
    if (this.#contacts.size >= peerHandshakesMax) {
      for (const other of this.#contacts.keys()) this.#forgetIfUnused(other);
    }
    const before = this.#contacts.get(peer);
    this.#contacts.set(peer, {
      handshake,
      path,
      atMillis: this.#deps.clock.monotonicMillis(),
      reachedAt: path.isDialledHere ? path.remoteAddress : (before?.reachedAt ?? null),
      reachedUsAt: handshake.reachedYouAt ?? before?.reachedUsAt ?? null,
    });
    this.#errors.delete(peer);
    this.#lostAt.delete(peer);
    this.#claims = null;
    this.located(
      peer,
      path.isOnThisHost ? handshake.addresses : addressesForRemote(handshake.addresses),
    );
    this.#reportOwnAddresses();
    return null;
  }

  /** The address at which this server dialled the peer; null if unknown. An earlier address counts
   * only while the peer still connects from that host, because the peer may have moved. */
  #reachedAt(peer: PeerId, { isDialledHere, remoteAddress }: LinkPath): string | null {
    if (isDialledHere) return remoteAddress;
    const before = this.#contacts.get(peer)?.reachedAt ?? null;
    return before !== null && hostOf(before) === hostOf(remoteAddress) ? before : null;
  }

  /** Tells the transport the addresses at which members have reached this server, the most frequent
   * first. Reports of non-members are ignored, because they could misdirect clients. */
  #reportOwnAddresses(): void {
    const votes = new Map<string, number>();
    for (const [peer, { reachedUsAt }] of this.#contacts) {
      if (reachedUsAt === null || !this.#members.has(peer) || !isDialable(reachedUsAt)) continue;
      votes.set(reachedUsAt, (votes.get(reachedUsAt) ?? 0) + 1);
    }
    const sorted = [...votes].sort(
      ([one, some], [other, more]) => more - some || (one < other ? -1 : 1),
    );
    this.#deps.transport.reachedAt(sorted.map(([address]) => address));
  }

  /** Whether the peer is on this machine, where loopback addresses reach the same servers. */
  isOnThisHost(peer: PeerId): boolean {
    return this.#contacts.get(peer)?.path.isOnThisHost === true;
  }

  /**
   * Addresses at which a member may be reachable, though none was dialled yet. If the member
   * connects from a host that it does not name itself, it is behind NAT. Its port is probably
   * published on that host, under its own number or this server's: most clusters use equal
   * settings.
   */
  untriedAddresses(peer: PeerId): readonly string[] {
    const contact = this.#members.has(peer) ? this.#contacts.get(peer) : undefined;
    if (contact === undefined || this.#reachedAt(peer, contact.path) !== null) return [];
    const { path, handshake, reachedUsAt } = contact;
    const { addresses } = handshake;
    const host = hostOf(path.remoteAddress);
    const isKnown = addresses.some((address) => hostOf(address) === host);
    if (path.isOnThisHost || host === '' || isKnown) return [];
    const ports = [addresses[0] ?? '', reachedUsAt ?? ''].map(portOf).filter((port) => port > 0);
    return [...new Set(ports)].map((port) => formatAddress({ host, port }));
  }

  linkDown(peer: PeerId): void {
    this.#lostAt.set(peer, this.#deps.clock.monotonicMillis());
    this.#claims = null;
    if (!this.#kept.has(peer)) this.#forgetLater(peer);
  }

  peerHandshake(peer: PeerId): Handshake | undefined {
    return this.#contacts.get(peer)?.handshake;
  }

  /** The last handshakes of the peers that have a link, or have just sent one. */
  recentHandshakes(): readonly Handshake[] {
    const { transport, clock } = this.#deps;
    const since = clock.monotonicMillis() - handshakeTimeoutMillisMax;
    return [...this.#contacts].flatMap(([peer, { handshake, atMillis }]) => {
      return transport.isLinked(peer) || atMillis > since ? [handshake] : [];
    });
  }

  /** Where the peer's last handshake came from, `host:port`; empty when there was none. */
  remoteAddressOf(peer: PeerId): string {
    return this.#contacts.get(peer)?.path.remoteAddress ?? '';
  }

  /** Time without a link to the peer, milliseconds; 0 while linked, infinite if it never was. */
  silentForMillis(peer: PeerId): number {
    if (this.#deps.transport.isLinked(peer)) return 0;
    const lost = this.#lostAt.get(peer);
    return lost === undefined
      ? Number.POSITIVE_INFINITY
      : this.#deps.clock.monotonicMillis() - lost;
  }

  /** Whether the peer's handshake named this server's cluster. */
  isOfCluster(peer: PeerId): boolean {
    const { clusterId } = this.#self;
    return clusterId !== null && this.peerHandshake(peer)?.clusterId === clusterId;
  }

  /** Notes addresses of peers as reported by others. They do not make a peer a member, and never
   * replace addresses that the peer itself sent in a handshake or signed record. */
  learn(peers: readonly PeerAddresses[]): void {
    for (const { peerId, addresses } of peers) {
      if (!this.#located.has(peerId)) this.#note(peerId, addresses);
    }
  }

  /** Notes the addresses in a peer's signed gossip record. All servers get the record, so it has no
   * loopback addresses; the loopback addresses from the peer's handshake are kept. */
  recorded(peer: PeerId, addresses: readonly string[]): void {
    const near = (this.#addressBook.get(peer) ?? []).filter((one) => isLoopbackHost(hostOf(one)));
    this.located(peer, [...addresses, ...near]);
  }

  /** Notes addresses that the peer itself sent. */
  located(peer: PeerId, addresses: readonly string[]): void {
    if (addresses.length === 0) return;
    this.#note(peer, addresses);
    if (this.#addressBook.has(peer)) this.#located.add(peer);
  }

  /** Whether the peer is a member, or a link to it is kept. */
  isKnown(peer: PeerId): boolean {
    return this.#members.has(peer) || this.#kept.has(peer);
  }

  /** Notes addresses that mDNS found for a known peer. Any host can announce them, so they are
   * only dialled: neither saved, nor told to others. */
  learnMember(peer: PeerId, addresses: readonly string[]): void {
    if (!this.isKnown(peer) || this.#deps.transport.isLinked(peer)) return;
    for (const old of this.#announced.keys()) if (!this.isKnown(old)) this.#announced.delete(old);
    this.#announced.set(peer, addresses);
    if (this.#kept.has(peer)) this.#deps.transport.keep(peer, this.#toDial(peer));
  }

  #toDial(peer: PeerId): readonly string[] {
    const [known = [], announced = []] = [this.#addressBook.get(peer), this.#announced.get(peer)];
    return [...new Set([...known, ...announced])];
  }

  #note(peerId: PeerId, addresses: readonly string[]): void {
    if (peerId === this.#deps.transport.self || addresses.length === 0) return;
    const known = this.#addressBook.get(peerId);
    if (known === undefined && !this.#makeRoom()) return;
    if (known?.join(' ') === addresses.join(' ')) return;
    this.#addressBook.set(peerId, [...addresses]);
    this.#claims = null;
    if (this.#kept.has(peerId)) this.#deps.transport.keep(peerId, this.#toDial(peerId));
    this.#saveSoon();
  }

  #isUsed(peer: PeerId): boolean {
    return this.isKnown(peer) || this.#deps.transport.isLinked(peer);
  }

  /**
   * Drops the oldest unused entry of a full address book. Entries in use move to its end, so that a
   * removed member's addresses stay for a while. @returns whether there is room for another entry
   */
  #makeRoom(): boolean {
    for (const [peer, addresses] of [...this.#addressBook]) {
      if (this.#addressBook.size < savedPeersMax) break;
      this.#addressBook.delete(peer);
      if (this.#isUsed(peer)) this.#addressBook.set(peer, addresses);
      else this.#located.delete(peer);
    }
    return this.#addressBook.size < savedPeersMax;
  }

  /**
   * The addresses at which others should dial a server. An address that several live members name,
   * such as Docker's bridge, may lead to any of them: it is left out unless there is no other.
   */
  addressesOf(peer: PeerId): readonly string[] {
    const all = this.#namedBy(peer);
    const claims = this.#claims ?? this.#countClaims();
    this.#claims = claims;
    const own = all.filter((address) => (claims.get(address) ?? 0) < 2);
    return own.length > 0 ? own : all;
  }

  #namedBy(peer: PeerId): readonly string[] {
    const { transport } = this.#deps;
    return peer === transport.self ? transport.addresses() : (this.#addressBook.get(peer) ?? []);
  }

  /** Counts how many live members name each address. Dead members do not count, because a member
   * that lost its disk has a successor at the same address with another key. Unknown peers do not
   * count, as they could name any address. */
  #countClaims(): ReadonlyMap<string, number> {
    const { self } = this.#deps.transport;
    const isLive = (peer: PeerId): boolean =>
      peer === self || (this.#contacts.has(peer) && !this.#lostAt.has(peer));
    const claims = new Map<string, number>();
    for (const peer of this.#members) {
      if (!isLive(peer)) continue;
      for (const address of this.#namedBy(peer)) {
        claims.set(address, (claims.get(address) ?? 0) + 1);
      }
    }
    return claims;
  }

  /** Addresses of the members, including this server. */
  addressesOfMembers(): readonly PeerAddresses[] {
    const peers = new Set([...this.#kept, ...this.#members, this.#deps.transport.self]);
    return [...peers]
      .map((peerId) => ({ peerId, addresses: this.addressesOf(peerId) }))
      .filter((entry) => entry.addresses.length > 0);
  }

  /** Whether a link to the peer is kept. */
  isKept(peer: PeerId): boolean {
    return this.#kept.has(peer);
  }

  /** Peers to which a link should be kept, but is down. */
  lost(): readonly { readonly peerId: PeerId }[] {
    return [...this.#kept].flatMap((peerId) => {
      return this.#deps.transport.isLinked(peerId) ? [] : [{ peerId }];
    });
  }

  /** Keeps links to members of the cluster that admitted this server, although its log does not
   * name them yet. The first configuration with this server decides which links remain. */
  keepForNow(peers: readonly PeerAddresses[]): void {
    this.learn(peers);
    for (const { peerId } of peers) this.#keep(peerId);
  }

  /** Keeps the links that this configuration needs. The configuration is in the log but may be
   * rolled back, so no link is released yet. */
  follow(configuration: Configuration): void {
    this.#wanted = this.#linksOf(configuration);
    this.#members = new Set(configuration.members.map(({ peerId }) => peerId));
    this.#claims = null;
    this.#reportOwnAddresses();
    for (const member of configuration.members) this.#directory.set(member.id, member);
    for (const peer of this.#wanted) this.#keep(peer);
  }

  /**
   * Records that the configuration at `index` is committed, so that the member ids up to that index
   * are final.
   */
  committed(index: Index, configuration: Configuration): void {
    if (index < this.#committedIndex) return;
    this.#committedIndex = index;
    for (const member of configuration.members) this.#directory.set(member.id, member);
  }

  /** Keeps a link to a member for as long as it is one, although Raft and gossip may need none. */
  want(peer: PeerId): void {
    if (!this.#members.has(peer)) return;
    this.#messaged.add(peer);
    this.#keep(peer);
  }

  #keep(peer: PeerId): void {
    if (peer === this.#deps.transport.self || this.#kept.has(peer)) return;
    this.#kept.add(peer);
    this.#deps.transport.keep(peer, this.#toDial(peer));
  }

  /** Releases, after a short delay, the links that this committed configuration does not need. */
  reconcile(configuration: Configuration): void {
    const staying = this.#linksOf(configuration);
    this.#later(releaseDelayMillis, () => {
      for (const peer of [...this.#kept]) {
        if (staying.has(peer) || this.#wanted.has(peer)) continue;
        if (this.#messaged.has(peer) && this.#members.has(peer)) continue;
        this.#messaged.delete(peer);
        this.#kept.delete(peer);
        this.#deps.transport.release(peer);
        if (!this.#deps.transport.isLinked(peer)) this.#forgetLater(peer);
      }
    });
  }

  #linksOf(configuration: Configuration): ReadonlySet<PeerId> {
    return probeTopology(configuration, this.#deps.transport.self).links;
  }

  /** Addresses of known peers without a link. */
  unlinkedAddresses(): readonly string[] {
    const { transport } = this.#deps;
    return [...new Set([...this.#addressBook.keys(), ...this.#announced.keys()])]
      .filter((peer) => !transport.isLinked(peer))
      .flatMap((peer) => this.#toDial(peer));
  }

  /** The peer to which a member's messages go, by the committed configurations. For other ids the
   * handshakes come first: the log of a new member does not name its leader yet. */
  peerOf(id: MemberId): PeerId | undefined {
    const member = this.#directory.get(id);
    if (member !== undefined && id <= this.#committedIndex) return member.peerId;
    for (const [peer, { handshake }] of this.#contacts) {
      if (handshake.memberId === id && handshake.clusterId === this.#self.clusterId) return peer;
    }
    return member?.peerId;
  }

  member(id: MemberId): MemberInfo | undefined {
    return this.#directory.get(id);
  }

  /**
   * Whether frames of `peer` may speak for member `id`. Its key and incarnation must be those in
   * the configuration. For an id newer than the committed one the handshake is enough: a server
   * that missed the admission of a new member must still answer it, and the new member learns its
   * id only when its admission is committed.
   */
  maySpeakFor(peer: PeerId, id: MemberId): boolean {
    const handshake = this.peerHandshake(peer);
    if (handshake === undefined || handshake.clusterId !== this.#self.clusterId) return false;
    if (handshake.memberId !== id) return false;
    if (id > this.#committedIndex) return true;
    const member = this.#directory.get(id);
    if (member === undefined) return false;
    return member.peerId === peer && member.incarnation === handshake.incarnation;
  }

  #errorOf(peer: PeerId, handshake: Handshake): string | null {
    const self = this.#self;
    const incompatible = whyIncompatible(self, handshake);
    if (incompatible !== null) return incompatible;
    if (handshake.clusterName !== self.clusterName) {
      return `the clusters differ: "${self.clusterName}" and "${handshake.clusterName}"`;
    }
    const own = self.clusterId ?? self.formerClusterId ?? null;
    if (handshake.clusterId === null || own === null) return null;
    if (handshake.clusterId !== own) {
      const mine = own.slice(0, 8);
      const yours = handshake.clusterId.slice(0, 8);
      return (
        `two clusters are named "${self.clusterName}" (ids ${mine}… and ${yours}…): ` +
        `they never merge`
      );
    }
    if (handshake.memberId === null || handshake.memberId > this.#committedIndex) return null;
    const member = this.#directory.get(handshake.memberId);
    if (member === undefined) return null;
    if (member.peerId !== peer) return `member ${handshake.memberId} has another key`;
    if (member.incarnation !== handshake.incarnation) {
      return `member ${handshake.memberId} has another data directory (unknown incarnation)`;
    }
    return null;
  }

  /**
   * Forgets a peer without a link, after a delay. A handshake precedes its link, and a new
   * connection may begin before the old one's end is noticed. Without the delay, the new link would
   * have no handshake, and all its messages would be rejected (found twice by the simulator).
   */
  #forgetLater(peer: PeerId): void {
    this.#later(handshakeTimeoutMillisMax, () => this.#forgetIfUnused(peer));
  }

  #later(delayMillis: number, then: () => void): void {
    if (this.#timers === null) return;
    const timer = this.#deps.clock.after(delayMillis, () => {
      this.#timers?.delete(timer);
      then();
    });
    this.#timers.add(timer);
  }

  /** Cancels the timers, which would keep the program of an embedded server alive for seconds. */
  stop(): void {
    for (const timer of this.#timers ?? []) timer.cancel();
    this.#timers = null;
  }

  /** Forgets a peer that is not kept, and has neither a link nor a handshake whose link may still
   * come up. */
  #forgetIfUnused(peer: PeerId): void {
    const { transport, clock } = this.#deps;
    if (this.#kept.has(peer) || transport.isLinked(peer)) return;
    const handshakeAt = this.#contacts.get(peer)?.atMillis ?? Number.NEGATIVE_INFINITY;
    if (clock.monotonicMillis() - handshakeAt < handshakeTimeoutMillisMax) return;
    this.#contacts.delete(peer);
    this.#lostAt.delete(peer);
  }

  #saveSoon(): void {
    if (this.#saveScheduled) return;
    this.#saveScheduled = true;
    this.#deps.clock.after(200, () => {
      this.#saveScheduled = false;
      const all = [...this.#addressBook].map(([peerId, addresses]) => ({ peerId, addresses }));
      const rank = ({ peerId }: PeerAddresses): number => (this.#isUsed(peerId) ? 0 : 1);
      this.#deps.save(all.sort((one, other) => rank(one) - rank(other)));
    });
  }
}

/** Whether others may reach this server at the address: it must not be loopback or a wildcard. */
function isDialable(address: string): boolean {
  const parsed = parseAddress(address);
  if (!parsed.ok) return false;
  const { host, port } = parsed.address;
  return port > 0 && !isLoopbackHost(host) && !isWildcardHost(host);
}
