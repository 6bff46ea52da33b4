/**
 * Answers operators: the leader's plan, the state of a server, the history, the policy, and
 * changes. What any server can answer is answered here, even without a leader. The rest goes to the
 * leader through `Control`.
 *
 * Invariant: a policy is proposed together with the index of the policy that it was checked
 * against. So two concurrent changes cannot produce a policy that neither check would have allowed.
 */

import type { ErrorInfo } from '../../base/errors.ts';
import type { Outcome } from '../../base/outcome.ts';
import { durationText } from '../../base/text/units.ts';
import type { CoreReply } from '../../machine/core-commands.ts';
import { noMember } from '../../raft/types.ts';
import type { ReplicaView } from '../../replica/replica-ports.ts';
import type { OperatorAnswer } from '../../wire/operator-methods.ts';
import {
  type OperatorMethod,
  type OperatorRequest,
  type OperatorResponse,
  validateNames,
} from '../../wire/operator-methods.ts';
import { membersMeantBy } from '../../wire/status/member-reference.ts';
import type { HistoryRow, ObservedStatus } from '../../wire/status/status.ts';
import type { ActivePolicy } from '../membership/active-policy.ts';
import type { Control } from './control.ts';

/** How many times a change of the policy is tried if concurrent changes get into the log first. */
const policyAttemptsMax = 3;

/** How long to wait for a missing leader, milliseconds: several elections by default. */
const waitLimitMillis = 2000;

export interface OperatorDeps {
  readonly control: Control;
  readonly replica: () => ReplicaView | null;
  readonly policy: ActivePolicy;
  readonly status: () => ObservedStatus;
}

/** Handles the operators' requests of one server. */
export class Operator {
  readonly #deps: OperatorDeps;

  constructor(deps: OperatorDeps) {
    this.#deps = deps;
  }

  /** Executes or answers one request of an operator. `answer` is called once. */
  perform<Method extends OperatorMethod>(
    request: OperatorRequest<Method>,
    answer: OperatorAnswer<Method>,
  ): void;
  perform(request: OperatorRequest, answer: OperatorAnswer<OperatorMethod>): void {
    const replica = this.#deps.replica();
    if (replica === null) return answer({ ok: false, error: this.#notMember() });
    const invalid = validateNames(request);
    if (invalid !== null) return answer({ ok: false, error: invalid });
    const { control } = this.#deps;
    switch (request.type) {
      case 'history':
        return read(replica, () => ({ rows: historyOf(replica) }), answer);
      case 'getPolicy':
        return read(replica, () => this.#deps.policy.report(), answer);
      case 'setPolicy':
        return this.#setPolicy(replica, request.text, policyAttemptsMax, answer);
      case 'why':
        return this.#why(request, answer);
      case 'plan':
        return this.#askLeader(request, () => this.#noPlan(), answer);
      default:
        return control.administer(request, answer);
    }
  }

  #why(request: OperatorRequest<'why'>, answer: OperatorAnswer<'why'>): void {
    const members = this.#deps.status().members.map(({ name, memberId: id }) => ({ name, id }));
    const found = membersMeantBy(request.name, members);
    if ('code' in found) answer({ ok: false, error: found });
    else this.#askLeader(request, () => this.#whyHere(request.name, found[0]?.id), answer);
  }

  /** Asks the leader, or answers with `here` if there is no leader. The call waits for an election,
   * but not if the leader has already been missing for `waitLimitMillis`. */
  #askLeader<Method extends 'plan' | 'why'>(
    query: OperatorRequest<Method>,
    here: () => Outcome<OperatorResponse<Method>>,
    answer: OperatorAnswer<Method>,
  ): void {
    const { leaderless } = this.#deps.status().self;
    if (leaderless !== null && leaderless.millis >= waitLimitMillis) return answer(here());
    this.#deps.control.administer(query, (outcome) =>
      answer(!outcome.ok && outcome.error.code === 'NO_LEADER' ? here() : outcome),
    );
  }

