/**
 * The cluster's wall-clock time, with which log entries are stamped, for people to read. Every
 * server compares the wall clocks of the members that it probes, and reports the wrong ones. It
 * uses its own clock while that is near the median of all known clocks, otherwise the median.
 *
 * Invariant: with three clocks or more, a single wrong clock never moves this time by more than
 * `offMillisMax`. With one or two it is unknown which is right, and a server uses its own.
 *
 * No decision may depend on this time, because most clocks may be wrong (docs/adr/0020).
 */

import type { Clock, Timer } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { durationText } from '../../base/text/units.ts';
import type { Configuration } from '../../raft/types.ts';
import type { PeerId } from '../../transport/transport.ts';

/** A clock that differs from the cluster's time by more than this counts as wrong, milliseconds.
 * etcd warns at the same difference. */
const offMillisMax = 1000;

/** A clock that was wrong counts as right again when it differs by less than this, milliseconds. */
const rightMillisMax = 500;

/** Clock readings from probes with a longer round trip than this are ignored as too inexact,
 * milliseconds. */
const roundTripMillisMax = 500;

/** The fewest clocks that can show which one is wrong. */
const clocksMin = 3;

export class ClusterClock implements Clock {
  readonly #self: PeerId;
  readonly #own: Clock;
  readonly #log: Log;
  /** Names of all members. */
  #names: ReadonlyMap<PeerId, string> = new Map();
  /** Each other member's wall clock minus this server's monotonic clock. */
  readonly #zeros = new Map<PeerId, number>();
  /** Peers whose clocks were measured since the last call of `look`. */
  readonly #measured = new Set<PeerId>();
  /** The median of the members' wall clocks minus this server's monotonic clock; null when too few
   * clocks are known. */
  #medianMillis: number | null = null;
  /** Peers whose clocks have been reported as wrong. */
  readonly #wrong = new Set<PeerId>();
  /** This server's wall clock minus its monotonic clock at the last call of `look`. A change shows
   * that the wall clock has jumped. */
  #zeroMillis: number;

  constructor(self: PeerId, own: Clock, log: Log) {
    this.#self = self;
    this.#own = own;
    this.#log = log;
    this.#zeroMillis = this.#zero();
  }

  get source(): Clock {
    return this.#own;
  }

  monotonicMillis(): number {
    return this.#own.monotonicMillis();
  }

  /** The cluster's time: this server's wall clock, or the median if that clock is wrong. */
  wallMillis(): number {
    const own = this.#own.wallMillis();
    if (this.#medianMillis === null) return own;
    const median = this.#own.monotonicMillis() + this.#medianMillis;
    return Math.abs(own - median) <= offMillisMax ? own : Math.round(median);
  }

  after(delayMillis: number, then: () => void): Timer {
    return this.#own.after(delayMillis, then);
  }

  afterTurn(then: () => void): void {
    this.#own.afterTurn(then);
  }

  atTurnEnd(step: () => void, isUrgent?: boolean): void {
    this.#own.atTurnEnd(step, isUrgent);
  }

  /** Uses the clocks of the members of this configuration. */
  configured({ members }: Configuration): void {
    this.#names = new Map(members.map(({ peerId, name }) => [peerId, name]));
    for (const peer of [...this.#zeros.keys()]) {
      if (!this.#names.has(peer)) this.#zeros.delete(peer);
    }
    this.#compare();
  }

  /** Records the wall clock that a member sent in its answer to a probe. */
  measured(peer: PeerId, wallMillis: number, roundTripMillis: number): void {
    if (!this.#names.has(peer) || roundTripMillis > roundTripMillisMax) return;
    this.#zeros.set(peer, wallMillis + roundTripMillis / 2 - this.#own.monotonicMillis());
    this.#measured.add(peer);
    this.#compare();
  }

  /** How far a member's wall clock is ahead of the cluster's time, milliseconds; null when it was
   * not measured here. */
  offsetMillis(peer: PeerId): number | null {
    const own = this.#zero();
    const zero = peer === this.#self ? own : this.#zeros.get(peer);
    return zero === undefined ? null : Math.round(zero - (this.#medianMillis ?? own));
  }

  /** Once a second: logs which clocks are wrong, and which are correct again. */
  look(): void {
    const zeroMillis = this.#zero();
    const byMillis = zeroMillis - this.#zeroMillis;
    this.#zeroMillis = zeroMillis;
    const hasJumped = Math.abs(byMillis) > offMillisMax;
    // Right after a jump of this server's clock, the measurements may be from before the jump and
    // blame the wrong clock. So the check waits for new measurements.
    if (!hasJumped) for (const peer of [this.#self, ...this.#measured]) this.#validate(peer);
    this.#measured.clear();
    if (!hasJumped || this.#medianMillis !== null) return;
    const how =
      byMillis > 0 ? 'ahead: it was set, or the machine was suspended' : 'back: it was set';
    const text = `the clock of this server jumped ${differenceText(byMillis)} ${how}`;
    this.#log.warn({ byMillis: Math.round(byMillis) }, text);
  }

  #zero(): number {
    return this.#own.wallMillis() - this.#own.monotonicMillis();
  }

  #compare(): void {
    const own = this.#zero();
    const zeros = [own, ...this.#zeros.values()];
    if (zeros.length < clocksMin) {
      this.#medianMillis = null;
      return;
    }
    zeros.sort((a, b) => a - b);
    const low = zeros[Math.floor((zeros.length - 1) / 2)] as number;
    const high = zeros[Math.floor(zeros.length / 2)] as number;
    // An even number of clocks has two in the middle. This server's own clock is the median if it
    // lies between them; otherwise the nearer middle clock is.
    this.#medianMillis = Math.min(Math.max(own, low), high);
  }

  #validate(peer: PeerId): void {
    const byMillis = this.offsetMillis(peer);
    const server = this.#names.get(peer);
    if (byMillis === null || server === undefined) return;
    const isWrong = this.#wrong.has(peer);
    const differenceMillis = Math.abs(byMillis);
    if (!isWrong && differenceMillis > offMillisMax) {
      this.#wrong.add(peer);
      const isAhead = byMillis > 0;
      const off = `the clock of ${server} is ${differenceText(byMillis)}`;
      const text =
        this.#medianMillis === null
          ? `${off} ${isAhead ? 'ahead of' : 'behind'} this server's: check NTP on both`
          : `${off} ${isAhead ? 'ahead' : 'behind'}: check NTP on its machine`;
      this.#log.warn({ server, byMillis }, text);
    } else if (isWrong && differenceMillis < rightMillisMax) {
      this.#wrong.delete(peer);
      this.#log.info({ server, byMillis }, `the clock of ${server} is correct again`);
    }
  }
}

/** A difference between clocks in whole seconds: measurements are inexact by some milliseconds. */
function differenceText(byMillis: number): string {
  return durationText(Math.round(Math.abs(byMillis) / 1000) * 1000);
}
