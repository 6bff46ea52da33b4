/**
 * Remembers the last leader and since when there is none, as far as this server can see, to explain
 * why requests wait. It also logs the outage: first the reason, then summaries at doubling
 * intervals, and finally that there is a leader again.
 */

import type { Meters } from '../base/metrics/meters.ts';
import { majority } from '../raft/configuration/quorum.ts';
import type { Configuration, MemberId, MemberInfo } from '../raft/types.ts';
import type { ClusterStatus } from '../wire/status/status.ts';
import type { PartDeps } from './part-deps.ts';

/** How often the reason for having no leader is checked, milliseconds. */
const checkMillis = 500;

/**
 * How long a reason for having no leader must last before it is logged, milliseconds: elections are
 * shorter, and links may fail briefly. Without a reachable majority no election can succeed, so
 * that reason is logged after `minorityMillis`.
 */
const outageMillis = 10_000;
const minorityMillis = 1000;

/** After this time without a leader, a server no longer trusts the permissions that it has,
 * milliseconds. No election takes so long, and an operator waits no longer for a revocation. */
const longOutageMillis = 10_000;

/** Time from the first warning about a missing leader until the first reminder, milliseconds. */
const summaryMillisFirst = 60_000;

export interface LeaderTrackerDeps extends PartDeps<'clock' | 'log'> {
  /** Counts the changes of leader for the metrics. @default nothing is counted */
  readonly meters?: Meters | undefined;
}

/** A period without a leader that has been logged. */
interface Reported {
  reason: string;
  summaryAt: number;
  summaryMillis: number;
  elections: number;
}

/** Tracks the leader from the start of the server on. */
export class LeaderTracker {
  readonly #deps: LeaderTrackerDeps;
  #lastLeader: string | null = null;
  #lastTerm = 0;
  /** Since when there is no leader, monotonic milliseconds; null while there is one. */
  #leaderlessSince: number | null;
  #endedLongOutages = 0;
  #checkAt = 0;
  /**
   * The latest reason for having no leader, and since when it has applied (monotonic milliseconds).
   */
  #seen = { reason: '', at: 0 };
  #reported: Reported | null = null;

  constructor(deps: LeaderTrackerDeps) {
    this.#deps = deps;
    this.#leaderlessSince = deps.clock.monotonicMillis();
  }

