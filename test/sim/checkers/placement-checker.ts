/**
 * Judges the voters and the leader of a cluster that has had time to heal. It tries every set of
 * members, and every combination of lost zones, hosts and servers. It shares no code with
 * src/core/cluster/membership/planner, and it knows the true places.
 */

import type { MembershipPolicy } from '../../../src/core/cluster/membership/planner/policy.ts';
import type { Place } from '../zones.ts';
import { moreThanHalf } from './majorities.ts';

/** A member of the configuration. */
export interface Placed extends Place {
  readonly name: string;
  readonly votes: boolean;
  /** It runs, stores entries, and is not drained. */
  readonly works: boolean;
  /** It has found a flipped bit in its files, and so should not lead. @default false */
  readonly isDamaged?: boolean;
}

type Voters = readonly Placed[];

/** A safer set of voters that the policy allows, as a line; null: there is none. */
export function whyNotSafest(members: Voters, policy: MembershipPolicy): string | null {
  const voters = members.filter(({ votes }) => votes);
  if (voters.length > policy.votersWanted || (voters.length % 2 === 0 && voters.length > 2)) {
    return `there are ${voters.length} voters`;
  }
  const now = safetyOf(voters);
  const safer = allowedSets(members, policy).find((set) => safetyOf(set) > now);
  if (safer === undefined) return null;
  return `${describe(voters)} vote, but ${describe(safer)} would be safer`;
}

/** A better leader, as a line; null: there is none. It may be a standby, if its vote would change
 * neither the safety nor the spread over the zones. */
export function whyNotPreferred(
  members: Voters,
  leader: Placed,
  policy: MembershipPolicy,
): string | null {
  const voters = members.filter(({ votes }) => votes);
  const equal = allowedSets(members, policy).filter(
    (set) => safetyOf(set) === safetyOf(voters) && spreadOf(set) === spreadOf(voters),
  );
  const better = [...voters, ...equal.flat()].find(
    (member) => counts(member) && rankOf(member, policy) < rankOf(leader, policy),
  );
  if (better === undefined) return null;
  return `${describe([leader])} leads, but ${describe([better])} is preferred`;
}

/** Lower is better. */
function rankOf({ name, zone, role, isDamaged }: Placed, policy: MembershipPolicy): number {
  const wishes = [...policy.leaderServers, ...policy.leaderZones];
  if (role !== 'any' || isDamaged) return wishes.length + 1;
  const at = wishes.findIndex((wish) => wish === name || wish === zone);
  return at < 0 ? wishes.length : at;
}

function counts({ works, role }: Placed): boolean {
  return works && role !== 'replica';
}

/** Only members that work get a vote. While a voter is missing, the cluster waits for it, and has
 * fewer voters only to survive the loss of a zone. */
function allowedSets(members: Voters, policy: MembershipPolicy): readonly Voters[] {
  const voters = members.filter(({ votes }) => votes);
  const waits = voters.some(({ works }) => !works);
  return subsetsOf(members.filter((member) => member.votes || counts(member))).filter((set) => {
    const { length } = set;
    if (length % 2 === 0 || length < policy.votersLeast || length > policy.votersWanted) {
      return false;
    }
    return length >= voters.length || !waits || survived(set, 'zone') > 0;
  });
}

function subsetsOf<T>(items: readonly T[]): readonly (readonly T[])[] {
  return items.reduce<T[][]>((sets, item) => sets.flatMap((set) => [set, [...set, item]]), [[]]);
}

/** How many zones, hosts or servers may be lost, whichever they are; -1: there is no majority. */
function survived(voters: Voters, kind: 'zone' | 'host' | 'name'): number {
  const working = voters.filter(counts);
  const fatal = subsetsOf([...new Set(working.map((voter) => voter[kind]))]).filter((lost) => {
    const left = working.filter((voter) => !lost.includes(voter[kind]));
    return left.length < moreThanHalf(voters.length);
  });
  return Math.min(...fatal.map(({ length }) => length)) - 1;
}

/** One digit for each goal: survive a zone, the most hosts, the most servers. Higher is safer. */
function safetyOf(voters: Voters): number {
  const zones = Math.min(1, survived(voters, 'zone'));
  return 100 * zones + 10 * survived(voters, 'host') + survived(voters, 'name');
}

/** The number of voters, and of those that count in each zone, without the names of the zones. */
function spreadOf(voters: Voters): string {
  const zones = voters.filter(counts).map(({ zone }) => zone);
  const sizes = zones.map((zone) => zones.filter((other) => other === zone).length);
  return `${voters.length}: ${sizes.sort().join()}`;
}

function describe(members: Voters): string {
  const one = ({ name, host, role, works }: Placed): string =>
    `${name} (${host}${role === 'any' ? '' : `, ${role}`}${works ? '' : ', ill'})`;
  return members.map(one).join(', ');
}
