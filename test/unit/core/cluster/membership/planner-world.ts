/**
 * A leader's view of a cluster, for tests of the planner: member 1 leads, everyone is well, and a
 * test says who is not.
 */

import type {
  MemberReport,
  MemberView,
  Plan,
  PlannerInput,
} from '../../../../../src/core/cluster/membership/planner/plan.ts';
import { plan } from '../../../../../src/core/cluster/membership/planner/planner.ts';
import { defaultPolicy } from '../../../../../src/core/cluster/membership/planner/policy.ts';
import { acceptRemoval } from '../../../../../src/core/cluster/membership/planner/requests.ts';
import type { Configuration, MemberId } from '../../../../../src/core/raft/types.ts';

/** The report of a healthy server without a zone, on a machine of its own. */
export const plainReport: MemberReport = {
  zone: null,
  host: null,
  role: 'any',
  phase: 'running',
  disk: 'well',
  writeMillis: 0,
  loopDelayMillis: 0,
  localHealth: 0,
  unlinkedVoters: 0,
  unlinked: [],
};

/** A member as well as can be. */
export const well: MemberView = {
  matchIndex: 100,
  alive: true,
  healthyForMillis: 60_000,
  silentForMillis: 0,
  stalledForMillis: 0,
  behindForMillis: 0,
  unlinkedForMillis: 0,
  stallsWith: [],
  crashesAgoMillis: [],
  failuresAgoMillis: [],
  report: plainReport,
  update: 'alive',
  deadForMillis: 0,
};

/** A member that reports this about itself. */
export function reporting(report: Partial<MemberReport>, view = well): MemberView {
  return { ...view, report: { ...plainReport, ...report } };
}

/** A plan as text: its steps such as `-2 +4`, a transfer such as `>3`, or its rule. */
export function stepsOf(made: Plan): string {
  if (made.kind === 'rest') return made.rule;
  if (made.kind === 'transfer') return `>${made.to}`;
  const signs = {
    promote: '+',
    demote: '-',
    remove: 'x',
    addLearner: '?',
    drain: 'd',
    undrain: 'u',
  };
  return made.changes
    .map((change) => `${signs[change.op]}${'id' in change ? change.id : ''}`)
    .join(' ');
}

/** What the planner does next for the removal of a member, or why it does not accept it. */
export function planRemoval(input: PlannerInput, member: MemberId, force: boolean) {
  const why = 'removed by the operator';
  const step = acceptRemoval(input, { member, why, force, mayRejoin: false });
  return step.kind === 'accepted' ? plan(step.input) : step;
}

/** One that both witnesses have declared dead for so long. */
export function deadFor(millis: number): MemberView {
  return {
    ...well,
    matchIndex: 90,
    alive: false,
    healthyForMillis: 0,
    silentForMillis: millis,
    update: 'dead',
    deadForMillis: millis,
  };
}

/** It missed the last heartbeats: silent, and nobody says more yet. */
export const silent: MemberView = { ...deadFor(400), update: 'alive', deadForMillis: 0 };

/** Dead for a little longer than a swap wants, and than a shrink wants. */
export const dead: MemberView = deadFor(12_000);
export const longDead: MemberView = deadFor(3_700_000);

/** Member 1 leads; `views` says of the others what the leader knows; names are `s` and the id. */
export function world(
  voters: readonly MemberId[],
  learners: readonly MemberId[],
  views: Readonly<Record<MemberId, MemberView>> = {},
  rest: Partial<PlannerInput> & {
    readonly names?: Readonly<Record<MemberId, string>>;
    readonly drained?: readonly MemberId[];
  } = {},
): PlannerInput {
  const { names = {}, drained = [], ...over } = rest;
  const ids = [...voters, ...learners].sort((a, b) => a - b);
  const configuration: Configuration = {
    voters,
    votersOutgoing: [],
    learners,
    learnersNext: [],
    members: ids.map((id) => ({
      id,
      peerId: `p${id}`,
      incarnation: `i${id}`,
      name: names[id] ?? `s${id}`,
      ...(drained.includes(id) && { drained: true as const }),
    })),
    reason: '',
  };
  return {
    configuration,
    leader: 1,
    leadingForMillis: 60_000,
    localHealthGood: true,
    unwellForMillis: 0,
    mayTransfer: true,
    lastIndex: 100,
    joinBytes: 3000,
    removals: [],
    members: new Map(ids.map((id) => [id, views[id] ?? well])),
    policy: { ...defaultPolicy, lagEntriesMax: 50 },
    ...over,
  };
}
