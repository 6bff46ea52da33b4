/**
 * Collects the steps or the events of a call of Join, so that those of one turn of the event loop
 * share one protobuf message. A message for each would take a fifth of a small call's time.
 */

import type { Clock } from '../../../core/base/clock.ts';
import { TurnBatcher } from '../../../core/base/turn-batcher.ts';

/** The most bytes of a batch with several items. Flow control sees only what has left. */
const batchBytes = 64 * 1024;

/** The estimated size of an item without its data, bytes. */
export const itemBytes = 128;

/** Makes a batcher whose weights are bytes. */
export function joinBatcher<Item>(clock: Clock, send: (items: readonly Item[]) => void) {
  return new TurnBatcher(clock, batchBytes, send, (flush) => clock.atTurnEnd(flush));
}
