/**
 * Counts the seeds of a server, which are the addresses that its peers stand for. One server may
 * answer at several addresses, and counts once. An address at which nobody has answered counts as a
 * server of its own, which may be in a cluster (docs/adr/0007).
 *
 * Invariant: a silent address is left out only if the same name has led to a server that explains
 * it: one that lists the address as its own, or one of the other IP version.
 */

import { hostOf } from '../../../base/encoding/addresses.ts';
import type { Sighting } from './first-start-io.ts';

/** What the seeds of a server have answered. */
export interface SeedCount {
  /** The number of servers that have answered and are empty, which may include this one. */
  readonly empty: number;
  /** That number, and one for each other address. */
  readonly all: number;
  /** Whether the first dial or lookup of some seed has not ended yet. */
  readonly isPending: boolean;
}

/** The sightings at the addresses that the operator has named. */
export function seedsIn(sightings: readonly Sighting[]): readonly Sighting[] {
  return sightings.filter(({ source, isLearned }) => source === 'named' && !isLearned);
}

/** Whether an empty server answers at an address. Any other address may lead to a cluster. */
export function isEmpty({ dial, handshake }: Sighting): boolean {
  const hasNoData = handshake?.clusterId === null && handshake.restored === undefined;
  return dial === 'ownKey' || (dial === 'accepted' && hasNoData);
}

/** Counts the servers at the seeds. */
export function countSeeds(sightings: readonly Sighting[]): SeedCount {
  const seeds = seedsIn(sightings);
  const empty = serverCount(seeds.filter(isEmpty));
  const all = empty + seeds.filter((seed) => !isEmpty(seed)).length;
  return { empty, all, isPending: seeds.some(({ dial }) => dial === undefined) };
}

/** Whether one name has led to several servers. DNS may then show each server another list. */
export function hasNameOfSeveral(sightings: readonly Sighting[]): boolean {
  return addressesOfNames(sightings).some((ofName) => serverCount(ofName.filter(isEmpty)) > 1);
}

/** The number of servers that have answered at these addresses. This server's own have no peer. */
function serverCount(answered: readonly Sighting[]): number {
  return new Set(answered.map(({ peer }) => peer)).size;
}

/**
 * Leaves out the silent addresses that stand for no further server.
 * @param own the addresses of this server
 */
export function withoutSpareAddresses<One extends Sighting>(
  sightings: readonly One[],
  own: readonly string[],
): readonly One[] {
  const needed = new Set(addressesOfNames(sightings).flatMap((ofName) => neededOf(ofName, own)));
  return sightings.filter((one) => !one.namedAs?.length || needed.has(one));
}

/** For each entry of PEERS, the sightings at its addresses. */
function addressesOfNames(sightings: readonly Sighting[]): readonly (readonly Sighting[])[] {
  const byName = new Map<string, Sighting[]>();
  for (const one of sightings) {
    for (const name of one.namedAs ?? []) byName.getOrInsert(name, []).push(one);
  }
  return [...byName.values()];
}

/** A name with IPv4 and IPv6 addresses lists its servers twice, and they may listen on only one
 * version. So the version with more answers says how many servers the name has. */
function neededOf(ofName: readonly Sighting[], own: readonly string[]): readonly Sighting[] {
  const isSilent = ({ dial, greeting }: Sighting) => dial === 'unreachable' && !greeting;
  const answers = (some: readonly Sighting[]) =>
    some.filter((one) => one.dial !== undefined && !isSilent(one)).length;
  const isIPv6 = ({ address }: Sighting) => hostOf(address).includes(':');
  const [counted = []] = [ofName.filter((one) => !isIPv6(one)), ofName.filter(isIPv6)].sort(
    (one, other) => answers(other) - answers(one) || other.length - one.length,
  );
  const explained = ofName.flatMap(({ dial, handshake }) =>
    dial === 'ownKey' ? own : (handshake?.addresses ?? []),
  );
  return ofName.filter(
    (one) => !isSilent(one) || (counted.includes(one) && !explained.includes(one.address)),
  );
}
