/**
 * What alarms and sends have in common. They have no caller, so the host itself decides which are
 * suspects, reports their failures, and pauses before it runs them again.
 */

import { Backoff } from '../../core/base/backoff.ts';
import type { Activation } from './activation.ts';
import { failurePauses } from './agenda.ts';
import { recordOf, reportOf } from './last-errors.ts';
import type { Outcome } from './protocol.ts';
import { timedKeepMillis } from './remembered.ts';
import type { Failures } from './storage.ts';

/** The pause for a task that has crashed hosts, milliseconds: from an hour to a week. It may have
 * been innocent, or a deploy may have fixed it. If not, each try costs one more host. */
const crashPauses = new Backoff(3_600_000, 7 * 86_400_000);

/** How many of the tasks that a shard's new owner finds due are suspects. A former owner has begun
 * only the first ones, and a mark for each would slow the work on a backlog. */
const suspectsMax = 32;

/** The fields that are the same for all alarms and sends. */
export const timedTask = {
  keepMillis: timedKeepMillis,
  chain: [],
  user: null,
  isInDoubt: false,
} as const;

/** The result of a task that has no caller. */
export const noResult = new Uint8Array();

/** What has become of an alarm, or of some sends of one sender. */
export interface Handled {
  /** How many tasks were stored. */
  readonly ran: number;
  /** The outcome of the first task that was not; null: there was none. */
  readonly stopped: Outcome | null;
  /** The pause before the item is handled again, milliseconds; null: it is done. */
  readonly pauseMillis: number | null;
}

/** Chooses the suspects among the alarms, or among the sends, of one ownership. */
export class Inheritance {
  #left = suspectsMax;

  /** @param isInherited whether the task was due before this ownership began */
  isSuspect({ crashes = 0 }: Failures, isInherited: boolean): boolean {
    if (crashes > 0) return true;
    if (isInherited) this.#left -= 1;
    return isInherited && this.#left >= 0;
  }
}

/** Reports the failure of a task. @returns its new counts, and when it is to run again */
export function postpone(
  entity: Activation,
  before: Failures,
  { failed: failure, isHeldBack }: Extract<Outcome, { failed: unknown }>,
  thrown: unknown,
): { readonly counts: Failures; readonly at: number } {
  const { core, warn } = entity.deps;
  warn(reportOf(failure, thrown));
  const failures = before.failures + 1;
  const crashes = isHeldBack ? (before.crashes ?? 0) + 1 : 0;
  const pauseMillis = isHeldBack ? crashPauses.after(crashes) : failurePauses.after(failures);
  const at = Math.ceil(core.clock.wallMillis() + pauseMillis);
  const error = recordOf(failure, thrown, core.clock);
  return { counts: { failures, crashes, error }, at };
}
