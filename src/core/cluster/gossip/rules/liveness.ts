/**
 * The state of each other member. Updates (suspicions and death reports), the member's own records
 * and time change the state.
 *
 *   unknown ─► alive ─► suspect ─► dead          (alive again, or left: only by a newer record)
 *
 * A member is unknown until it has published a record as a member, for example while it still
 * writes its admission to disk. Unknown members are never suspected.
 *
 * An update contradicts one record of its subject, given by its sequence, and counts only while
 * that record is the newest. The subject refutes it by a record with a higher sequence, and so does
 * a server that comes back. A suspect is declared dead when its time has expired. The more members
 * suspect it, the shorter that time; the worse this server's local health, the longer.
 *
 * Invariant: a member is declared dead only after a suspicion of at least `suspicionMillisMin`,
 * here or at the reporter. Votes do not depend on this, and the planner also checks the leader's
 * own contact. Source: SWIM (2002), 4.2; Lifeguard (2018), 4.2.
 */

import type { MembershipUpdate } from '../../../transport/messages/member-record.ts';

/** The SWIM state of a member. `left`: the member shut down normally. `unknown`: it has published
 * no record as a member yet. */
export type LivenessState = 'alive' | 'suspect' | 'dead' | 'left' | 'unknown';

/**
 * What became of a suspicion or a death report. `accepted`: the update is new, and is to be passed
 * on. `known`: it says nothing new. `refuted`: there is a newer record of the subject, which the
 * sender lacks. `ahead`: the update refers to a record that this server lacks. `unknownPeer`: its
 * subject is no member.
 */
export type UpdateVerdict = 'accepted' | 'known' | 'refuted' | 'ahead' | 'unknownPeer';

/** The limits of the time from the suspicion of a member until it is declared dead. */
export interface SuspicionOptions {
  /** The suspicion timeout when enough other members have confirmed the suspicion, milliseconds. */
  readonly suspicionMillisMin: number;
  /** The suspicion timeout when no other member has confirmed the suspicion, milliseconds. */
  readonly suspicionMillisMax: number;
}

/** How many members besides the first reporter must confirm a suspicion to reduce its timeout to
 * the minimum: Lifeguard's k. */
const confirmationsWanted = 2;

/** How far a suspicion's timeout has fallen from its maximum (0) to its minimum (1), indexed by
 * possible and received confirmations: log(received + 1) / log(possible + 1), Lifeguard's curve. */
const shareOf: readonly (readonly number[])[] = [[1], [0, 1], [0, 0.63, 1]];

interface MemberLiveness {
  state: LivenessState;
  /** The sequence number of the member's newest record; 0: none was received. */
  sequence: number;
  /** When the state began, monotonic milliseconds. */
  since: number;
  reporters: string[];
  /** The peers that have suspected the member, for operators. Unlike `reporters`, the list stays
   * when the member is declared dead. */
  accusers: readonly string[];
}

/** The states of all other members. */
export class Liveness {
  readonly #self: string;
  readonly #options: SuspicionOptions;
  readonly #statuses = new Map<string, MemberLiveness>();

  constructor(self: string, options: SuspicionOptions) {
    this.#self = self;
    this.#options = options;
  }

