/**
 * Carries out membership changes on the leader: joins, leadership transfers, and the plans of the
 * planner (planner/planner.ts). Removals, drains and stops only wait until the planner has met
 * their wish. Every change is conditional on the configuration that it was planned from, and only
 * one change is in progress at a time.
 *
 * Invariants: a change of voters is proposed only after a probe has shown that the voters run. A
 * server receives its member id only when the entry that admits it is committed and applied here,
 * so the server keeps that id, whatever happens to this leader.
 */

import type { ErrorInfo } from '../../base/errors.ts';
import type { Outcome } from '../../base/outcome.ts';
import type { CoreStatus } from '../../raft/core.ts';
import {
  type Configuration,
  type Index,
  type MemberId,
  type MemberInfo,
  noMember,
  type Term,
} from '../../raft/types.ts';
import type { Driver, RejectedRequest } from '../../replica/consensus/driver.ts';
import type { PartDeps } from '../../replica/part-deps.ts';
import type { MembershipChanges, ReplicaView } from '../../replica/replica-ports.ts';
import { type MemberRecord, standbysMax } from '../../transport/messages/member-record.ts';
import type { OperatorResponse } from '../../wire/operator-methods.ts';
import { membersMeantBy } from '../../wire/status/member-reference.ts';
import type { PlanReport, WhyReport } from '../../wire/status/status.ts';
import { type Answer, LeaderTransfer } from './leader-transfer.ts';
import { HealthReporter, MemberTracker, type MemberTrackerDeps } from './member-tracker.ts';
import { explainPlan, explainRemovals } from './planner/explain.ts';
import { hasRoomToJoin } from './planner/joining.ts';
import { handOver, lastingObstacleOf, successorOf } from './planner/leadership.ts';
import {
  isDrained,
  isReady,
  nameStatus,
  problemOf,
  staysStandby,
} from './planner/member-health.ts';
import {
  namesOf,
  type Plan,
  type PlannerInput,
  type Removal,
  type WantedChange,
  type WantedTransfer,
} from './planner/plan.ts';
import { plan } from './planner/planner.ts';
import { hasEvidence, votersAfter, whyNotStop } from './planner/quorums.ts';
import {
  acceptRemoval,
  planDrain,
  planUndrain,
  type RequestStep,
  type StopVerdict,
  stopVerdict,
} from './planner/requests.ts';
import { explainMember, unknownMember } from './planner/why.ts';

/** How often the leader checks whether a change is needed, milliseconds. */
const planEveryMillis = 100;

/** After this many failed leadership transfers, `isHandingOver` is false, so that other work no
 * longer waits for this leader to hand over. */
const transferFailuresMax = 3;

interface Current {
  readonly ref: number;
  /** The request that the change admits; null: the change is no admission. */
  readonly join: Join | null;
  readonly what: string;
  /** The log index of the configuration change; 0 until the Raft core has accepted the change. */
  index: Index;
}

export interface MembershipDeps
  extends PartDeps<'clock' | 'log' | 'refs' | 'core'>,
    MemberTrackerDeps {
  readonly driver: Driver;
  /** The removed members, so that `why` can tell an operator which log entry removed a server. */
  readonly tombstones: () => readonly { readonly name: string; readonly removedAtIndex: Index }[];
  /** The disk space that a new server needs for this server's state, bytes. */
  readonly joinBytes: () => number;
  /** Has a member move its clients and programs away. Calls `done` also without an answer. */
  readonly vacate: (member: MemberId, done: () => void) => void;
}

/** A replica whose members this runner changes. */
export type ClusterReplica = ReplicaView<MembershipRunner>;

