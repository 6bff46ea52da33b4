/**
 * Where the servers of a world with zones run: their zones, machines and roles, the distances
 * between the zones, and the policy that goes with them. This is the truth by which the checkers
 * judge. What servers report to each other is not used for that.
 */

import type { Rng } from '../../src/core/base/rng.ts';
import type { MembershipPolicy } from '../../src/core/cluster/membership/planner/policy.ts';
import type { ServerRole } from '../../src/core/transport/messages/member-record.ts';

/** Maximum number of servers of a drawn world. */
export const serversMax = 9;

/** The settings of one server. */
export interface Place {
  /** Null: it was started without a zone. */
  readonly zone: string | null;
  readonly host: string;
  readonly role: ServerRole;
  /** Whether its disk is not expected to come back after a stop. @default false */
  readonly leavesOnStop?: boolean;
}

/** An illness that lasts until it is cured (illnesses.ts). */
export const illnesses = [
  'zone cut off',
  'zone without power',
  'slow disk',
  'hung disk',
  'full disk',
  'crash loop',
  'starved CPU',
] as const;

/** The name of an illness. */
export type Illness = (typeof illnesses)[number];

/** The zones of a world. */
export interface Zones {
  /** By the number of the server, from 1. Also for servers that are added later. */
  readonly places: readonly Place[];
  /** The latency between two zones is the sum of their numbers here, milliseconds. */
  readonly remoteMillis: Readonly<Record<string, number>>;
  /** The illnesses that come and go during the faults. */
  readonly illnesses: readonly Illness[];
  /** Whether an operator drains and stops servers during the faults. */
  readonly hasMaintenance: boolean;
  /** The illness that the cluster must heal by itself after the faults; null: none. */
  readonly lasting: Illness | null;
}

/** Draws the zones, and what they change in a world. The waits of the policy are short, so that
 * the cluster heals several times within a world. */
export function drawZones(rng: Rng): {
  readonly zones: Zones;
  readonly servers: number;
  readonly policy: Partial<MembershipPolicy>;
} {
  const names = ['a', 'b', 'c', 'd'].slice(0, pick(rng, [2, 3, 3, 3, 4]));
  const places = drawPlaces(rng, names);
  const zones = {
    places,
    remoteMillis: Object.fromEntries(names.map((name) => [name, pick(rng, [0, 1, 5, 20])])),
    illnesses: illnesses.filter(() => rng.below(2) === 0),
    hasMaintenance: rng.below(2) === 0,
    lasting: rng.below(2) === 0 ? pick(rng, illnesses) : null,
  };
  const policy = {
    deadAfterMillis: pick(rng, [1500, 2000, 3000]),
    stabilisationMillis: pick(rng, [100, 200, 400]),
    leaderServers: rng.below(4) === 0 ? [`s${rng.between(1, 5)}`] : [],
    leaderZones: rng.below(2) === 0 ? [...new Set([pick(rng, names), pick(rng, names)])] : [],
  };
  return { zones, servers: pick(rng, [3, 4, 4, 5, 5, 6, 6, 7, serversMax]), policy };
}

function drawPlaces(rng: Rng, names: readonly string[]): readonly Place[] {
  const isEven = rng.below(2) === 0;
  const hasUnzoned = rng.below(5) === 0;
  const isShared = rng.below(2) === 0;
  const hasRoles = rng.below(2) === 0;
  return Array.from({ length: serversMax }, (_, at) => {
    const named = isEven ? (names[at % names.length] as string) : pick(rng, names);
    const zone = hasUnzoned && rng.below(3) === 0 ? null : named;
    return {
      zone,
      host: `${zone ?? 'none'}-${isShared ? rng.below(2) : at}`,
      role: hasRoles ? pick<ServerRole>(rng, ['any', 'any', 'any', 'follower', 'replica']) : 'any',
    };
  });
}

/** Draws one item of a list that is not empty. */
export function pick<T>(rng: Rng, list: readonly T[]): T {
  return list[rng.below(list.length)] as T;
}
