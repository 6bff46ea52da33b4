/**
 * Carries out membership changes on the leader: joins, removals, leadership transfers, and the
 * plans of membership/planner. Every change is conditional on the configuration it was planned
 * from, and only one is in progress at a time.
 *
 * Invariant: a server receives its member id only when the entry that admits it is committed and
 * applied here. So it keeps that id, whatever happens to this leader.
 */

import type { ErrorInfo } from '../../base/errors.js';
import { membersMeantBy } from '../../base/member-reference.js';
import { explainPlan } from '../../membership/planner/explain.js';
import { type LeaveRequest, planLeave } from '../../membership/planner/leaving.js';
import { isReady } from '../../membership/planner/member-health.js';
import type { GossipStatus, MemberView, PlannerInput } from '../../membership/planner/plan.js';
import { plan } from '../../membership/planner/planner.js';
import type { MembershipPolicy } from '../../membership/planner/policy.js';
import type { PlanReport, WhyReport } from '../../membership/planner/report.js';
import { explainMember, unknownMember } from '../../membership/planner/why.js';
import type { CoreStatus } from '../../raft/core.js';
import {
  type Configuration,
  type Index,
  type MemberChange,
  type MemberId,
  type MemberInfo,
  noMember,
  type Term,
} from '../../raft/types.js';
import type { Outcome } from '../api.js';
import type { Driver, RejectedRequest } from '../consensus/driver.js';
import type { PartDeps } from '../part-deps.js';
import { HealthReporter, MemberTracker } from './member-tracker.js';

/** How often the leader checks whether a change is needed, milliseconds. */
const planEveryMillis = 100;

/** How long a transfer may take, milliseconds: catching up and one election. */
const transferMillisMax = 5000;

interface Current {
  readonly ref: number;
  readonly cause: Join | Removal | null;
  readonly what: string;
  /** The log index of the change; 0 until the core has accepted it. */
  index: Index;
}

interface Transfer {
  readonly ref: number;
  readonly answer: Answer<string>;
  readonly deadline: number;
}

/** Health as gossip reports it: the second witness of a death. */
export interface HealthSource {
  health(peerId: string): GossipStatus;
  /** Whether this server runs on time and reaches others. If not, it declares no member dead. */
  localHealthGood(): boolean;
  /** Whether a member reports that its disk is full. */
  isDiskFull(peerId: string): boolean;
}

export interface MembershipDeps extends PartDeps<'clock' | 'log' | 'refs' | 'core'> {
  readonly driver: Driver;
  /** The active policy. It is read at every look, so that a change takes effect at once. */
  readonly policy: () => MembershipPolicy;
  readonly gossip: HealthSource;
  /** A count that grows while a member receives a snapshot. @default always 0 */
  readonly snapshotBytes?: (id: MemberId) => number;
  /** Removed members, by name, for `why`. */
  readonly tombstones: () => readonly { readonly name: string; readonly removedAtIndex: Index }[];
}

/** Carries out the membership changes of one server while it leads. */
export class MembershipRunner {
  readonly #self: MemberId;
  readonly #deps: MembershipDeps;
  #leading = false;
  #leadingSince = 0;
  #plannedAt = Number.NEGATIVE_INFINITY;
  #configuration: Configuration;
  readonly #watch = new MemberTracker();
  readonly #news: HealthReporter;
  /** The requests that wait for their turn. Each kind is served in order. Every request is answered
   * once: when it is done or rejected, at its deadline, or when this server stops leading. */
  #joins: Join[] = [];
  #removals: Removal[] = [];
  #current: Current | null = null;
  #transfer: Transfer | null = null;
  #lastRule = '';

  constructor(self: MemberId, configuration: Configuration, deps: MembershipDeps) {
    this.#self = self;
    this.#configuration = configuration;
    this.#deps = deps;
    this.#news = new HealthReporter(deps.log);
  }

