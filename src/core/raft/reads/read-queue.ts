/**
 * The queues of reads that wait for a read index, on a leader and on a follower. They send nothing.
 * Invariant: the number of one batch of reads is never reused for another, so that no delayed
 * answer confirms a later read.
 * Source: Raft thesis 6.4; etcd-io/raft's read-only queue, whose contexts could be used twice.
 */

import type { Index, MemberId } from '../types.ts';

/** A read that a leader must confirm: its own (`from` is itself) or a follower's. */
export interface LeaderRead {
  readonly from: MemberId;
  readonly ref: number;
}

/** The reads that one round of heartbeats confirms, and the commit index when it began. */
interface Round {
  readonly round: number;
  readonly index: Index;
  readonly reads: readonly LeaderRead[];
}

/** The reads that wait at a leader for a read index. Each term of leadership has a new instance,
 * whose rounds count from 0 again; the term in messages tells equal round numbers apart. */
export class LeaderReads {
  /** The number of the newest round of heartbeats that confirms reads; counts upwards. */
  round = 0;
  /** Reads that wait for the next round of heartbeats. */
  waiting: LeaderRead[] = [];
  #rounds: Round[] = [];

  /** True while a round of heartbeats still lacks the confirmation of a quorum. */
  get inFlight(): boolean {
    return this.#rounds.length > 0;
  }

  /** Puts all waiting reads into a new round, to be answered with `index`. */
  begin(index: Index): void {
    this.round++;
    this.#rounds.push({ round: this.round, index, reads: this.waiting });
    this.waiting = [];
  }

  /** Removes and returns the rounds up to `round`, which a quorum has confirmed. */
  confirmed(round: number): readonly Round[] {
    let count = 0;
    while (count < this.#rounds.length && (this.#rounds[count] as Round).round <= round) count++;
    return count === 0 ? [] : this.#rounds.splice(0, count);
  }

  /** Removes and returns every read, confirmed or not: the leadership has ended. */
  drain(): readonly LeaderRead[] {
    const reads = this.#rounds.flatMap((round) => round.reads).concat(this.waiting);
    this.#rounds = [];
    this.waiting = [];
    return reads;
  }
}

/** A follower's reads. One request at a time is sent to the leader. */
export class FollowerReads {
  /** The refs of reads that wait for the next read-index request to the leader. */
  waiting: number[] = [];
  /** The refs of reads that the read-index request in flight covers; empty when no request is in
   * flight. */
  asked: readonly number[] = [];
  /** The number of the newest read-index request. */
  ref: number;
  /** The tick at which the newest read-index request was last sent. */
  askedTick = 0;

  /** @param firstRef random, so that a late answer to an earlier process matches no request. */
  constructor(firstRef: number) {
    this.ref = firstRef;
  }

  /** Returns the number of the read-index request to send: that of the request in flight, or else a
   * new number that covers all waiting reads. A repeated request keeps its number, because the
   * first answer may only be slow. So a repeated request must not cover later reads. */
  ask(tick: number): number {
    this.askedTick = tick;
    if (this.asked.length > 0) return this.ref;
    this.asked = this.waiting;
    this.waiting = [];
    this.ref++;
    return this.ref;
  }

  /** Removes and returns the reads that the answer to `ref` covers. */
  answered(ref: number): readonly number[] {
    if (ref !== this.ref) return [];
    const requests = this.asked;
    this.asked = [];
    return requests;
  }

  /** Removes and returns every read. */
  drain(): readonly number[] {
    const requests = this.asked.concat(this.waiting);
    this.asked = [];
    this.waiting = [];
    return requests;
  }
}
