/**
 * The end of a turn of the event loop, for steps that collect work and hand it on: from a socket to
 * the Raft core, and from there to the disk and to other sockets. With `Clock.afterTurn`, each such
 * step would take a turn of its own. Here a step may add the next, which runs in the same turn.
 *
 * Invariants: no step runs within the call that adds it. Steps run in the order of those calls,
 * except that urgent steps overtake the others.
 */

import type { Clock } from './clock.ts';
import { Queue } from './collections/queue.ts';

/** The longest chain of steps in one turn. The rest waits, so that sockets and timers run. A read
 * takes three: gathering, the Raft core and the reply. */
const chainMax = 8;

/** Makes a clock's `atTurnEnd` from its `afterTurn`. */
export function turnEndOf(afterTurn: Clock['afterTurn']): Clock['atTurnEnd'] {
  const [urgent, others] = [new Queue<() => void>(), new Queue<() => void>()];
  let isScheduled = false;
  const runUrgent = (): void => {
    for (let left = urgent.length; left > 0; left--) urgent.shift()?.();
  };
  const run = (): void => {
    try {
      runUrgent();
      for (let link = 0; link < chainMax; link++) {
        for (let left = others.length; left > 0; left--) {
          others.shift()?.();
          runUrgent();
        }
      }
    } finally {
      // Steps also remain when one has thrown. Without another turn they would be stuck.
      isScheduled = urgent.length + others.length > 0;
      if (isScheduled) afterTurn(run);
    }
  };
  return (step, isUrgent) => {
    (isUrgent ? urgent : others).push(step);
    if (!isScheduled) afterTurn(run);
    isScheduled = true;
  };
}