  /** Adds a server as a learner. Answers its member id once that is committed. */
  join(joiningServer: JoiningServer, answer: Answer<MemberId>): void {
    const known = this.#configuration.members.find(
      (member) =>
        member.peerId === joiningServer.peerId && member.incarnation === joiningServer.incarnation,
    );
    // It was admitted before, and the answer got lost: answer the same again.
    if (known !== undefined && this.#deps.core.status().applied >= known.id) {
      return answer({ ok: true, value: known.id });
    }
    const deadline = this.#deps.clock.monotonicMillis() + changeMillisMax;
    this.#enqueue({ kind: 'join', joiningServer, answer, deadline });
  }

  /**
   * Removes a member; answers once the configuration without it is committed. A leader transfers
   * its leadership first. `NOT_LEADER` then means: repeat the request at the new leader.
   * @param force accepts fewer voters than the minimum.
   */
  remove(member: MemberId, force: boolean, answer: Answer<string>): void {
    this.#takeOut({ member, why: 'removed by the operator', force }, answer);
  }

  /** Like `remove`, but at the member's own request, and never by force. */
  leave(member: MemberId, answer: Answer<string>): void {
    this.#takeOut({ member, why: 'leaves at its own request', force: false }, answer);
  }

  /** Transfers leadership to `to` (`noMember`: the best follower); answers once another leads. */
  transfer(to: MemberId, answer: Answer<string>): void {
    if (this.#transfer !== null) return answer({ ok: false, error: transferUnderWay });
    const ref = this.#deps.refs.next();
    const deadline = this.#deps.clock.monotonicMillis() + transferMillisMax;
    this.#transfer = { ref, answer, deadline };
    this.#deps.driver.input({ type: 'transfer', ref, to });
  }

  /** Learners that have caught up and could be voters, by the leader's view. Empty on other
   * servers. */
  standbys(): readonly MemberId[] {
    if (!this.#leading) return [];
    const input = this.#input(this.#deps.core.status());
    return input.configuration.learners.filter((id) => isReady(input, id));
  }

  /** Whether a change is in progress, or a server waits to join. */
  get isChanging(): boolean {
    return this.#current !== null || this.#joins.length > 0;
  }

  /** What the planner would do now, and why. */
  explain(): PlanReport {
    const status = this.#deps.core.status();
    const { term, configurationIndex } = status;
    return explainPlan(this.#input(status), { term, configurationIndex, busy: this.#busy(status) });
  }

  /** What a member or a joining server waits for. @param named a name or a member id. */
  why(named: string): WhyReport {
    const input = this.#input(this.#deps.core.status());
    // If two have this name, the newer one is meant: it is the one that is still needed.
    const found = membersMeantBy(named, input.configuration.members);
    const member = 'code' in found ? undefined : found.at(-1);
    if (member !== undefined) {
      const isLeaving = [this.#current?.cause, ...this.#removals].some(
        (cause) => cause?.kind === 'removal' && cause.request.member === member.id,
      );
      return explainMember(input, member.id, isLeaving);
    }
    const report = unknownMember(named, input);
    if (this.#joins.some(({ joiningServer }) => joiningServer.name === named)) {
      const most = this.#deps.policy().learnersCatchingUpMax;
      const line = `it is waiting to join: at most ${most} servers catch up at the same time`;
      return { ...report, state: 'joining', lines: [line] };
    }
    const tombstone = this.#deps.tombstones().findLast(({ name }) => name === named);
    if (tombstone === undefined) return report;
    return {
      ...report,
      state: 'removed',
      lines: [`removed by log entry ${tombstone.removedAtIndex}`],
    };
  }

  /** Rejects all waiting requests. */
  stop(error: ErrorInfo): void {
    this.#rejectChanges(error);
    this.#endTransfer({ ok: false, error });
  }

  // ---- events ----

  roleChanged(leading: boolean, term: Term, leader: MemberId): void {
    const name = this.nameOf(leader);
    if (this.#transfer !== null && leader !== noMember && leader !== this.#self) {
      this.#endTransfer({ ok: true, value: leadsNow(name, term) });
    }
    if (leading && !this.#leading) {
      this.#leadingSince = this.#deps.clock.monotonicMillis();
      this.#watch.restart();
    }
    if (!leading && this.#leading && leader !== this.#self) this.#lostLeadership(leader);
    this.#leading = leading;
  }

  /** A new configuration is in the log, and so it is active. */
  configured(configuration: Configuration): void {
    this.#configuration = configuration;
  }

  accepted(ref: number, index: Index): void {
    if (this.#current?.ref === ref) this.#current.index = index;
  }

  rejected(request: RejectedRequest): boolean {
    const error = { code: request.code, message: request.message };
    if (this.#transfer?.ref === request.ref) {
      this.#endTransfer({ ok: false, error });
      return true;
    }
    if (this.#current?.ref !== request.ref) return false;
    this.#current.cause?.answer({ ok: false, error });
    this.#current = null;
    return true;
  }

  /** A configuration entry is committed and applied. */
  configurationApplied(index: Index, configuration: Configuration): void {
    const current = this.#current;
    if (current === null || current.index === 0 || index < current.index) return;
    if (configuration.votersOutgoing.length > 0) return;
    this.#current = null;
    const { cause } = current;
    if (cause?.kind === 'join') cause.answer({ ok: true, value: current.index });
    if (cause?.kind !== 'removal') return;
    if (configuration.members.some(({ id }) => id === cause.request.member)) {
      // That was only the first step. The next one follows before the planner looks again.
      this.#removals.unshift({ ...cause, waitsFor: 'the first step is done' });
      this.#plannedAt = Number.NEGATIVE_INFINITY;
    } else {
      cause.answer({ ok: true, value: `${current.what}: done` });
    }
  }

  /** Once a tick. */
  ticked(): void {
    const now = this.#deps.clock.monotonicMillis();
    if (this.#transfer !== null && this.#transfer.deadline <= now) {
      this.#endTransfer({ ok: false, error: transferTooSlow });
    }
    if (now - this.#plannedAt < planEveryMillis) return;
    this.#plannedAt = now;
    this.#expire(now);
    if (!this.#leading) return;
    const status = this.#deps.core.status();
    this.#watch.look(status, this.#deps.policy().lagEntriesMax, now, this.#deps.snapshotBytes);
    for (const id of this.#full(status.configuration)) this.#watch.excuse(id);
    const input = this.#input(status);
    this.#news.report(input);
    if (this.#busy(status) === null) this.#next(input, status);
  }

  // ---- within ----

  #enqueue(request: Join | Removal): void {
    if (this.#joins.length + this.#removals.length >= waitingMax) {
      request.answer({ ok: false, error: tooManyWaiting });
    } else if (request.kind === 'join') this.#joins.push(request);
    else this.#removals.push(request);
    // The next tick handles it, and does not wait for the planner's pace.
    this.#plannedAt = Number.NEGATIVE_INFINITY;
  }

  #takeOut(request: LeaveRequest, answer: Answer<string>): void {
    const deadline = this.#deps.clock.monotonicMillis() + changeMillisMax;
    this.#enqueue({ kind: 'removal', request, answer, deadline });
  }

  /** Answers the waiting requests whose deadline has passed. */
  #expire(nowMillis: number): void {
    const late = [...this.#joins, ...this.#removals].filter(
      ({ deadline }) => deadline <= nowMillis,
    );
    this.#joins = this.#joins.filter((join) => !late.includes(join));
    this.#removals = this.#removals.filter((removal) => !late.includes(removal));
    for (const { answer, waitsFor = 'see "quorate members"' } of late) {
      const message = `the change could not start within ${changeMillisMax} ms: ${waitsFor}`;
      answer({ ok: false, error: { code: 'TIMEOUT', message } });
    }
  }

  /** Why the leader cannot change anything now; null: it can. */
  #busy(status: CoreStatus): string | null {
    if (!this.#leading) return 'this server is not the leader';
    if (this.#current !== null) return `a change is in progress: ${this.#current.what}`;
    if (status.configuration.votersOutgoing.length > 0) return 'a membership change is in progress';
    if (this.#transfer !== null) return 'the leadership is being transferred';
    return status.committedInTerm ? null : 'the new leader has not committed an entry yet';
  }

  #input(status: CoreStatus): PlannerInput {
    const { clock, gossip, policy } = this.#deps;
    const members = new Map<MemberId, MemberView>();
    for (const { id, peerId } of status.configuration.members) {
      const progress = status.progress.get(id);
      if (progress === undefined) continue;
      members.set(id, this.#watch.view(id, progress.match, gossip.health(peerId)));
    }
    return {
      configuration: status.configuration,
      leader: this.#self,
      leadingForMillis: this.#leading ? clock.monotonicMillis() - this.#leadingSince : 0,
      localHealthGood: gossip.localHealthGood(),
      lastIndex: status.lastIndex,
      members,
      policy: policy(),
    };
  }

  /** The members that wait for disk space. They continue by themselves once they have it. */
  #full({ members }: Configuration): readonly MemberId[] {
    return members.filter(({ peerId }) => this.#deps.gossip.isDiskFull(peerId)).map(({ id }) => id);
  }

  #next(input: PlannerInput, status: CoreStatus): void {
    const removal = this.#removals.shift();
    if (removal !== undefined && this.#removeNow(input, status, removal)) return;
    // A learner that died while catching up, or has a full disk, must not block others forever.
    const full = this.#full(input.configuration);
    const catchingUp = input.configuration.learners.filter(
      (id) => !isReady(input, id) && input.members.get(id)?.alive === true && !full.includes(id),
    ).length;
    const join = catchingUp < input.policy.learnersCatchingUpMax ? this.#joins.shift() : undefined;
    if (join !== undefined) {
      const { joiningServer } = join;
      const changes: MemberChange[] = [{ op: 'addLearner', member: joiningServer }];
      return this.#propose(status, changes, `${joiningServer.name} asked to join`, join);
    }
    const wanted = plan(input);
    if (wanted.kind === 'change') {
      this.#propose(status, wanted.changes, wanted.reason, null);
    } else if (wanted.rule !== this.#lastRule) {
      this.#deps.log.debug({ rule: wanted.rule }, 'no membership change');
      this.#lastRule = wanted.rule;
    }
  }

  /** Takes the next step of a removal. Returns false if it has to wait. */
  #removeNow(input: PlannerInput, status: CoreStatus, removal: Removal): boolean {
    const { member } = removal.request;
    if (!input.configuration.members.some(({ id }) => id === member)) {
      const message = `member ${member} is not in the cluster; see "quorate members"`;
      removal.answer({ ok: false, error: { code: 'NOT_FOUND', message } });
      return true;
    }
    const step = planLeave(input, removal.request);
    switch (step.kind) {
      case 'change':
        this.#propose(status, step.changes, step.reason, removal);
        return true;
      case 'handOver':
        this.transfer(noMember, (outcome) => {
          // The caller finds the new leader, and repeats the request there.
          const handedOver: ErrorInfo = {
            code: 'NOT_LEADER',
            message: 'another member is the leader now',
          };
          removal.answer({ ok: false, error: outcome.ok ? handedOver : outcome.error });
        });
        return true;
      case 'wait':
        this.#removals.unshift({ ...removal, waitsFor: step.rule });
        return false;
      case 'rest': {
        const message = `${this.nameOf(member)} cannot be removed now: ${step.rule}`;
        removal.answer({ ok: false, error: { code: 'CHANGE_REFUSED', message } });
        return true;
      }
    }
  }

  #propose(
    status: CoreStatus,
    changes: readonly MemberChange[],
    reason: string,
    cause: Join | Removal | null,
  ): void {
    const ref = this.#deps.refs.next();
    this.#current = { ref, cause, what: reason, index: 0 };
    this.#deps.log.debug({ reason, from: status.configurationIndex }, 'membership change proposed');
    this.#deps.driver.change({ ref, expected: status.configurationIndex, reason, changes });
  }

  #lostLeadership(leader: MemberId): void {
    const now = this.nameOf(leader);
    const message = `${now} became the leader meanwhile; see "quorate members"`;
    this.#rejectChanges({ code: 'LEADER_CHANGED', message });
  }

  #endTransfer(outcome: Outcome<string>): void {
    this.#transfer?.answer(outcome);
    this.#transfer = null;
  }

  #rejectChanges(error: ErrorInfo): void {
    const waiting = [...this.#joins.splice(0), ...this.#removals.splice(0)];
    for (const { answer } of waiting) answer({ ok: false, error });
    this.#current?.cause?.answer({ ok: false, error });
    this.#current = null;
  }

  /** A member's name, for messages. */
  nameOf(id: MemberId): string {
    if (id === noMember) return 'nobody';
    return this.#configuration.members.find((member) => member.id === id)?.name ?? `member ${id}`;
  }
}

const transferUnderWay: ErrorInfo = {
  code: 'CHANGE_IN_PROGRESS',
  message: 'a leadership transfer is in progress',
};

const transferTooSlow: ErrorInfo = {
  code: 'TIMEOUT',
  message: `no other member became the leader within ${transferMillisMax} ms; see "quorate status"`,
};

/** The answer after a successful transfer, the same from every server. */
export function leadsNow(name: string, term: Term): string {
  return `${name} is the leader now, in term ${term}`;
}

/** The maximum number of joins and removals that wait for their turn. */
const waitingMax = 64;

/** How long a join or a removal may wait for its turn and its commit, milliseconds. */
const changeMillisMax = 20_000;

/** A server that asks to join. It has no id yet, because that comes from the log. */
export type JoiningServer = Omit<MemberInfo, 'id'>;

/** Receives the result of a request, once. */
export type Answer<T> = (outcome: Outcome<T>) => void;

interface Waiting<T> {
  readonly answer: Answer<T>;
  readonly deadline: number;
  /** Why it was put back last, in one line. */
  readonly waitsFor?: string;
}

/** A request to join. */
interface Join extends Waiting<MemberId> {
  readonly kind: 'join';
  readonly joiningServer: JoiningServer;
}

/** A request to remove a member. It may take several changes. */
interface Removal extends Waiting<string> {
  readonly kind: 'removal';
  readonly request: LeaveRequest;
}

const tooManyWaiting: ErrorInfo = {
  code: 'OVERLOADED',
  message: `${waitingMax} membership changes are waiting already`,
  retryAfterMillis: 1000,
};

/**
 * The best successor of a leader whose disk is full (disk-alarm.ts) or damaged (scrub-report.ts):
 * the live voter with the longest log among those that are fit.
 */
export function successorIn(
  { configuration, progress }: Pick<CoreStatus, 'configuration' | 'progress'>,
  isFit: (member: MemberInfo) => boolean,
): MemberId {
  let to: MemberId = noMember;
  let furthest = -1;
  for (const member of configuration.members) {
    const { match = 0, recentlyActive = false } = progress.get(member.id) ?? {};
    if (!configuration.voters.includes(member.id) || !recentlyActive) continue;
    if (match <= furthest || !isFit(member)) continue;
    to = member.id;
    furthest = match;
  }
  return to;
}
