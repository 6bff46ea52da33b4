/**
 * The interface to time. Only the code that talks to the operating system uses real clocks and
 * timers. All other code gets a `Clock`, so that a simulator can control time. It uses callbacks
 * instead of promises, because a simulated clock must be able to run all due work synchronously.
 */

/** A timer that can be cancelled. To cancel it twice, or after it fired, has no effect. */
export interface Timer {
  cancel(): void;
}

/** A monotonic clock, a wall clock, and three ways to schedule a callback. */
export interface Clock {
  /** Milliseconds since an arbitrary fixed moment. Never runs backwards; may have fractions. */
  monotonicMillis(): number;
  /** Wall clock, milliseconds since 1970. It may jump: use it only for times that people read. */
  wallMillis(): number;
  /** Calls `then` once after `delayMillis`, which may be of any length; `Infinity`: never. */
  after(delayMillis: number, then: () => void): Timer;
  /** Calls `then` once, after the event loop has handled all events that are ready
   * (setImmediate). */
  afterTurn(then: () => void): void;
  /** Like `afterTurn`, but a step that another step adds runs in the same turn (turn-end.ts). Not
   * for work that pauses so that sockets and timers can run.
   * @param isUrgent the step sends to another server, which can work while the other steps run */
  atTurnEnd(step: () => void, isUrgent?: boolean): void;
  /** The clock that this clock wraps. Both share one budget for a turn (scheduler.ts). */
  readonly source?: Clock;
}

/**
 * Calls `then` after `delayMillis`, and after the event loop has handled the I/O events that are
 * ready by then. Use it for timeouts: a process that was suspended would otherwise time out on a
 * response that has already arrived.
 */
export function afterEvents(clock: Clock, delayMillis: number, then: () => void): Timer {
  let isCancelled = false;
  const timer = clock.after(delayMillis, () =>
    clock.afterTurn(() => {
      if (!isCancelled) then();
    }),
  );
  return {
    cancel: () => {
      isCancelled = true;
      timer.cancel();
    },
  };
}

/** A clock whose timers all end with `stop`, also those that are set later. A timer that is left
 * would keep the process alive. */
export function stoppable(clock: Clock): Clock & { stop(): void } {
  const timers = new Set<Timer>();
  let isStopped = false;
  return {
    source: clock.source ?? clock,
    monotonicMillis: () => clock.monotonicMillis(),
    wallMillis: () => clock.wallMillis(),
    afterTurn: (then) => clock.afterTurn(then),
    atTurnEnd: (step, isUrgent) => clock.atTurnEnd(step, isUrgent),
    after: (delayMillis, then) => {
      if (isStopped) return { cancel: () => {} };
      const timer = clock.after(delayMillis, () => {
        timers.delete(timer);
        then();
      });
      timers.add(timer);
      return { cancel: () => void (timers.delete(timer) && timer.cancel()) };
    },
    stop: () => {
      isStopped = true;
      for (const timer of timers) timer.cancel();
    },
  };
}
