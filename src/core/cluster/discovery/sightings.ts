/**
 * The one table of the servers that a server without a cluster has sighted: at the addresses that
 * it dials, by mDNS, by their links, and by their knocks. The table asks them for greetings and
 * answers, and decides nothing (bootstrap/rules/first-start.ts).
 *
 * Invariant: a cluster that has answered or greeted is never forgotten, so a cluster that restarts
 * is no reason to create a second one. The exception is an unused cluster, which may be given up.
 */

import { formatAddress, hostOf, portOf } from '../../base/encoding/addresses.ts';
import { whyIncompatible } from '../../replica/links/peers.ts';
import { isStartupState } from '../../transport/messages/discovery-answers.ts';
import type { Greeting, Neighbour } from '../../transport/messages/greeting.ts';
import { seedsMax } from '../../transport/messages/peer-messages.ts';
import type { Handshake, PeerId } from '../../transport/transport.ts';
import { decisiveAnswer } from '../bootstrap/rules/first-start.ts';
import type { Sighting } from '../bootstrap/rules/first-start-io.ts';
import { withoutSpareAddresses } from '../bootstrap/rules/seed-count.ts';
import type { JoinDeps, Secrets } from '../join/join-deps.ts';
import type { Seed } from './seeds.ts';

/** How long a server may take to answer a query, milliseconds. */
const answerMillisMax = 3000;

/** The most that the time advances between two refreshes, milliseconds. During a longer pause of
 * the process it has heard nothing, so the pause must not count as listening. */
const stepMillisMax = 200;

/** The most rows. Anyone on the network can announce servers. */
const rowsMax = 512;

export interface SightingsDeps extends Omit<JoinDeps, 'send' | 'fatal' | 'log'> {
  readonly secrets: Pick<Secrets, 'greet'>;
  /** Called when a server has answered a query. */
  readonly changed: () => void;
}

/** The servers that one server has sighted. */
export class Sightings {
  /** The time since the table was made, without pauses of the process, milliseconds. */
  nowMillis = 0;
  readonly #deps: SightingsDeps;
  /** By source and address. A server on the network whose key is known has a row by that key. */
  readonly #rows = new Map<string, Sighting & { addresses?: readonly string[] }>();
  #refreshedAtMillis: number | null = null;

  constructor(deps: SightingsDeps) {
    this.#deps = deps;
  }

