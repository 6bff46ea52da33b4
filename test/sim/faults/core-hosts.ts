/**
 * Chooses a minimal set of hosts with which every configuration in any log can decide. If only
 * these are connected, the cluster must continue.
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import type { Configuration, MemberId } from '../../../src/core/raft/types.ts';
import { moreThanHalf } from '../checkers/majorities.ts';
import type { TrackedMember } from '../checkers/tracked-member.ts';
import type { SimHost } from '../env/sim-host.ts';

/** Chooses such a set at random; null: there is none. */
export function coreHosts(
  hosts: readonly SimHost[],
  trackedMembers: Iterable<TrackedMember>,
  given: { readonly rng: Rng; readonly lost: ReadonlySet<MemberId> },
): ReadonlySet<SimHost> | null {
  const { rng, lost } = given;
  const configurations = [...trackedMembers].map(({ configuration }) => configuration);
  const hostOf = hostsByMember(hosts, configurations);
  for (const [id, host] of hostOf) {
    if (host.isRemoved || host.isDamaged || lost.has(id)) hostOf.delete(id);
  }
  const left = [...new Set(hostOf.values())];
  const core = new Set<SimHost>();
  while (!configurations.every((one) => canDecide(one, hostOf, core))) {
    const [next] = left.splice(rng.below(Math.max(1, left.length)), 1);
    if (next === undefined) return null;
    core.add(next);
  }
  return core;
}

/** Whether `core` still suffices. A change that began before the cut may need other hosts too. */
export function isEnough(
  core: ReadonlySet<SimHost>,
  hosts: readonly SimHost[],
  trackedMembers: Iterable<TrackedMember>,
): boolean {
  const configurations = [...trackedMembers].map(({ configuration }) => configuration);
  const hostOf = hostsByMember(hosts, configurations);
  return configurations.every((one) => canDecide(one, hostOf, core));
}

function hostsByMember(
  hosts: readonly SimHost[],
  configurations: readonly Configuration[],
): Map<MemberId, SimHost> {
  const byIncarnation = new Map(hosts.map((host) => [host.incarnation, host]));
  const hostOf = new Map<MemberId, SimHost>();
  for (const { members } of configurations) {
    for (const { id, incarnation } of members) {
      const host = byIncarnation.get(incarnation);
      if (host !== undefined) hostOf.set(id, host);
    }
  }
  return hostOf;
}

function canDecide(
  { voters, votersOutgoing }: Configuration,
  hostOf: ReadonlyMap<MemberId, SimHost>,
  core: ReadonlySet<SimHost>,
): boolean {
  return [voters, votersOutgoing].every((set) => {
    const present = set.filter((id) => {
      const host = hostOf.get(id);
      return host !== undefined && core.has(host);
    }).length;
    return set.length === 0 || present >= moreThanHalf(set.length);
  });
}
