/**
 * Divides the main thread: one budget for each turn of the event loop, for all work that can pause.
 * Each kind of work has a `Lane`, and asks it after each step whether to pause until the next turn.
 * Raft's messages and timers never pause, so they run after every such turn.
 * Source: docs/adr/0039.
 *
 * Invariants: in one turn, all lanes together work for at most `turnMillis`, plus one step each. No
 * priority takes time from another. A lane that had to pause gets an equal part of its priority's
 * share in the next turn, unless several lanes that did not pause use it up first.
 */

import type { Clock } from './clock.ts';

/** Each priority's share of a turn, milliseconds. A share that is not used is not passed on: the
 * turn is then shorter, and the next one comes sooner. So background work delays a lone request
 * only a little. Besides, clients begin almost nothing while `apply` is behind (`Pacer`). */
const shareMillis = { apply: 8, reading: 20, clients: 10, background: 2 } as const;

/** The budget of one turn, milliseconds. A heartbeat is due every 50. */
export const turnMillis = Object.values<number>(shareMillis).reduce((sum, one) => sum + one);

/** `apply`: committed entries. `reading`: clients' sockets; the largest share, because renewals of
 * leases are found only by reading. `clients`: other work that somebody waits for. `background`:
 * upkeep, and reads of the whole state. */
export type Priority = keyof typeof shareMillis;

/** Less work than this is carried over into the next turn, milliseconds. Noticing the end of a turn
 * takes a callback, which would slow down a lone request. */
const carriedMillisMax = 0.5;

/** The use of one priority's share. */
class Share {
  readonly limitMillis: number;
  spentMillis = 0;
  /** The end of the last counted work, monotonic milliseconds. One lane may call another, and that
   * time must count only once. */
  countedUntil = Number.NEGATIVE_INFINITY;
  /** The lanes that had to pause in this turn, and in the turn before. */
  paused = new Set<Lane>();
  behind = new Set<Lane>();

  constructor(priority: Priority) {
    this.limitMillis = shareMillis[priority];
  }
}

/** The budget of one event loop. */
class Scheduler {
  readonly shares: Readonly<Record<Priority, Share>> = {
    apply: new Share('apply'),
    reading: new Share('reading'),
    clients: new Share('clients'),
    background: new Share('background'),
  };
  /** Counts the renewals of the budget. */
  turn = 0;
  #willRenew = false;

  /** Renews the budget at the end of this turn, before any work that is put off after this call. */
  renewLater(clock: Clock): void {
    if (this.#willRenew) return;
    this.#willRenew = true;
    clock.afterTurn(() => {
      this.#willRenew = false;
      this.turn += 1;
      for (const share of Object.values(this.shares)) {
        share.spentMillis = 0;
        [share.behind, share.paused] = [share.paused, share.behind];
        share.paused.clear();
      }
    });
  }
}

/** The scheduler of each event loop, by its clock. Servers that share a thread share its budget. */
const schedulers = new WeakMap<Clock, Scheduler>();

function schedulerOf(clock: Clock): Scheduler {
  if (clock.source !== undefined) return schedulerOf(clock.source);
  return schedulers.getOrInsertComputed(clock, () => new Scheduler());
}

/** One kind of work that shares the main thread. Its loop is: `begin`, a step, and more steps until
 * `mustPause`; or `end` if no step is left. */
export class Lane {
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #share: Share;
  /** When the work began that is not counted yet, monotonic milliseconds. */
  #sinceMillis = 0;
  /** How long this lane has worked in the turn `#turn`, milliseconds. */
  #spentMillis = 0;
  #turn = 0;

  constructor(clock: Clock, priority: Priority) {
    this.#clock = clock;
    this.#scheduler = schedulerOf(clock);
    this.#share = this.#scheduler.shares[priority];
  }

  /** Begins to count time. */
  begin(): void {
    this.#sinceMillis = this.#clock.monotonicMillis();
  }

  /** Counts the time since `begin`, or since it was last counted. */
  end(): void {
    const [share, nowMillis] = [this.#share, this.#clock.monotonicMillis()];
    if (this.#turn !== this.#scheduler.turn) this.#spentMillis = 0;
    this.#turn = this.#scheduler.turn;
    this.#spentMillis += nowMillis - this.#sinceMillis;
    share.spentMillis += nowMillis - Math.max(this.#sinceMillis, share.countedUntil);
    this.#sinceMillis = nowMillis;
    share.countedUntil = nowMillis;
    if (share.spentMillis > carriedMillisMax) this.#scheduler.renewLater(this.#clock);
  }

  /** Counts the time as `end` does. @returns true: go on in `Clock.afterTurn`, and no sooner */
  mustPause(): boolean {
    this.end();
    const { limitMillis, spentMillis, behind, paused } = this.#share;
    const lanes = behind.size + (behind.has(this) ? 0 : 1);
    if (spentMillis < limitMillis && this.#spentMillis < limitMillis / lanes) return false;
    paused.add(this);
    this.#scheduler.renewLater(this.#clock);
    return true;
  }

  /** Runs `step` in the next turn, and counts its time. For work that takes one step in a turn. */
  later(step: () => void): void {
    this.#clock.afterTurn(() => {
      this.begin();
      step();
      this.end();
    });
  }
}