  get all(): readonly Sighting[] {
    return withoutSpareAddresses([...this.#rows.values()], this.#deps.transport.addresses());
  }

  /** Notes a greeting that mDNS has brought, or a knock. */
  heard({ address, greeting, isOnThisHost, hasKnocked }: Neighbour): void {
    const row = this.#row(hasKnocked ? 'knock' : 'network', address, address);
    Object.assign(row, { greeting, isOnThisHost, heardMillis: this.nowMillis });
  }

  /** Notes a server that mDNS has found, or that has a link to this server. */
  found(peer: PeerId, addresses: readonly string[]): void {
    const { transport } = this.#deps;
    const row = this.#row('network', peer, addresses[0] ?? '', transport.isLinked(peer));
    Object.assign(row, { peer, addresses });
    if (row.isKept) transport.keep(peer, addresses);
  }

  /** Brings the time, and what dials and links have found, up to date.
   * @param learned the addresses that the server dials besides its seeds */
  refresh(seeds: readonly Seed[], learned: Iterable<string>): void {
    const { clock, transport, peers } = this.#deps;
    const now = clock.monotonicMillis();
    this.nowMillis += Math.min(now - (this.#refreshedAtMillis ?? now), stepMillisMax);
    this.#refreshedAtMillis = now;
    const named = this.#refreshNamed(seeds, learned);
    for (const [key, row] of this.#rows) {
      if (row.source === 'named' && !named.has(row.address)) this.#rows.delete(key);
      row.isLinked =
        row.peer !== undefined && row.dial !== 'rejected' && transport.isLinked(row.peer);
      if (row.source !== 'network' || row.peer === undefined) continue;
      const handshake = row.isLinked ? peers.peerHandshake(row.peer) : undefined;
      if (handshake)
        Object.assign(row, { handshake, address: this.#addressOf(row.peer, handshake) });
      else if (row.handshake?.mayGiveUp) row.cluster = undefined;
      // An answer ends with its link, and when its server has got into a cluster since.
      if (!handshake || (handshake.clusterId !== null && !row.cluster)) row.answer = undefined;
    }
  }

  /** Refreshes the row of each dialled address, and of each name that has no address yet.
   * @returns the addresses of these rows */
  #refreshNamed(seeds: readonly Seed[], learned: Iterable<string>): ReadonlySet<string> {
    const namedAs = new Map<string, string[]>();
    const unresolved = new Map<string, Seed>();
    for (const seed of seeds) {
      if (seed.addresses.length === 0) unresolved.set(seed.named, seed);
      for (const address of seed.addresses) namedAs.getOrInsert(address, []).push(seed.named);
    }
    for (const address of learned) if (!unresolved.has(address)) namedAs.getOrInsert(address, []);
    for (const [address, entries] of namedAs) {
      const row = this.#row('named', address, address, true);
      this.#dialled(Object.assign(row, { namedAs: entries, isLearned: entries.length === 0 }));
    }
    for (const [name, { problem }] of unresolved) {
      const failure = problem === null ? {} : { dial: 'unreachable', problem };
      Object.assign(this.#row('named', name, name, true), { greeting: null, ...failure });
    }
    return new Set([...namedAs.keys(), ...unresolved.keys()]);
  }

  #dialled(row: Sighting): void {
    const { prober, peers } = this.#deps;
    const result = prober.resultAt(row.address);
    const server = result && 'peer' in result ? result : undefined;
    if (result?.kind !== 'accepted') row.problem = result?.reason.replace(`${row.address}: `, '');
    else if (row.dial !== 'accepted') row.problem = undefined;
    const isUsable = server !== undefined && whyIncompatible(peers.self, server.handshake) === null;
    const handshake = isUsable ? server.handshake : undefined;
    const clusterId = result?.kind === 'accepted' ? handshake?.clusterId : null;
    if (row.cluster === undefined) row.sinceMillis = this.nowMillis;
    const cluster = clusterId
      ? { clusterId, server: handshake?.name, address: row.address }
      : undefined;
    Object.assign(row, { dial: result?.kind, peer: server?.peer, handshake, cluster });
  }

  /** Asks the servers at these addresses for their greetings. @param knock what to tell them */
  greet(addresses: readonly string[], knock: Greeting | null): void {
    for (const address of addresses) {
      const row = this.#row('named', address, address, true);
      if (row.isAsked) continue;
      row.isAsked = true;
      void this.#deps.secrets.greet(address, knock).then((heard) => {
        row.isAsked = false;
        row.greeting = heard?.greeting ?? row.greeting ?? null;
        if (heard)
          Object.assign(row, { isOnThisHost: heard.isOnThisHost, heardMillis: this.nowMillis });
      });
    }
  }

  /** Keeps links to the servers on the network from now on. */
  keepLinks(): void {
    for (const row of this.#rows.values()) {
      if (row.addresses === undefined || row.isKept) continue;
      Object.assign(row, { isKept: true, sinceMillis: this.nowMillis });
      this.#deps.transport.keep(row.peer as PeerId, row.addresses);
    }
  }

  /**
   * Asks the linked servers how they relate to a server with these PEERS.
   * @param again whether to ask those too that have answered
   */
  query(seeds: readonly Seed[], again: boolean): void {
    const query = (ref: number) =>
      ({ type: 'discoveryQuery', ref, seeds: this.#asMembersKnow(seeds) }) as const;
    for (const row of this.#rows.values()) {
      if (row.source !== 'network' || !row.isLinked || row.isAsked) continue;
      if (row.answer !== undefined && !again) continue;
      row.isAsked = this.#deps.requests.ask(
        row.peer as PeerId,
        query,
        answerMillisMax,
        (result) => {
          row.isAsked = false;
          row.answer = result.type === 'discoveryReply' ? result.answer : undefined;
          if (row.answer !== undefined) this.#answered(row, row.answer);
        },
      );
    }
  }

  #answered(row: Sighting, relation: NonNullable<Sighting['answer']>): void {
    const { clusterId = null, name = '' } = this.#deps.peers.peerHandshake(row.peer ?? '') ?? {};
    row.sinceMillis = this.nowMillis;
    if (!isStartupState(relation)) {
      if (clusterId === null) return;
      const cluster = { clusterId, server: name, address: row.address, relation };
      const isSame = row.cluster?.clusterId === clusterId && !row.handshake?.mayGiveUp;
      row.cluster = decisiveAnswer((isSame && row.cluster) || cluster, cluster);
    }
    this.#deps.changed();
  }

  /** Empties the table, and releases the links that only the table has needed. */
  clear(): void {
    for (const key of this.#rows.keys()) this.#forget(key);
  }

  #forget(key: string): void {
    const { transport, peers } = this.#deps;
    const peer = this.#rows.get(key)?.peer;
    this.#rows.delete(key);
    if (peer !== undefined && !peers.isKept(peer)) transport.release(peer);
  }

  /** Finds or adds a row. In a full table it takes the place of the oldest row that shows neither a
   * link nor a cluster. If there is none, only a row that `isNeeded` is added. */
  #row(source: Sighting['source'], id: string, address: string, isNeeded = false): Sighting {
    const key = `${source} ${id}`;
    const row = this.#rows.get(key) ?? { source, address, sinceMillis: this.nowMillis };
    if (!this.#rows.has(key) && this.#rows.size >= rowsMax) {
      const spare = this.#rows.entries().find(([, one]) => {
        const showsCluster = one.cluster !== undefined || one.greeting?.state === 'member';
        return one.source !== 'named' && !one.isLinked && !showsCluster;
      });
      if (spare !== undefined) this.#forget(spare[0]);
      else if (!isNeeded) return row;
    }
    this.#rows.set(key, row);
    return row;
  }

  /** The seeds by their addresses and their names. Addresses of this machine become loopback
   * addresses, because other machines may have the same addresses (172.17.0.1). */
  #asMembersKnow(seeds: readonly Seed[]): readonly string[] {
    const ownHosts = new Set(this.#deps.transport.addresses().map(hostOf));
    const known = [
      ...seeds.flatMap(({ addresses }) => addresses),
      ...seeds.map(({ named }) => named),
    ];
    const addresses = known.map((address) => {
      if (!ownHosts.has(hostOf(address))) return address;
      return formatAddress({ host: '127.0.0.1', port: portOf(address) });
    });
    return [...new Set(addresses)].slice(0, seedsMax);
  }

  /** The address at which this server reaches a linked server, as far as known. */
  #addressOf(peer: PeerId, { addresses }: Handshake): string {
    const remote = this.#deps.peers.remoteAddressOf(peer);
    const host = remote.slice(0, remote.lastIndexOf(':') + 1);
    return addresses.find((address) => address.startsWith(host)) ?? addresses[0] ?? remote;
  }
}