  /** Sets the other members of the configuration, by peer id. Each comes with the sequence number
   * of the record that it has published as a member; 0: none. */
  configured(
    members: ReadonlyMap<string, { sequence: number; leaving: boolean }>,
    now: number,
  ): void {
    for (const peerId of [...this.#statuses.keys()]) {
      if (!members.has(peerId)) this.#statuses.delete(peerId);
    }
    for (const [peerId, { sequence, leaving }] of members) {
      if (this.#statuses.has(peerId)) continue;
      const state = sequence === 0 ? 'unknown' : leaving ? 'left' : 'alive';
      this.#statuses.set(peerId, { state, sequence, since: now, reporters: [], accusers: [] });
    }
  }

  /**
   * Takes a newer record of a member.
   * @returns whether the record refuted a suspicion or a death
   */
  recorded(peerId: string, record: { sequence: number; leaving: boolean }, now: number): boolean {
    const status = this.#statuses.get(peerId);
    if (status === undefined || record.sequence <= status.sequence) return false;
    const refuted = status.state === 'suspect' || status.state === 'dead';
    status.sequence = record.sequence;
    this.#enter(status, record.leaving ? 'left' : 'alive', now);
    return refuted;
  }

  /** Applies a suspicion or a death report, made by this server or by another. */
  received(update: MembershipUpdate, now: number): UpdateVerdict {
    const status = this.#statuses.get(update.subject);
    if (status === undefined) return 'unknownPeer';
    if (status.state === 'unknown') return update.sequence > 0 ? 'ahead' : 'known';
    if (update.sequence < status.sequence) return 'refuted';
    if (update.sequence > status.sequence) return 'ahead';
    if (status.state === 'dead' || status.state === 'left') return 'known';
    if (update.kind === 'dead') {
      this.#enter(status, 'dead', now);
      if (status.accusers.length === 0) status.accusers = [update.reporter];
      return 'accepted';
    }
    if (status.state !== 'suspect') {
      this.#enter(status, 'suspect', now);
      status.reporters = [update.reporter];
      status.accusers = status.reporters;
      return 'accepted';
    }
    // Further reporters do not shorten the suspicion any more, so their updates are not passed on.
    if (status.reporters.length > confirmationsWanted) return 'known';
    if (status.reporters.includes(update.reporter)) return 'known';
    status.reporters.push(update.reporter);
    return 'accepted';
  }

  /**
   * Declares the suspects dead whose suspicion has timed out.
   * @param localHealth this server's Lifeguard score, which lengthens the timeout
   * @returns the death reports to pass on
   */
  expire(now: number, localHealth: number): readonly MembershipUpdate[] {
    const dead: MembershipUpdate[] = [];
    for (const [subject, status] of this.#statuses) {
      if (status.state !== 'suspect') continue;
      if (now - status.since < this.#timeout(status, localHealth)) continue;
      this.#enter(status, 'dead', now);
      dead.push({ kind: 'dead', subject, sequence: status.sequence, reporter: this.#self });
    }
    return dead;
  }

  /** Extends all suspicions by the length of a pause of this process, in which no refutation could
   * arrive. */
  excludePause(millis: number): void {
    for (const status of this.#statuses.values())
      if (status.state === 'suspect') status.since += millis;
  }

  get hasSuspects(): boolean {
    return this.#statuses.values().some(({ state }) => state === 'suspect');
  }

  /** The state of a member; `unknown` for any other peer. */
  stateOf(peerId: string): LivenessState {
    return this.#statuses.get(peerId)?.state ?? 'unknown';
  }

  /** Whether a member is dead or has left. */
  isGone(peerId: string): boolean {
    const state = this.stateOf(peerId);
    return state === 'dead' || state === 'left';
  }

  /** For how long a member has been dead or has left, milliseconds; 0: neither. */
  deadForMillis(peerId: string, now: number): number {
    const status = this.#statuses.get(peerId);
    return status !== undefined && this.isGone(peerId) ? Math.max(0, now - status.since) : 0;
  }

  /** The sequence number of the member's record to which its state refers; 0: unknown. */
  sequenceOf(peerId: string): number {
    return this.#statuses.get(peerId)?.sequence ?? 0;
  }

  /** The peers that are known to suspect a member, or to have suspected it before its death. */
  suspectedBy(peerId: string): readonly string[] {
    return this.#statuses.get(peerId)?.accusers ?? [];
  }

  /** The current suspicion or death report about a member; null: none. */
  updateOf(subject: string): MembershipUpdate | null {
    const status = this.#statuses.get(subject);
    if (status?.state !== 'suspect' && status?.state !== 'dead') return null;
    const reporter = status.reporters[0] ?? this.#self;
    return { kind: status.state, subject, sequence: status.sequence, reporter };
  }

  /** The timeout of a suspicion, milliseconds. By Lifeguard's rule it falls with the logarithm of
   * the confirmations. */
  #timeout({ reporters }: MemberLiveness, localHealth: number): number {
    const { suspicionMillisMin, suspicionMillisMax } = this.#options;
    // Count the members that could confirm the suspicion: all live members and this server, minus
    // the first reporter.
    let possible = 0;
    for (const { state } of this.#statuses.values()) {
      if (state === 'alive' || state === 'unknown') possible += 1;
    }
    const wanted = Math.min(confirmationsWanted, possible);
    const confirmed = Math.min(reporters.length - 1, wanted);
    const share = shareOf[wanted]?.[confirmed] ?? 0;
    const millis = suspicionMillisMax - share * (suspicionMillisMax - suspicionMillisMin);
    return millis * (localHealth + 1);
  }

  #enter(status: MemberLiveness, state: LivenessState, now: number): void {
    status.state = state;
    status.since = now;
    status.reporters = [];
    if (state !== 'dead') status.accusers = [];
  }
}