  /** The known leader has changed; null: there is none. */
  changed(leader: string | null, term = 0): void {
    const { clock, log, meters } = this.#deps;
    if (leader === null) {
      this.#leaderlessSince ??= clock.monotonicMillis();
      return;
    }
    if (this.#reported !== null) {
      const { millis } = this.leaderless() ?? { millis: 0 };
      const { elections } = this.#reported;
      log.info({ leader, afterMillis: millis, elections }, 'there is a leader again');
    }
    if (meters && term > this.#lastTerm) meters.leaderChanges += 1;
    this.#lastTerm = term;
    this.#lastLeader = leader;
    this.#endedLongOutages = this.longOutages;
    this.#leaderlessSince = null;
    this.#reported = null;
  }

  /** How long there has been no leader, and who led last; null while there is a leader. */
  leaderless(): ClusterStatus['self']['leaderless'] {
    const since = this.#leaderlessSince;
    if (since === null) return null;
    const millis = Math.round(this.#deps.clock.monotonicMillis() - since);
    return { millis, lastLeader: this.#lastLeader };
  }

  /** How many periods without a leader have reached `longOutageMillis`, including the present
   * one. */
  get longOutages(): number {
    return this.#endedLongOutages + Number((this.leaderless()?.millis ?? 0) >= longOutageMillis);
  }

  /** Counts an election that this server begins, for the log messages about an outage. */
  campaigned(): void {
    if (this.#reported !== null) this.#reported.elections += 1;
  }

  /** Logs a lasting lack of a leader. Call it once a tick.
   * @param whyNow returns why there is no leader; called only when there is none */
  ticked(whyNow: () => NoLeader): void {
    const now = this.#deps.clock.monotonicMillis();
    if (this.#leaderlessSince === null || now < this.#checkAt) return;
    this.#checkAt = now + checkMillis;
    const why = whyNow();
    if (why.message !== this.#seen.reason) this.#seen = { reason: why.message, at: now };
    const since = Math.max(this.#seen.at, this.#leaderlessSince);
    const isFirst = this.#reported === null && !why.hasMajority;
    if (now - since >= (isFirst ? minorityMillis : outageMillis)) this.#report(why.message, now);
  }

  #report(reason: string, now: number): void {
    const { log } = this.#deps;
    const { millis = 0, lastLeader = null } = this.leaderless() ?? {};
    const reported = this.#reported;
    if (reported === null) {
      const summaryMillis = summaryMillisFirst;
      const summaryAt = now + summaryMillis;
      this.#reported = { reason, summaryAt, summaryMillis, elections: 0 };
      log.warn({ lastLeader, forMillis: millis }, reason);
    } else if (reason !== reported.reason) {
      reported.reason = reason;
      log.warn({ lastLeader, forMillis: millis }, reason);
    } else if (now >= reported.summaryAt) {
      reported.summaryMillis *= 2;
      reported.summaryAt = now + reported.summaryMillis;
      const { elections } = reported;
      log.warn({ lastLeader, forMillis: millis, elections }, 'still no leader');
    }
  }
}

/** Why there is no leader, worded both as a message and as a part of another sentence. */
export interface NoLeader {
  /** A complete message: what is wrong, and until when. */
  readonly message: string;
  /** What must happen for a leader to be elected, worded to follow "waits for". */
  readonly waitingFor: string;
  /** Whether enough voters can be reached for an election. */
  readonly hasMajority: boolean;
}

/**
 * Why a cluster has no leader, as one server sees it: too few voters can be reached, or an election
 * is in progress. Clients, `status` and the log get the same text. It names one reason, and the
 * members that must return.
 *
 * @param isReachable whether a member is this server or has a link to it
 */
export function whyNoLeader(
  { voters, votersOutgoing, members }: Configuration,
  isReachable: (member: MemberInfo) => boolean,
): NoLeader {
  const deciding = new Set([...voters, ...votersOutgoing]);
  const missing = members.filter((member) => deciding.has(member.id) && !isReachable(member));
  const gone = new Set(missing.map(({ id }) => id));
  const reached = `${deciding.size - gone.size} of ${deciding.size} voters reachable`;
  const wanted = Math.max(lacking(voters, gone), lacking(votersOutgoing, gone));
  if (wanted === 0) {
    const message = `no leader: an election is in progress, ${reached}`;
    return { message, waitingFor: `an election to end (${reached})`, hasMajority: true };
  }
  const names = missing.map(({ name }) => name);
  // A joint configuration needs two majorities, which a single count cannot describe.
  const isJoint = votersOutgoing.length > 0 && names.length > 1;
  const who = isJoint ? `enough of ${names.join(', ')}` : someOf(names, wanted);
  const verb = wanted === 1 && !isJoint ? 'answers' : 'answer';
  return {
    message: `${reached}: no writes until ${who} ${verb}`,
    waitingFor: `${who} to answer (${reached}: no writes until then)`,
    hasMajority: false,
  };
}

/** How many more voters of a set are needed for a majority. */
function lacking(set: readonly MemberId[], gone: ReadonlySet<MemberId>): number {
  if (set.length === 0) return 0;
  return Math.max(0, majority(set.length) - set.filter((id) => !gone.has(id)).length);
}

/** Words for "any `count` of these names", such as "a or b" or "2 of a, b, c". */
function someOf(names: readonly string[], count: number): string {
  if (count === names.length) return names.join(' and ');
  return count === 1 ? names.join(' or ') : `${count} of ${names.join(', ')}`;
}