/** Carries out the membership changes of one server while it leads. */
export class MembershipRunner implements MembershipChanges {
  readonly #self: MemberId;
  readonly #deps: MembershipDeps;
  #leading = false;
  #leadingSince = 0;
  #plannedAt = Number.NEGATIVE_INFINITY;
  #configuration: Configuration;
  /** The last leader that was not this server; `noMember`: none since this server's election. */
  #otherLeader: MemberId = noMember;
  readonly #tracker: MemberTracker;
  readonly #healthReporter: HealthReporter;
  /**
   * The waiting join requests, which are served in order. Every request, also in `#requests`, is
   * answered once: when it is done or rejected, at its deadline, or when this server stops leading.
   */
  #joins: Join[] = [];
  readonly #requests = new Set<MemberRequest>();
  #current: Current | null = null;
  /** The voters that the planner wants, and the first entry from after it began to want them. */
  #probe: { readonly voters: string; readonly index: Index } | null = null;
  /** When the last probe, change or leadership of this server began, monotonic milliseconds. */
  #movedAt = 0;
  readonly #transfer: LeaderTransfer;
  #lastRule = '';
  /** The voters and standbys at the last call of `standbys`, which comes every second. */
  #proven: readonly MemberId[] = [];

  constructor(self: MemberId, configuration: Configuration, deps: MembershipDeps) {
    this.#self = self;
    this.#configuration = configuration;
    this.#deps = deps;
    this.#tracker = new MemberTracker(self, deps);
    this.#transfer = new LeaderTransfer(deps);
    this.#healthReporter = new HealthReporter(deps.log);
  }

