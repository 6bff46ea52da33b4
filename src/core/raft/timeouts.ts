/**
 * The timeouts of elections. The options set the minimum, which allows for a short pause of a
 * process or a disk. Each timeout grows with the measured round trip to the most distant voter,
 * because a lost heartbeat is noticed a round trip late. So long distances need no other options.
 * A follower also waits longer for a leader whose messages have recently been late: that leader is
 * overloaded, and an election would only add to the load.
 *
 * Invariant: a server waits longer before it campaigns than any other voter rejects votes. A round
 * trip between two other servers is at most the sum of their round trips to this one. So one server
 * measures at most twice what another does. The wait therefore adds two round trips where the
 * rejection adds one.
 *
 * Only the speed of elections depends on this, never their safety.
 */

import type { Rng } from '../base/rng.ts';
import type { RaftOptions } from './options.ts';

/** The cap on the measured round trip, in multiples of `electionTicksMax`. Without a cap, a single
 * extremely slow link would lengthen the timeouts so much that no election is held. */
const roundTripsMax = 2;

/** How many elections in a row may fail before the election timeout starts to double. A single
 * failure is most likely a split vote, which needs no longer timeout. */
const failuresWithoutBackoff = 1;
/** How often the election timeout may double after failed elections. More doublings would delay the
 * recovery too long after a fault has ended. */
const doublingsMax = 3;

/** A late message of the leader is remembered for this many times `electionTicksMax`. */
const latenessMemory = 20;

/** The election timeouts of one server, in ticks. */
export class Timeouts {
  readonly #options: RaftOptions;
  #roundTripTicks = 0;
  /** The longest recent delay of a message of the leader, and the tick at which it is forgotten. */
  #lateness = { ticks: 0, untilTick: 0 };

  constructor(options: RaftOptions) {
    this.#options = options;
  }

  /** The round-trip time to the most distant voter, in ticks. */
  get roundTripTicks(): number {
    return this.#roundTripTicks;
  }

  set roundTripTicks(ticks: number) {
    this.#roundTripTicks = Math.min(ticks, roundTripsMax * this.#options.electionTicksMax);
  }

  /** A voter rejects votes for this long after it heard its leader. */
  get leaderStickinessTicks(): number {
    return this.#options.electionTicksMin + this.#roundTripTicks;
  }

  /** The check-quorum timeout in ticks: a leader that no quorum has answered for this long steps
   * down. A member that has not answered for this long does not count as active. */
  get resignTicks(): number {
    return this.#options.electionTicksMax + 2 * this.#roundTripTicks;
  }

  /** Records that a message of the leader arrived after `silentTicks` without any. If the message
   * was late, the follower waits longer for its leader for a while (`graceTicks`). */
  leaderHeard(silentTicks: number, nowTick: number): void {
    const { heartbeatTicks, electionTicksMax } = this.#options;
    const ticks = silentTicks - heartbeatTicks;
    if (ticks <= 0) return;
    if (nowTick < this.#lateness.untilTick && ticks < this.#lateness.ticks) return;
    this.#lateness = { ticks, untilTick: nowTick + latenessMemory * electionTicksMax };
  }

  /** Extra ticks that a follower waits before it campaigns, because its leader's messages have
   * recently been late. */
  graceTicks(nowTick: number): number {
    const { ticks, untilTick } = this.#lateness;
    return nowTick < untilTick ? Math.min(2 * ticks, this.#options.electionTicksMax) : 0;
  }

  /**
   * How long a server waits for a leader before it campaigns: a new random time for each wait.
   * @param failedElections the number of failed elections in a row. The time doubles with each,
   * until it is enough for slow disks to write the candidate's vote and then the others'
   * (docs/adr/0005).
   */
  drawCampaignTicks(rng: Rng, failedElections = 0): number {
    const { electionTicksMin, electionTicksMax } = this.#options;
    // Voters reject votes until `leaderStickinessTicks` after they heard the leader, each by its
    // own ticks. A candidate on that very tick is rejected by voters that heard the leader a tick
    // later, and loses a whole timeout.
    const margin = Math.ceil((electionTicksMax - electionTicksMin) / 10);
    const ticksMin = electionTicksMin + margin + 2 * this.#roundTripTicks;
    const doublings = Math.max(0, failedElections - failuresWithoutBackoff);
    const factor = 2 ** Math.min(doublings, doublingsMax);
    return rng.between(factor * ticksMin, factor * this.resignTicks);
  }
}
