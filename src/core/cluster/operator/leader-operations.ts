/**
 * Executes the operators' requests that only the leader can answer: finds the members that a
 * request names, and calls the membership runner. `Control` brings the requests to the leader.
 */

import type { ErrorInfo } from '../../base/errors.ts';
import { type MemberId, noMember } from '../../raft/types.ts';
import type { LeaderMethod, OperatorAnswer, OperatorRequest } from '../../wire/operator-methods.ts';
import { membersMeantBy } from '../../wire/status/member-reference.ts';
import { type Answer, leadsNow } from '../membership/leader-transfer.ts';
import type { ClusterReplica } from '../membership/membership-runner.ts';

type Operation<Method extends LeaderMethod> = (
  leader: ClusterReplica,
  request: OperatorRequest<Method>,
  answer: OperatorAnswer<Method>,
) => void;

const operations: { readonly [Method in LeaderMethod]: Operation<Method> } = {
  plan: (leader, _, answer) => {
    const { membership } = leader;
    const more = { lags: lagsOf(leader), removals: membership.removals() };
    answer({ ok: true, value: { ...membership.explain(), ...more } });
  },
  why: ({ membership }, { name }, answer) => answer({ ok: true, value: membership.why(name) }),
  transferLeader: (leader, { name }, answer) => transfer(leader, name, withMessage(answer)),
  leave: changeMember,
  removeMember: changeMember,
  drain: changeMember,
  undrain: changeMember,
  canStop,
};

/** Executes a request on the member that leads. `answer` is called once. */
export function executeAsLeader<Method extends LeaderMethod>(
  leader: ClusterReplica,
  request: OperatorRequest<Method>,
  answer: OperatorAnswer<Method>,
): void {
  operations[request.type as Method](leader, request, answer);
}

function changeMember(
  leader: ClusterReplica,
  request: OperatorRequest<'leave' | 'removeMember' | 'drain' | 'undrain'>,
  answer: OperatorAnswer<'leave'>,
): void {
  const { membership } = leader;
  const member = findMember(leader, request.name);
  if (typeof member !== 'number') return answer({ ok: false, error: member });
  if (request.type !== 'removeMember') membership[request.type](member, withMessage(answer));
  else membership.remove(member, request.force, withMessage(answer));
}

function transfer(leader: ClusterReplica, to: string, answer: Answer<string>): void {
  const { core, membership } = leader;
  if (to === '') return membership.transfer(noMember, answer);
  const member = findMember(leader, to);
  if (typeof member !== 'number') return answer({ ok: false, error: member });
  const name = membership.nameOf(member);
  const status = core.status();
  // The wanted member may lead already: the client may have switched to the new leader before it
  // got its answer, and asks again.
  if (member === status.leader) return answer({ ok: true, value: leadsNow(name, status.term) });
  const obstacle = membership.whyNotLeader(member);
  if (obstacle !== null) {
    const message = `${name} ${obstacle}, so it cannot lead; see "quorate members"`;
    return answer({ ok: false, error: { code: 'CHANGE_REFUSED', message } });
  }
  membership.transfer(member, answer);
}

function canStop(
  leader: ClusterReplica,
  { names, zone }: OperatorRequest<'canStop'>,
  answer: OperatorAnswer<'canStop'>,
): void {
  const found = names.map((name) => findMember(leader, name));
  const error = found.find((member) => typeof member !== 'number');
  if (error !== undefined) return answer({ ok: false, error });
  answer(leader.membership.canStop(found as MemberId[], zone));
}

function withMessage(answer: OperatorAnswer<'leave'>): Answer<string> {
  return (outcome) =>
    answer(outcome.ok ? { ok: true, value: { message: outcome.value } } : outcome);
}

/** Finds the member that an operator means, by its name or its id. */
function findMember({ core }: ClusterReplica, named: string): MemberId | ErrorInfo {
  const { members } = core.status().configuration;
  const found = membersMeantBy(named, members);
  if ('code' in found) return found;
  if (found.length > 1) {
    const ids = found.map(({ id }) => id).join(' and ');
    const message = `members ${ids} are all named "${named}": use the id instead`;
    return { code: 'BAD_REQUEST', message };
  }
  if (found[0] !== undefined) return found[0].id;
  const names = members.map(({ name }) => name).join(', ');
  return { code: 'NOT_FOUND', message: `no member is named "${named}"; there are ${names}` };
}

/** How many log entries each member is behind the leader. Members with a match index of 0 are left
 * out: the leader has not heard from them yet, so their lag is unknown. */
function lagsOf({ core }: ClusterReplica) {
  const { progress, lastIndex } = core.status();
  return [...progress]
    .filter(([, { match }]) => match > 0)
    .map(([memberId, { match }]) => ({ memberId, entries: Math.max(0, lastIndex - match) }));
}
