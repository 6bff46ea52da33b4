/**
 * Raises an alarm while consumer groups keep streams from following their retention. Such a stream
 * grows until its group catches up, so an abandoned group would fill the quota unnoticed.
 *
 * Invariant: the alarm depends only on the applied state, so every server raises it.
 */

import type { PartDeps } from '../../../core/replica/part-deps.ts';
import { heldBackAlarm } from '../../model/held-back-alarm.ts';
import type { Machine } from '../../state/machine.ts';

/** The most streams that the alarm names, so that it stays one line. */
const namedMax = 3;

/** The least time between two warnings in the log, milliseconds. A busy queue may cross its limit
 * many times a second. */
const warnMillis = 60_000;

interface RetentionAlarmDeps extends PartDeps<'clock' | 'log'> {
  readonly machine: { readonly streams: Pick<Machine['streams'], 'heldBack'> };
}

/** The alarm about consumer groups that hold streams back. */
export class RetentionAlarm {
  /** For operators: the groups and what to do; null: no stream is held back. */
  line: string | null = null;
  readonly #deps: RetentionAlarmDeps;
  /** The groups that the last warning has named; empty: the alarm has ended since. */
  #warned = '';
  #warnAt = Number.NEGATIVE_INFINITY;

  constructor(deps: RetentionAlarmDeps) {
    this.#deps = deps;
  }

  /** Looks for streams that are held back. Call it once a tick. */
  ticked(): void {
    const { machine, clock, log } = this.#deps;
    const holds = machine.streams.heldBack(namedMax);
    const groups = holds.map(({ stream, group }) => `"${group}" of "${stream}"`).join(', ');
    const todo = 'run its workers, delete the group, or set the retention with --force';
    this.line = groups === '' ? null : `${heldBackAlarm} (${groups}): ${todo}`;
    if (groups === this.#warned || clock.monotonicMillis() < this.#warnAt) return;
    this.#warned = groups;
    if (groups === '') return log.info({}, 'all streams follow their retention again');
    this.#warnAt = clock.monotonicMillis() + warnMillis;
    log.warn({ groups, todo }, 'a consumer group holds a stream back');
  }
}