  #setPolicy(
    replica: ReplicaView,
    text: string,
    attempts: number,
    answer: OperatorAnswer<'setPolicy'>,
  ): void {
    const reject = (error: ErrorInfo): void => answer({ ok: false, error });
    replica.reads.barrier((error) => {
      if (error !== null) return reject(error);
      const validated = this.#deps.policy.validate(text, this.#deps.status().members);
      if (!validated.ok) return reject({ code: 'BAD_REQUEST', message: validated.error });
      const { settings } = validated;
      const expectedIndex = replica.machine.policy().index;
      const command = replica.machine.formats.encode({
        op: 'setPolicy',
        words: settings,
        expectedIndex,
      });
      replica.requests.execute(command, (outcome) => {
        if (!outcome.ok) return reject(outcome.error);
        const reply = outcome.value as CoreReply;
        if (reply.kind === 'rejected' && reply.error.code === 'CONFLICT' && attempts > 1) {
          return this.#setPolicy(replica, text, attempts - 1, answer);
        }
        if (reply.kind === 'rejected') return reject(reply.error);
        const message = `the policy is set by log entry ${reply.index}: ${text.trim()}`;
        answer({ ok: true, value: { message } });
      });
    });
  }

  /** Answers `why` from this server's own view. Without a leader there is no plan, but this server
   * can report its contact with the member. */
  #whyHere(name: string, id: number | undefined): Outcome<OperatorResponse<'why'>> {
    const status = this.#deps.status();
    const member = status.members.find(({ memberId }) => memberId === id);
    const { name: self } = status.self;
    const waits = `there is no leader: ${self} waits for ${waitOf(status)}`;
    if (member === undefined) {
      const names = status.members.map((each) => each.name).join(', ');
      const lines = [`no member is named "${name}"; there are ${names}`, waits];
      return { ok: true, value: { name, memberId: null, state: 'unknown', lines } };
    }
    const { memberId, role: state, silentMillis } = member;
    const lines = [waits, `${self} has ${contactText(silentMillis)}`];
    return { ok: true, value: { name: member.name, memberId, state, lines } };
  }

  #noPlan(): Outcome<never> {
    const status = this.#deps.status();
    const { name } = status.self;
    const message = `there is no leader, so no plan: ${name} waits for ${waitOf(status)}`;
    return { ok: false, error: { code: 'NO_LEADER', message, retryAfterMillis: 200 } };
  }

  #notMember(): ErrorInfo {
    const waitingFor = waitOf(this.#deps.status());
    const message = `this server has not joined a cluster yet; it waits for ${waitingFor}`;
    return { code: 'NOT_MEMBER', message, retryAfterMillis: 500 };
  }
}

/**
 * Answers with a linearizable read if possible. Without a leader, or if the read barrier fails,
 * this server answers from its local state, because operators need an answer most when the cluster
 * does not work.
 */
function read<T>(
  replica: ReplicaView,
  response: () => T,
  answer: (outcome: Outcome<T>) => void,
): void {
  const report = (): void => answer({ ok: true, value: response() });
  if (replica.core.leader === noMember) report();
  else replica.reads.barrier(report);
}

/** The configurations that this server has applied, with member names. */
function historyOf({ machine }: ReplicaView): readonly HistoryRow[] {
  const names = machine.members.names();
  const named = (ids: readonly number[]): readonly string[] =>
    ids.map((id) => names.get(id) ?? `member ${id}`);
  return machine.members.history.map((row) => {
    const { index, term, timeMillis, reason } = row;
    const voters = named(row.voters);
    const learners = named(row.learners);
    return {
      index,
      term,
      timeMillis,
      voters,
      learners,
      joint: row.votersOutgoing.length > 0,
      reason,
    };
  });
}

function waitOf(status: ObservedStatus): string {
  return status.self.waitingFor ?? 'an election to end';
}

function contactText(silentMillis: number | null): string {
  if (silentMillis === null) return 'had no connection to it since it started';
  return silentMillis === 0
    ? 'a connection to it'
    : `had no connection to it for ${durationText(silentMillis)}`;
}
