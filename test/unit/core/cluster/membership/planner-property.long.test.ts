/**
 * What holds of every plan, whatever the configuration, the health and the policy: both quorums
 * live, odd numbers, the least, no swap in a partition; and what is explained is what is done.
 */

import * as fc from 'fast-check';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { explainPlan } from '../../../../../src/core/cluster/membership/planner/explain.ts';
import type {
  MemberView,
  PlannerInput,
} from '../../../../../src/core/cluster/membership/planner/plan.ts';
import { plan } from '../../../../../src/core/cluster/membership/planner/planner.ts';
import {
  checkPolicy,
  defaultPolicy,
  type MembershipPolicy,
} from '../../../../../src/core/cluster/membership/planner/policy.ts';
import { planChange } from '../../../../../src/core/raft/configuration/conf-change.ts';
import type { MemberChange, MemberId } from '../../../../../src/core/raft/types.ts';
import { dead, longDead, planRemoval, well, world } from './planner-world.ts';

const lastIndex = 1000;

const viewArbitrary: fc.Arbitrary<MemberView> = fc
  .record({
    alive: fc.boolean(),
    matchIndex: fc.constantFrom(0, 3, 500, lastIndex),
    millis: fc.constantFrom(0, 400, 9999, 10_000, 25_000, 3_600_000, 7_200_000),
    gossipMillis: fc.constantFrom(0, 9999, 10_000, 3_600_000),
    stalledForMillis: fc.constantFrom(0, 0, 299_999, 300_000),
    update: fc.constantFrom('alive', 'suspect', 'dead', 'left', 'unknown'),
  })
  .map(({ alive, matchIndex, millis, gossipMillis, stalledForMillis, update }) => ({
    ...well,
    alive,
    matchIndex,
    healthyForMillis: alive ? millis : 0,
    silentForMillis: alive ? 0 : millis,
    stalledForMillis,
    update,
    deadForMillis: update === 'dead' || update === 'left' ? gossipMillis : 0,
  }));

const policyArbitrary: fc.Arbitrary<MembershipPolicy> = fc
  .record({ wanted: fc.constantFrom(1, 3, 5, 7), least: fc.constantFrom(1, 3, 5) })
  .map(({ wanted, least }) => ({
    ...defaultPolicy,
    votersWanted: wanted,
    votersLeast: Math.min(least, wanted),
  }));

const inputArbitrary: fc.Arbitrary<PlannerInput> = fc
  .record({
    voterCount: fc.integer({ min: 1, max: 7 }),
    learnerCount: fc.integer({ min: 0, max: 4 }),
    views: fc.array(
      fc.oneof(viewArbitrary, fc.constantFrom(dead, longDead), fc.constantFrom(longDead)),
      { minLength: 12, maxLength: 12 },
    ),
    // Mostly well, so that changes come about.
    well: fc.array(fc.constantFrom(true, true, false), { minLength: 12, maxLength: 12 }),
    namesakes: fc.array(fc.integer({ min: 1, max: 9 }), { maxLength: 3 }),
    policy: policyArbitrary,
    localHealthGood: fc.constantFrom(true, true, true, false),
    leadingForMillis: fc.constantFrom(100, 60_000, 60_000),
  })
  .map((given) => {
    const { voterCount, learnerCount, policy, localHealthGood, leadingForMillis } = given;
    const ids = Array.from({ length: voterCount + learnerCount }, (_, at) => at + 1);
    const views: Record<MemberId, MemberView> = {};
    for (const id of ids) {
      const view = given.views[id] as MemberView | undefined;
      if (view !== undefined && id !== 1 && given.well[id] === false) views[id] = view;
    }
    const names = Object.fromEntries(given.namesakes.map((id) => [id, 'one-name']));
    const rest = { policy, localHealthGood, leadingForMillis, lastIndex, names };
    const input = world(ids.slice(0, voterCount), ids.slice(voterCount), views, rest);
    const members = [...input.members].map(([id, view]): [MemberId, MemberView] =>
      views[id] === undefined ? [id, { ...view, matchIndex: lastIndex }] : [id, view],
    );
    return { ...input, members: new Map(members) };
  });

/** Counted again here: who votes after the steps. */
function votersOf(input: PlannerInput, changes: readonly MemberChange[]): readonly MemberId[] {
  const planned = planChange(input.configuration, changes, 5000, 'test');
  assert.ok(planned.ok, planned.ok ? '' : planned.message);
  return planned.ok ? planned.configuration.voters : [];
}

function answers(input: PlannerInput, id: MemberId): boolean {
  return id === input.leader || (input.members.get(id)?.alive ?? false);
}

/** Both halves can decide while the change is made. */
function holdsQuorums(input: PlannerInput, next: readonly MemberId[]): boolean {
  const old = input.configuration.voters;
  const liveOld = old.filter((id) => answers(input, id)).length;
  const sure = next.filter((id) => answers(input, id)).length;
  return liveOld > old.length / 2 && sure > next.length / 2;
}

/** A younger member of the same name answers. */
function hasSuccessor(input: PlannerInput, id: MemberId): boolean {
  const { members } = input.configuration;
  const name = members.find((member) => member.id === id)?.name;
  return members.some((one) => one.id > id && one.name === name && answers(input, one.id));
}

function looksDead(input: PlannerInput, id: MemberId): boolean {
  const view = input.members.get(id);
  return view !== undefined && (!view.alive || view.update === 'dead' || view.update === 'left');
}

