/**
 * Looks for members that this server has lost, by dialling the addresses where they were last seen
 * and talking to any server that answers. A server that lost its disk has a new key, so the
 * transport, which keeps links by key, never finds it. Such a server looks for its cluster for only
 * about a second before it creates another (first-start.ts), so the members must find it in
 * that time. Members also dial their PEERS: a host name there may lead to the server's new address.
 *
 * Members also tell a server without a cluster how their cluster relates to that server. To find
 * out whether it is a lost member, they do not compare addresses as text, because many machines
 * have the same addresses (127.0.0.1, 172.17.0.1). Instead they dial the lost member's address, and
 * the asking server has to answer there.
 */

import { formatAddress, hostOf, isLoopbackHost, portOf } from '../../base/encoding/addresses.ts';
import type { Tombstone } from '../../machine/core-rows.ts';
import type { ReplicaView } from '../../replica/replica-ports.ts';
import type { ClusterRelation } from '../../transport/messages/discovery-answers.ts';
import type { PeerId } from '../../transport/transport.ts';
import type { JoinDeps } from '../join/join-deps.ts';
import type { HealthSource } from '../membership/member-tracker.ts';
import type { Search } from './address-prober.ts';
import type { Seeds } from './seeds.ts';

/** How long dials may take while a server waits for the answer to its discovery query,
 * milliseconds. */
const answerMillisMax = 1000;

/** Once a member has been lost for this long, the addresses in PEERS are dialled too, milliseconds.
 * Most of those lead to live members, which are busy with an election at first. */
const seedsAfterMillis = 1000;

/** The most evicted servers that are looked for. */
const evictedMax = 8;

export interface LostMembersDeps extends Pick<JoinDeps, 'prober' | 'transport' | 'peers'> {
  /** Returns this server's Raft core and state machine. */
  readonly replica: () => Seeking;
  readonly gossip: HealthSource;
  /** The addresses that this server was started with (the setting PEERS). */
  readonly seeds: Seeds;
}

/** The parts of a member that the search reads. */
type Seeking = Pick<ReplicaView, 'core' | 'machine'>;

/** A member, or an evicted server, that the cluster may have lost. */
type Lost = Pick<Tombstone, 'peerId' | 'name'>;

export class LostMembers implements Search {
  readonly #deps: LostMembersDeps;

  constructor(deps: LostMembersDeps) {
    this.#deps = deps;
  }

  addresses(): readonly string[] {
    const { peers, seeds } = this.#deps;
    const member = this.#deps.replica();
    // Evicted servers are no members any more, so it is enough if the leader looks for them.
    const isLeader = member.core.status().role === 'leader';
    const lost = [...peers.lost(), ...(isLeader ? evicted(member) : [])];
    const isLong = lost.some(({ peerId }) => peers.silentForMillis(peerId) >= seedsAfterMillis);
    if (isLong) seeds.refresh();
    return this.#addressesOf(lost, isLong ? seeds.addresses : []);
  }

  /**
   * Answers a discovery query: how this server's cluster relates to `requester`, a linked server
   * without a cluster.
   * @param seeds the requester's PEERS. Loopback addresses stand for the requester's machine.
   */
  async relationTo(requester: PeerId, seeds: readonly string[]): Promise<ClusterRelation> {
    const { peers, prober } = this.#deps;
    const member = this.#deps.replica();
    const name = peers.peerHandshake(requester)?.name;
    if (name === undefined) return 'unrelated';
    const { members } = member.core.status().configuration;
    if (seeds.length > 0)
      return this.#listsOne(members, requester, seeds) ? 'listsPeer' : 'unrelated';
    // The requester is a member already: it was admitted, but did not receive the answer.
    if (members.some(({ peerId }) => peerId === requester)) return 'missedHere';
    const isPresent = ({ peerId }: Lost): boolean => this.#isPresent(peerId);
    const lost = [...members, ...evicted(member)].filter((one) => one.name === name);
    // This server's own name is checked separately, because the log of a new member does not name
    // that member yet.
    if (lost.some(isPresent) || name === peers.self.name) return 'nameTaken';
    if (lost.length === 0) return 'nameFree';
    const otherwise = this.#isElsewhere(requester, lost) ? 'missedElsewhere' : 'nameTaken';
    return new Promise((resolve) => {
      const dials = this.#addressesOf(lost).map(async (address) => {
        const result = await prober.probe(address, answerMillisMax);
        if (result.kind === 'accepted' && result.peer === requester) resolve('missedHere');
      });
      void Promise.all(dials).then(() => resolve(otherwise));
    });
  }

  /** Whether one of the requester's PEERS is the address of a member, or among this server's own.
   * If all servers that PEERS names are replaced, the new ones would otherwise create a cluster. */
  #listsOne(members: readonly Lost[], requester: PeerId, seeds: readonly string[]): boolean {
    const { transport, peers } = this.#deps;
    const listed = new Set([
      ...members.flatMap(({ peerId }) => peers.addressesOf(peerId)),
      ...this.#deps.seeds.addresses.filter((seed) => !isLoopbackHost(hostOf(seed))),
    ]);
    const shared = peers.isOnThisHost(requester) ? transport.addresses() : [];
    const itsHosts = [peers.remoteAddressOf(requester), ...shared].map(hostOf);
    return seeds.some((seed) => {
      if (!isLoopbackHost(hostOf(seed))) return listed.has(seed);
      return itsHosts.some((host) => listed.has(formatAddress({ host, port: portOf(seed) })));
    });
  }

  /** Whether the requester may be one of the lost servers, come back at another address. */
  #isElsewhere(requester: PeerId, lost: readonly Lost[]): boolean {
    const { transport, peers, gossip } = this.#deps;
    // A missing link alone proves nothing: in a large cluster, not all members are linked with one
    // another.
    const isGone = ({ peerId }: Lost): boolean =>
      peers.isKept(peerId) || gossip.health(peerId).update !== 'alive';
    if (!lost.some(isGone)) return false;
    // A server that was lost on this machine is expected back on this machine, which is still
    // running. Otherwise people who try Quorate on their laptops, and kill a server as the README
    // says, would delay the servers of their neighbours.
    const own = new Set(transport.addresses().map(hostOf));
    const isHere = (address: string): boolean =>
      isLoopbackHost(hostOf(address)) || own.has(hostOf(address));
    const areOfThisMachine = lost.every(({ peerId }) => peers.addressesOf(peerId).every(isHere));
    return !areOfThisMachine || isHere(peers.remoteAddressOf(requester));
  }

  #isPresent(peer: PeerId): boolean {
    const { transport } = this.#deps;
    return peer === transport.self || transport.isLinked(peer);
  }

  #addressesOf(lost: readonly Pick<Lost, 'peerId'>[], more: readonly string[] = []): string[] {
    const { transport, peers } = this.#deps;
    const addresses = [...lost.flatMap(({ peerId }) => peers.addressesOf(peerId)), ...more];
    return [...new Set(addresses)].filter((address) => !transport.addresses().includes(address));
  }
}

/** Servers that the planner evicted, not an operator, and whose names no member has now. */
function evicted({ machine, core }: Seeking): readonly Tombstone[] {
  const present = new Set(core.status().configuration.members.map(({ name }) => name));
  const newest = new Map(
    machine.members.tombstones.map((tombstone) => [tombstone.name, tombstone]),
  );
  return [...newest.values()]
    .filter(({ name, mayRejoin }) => mayRejoin && !present.has(name))
    .slice(-evictedMax);
}
