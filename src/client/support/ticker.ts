/**
 * One timer for the periodic checks of all clients that have the same clock. With a timer for each,
 * a process with 1,000 busy clients spent more time on timers than on encoding its requests.
 */

import { afterEvents, type Clock, type Timer } from '../../base/clock.ts';

/** The time between two checks of a busy client, milliseconds. */
export const tickMillis = 50;

interface Tick {
  readonly due: Set<() => void>;
  readonly timer: Timer;
}

/** The next tick of each clock, while some client waits for one. */
const ticks = new WeakMap<Clock, Tick>();

/** Calls `then` once, within `tickMillis`, and after the I/O events that are ready by then. */
export function atNextTick(clock: Clock, then: () => void): Timer {
  const tick = ticks.get(clock) ?? begin(clock);
  tick.due.add(then);
  return {
    cancel: () => {
      tick.due.delete(then);
      if (tick.due.size > 0 || ticks.get(clock) !== tick) return;
      tick.timer.cancel();
      ticks.delete(clock);
    },
  };
}

function begin(clock: Clock): Tick {
  const due = new Set<() => void>();
  const timer = afterEvents(clock, tickMillis, () => {
    ticks.delete(clock);
    for (const then of due) then();
  });
  const tick = { due, timer };
  ticks.set(clock, tick);
  return tick;
}
