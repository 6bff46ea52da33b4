/**
 * Logs whether this server votes, and how many failures its cluster tolerates. A new member serves
 * clients seconds before it votes. Until then the member adds no safety, and an operator must not
 * count on it. A standby (a learner that has caught up) also logs why it has no vote, so that
 * nobody waits for its promotion.
 */

import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import type { ClusterStatus } from '../../wire/status/status.ts';
import { tolerated } from '../membership/planner/tolerance.ts';

/** How often a learner checks whether it has become a standby, and a voter whether missing voters
 * have returned, milliseconds. */
const checkMillis = 1000;

/** When a voter checks whether links are missing, milliseconds after it has logged its vote. The
 * voters need two seconds to report that. */
const linkCheckMillis = 3000;

/** The fields of the cluster's status that `VoteReport` reads. */
type Votes = Pick<ClusterStatus, 'members' | 'joint' | 'faultTolerance' | 'missingLinks'> & {
  readonly self: Pick<ClusterStatus['self'], 'memberId'>;
};

export interface VoteReportDeps {
  readonly clock: Pick<Clock, 'monotonicMillis'>;
  readonly log: Log;
  readonly status: () => Votes;
}

/** Logs whether this server votes, whenever its vote or the number of voters changes, and again
 * when the cluster tolerates more failures than it has logged. */
export class VoteReport {
  readonly #deps: VoteReportDeps;
  /** When to check the vote next, monotonic milliseconds. Infinite: no check is needed. */
  #voteAt = 0;
  #hasCaughtUp = false;
  /** Whether this server voted, and the number of voters, at the last log line. Prevents
   * repeats. */
  #logged = '';
  #loggedTolerance = 0;
  /** When to check next whether this server is a standby (a learner that has caught up), monotonic
   * milliseconds. Infinite: no check is needed. */
  #checkAt = Number.POSITIVE_INFINITY;
  #wasStandby = false;
  /** When to check for missing links, monotonic milliseconds. */
  #linksAt = Number.POSITIVE_INFINITY;

  constructor(deps: VoteReportDeps) {
    this.#deps = deps;
  }

  /** Notes that a configuration is committed, so that the next tick checks the vote again. */
  configured(): void {
    this.#voteAt = 0;
  }

  /**
   * Logs what is due. Called once per Raft tick, while the server knows a leader.
   * @param isCurrent false until this server has caught up: it may have lost its vote while it was
   * down
   * @param votersWanted the number of voters that the membership policy asks for
   */
  ticked(isCurrent: boolean, votersWanted: number): void {
    this.#hasCaughtUp ||= isCurrent;
    if (!this.#hasCaughtUp) return;
    const now = this.#deps.clock.monotonicMillis();
    if (now >= this.#voteAt) this.#logVote(now);
    else if (now >= this.#checkAt) this.#logStandby(votersWanted);
    else if (now >= this.#linksAt) this.#logLinks();
  }

  /** Takes back the logged tolerance, if the voters turn out not to reach each other. */
  #logLinks(): void {
    this.#linksAt = Number.POSITIVE_INFINITY;
    const { missingLinks: reason, faultTolerance } = this.#deps.status();
    if (reason === undefined) return;
    this.#deps.log.warn({ reason, faultTolerance }, 'the cluster may tolerate fewer failures');
  }

  #logVote(now: number): void {
    const { members, joint, faultTolerance, self } = this.#deps.status();
    const voters = members.filter(({ role }) => role === 'voter');
    // Just after a start the health of other voters is unknown, so the logged fault tolerance would
    // be too low.
    if (joint || voters.some(({ health }) => health === 'unknown')) return;
    const votes = voters.some(({ memberId }) => memberId === self.memberId);
    const state = `${votes} ${voters.length}`;
    // Operators wait for the full tolerance, which voters that start later bring about.
    const mayRise = votes && faultTolerance < tolerated(voters.length, voters.length);
    this.#voteAt = mayRise ? now + checkMillis : Number.POSITIVE_INFINITY;
    if (state === this.#logged && faultTolerance <= this.#loggedTolerance) return;
    this.#logged = state;
    this.#loggedTolerance = faultTolerance;
    // A new server with all voters as its PEERS finds one for as long as the cluster works.
    const peers = voters.flatMap(({ addresses }) => addresses.slice(0, 1));
    const fields = { voters: voters.length, faultTolerance, toAddServer: `PEERS=${peers}` };
    const failures = faultTolerance === 1 ? '1 failure' : `${faultTolerance} failures`;
    const own = members.find(({ memberId }) => memberId === self.memberId);
    // A server that was removed logs that by itself.
    if (own === undefined) return;
    const isReplica = own.role === 'replica';
    const why = isReplica ? 'is a read replica' : own.drained ? 'is drained' : 'does not vote yet';
    const vote = votes ? 'this server votes' : `this server ${why}`;
    this.#deps.log.info(fields, `${vote}; the cluster now tolerates ${failures}`);
    this.#checkAt = votes || isReplica ? Number.POSITIVE_INFINITY : 0;
    this.#wasStandby = false;
    if (votes) this.#linksAt = now + linkCheckMillis;
  }

  #logStandby(votersWanted: number): void {
    const { clock, log, status } = this.#deps;
    const { members, self } = status();
    const standbys = members.filter(({ role, health }) => role === 'standby' && health === 'alive');
    const wasStandby = this.#wasStandby;
    this.#wasStandby = standbys.some(({ memberId }) => memberId === self.memberId);
    this.#checkAt = clock.monotonicMillis() + checkMillis;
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
  // Only the leader knows why it promotes none of several standbys. Usually the reason is their
  // zones.
  if (standbys > 1) return 'it can replace a voter that fails; "quorate members why" tells more';
  const or = voters > 2 ? ', or a voter fails' : '';
  return `the number of voters is kept odd; it gets a vote when another server joins${or}`;
}