/** Runs a property over many inputs; at least a hundred must have come to a change. */
async function forInputs(validate: (input: PlannerInput) => boolean): Promise<void> {
  let changed = 0;
  await fc.assert(
    fc.property(inputArbitrary, (input) => {
      assert.equal(checkPolicy(input.policy), []);
      if (validate(input)) changed += 1;
    }),
    { numRuns: 6000 },
  );
  assert.ok(changed > 100, `only ${changed} changes: the inputs are too tame`);
}

test('a plan holds both quorums, leaves an odd number, not too few, and its leader', async () => {
  await forInputs((input) => {
    const made = plan(input);
    if (made.kind !== 'change') return false;
    const before = input.configuration.voters;
    const next = votersOf(input, made.changes);
    assert.ok(holdsQuorums(input, next), 'a quorum is at risk');
    const areTwo = before.length === 2 && next.join() === before.join();
    assert.ok(next.length % 2 === 1 || areTwo, 'the number of voters is kept odd');
    const { votersLeast, votersWanted } = input.policy;
    const odd = before.length - ((before.length + 1) % 2);
    assert.ok(next.length >= Math.min(odd, votersLeast), 'below the least');
    assert.ok(next.length <= Math.max(votersWanted, before.length), 'above what is wanted');
    assert.ok(next.includes(input.leader), 'the leader goes');
    return true;
  });
});

/** Both witnesses have reported it dead for so long; less if its server has returned empty. */
function checkDead(input: PlannerInput, id: MemberId, millis: number, reason: string): void {
  const view = input.members.get(id) as MemberView;
  assert.not.ok(view.alive, `${id} answers: ${reason}`);
  assert.ok(
    ['dead', 'left', 'unknown'].includes(view.update),
    `gossip says ${view.update}: ${reason}`,
  );
  const least = hasSuccessor(input, id) ? 10_000 : millis;
  const factor = view.update === 'unknown' ? 2 : 1;
  assert.ok(
    view.silentForMillis >= least * factor,
    `${id} is not silent for long enough: ${reason}`,
  );
  if (view.update !== 'unknown') assert.ok(view.deadForMillis >= least, `not by gossip: ${reason}`);
}

test('only those dead by both witnesses lose a vote, unless the number is at fault', async () => {
  await forInputs((input) => {
    const made = plan(input);
    if (made.kind !== 'change') return false;
    const before = input.configuration.voters;
    const next = votersOf(input, made.changes);
    const isNumber = before.length % 2 === 0 || before.length > input.policy.votersWanted;
    const lost = before.filter((id) => !next.includes(id));
    const isSwap = lost.length > 0 && next.some((id) => !before.includes(id));
    if (isNumber && !isSwap) return false;
    const isFewer = next.length < before.length && !isNumber;
    for (const id of lost) {
      // A live one may step back in a shrink, to make the number odd.
      if (!answers(input, id) || (isSwap && next.length >= before.length))
        checkDead(input, id, isSwap && !isFewer ? 10_000 : 3_600_000, made.reason);
    }
    return lost.length > 0;
  });
});

test('while more than a minority looks dead, or the leader is unwell, nobody is dead', async () => {
  let frozen = 0;
  await forInputs((input) => {
    const { voters } = input.configuration;
    const looking = voters.filter((id) => looksDead(input, id)).length;
    const made = plan(input);
    if (looking * 2 < voters.length && input.localHealthGood) return made.kind === 'change';
    frozen += 1;
    if (made.kind !== 'change') return false;
    const ops = new Set(made.changes.map(({ op }) => op));
    assert.not.ok(ops.has('remove'), 'someone was evicted');
    assert.is(ops.size, 1, 'a swap');
    const isNumber = voters.length % 2 === 0 || voters.length > input.policy.votersWanted;
    if (ops.has('demote')) assert.ok(isNumber, 'a shrink');
    return false;
  });
  assert.ok(frozen > 100, `only ${frozen} frozen`);
});

test('a step of leaving holds both quorums, and too few are left by force alone', async () => {
  for (const force of [false, true]) {
    await forInputs((input) => {
      const { members, voters } = input.configuration;
      const member = members[members.length - 1 - (input.lastIndex % members.length)]?.id ?? 1;
      const step = planRemoval(input, member, force);
      if (step.kind !== 'change') return false;
      const next = votersOf(input, step.changes);
      assert.ok(holdsQuorums(input, next), 'a quorum is at risk');
      // While the removal waits for a member that is almost ready, a learner may be evicted.
      if (next.join() === voters.join()) return true;
      if (voters.includes(member)) assert.ok(next.length % 2 === 1 || next.length === 2);
      assert.not.ok(next.includes(member), 'it still votes');
      const { votersLeast } = input.policy;
      if (!force && voters.length >= votersLeast) assert.ok(next.length >= votersLeast);
      return true;
    });
  }
});

test('what is explained is what is done', async () => {
  await forInputs((input) => {
    const made = plan(input);
    const report = explainPlan(input, { term: 3, configurationIndex: 7, busy: null });
    assert.is(report.outcome === 'rest', made.kind === 'rest');
    assert.is(report.reason, made.kind === 'rest' ? made.rule : made.reason);
    assert.is(report.changes.length > 0, made.kind !== 'rest');
    if (made.kind === 'rest' || report.during === null) return false;
    assert.ok(report.now.tolerates >= 0, 'no majority now');
    assert.ok(report.during.next.tolerates >= 0, 'no majority on the way');
    assert.ok((report.after?.tolerates ?? -1) >= 0, 'no majority afterwards');
    return true;
  });
});

test.run();