  /** Adds a server as a learner. Answers with its member id once the admission is committed. */
  join(joiningServer: JoiningServer, answer: Answer<MemberId>): void {
    const known = this.#configuration.members.find(
      (member) =>
        member.peerId === joiningServer.peerId && member.incarnation === joiningServer.incarnation,
    );
    // The server was admitted before, and the answer got lost. It must get the same member id
    // again.
    if (known !== undefined && this.#deps.core.status().applied >= known.id) {
      return answer({ ok: true, value: known.id });
    }
    this.#enqueue({ kind: 'join', joiningServer, answer });
  }

  /**
   * Removes a member; answers once the configuration without the member is committed. If the member
   * is the leader, it gives up its leadership first. `NOT_LEADER` then means: repeat the request
   * at the new leader.
   * @param force accepts fewer voters than the minimum.
   */
  remove(member: MemberId, force: boolean, answer: Answer<string>): void {
    this.#requestRemoval({ member, why: 'removed by the operator', force }, answer);
  }

  /** Removes a member that is asked to leave. Unlike `remove`, this never goes below the minimum of
   * voters. */
  leave(member: MemberId, answer: Answer<string>): void {
    this.#requestRemoval({ member, why: 'is asked to leave', force: false }, answer);
  }

  /** Drains a member for maintenance, and answers when the member may stop. `NOT_LEADER` means:
   * repeat the request at the new leader. */
  drain(member: MemberId, answer: Answer<string>): void {
    this.#enqueue({ kind: 'drain', member, answer });
  }

  /** Puts a drained member back into service. A waiting drain fails, or it would undo this. */
  undrain(member: MemberId, answer: Answer<string>): void {
    for (const request of this.#requests) {
      const isDrain = request.kind === 'drain' && request.member === member;
      if (isDrain) this.#reject(request, 'it was put back into service meanwhile');
    }
    this.#enqueue({ kind: 'undrain', member, answer });
  }

  /**
   * Takes the next step, and tells a member that stops in order whether it may exit. The member
   * asks again and again.
   * @param waitedMillis for how long the member has been stopping
   */
  askToExit(member: MemberId, waitedMillis: number): StopVerdict {
    if (!this.#leading) return 'wait';
    const status = this.#deps.core.status();
    const plan = this.#advance(status, this.#input(status));
    const isStuck = this.#deps.clock.monotonicMillis() - this.#movedAt >= changeMillisMax;
    return stopVerdict(this.#inputOfStops(status), { member, waitedMillis, plan, isStuck });
  }

  /**
   * Whether the named members, and all members in a zone, may stop now without costing the
   * majority.
   * @param zone empty: no zone
   */
  canStop(named: readonly MemberId[], zone: string): Outcome<OperatorResponse<'canStop'>> {
    const input = this.#inputOfStops(this.#deps.core.status());
    const { configuration, members } = input;
    const inZone = [...members.keys()].filter((id) => members.get(id)?.report?.zone === zone);
    if (zone !== '' && inZone.length === 0) {
      const message = `no member is in zone "${zone}"; see "quorate members"`;
      return { ok: false, error: { code: 'NOT_FOUND', message } };
    }
    const stopping = [...new Set([...named, ...inZone])];
    const names = namesOf(configuration, stopping);
    // A member whose gossip record has not arrived may be in the zone too, so it counts as
    // stopping.
    const unknown = [...members.keys()].filter((id) => members.get(id)?.report === null);
    const error = whyNotStop(input, zone === '' ? stopping : [...stopping, ...unknown]);
    const verdict = error === null ? 'can stop: a majority remains' : `cannot stop now: ${error}`;
    return { ok: true, value: { canStop: error === null, message: `${names} ${verdict}` } };
  }

  /** Transfers the leadership to member `to` (`noMember`: the best follower). Answers once another
   * server leads, or the transfer has failed. */
  transfer(to: MemberId, answer: Answer<string>): void {
    const best = (): MemberId | undefined => successorOf(this.#input(this.#deps.core.status()));
    this.#transfer.begin(to === noMember ? (best() ?? noMember) : to, answer);
  }

  /** Why a member could not keep the leadership, as a phrase that follows its name, such as "has no
   * vote"; null: it could. */
  whyNotLeader(id: MemberId): string | null {
    if (!this.#configuration.voters.includes(id)) return 'has no vote';
    return lastingObstacleOf(this.#input(this.#deps.core.status()), id);
  }

  /** Whether this server should not lead, and can be expected to hand over soon. */
  get isHandingOver(): boolean {
    if (!this.#leading || this.#transfer.failures >= transferFailuresMax) return false;
    const input = { ...this.#input(this.#deps.core.status()), mayTransfer: true };
    return handOver(input)?.kind === 'transfer';
  }

  /** The members that the leader does not count on, each with its problem. Empty unless this server
   * leads. */
  unhealthy(): MemberRecord['unhealthy'] {
    if (!this.#leading) return [];
    const input = this.#input(this.#deps.core.status());
    const all = [...input.members.keys()].flatMap((id) => {
      const problem = problemOf(input, id);
      return problem === null ? [] : [{ id, problem }];
    });
    return all.slice(0, standbysMax);
  }

  /** The learners that stand by. The leader decides, and the others take its word from gossip.
   * Each server keeps the last answer, so that an election changes no role. */
  standbys(): readonly MemberId[] {
    const status = this.#deps.core.status();
    const { voters, votersOutgoing, learners, members } = status.configuration;
    let ids = learners.filter((id) => this.#proven.includes(id));
    if (this.#leading) {
      const input = this.#input(status);
      const leadingForMillis = this.#deps.clock.monotonicMillis() - this.#leadingSince;
      const stays = (id: MemberId) => ids.includes(id) && staysStandby(input, id, leadingForMillis);
      const ready = this.readyLearners(input);
      ids = learners.filter((id) => ready.includes(id) || stays(id));
    } else {
      const leader = members.find(({ id }) => id === status.leader);
      const reported = this.#deps.gossip.record(leader?.peerId ?? '')?.standbys;
      if (reported?.term === status.term) ids = [...reported.ids];
    }
    this.#proven = [...voters, ...votersOutgoing, ...ids];
    return ids;
  }

  /** The standbys that could take a vote now. Only the leader knows them. */
  readyLearners(input = this.#input(this.#deps.core.status())): readonly MemberId[] {
    return input.configuration.learners.filter((id) => isReady(input, id));
  }

  get hasLearners(): boolean {
    return this.#configuration.learners.length > 0;
  }

  get isLeading(): boolean {
    return this.#leading;
  }

  get isTransferring(): boolean {
    return this.#transfer.isOpen;
  }

  /** Whether a membership change is in progress. */
  get isChanging(): boolean {
    return this.#current !== null;
  }

  /** Whether a server waits to join. */
  get hasJoins(): boolean {
    return this.#joins.length > 0;
  }

  /** What the membership planner would do now, and why. */
  explain(): Omit<PlanReport, 'lags' | 'removals'> {
    const status = this.#deps.core.status();
    const { term, configurationIndex } = status;
    return explainPlan(this.#input(status), { term, configurationIndex, busy: this.#busy(status) });
  }

  /** What the removal of each voter would do now. */
  removals(): PlanReport['removals'] {
    return explainRemovals(this.#input(this.#deps.core.status()));
  }

  /** What a member or a joining server waits for. @param named a name or a member id. */
  why(named: string): WhyReport {
    const input = this.#input(this.#deps.core.status());
    // If two members have this name, the newer member is meant, because that member is still
    // needed.
    const found = membersMeantBy(named, input.configuration.members);
    const member = 'code' in found ? undefined : found.at(-1);
    if (member !== undefined) {
      const removes = (one: MemberRequest) => one.kind === 'removal' && one.member === member.id;
      const report = explainMember(input, member.id, [...this.#requests].some(removes));
      const standsBy = report.state === 'learner' && this.standbys().includes(member.id);
      return standsBy ? { ...report, state: 'standby' } : report;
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
    // STOPPING would tell the caller that nothing was done, but the next leader may still commit a
    // change that was proposed.
    this.#rejectChanges(error.code === 'STOPPING' ? { ...error, code: 'LEADER_CHANGED' } : error);
    this.#transfer.fail(error);
  }

  // ---- events ----

  roleChanged(leading: boolean, term: Term, leader: MemberId): void {
    if (!leading && this.#leading && leader !== this.#self) this.#lostLeadership(leader);
    if (leader !== noMember && leader !== this.#self) {
      this.#otherLeader = leader;
      this.#transfer.succeeded(this.nameOf(leader), term);
    }
    if (leading && !this.#leading) {
      this.#leadingSince = this.#deps.clock.monotonicMillis();
      this.#tracker.restart(this.#otherLeader, this.#leadingSince);
      this.#otherLeader = noMember;
      this.#transfer.restart();
      this.#movedAt = this.#leadingSince;
      // The writes that have waited for the election come before the first plan.
      this.#plannedAt = this.#leadingSince;
    }
    this.#leading = leading;
  }

  /** Takes a new configuration. In Raft it is active as soon as it is in the log, even
   * uncommitted. */
  configured(configuration: Configuration): void {
    this.#configuration = configuration;
  }

  accepted(ref: number, index: Index): void {
    if (this.#current?.ref === ref) this.#current.index = index;
  }

  rejected(request: RejectedRequest): boolean {
    const error = { code: request.code, message: request.message };
    if (this.#transfer.rejected(request.ref, error)) return true;
    if (this.#current?.ref !== request.ref) return false;
    this.#current.join?.answer({ ok: false, error });
    this.#current = null;
    return true;
  }

  /** Completes the change in progress, once its final configuration entry is committed and
   * applied. */
  configurationApplied(index: Index, configuration: Configuration): void {
    const current = this.#current;
    if (current === null || current.index === 0 || index < current.index) return;
    if (configuration.votersOutgoing.length > 0) return;
    this.#current = null;
    current.join?.answer({ ok: true, value: current.index });
    if (this.#requests.size > 0) this.#planSoon();
  }

  /** Expires requests and, on the leader, starts the next change. Called once per Raft tick. */
  ticked(): void {
    const now = this.#deps.clock.monotonicMillis();
    this.#transfer.ticked(now);
    if (now - this.#plannedAt < planEveryMillis) return;
    this.#plannedAt = now;
    this.#expire(now);
    if (!this.#leading) return;
    const status = this.#deps.core.status();
    this.#tracker.observe(status, now);
    const input = this.#input(status);
    this.#tracker.countFailures(input, now);
    this.#healthReporter.report(input);
    this.#advance(status, input);
  }

  // ---- within ----

  #enqueue(asked: Asked<Join> | Asked<MemberRequest>): void {
    const deadline = this.#deps.clock.monotonicMillis() + changeMillisMax;
    const request = { ...asked, deadline, waitsFor: 'see "quorate members"' };
    if (this.#joins.length + this.#requests.size >= waitingMax) {
      request.answer({ ok: false, error: tooManyWaiting });
    } else if (request.kind === 'join') this.#joins.push(request);
    else this.#requests.add(request);
    this.#planSoon();
  }

  #requestRemoval(removal: Omit<Removal, 'mayRejoin'>, answer: Answer<string>): void {
    const done = `${this.nameOf(removal.member)} ${removal.why}: done`;
    this.#enqueue({ kind: 'removal', ...removal, mayRejoin: false, done, answer });
  }

  /** Makes the next tick plan, without waiting for `planEveryMillis` to pass. */
  #planSoon(): void {
    this.#plannedAt = Number.NEGATIVE_INFINITY;
  }

  /** Answers the waiting requests whose deadline has passed. */
  #expire(nowMillis: number): void {
    for (const request of [...this.#joins, ...this.#requests]) {
      if (request.deadline > nowMillis) continue;
      if (request.kind === 'join') this.#joins = this.#joins.filter((join) => join !== request);
      else this.#requests.delete(request);
      const message = `the change was not made within ${changeMillisMax} ms: ${request.waitsFor}`;
      request.answer({ ok: false, error: { code: 'TIMEOUT', message } });
    }
  }

  /** Why no membership change can start now; null: a change can start. */
  #busy(status: CoreStatus): string | null {
    if (!this.#leading) return 'this server is not the leader';
    if (this.#current !== null) return `a change is in progress: ${this.#current.what}`;
    if (status.configuration.votersOutgoing.length > 0) return 'a membership change is in progress';
    if (this.#transfer.isOpen) return 'the leadership is being transferred';
    if (status.configurationIndex > status.commit) return 'a membership change is in progress';
    return status.committedInTerm ? null : 'the new leader has not committed an entry yet';
  }

  #input(status: CoreStatus): PlannerInput {
    const { clock, gossip, policy } = this.#deps;
    const now = clock.monotonicMillis();
    return {
      configuration: status.configuration,
      leader: this.#self,
      leadingForMillis: this.#leading ? now - this.#leadingSince : 0,
      localHealthGood: gossip.localHealthGood(),
      unwellForMillis: this.#tracker.unwellForMillis,
      mayTransfer: !this.#transfer.isBackingOff,
      lastIndex: status.lastIndex,
      joinBytes: this.#deps.joinBytes(),
      members: this.#tracker.views(status, now),
      removals: [],
      policy: policy(),
    };
  }

  /** The input for judging a stop. Until the end of a change is committed, an election may still
   * need a majority of the old voters. */
  #inputOfStops(status: CoreStatus): PlannerInput {
    const configuration = { ...status.configuration, votersOutgoing: status.votersOutgoing };
    return { ...this.#input(status), configuration };
  }

  /** Answers the requests that are settled, and begins the most important change.
   * @returns what the planner wants; null: a change is in progress */
  #advance(status: CoreStatus, observed: PlannerInput): Plan | null {
    if (this.#transfer.isOpen) return null;
    const urgent = handOver(observed);
    if (urgent?.kind === 'transfer') this.#handOver(status, urgent);
    if (this.#busy(status) !== null) return null;
    let input = observed;
    for (const request of this.#requests) {
      const step = this.#settle(input, request);
      if (step?.kind === 'accepted') input = step.input;
      if (step?.kind === 'change') return this.#change(status, input, step);
    }
    const wanted = plan(input);
    if (wanted.kind === 'change') return this.#change(status, input, wanted);
    this.#probe = null;
    const join = this.#nextJoin(input);
    if (join !== undefined) {
      const { joiningServer: member } = join;
      const reason = `${member.name} asked to join`;
      this.#propose(status, { changes: [{ op: 'addLearner', member }], reason }, join);
      return null;
    }
    if (wanted.kind === 'transfer') {
      // A new leader would forget the removals that wait, and might hand the leadership back.
      const waits = (one: MemberRequest) => one.kind === 'removal' && !input.removals.includes(one);
      if (![...this.#requests].some(waits)) this.#handOver(status, wanted);
    } else if (wanted.rule !== this.#lastRule) {
      this.#deps.log.debug({ rule: wanted.rule }, 'no membership change');
      this.#lastRule = wanted.rule;
    }
    return wanted;
  }

  /** Proposes a change. A change of voters first appends a probe, and waits for its evidence. */
  #change(status: CoreStatus, input: PlannerInput, wanted: WantedChange): WantedChange {
    const next = votersAfter(input.configuration, wanted.changes);
    const voters = next.join();
    if (voters === input.configuration.voters.join()) this.#propose(status, wanted);
    else if (this.#probe?.voters !== voters) {
      this.#probe = { voters, index: status.lastIndex + 1 };
      this.#movedAt = this.#deps.clock.monotonicMillis();
      this.#deps.driver.input({ type: 'probe' });
    } else if (hasEvidence(input, next, this.#probe.index)) this.#propose(status, wanted);
    if (this.#probe !== null) this.#planSoon();
    return wanted;
  }

  /**
   * Rejects the waiting join requests whose names are taken.
   * @returns the first request that may be admitted now, which leaves the queue
   */
  #nextJoin(input: PlannerInput): Join | undefined {
    const withName = (status: string): Join[] =>
      this.#joins.filter(({ joiningServer }) => nameStatus(input, joiningServer) === status);
    const taken = withName('taken');
    const [next] = withName('free').filter(() => hasRoomToJoin(input));
    this.#joins = this.#joins.filter((join) => join !== next && !taken.includes(join));
    for (const { joiningServer, answer } of taken) {
      const message =
        `a running member is named ${joiningServer.name} too: start this server with another ` +
        'name, --id NAME (make: SERVER_ID=NAME)';
      answer({ ok: false, error: { code: 'CHANGE_REFUSED', message } });
    }
    return next;
  }

  /** Carries out a leadership transfer that the planner has decided on. */
  #handOver(status: CoreStatus, { to, reason, isForced }: WantedTransfer): void {
    const { driver, refs, log } = this.#deps;
    this.#probe = null;
    // A configuration entry without changes puts the reason into the membership history. The
    // transfer replicates the entry to the successor, and does not wait for its commit, because
    // this server's disk may hang.
    if (this.#transfer.failures === 0) {
      driver.change({ ref: refs.next(), expected: status.configurationIndex, reason, changes: [] });
    }
    const report: Answer<string> = (outcome) => {
      if (outcome.ok) log.info({ to: this.nameOf(to), reason }, 'leadership transferred');
      else log.warn({ reason, error: outcome.error.message }, 'leadership not transferred');
    };
    this.#transfer.begin(to, report, isForced);
  }

  /** Answers a removal or a drain if it is done or impossible.
   * @returns the next step; null: the member is gone */
  #settle(input: PlannerInput, request: MemberRequest): RequestStep | null {
    const { member } = request;
    if (!input.configuration.members.some(({ id }) => id === member)) {
      const message = `member ${member} is not in the cluster; see "quorate members"`;
      if (request.kind === 'removal') this.#answer(request, { ok: true, value: request.done });
      else this.#answer(request, { ok: false, error: { code: 'NOT_FOUND', message } });
      return null;
    }
    const step =
      request.kind === 'removal'
        ? this.#removalStep(input, request)
        : (request.kind === 'drain' ? planDrain : planUndrain)(input, member);
    if (step.kind === 'wait') request.waitsFor = step.rule;
    if (step.kind === 'done') this.#answer(request, { ok: true, value: step.message });
    // An earlier step may have drained the member, perhaps at another leader. The operator must
    // learn that it stays drained.
    const mark = isDrained(input, member) ? '; it stays drained until members undrain' : '';
    if (step.kind === 'rest') this.#reject(request, step.rule + mark);
    return step;
  }

  /** A removed server is cut off at once, and its clients' calls would fail. So they move first.
   * A leader hands over, and its successor does this. */
  #removalStep(input: PlannerInput, request: RemovalRequest): RequestStep {
    const step = acceptRemoval(input, request);
    if (step.kind !== 'accepted' || request.member === this.#self) return step;
    if (request.programs === undefined) {
      request.programs = 'moving';
      this.#deps.vacate(request.member, () => {
        request.programs = 'moved';
        this.#planSoon();
      });
    }
    return request.programs === 'moving' ? { kind: 'wait', rule: 'its programs are moving' } : step;
  }

  #reject(request: MemberRequest, rule: string): void {
    const what = request.kind === 'removal' ? 'removed' : 'drained';
    const message = `${this.nameOf(request.member)} cannot be ${what} now: ${rule}`;
    this.#answer(request, { ok: false, error: { code: 'CHANGE_REFUSED', message } });
  }

  #answer(request: MemberRequest, outcome: Outcome<string>): void {
    this.#requests.delete(request);
    request.answer(outcome);
  }

  #propose(status: CoreStatus, change: Omit<WantedChange, 'kind'>, join: Join | null = null): void {
    const [{ changes, reason }, expected] = [change, status.configurationIndex];
    const ref = this.#deps.refs.next();
    this.#current = { ref, join, what: reason, index: 0 };
    this.#probe = null;
    this.#movedAt = this.#deps.clock.monotonicMillis();
    this.#deps.log.debug({ reason, from: expected }, 'membership change proposed');
    this.#deps.driver.change({ ref, expected, reason, changes });
  }

  #lostLeadership(leader: MemberId): void {
    const what =
      leader === noMember ? 'the leader stepped down' : `${this.nameOf(leader)} became the leader`;
    const message = `${what} meanwhile; see "quorate members"`;
    this.#rejectChanges({ code: 'LEADER_CHANGED', message });
  }

  #rejectChanges(error: ErrorInfo): void {
    const waiting = [...this.#joins.splice(0), ...this.#requests, this.#current?.join];
    const { voters, members } = this.#configuration;
    const hasYielded = this.#transfer.isOpen || !voters.includes(this.#self);
    const isMember = (member: MemberId): boolean => members.some(({ id }) => id === member);
    this.#requests.clear();
    this.#current = null;
    this.#probe = null;
    for (const request of waiting) {
      // The caller is told to repeat a drain, which is harmless, and a removal for which this
      // server may have given its leadership away.
      const isRepeated =
        error.code === 'LEADER_CHANGED' &&
        request?.kind !== 'join' &&
        (request?.kind !== 'removal' || (hasYielded && isMember(request.member)));
      request?.answer({ ok: false, error: isRepeated ? handedOver : error });
    }
  }

  /** A member's name, for messages. */
  nameOf(id: MemberId): string {
    if (id === noMember) return 'nobody';
    return this.#configuration.members.find((member) => member.id === id)?.name ?? `member ${id}`;
  }
}

/** The error that makes the caller find the new leader, and repeat the request there. */
const handedOver: ErrorInfo = { code: 'NOT_LEADER', message: 'another member is the leader now' };

/** The maximum number of membership requests that may be queued. */
const waitingMax = 64;

/** How long a membership request may wait before it fails, and how long a change may take before
 * it counts as stuck, milliseconds. */
const changeMillisMax = 20_000;

/** A server that asks to join. It has no member id yet: the id is the log index of its
 * admission. */
export type JoiningServer = Omit<MemberInfo, 'id'>;

interface Waiting<T> {
  readonly answer: Answer<T>;
  readonly deadline: number;
  /** What the request last had to wait for, one line. Shown if the request times out. */
  waitsFor: string;
}

/** A request as its caller makes it. */
type Asked<T> = T extends unknown ? Omit<T, 'deadline' | 'waitsFor'> : never;

/** A request to join. */
interface Join extends Waiting<MemberId> {
  readonly kind: 'join';
  readonly joiningServer: JoiningServer;
}

/** A request to remove a member. `done` is the answer after the removal. */
interface RemovalRequest extends Waiting<string>, Removal {
  readonly kind: 'removal';
  readonly done: string;
  programs?: 'moving' | 'moved';
}

/** A request to remove, drain or undrain a member. */
type MemberRequest =
  | RemovalRequest
  | (Waiting<string> & { readonly kind: 'drain' | 'undrain'; readonly member: MemberId });

const tooManyWaiting: ErrorInfo = {
  code: 'OVERLOADED',
  message: `${waitingMax} membership changes are waiting already`,
  retryAfterMillis: 1000,
};
