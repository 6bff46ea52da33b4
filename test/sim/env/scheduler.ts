/**
 * Virtual time: a queue of events by time and order (event-queue.ts). After the events of an
 * instant come the turns of processes (like setImmediate in Node). Time jumps from event to event.
 * The event of a process is dropped when the process is down, and deferred in order while it is
 * paused.
 * Invariant: what runs next depends only on which events were scheduled, in which order, for when.
 * After every event all promises are drained, so none waits for another event.
 */

import * as v8 from 'node:v8';
import type { Timer } from '../../../src/core/base/clock.ts';
import { EventQueue } from './event-queue.ts';

/** Runs all pending micro-tasks. Works only within a macro-task (`inMacroTask`). */
const drainMicroTasks = makeDrain();

function makeDrain(): () => void {
  v8.setFlagsFromString('--allow-natives-syntax');
  const drain = new Function('%PerformMicrotaskCheckpoint()') as () => void;
  v8.setFlagsFromString('--no-allow-natives-syntax');
  return drain;
}

/** Runs `work` in a macro-task, where micro-tasks can be drained. */
export function inMacroTask<T>(work: () => T): Promise<T> {
  return new Promise((resolve, reject) => {
    setImmediate(() => {
      try {
        resolve(work());
      } catch (error) {
        reject(error as Error);
      }
    });
  });
}

/** The process that an event belongs to. */
export interface EventOwner {
  readonly isUp: boolean;
  /** Before this time no event of this owner runs. */
  readonly pausedUntilMillis: number;
  /** Runs the work deferred to the end of the turn. */
  takeTurn(): void;
  /** Runs one of its events. @default every exception ends the world */
  run?(work: () => void): void;
}

class SimEvent implements Timer {
  readonly owner: EventOwner | null;
  work: (() => void) | null;

  constructor(owner: EventOwner | null, work: () => void) {
    this.owner = owner;
    this.work = work;
  }

  cancel(): void {
    this.work = null;
  }
}

/** Maximum number of turns at one instant. More mean an endless loop in which no time passes. */
const turnsMax = 20_000;

/** The clock of a world. */
export class Scheduler {
  /** Milliseconds since the start of the world. */
  nowMillis = 0;
  /** The process whose event is running. */
  current: EventOwner | null = null;
  /** Number of events that ran. */
  steps = 0;
  readonly #queue = new EventQueue<SimEvent>();
  #turns: EventOwner[] = [];
  #turnsNow = 0;

  /** Calls `then` at `atMillis` on behalf of `owner` (null: the world itself). */
  at(atMillis: number, owner: EventOwner | null, then: () => void): Timer {
    const event = new SimEvent(owner, then);
    this.#queue.push(Math.max(atMillis, this.nowMillis), event);
    return event;
  }

  /** Gives `owner` a turn after all events of this instant. */
  turn(owner: EventOwner): void {
    this.#turns.push(owner);
  }

  /** Runs everything up to `endMillis`. Stops early when `isDone` returns true. */
  run(endMillis: number, isDone: () => boolean = () => false): void {
    for (;;) {
      const { nextMillis } = this.#queue;
      if (this.#turns.length > 0 && nextMillis > this.nowMillis) {
        this.#runTurns();
      } else if (nextMillis > endMillis) {
        this.nowMillis = endMillis;
        return;
      } else {
        this.#runEvent(nextMillis, this.#queue.pop());
      }
      if (isDone()) return;
    }
  }

  #runEvent(atMillis: number, event: SimEvent): void {
    const { owner, work } = event;
    if (work === null) return;
    if (atMillis > this.nowMillis) {
      this.nowMillis = atMillis;
      this.#turnsNow = 0;
    }
    if (owner !== null) {
      if (!owner.isUp) return;
      if (owner.pausedUntilMillis > this.nowMillis) {
        this.#queue.push(owner.pausedUntilMillis, event);
        return;
      }
    }
    event.work = null;
    this.steps += 1;
    this.current = owner;
    if (owner?.run === undefined) work();
    else owner.run(work);
    drainMicroTasks();
    this.current = null;
  }

  #runTurns(): void {
    const turns = this.#turns;
    this.#turns = [];
    this.#turnsNow += 1;
    if (this.#turnsNow > turnsMax) throw new Error('turns without end: time does not pass');
    for (const owner of turns) {
      if (!owner.isUp) continue;
      if (owner.pausedUntilMillis > this.nowMillis) {
        this.at(owner.pausedUntilMillis, owner, () => this.turn(owner));
        continue;
      }
      this.steps += 1;
      this.current = owner;
      owner.takeTurn();
      drainMicroTasks();
      this.current = null;
    }
  }
}
