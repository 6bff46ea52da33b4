/**
 * The planner against the simulator's checker, in thousands of clusters with roles, damaged disks
 * and preferred leaders. A simulated world takes seconds to try one of them.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import type { PlannerInput } from '../../../../../src/core/cluster/membership/planner/plan.ts';
import { plan } from '../../../../../src/core/cluster/membership/planner/planner.ts';
import { defaultPolicy } from '../../../../../src/core/cluster/membership/planner/policy.ts';
import { leaveJoint, planChange } from '../../../../../src/core/raft/configuration/conf-change.ts';
import {
  type Placed,
  whyNotPreferred,
  whyNotSafest,
} from '../../../../sim/checkers/placement-checker.ts';
import { drawZones, type Place, pick } from '../../../../sim/zones.ts';
import { sample } from '../../../../soak.ts';
import { reporting, world } from './planner-world.ts';

const clusters = sample(2000, 10_000);
/** With more, the checker takes most of the time. */
const serversMax = 6;
const stepsMax = 12;

/** Member 1 is at the first place, and so on. Null: fewer than three may vote. */
function drawCluster(rng: Rng): { places: readonly Place[]; start: PlannerInput } | null {
  const drawn = drawZones(rng);
  const places = drawn.zones.places.slice(0, rng.between(4, serversMax)).map((place): Place => {
    return rng.below(3) === 0 ? { ...place, role: 'follower' } : place;
  });
  const ids = places.map((_, at) => at + 1);
  const voters = ids.filter((id) => places[id - 1]?.role !== 'replica' && rng.below(4) > 0);
  if (voters.length < 3) return null;
  const viewOf = (place: Place) =>
    reporting({ ...place, disk: rng.below(8) === 0 ? 'failed' : 'well' });
  const views = Object.fromEntries(places.map((place, at) => [at + 1, viewOf(place)]));
  const leaderServers = ids.filter(() => rng.below(4) === 0).map((id) => `s${id}`);
  const votersWanted = pick(rng, [3, 5]);
  const policy = { ...defaultPolicy, ...drawn.policy, leaderServers, votersWanted };
  const learners = ids.filter((id) => !voters.includes(id));
  return { places, start: world(voters, learners, views, { policy, leader: pick(rng, voters) }) };
}

/** Lets the planner work until it rests. A leader without a vote is followed by any voter. */
function settle(start: PlannerInput, rng: Rng): PlannerInput {
  let input = start;
  const reasons: string[] = [];
  for (let made = plan(input); made.kind !== 'rest'; made = plan(input)) {
    assert.ok(reasons.push(made.reason) <= stepsMax, `no end: ${reasons.join('\n')}`);
    if (made.kind === 'transfer') {
      input = { ...input, leader: made.to };
      continue;
    }
    const planned = planChange(input.configuration, made.changes, 99, made.reason);
    if (!planned.ok) throw new Error(planned.message);
    const { voters } = planned.configuration;
    const leader = voters.includes(input.leader) ? input.leader : pick(rng, voters);
    input = { ...input, leader, configuration: leaveJoint(planned.configuration) };
  }
  return input;
}

test('from any voters and leader, it reaches the safest voters and the preferred leader', () => {
  const failures: string[] = [];
  let moves = 0;
  for (let seed = 1; seed <= clusters; seed++) {
    const rng = new Rng(seed);
    const cluster = drawCluster(rng);
    if (cluster === null) continue;
    const { configuration, leader, policy } = settle(cluster.start, rng);
    const members = cluster.places.map((place, at): Placed => {
      const votes = configuration.voters.includes(at + 1);
      const isDamaged = cluster.start.members.get(at + 1)?.report?.disk === 'failed';
      return { ...place, name: `s${at + 1}`, votes, works: true, isDamaged };
    });
    const failure =
      whyNotSafest(members, policy) ??
      whyNotPreferred(members, members[leader - 1] as Placed, policy);
    if (failure !== null) failures.push(`seed ${seed}: ${failure}`);
    if (leader !== cluster.start.leader) moves++;
  }
  assert.equal(failures, []);
  assert.ok(moves > clusters / 4, `the leadership moved in only ${moves} clusters`);
});

test.run();
