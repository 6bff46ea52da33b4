/**
 * This server's own health, as far as it can measure it: Lifeguard's local health. A server that
 * misses answers, or whose event loop is late, waits longer before it suspects others, probes less
 * often, and reports that its observations of others count less.
 *
 * Invariant: the score is a whole number in 0 … `localHealthMax`; every time that this server gives
 * others to answer is multiplied by score + 1.
 * Source: Dadgar, Phillips, Currey: Lifeguard (2018), 4.1; the steps are memberlist's.
 */

import { localHealthMax } from '../../../transport/messages/member-record.ts';

/** The delay of the event loop that adds one point to the local health score, milliseconds: as long
 * as a probe waits for a direct answer. */
const loopDelayPerPointMillis = 100;

/** Up to this local health score, a server's observations of others are trusted: one slow answer is
 * harmless. */
const goodScoreMax = 2;

/** The result of a probe. */
export interface ProbeOutcome {
  readonly answered: boolean;
  /** How many relays were asked for an indirect probe. `relaysReceived` is how many of them
   * answered at all. */
  readonly relaysAsked: number;
  readonly relaysReceived: number;
}

/** The local health of this server. */
export class LocalHealth {
  #missed = 0;
  #late = 0;

  /** Lifeguard's local health multiplier: from 0 (healthy) to `localHealthMax`. */
  get score(): number {
    return Math.min(localHealthMax, this.#missed + this.#late);
  }

  /** Whether this server is healthy enough that its observations of other members can be
   * trusted. */
  get isGood(): boolean {
    return this.score <= goodScoreMax;
  }

  /** Records the result of a probe. A relay that does not answer at all counts against this server,
   * because a healthy relay at least reports that it did not reach the target. */
  probed({ answered, relaysAsked, relaysReceived }: ProbeOutcome): void {
    this.#missed += answered ? -1 : relaysAsked - relaysReceived;
    this.#missed = Math.max(0, Math.min(localHealthMax, this.#missed));
  }

  /** Improves the score, because this server has no link to any member. No answer can be late then,
   * and none can improve the score: a server that is cut off would take a minute to notice. */
  foundAlone(): void {
    this.#missed = Math.max(0, this.#missed - 1);
  }

  /** Worsens the score, because this server had to refute a suspicion against itself. */
  refuted(): void {
    this.#missed = Math.min(localHealthMax, this.#missed + 1);
  }

  /** Sets the recent delay of the event loop. */
  loopDelayed(millis: number): void {
    this.#late = Math.min(
      localHealthMax,
      Math.floor(Math.max(0, millis) / loopDelayPerPointMillis),
    );
  }
}
