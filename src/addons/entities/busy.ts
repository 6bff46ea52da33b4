/**
 * Tells a caller why its call has not begun in time.
 *
 * Invariant: a caller learns no name from another set, and one that may call only some methods
 * learns no other method.
 */

import { durationText } from '../../core/base/text/units.ts';
import type { Activation } from './activation.ts';
import { holds } from './hold.ts';
import { again, busyMark, type Outcome, type Request } from './protocol.ts';

/** The outcome of an attempt whose time was over although its entity was free. */
export const tooLate = again('the request has reached its owner too late');

/** The outcome of an attempt whose time is over. @param entity undefined: it is not in memory */
export function lateOutcome(entity: Activation | undefined, { isLimited }: Request): Outcome {
  if (!entity?.lock.isBusy) return tooLate;
  const message = `${busyMark}${isLimited ? '' : workOf(entity)}; see "quorate entities show"`;
  return { again: { code: 'OVERLOADED', message } };
}

function workOf(entity: Activation): string {
  const [{ run }, hold] = [entity, holds.get(entity)];
  if (run !== null) return `: ${run.task.title} has run for ${durationText(run.ageMillis)}`;
  if (hold === undefined) return '';
  return `: another entity's transaction has held it for ${durationText(hold.ageMillis)}`;
}
