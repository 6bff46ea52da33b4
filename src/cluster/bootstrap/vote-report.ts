/**
 * Logs whether this server votes, and how many failures its cluster tolerates. A new member serves
 * clients seconds before it votes. Until then it adds no safety, and an operator must not count on
 * it. A standby also logs why it has no vote, so that nobody waits for one.
 */

import type { Clock } from '../../base/clock.js';
import type { Log } from '../../base/log.js';
import type { ClusterStatus } from '../../proto/client/client-messages.js';

/** How often a learner checks whether it has become a standby, milliseconds. */
const standbyCheckMillis = 1000;

/** What the report reads of the status. */
type Votes = Pick<ClusterStatus, 'members' | 'joint' | 'faultTolerance'> & {
  readonly self: Pick<ClusterStatus['self'], 'memberId'>;
};

export interface VoteReportDeps {
  readonly clock: Pick<Clock, 'monotonicMillis'>;
  readonly log: Log;
  readonly status: () => Votes;
}

/** The report of one server. */
export class VoteReport {
  readonly #deps: VoteReportDeps;
  #isDue = true;
  #hasCaughtUp = false;
  /** The vote and the number of voters that were logged last. */
  #logged = '';
  /** The next check for a standby, monotonic milliseconds. Infinite if none is needed. */
  #checkAt = Number.POSITIVE_INFINITY;
  #wasStandby = false;

  constructor(deps: VoteReportDeps) {
    this.#deps = deps;
  }

  /** A configuration is committed. */
  configured(): void {
    this.#isDue = true;
  }

  /** Once a tick, while the server has a leader. @param isCurrent false until it has caught up: it
   * may have lost its vote while it was down. @param votersWanted that of the policy */
  ticked(isCurrent: boolean, votersWanted: number): void {
    this.#hasCaughtUp ||= isCurrent;
    if (!this.#hasCaughtUp) return;
    if (this.#isDue) this.#logVote();
    else if (this.#deps.clock.monotonicMillis() >= this.#checkAt) this.#logStandby(votersWanted);
  }

  #logVote(): void {
    const { members, joint, faultTolerance, self } = this.#deps.status();
    const voters = members.filter(({ role }) => role === 'voter');
    // Just after a start, the tolerance would be too low.
    if (joint || voters.some(({ health }) => health === 'unknown')) return;
    this.#isDue = false;
    const votes = voters.some(({ memberId }) => memberId === self.memberId);
    const state = `${votes} ${voters.length}`;
    if (state === this.#logged) return;
    this.#logged = state;
    const fields = { voters: voters.length, faultTolerance };
    const failures = faultTolerance === 1 ? '1 failure' : `${faultTolerance} failures`;
    const isReplica = members.some(
      (one) => one.memberId === self.memberId && one.role === 'replica',
    );
    const without = isReplica ? 'this server is a read replica' : 'this server does not vote yet';
    const vote = votes ? 'this server votes' : without;
    this.#deps.log.info(fields, `${vote}; the cluster now tolerates ${failures}`);
    this.#checkAt = votes || isReplica ? Number.POSITIVE_INFINITY : 0;
    this.#wasStandby = false;
  }

  #logStandby(votersWanted: number): void {
    const { clock, log, status } = this.#deps;
    const { members, self } = status();
    const standbys = members.filter(({ role }) => role === 'standby');
    const wasStandby = this.#wasStandby;
    this.#wasStandby = standbys.some(({ memberId }) => memberId === self.memberId);
    this.#checkAt = clock.monotonicMillis() + standbyCheckMillis;
    // Every learner is a standby for a moment before its promotion, so one check is not enough.
    if (!wasStandby || !this.#wasStandby) return;
    this.#checkAt = Number.POSITIVE_INFINITY;
    const voters = members.filter(({ role }) => role === 'voter').length;
    const reason = whyStandby(voters, standbys.length, votersWanted);
    log.info({ reason }, 'this server stands by without a vote');
  }
}

/** Why a standby has no vote, and when it gets one. */
function whyStandby(voters: number, standbys: number, votersWanted: number): string {
  if (voters >= votersWanted) {
    const when = voters > 2 ? 'a voter fails' : 'the policy allows more';
    return `the policy limits the voters to ${votersWanted}; it gets a vote when ${when}`;
  }
  // Only the leader knows why it promotes none of several standbys. Usually their zones are why.
  if (standbys > 1) return 'it can replace a voter that fails; "quorate members why" tells more';
  const or = voters > 2 ? ', or a voter fails' : '';
  return `the number of voters is kept odd; it gets a vote when another server joins${or}`;
}
