/**
 * Compacts the history of keys when the quota, the disk or the memory runs short. The retention
 * (`history-mib`) is one number for the whole cluster, and may be too much for a small disk. Every
 * member checks its own space, and sends its compaction through the leader.
 *
 * Invariant: while there is space, or the history is a small part of the data, nothing is
 * compacted.
 */

import { mebibyte } from '../../../core/base/text/units.ts';
import type { PartDeps } from '../../../core/replica/part-deps.ts';
import { encodeCommand } from '../../state/commands/command-codec.ts';
import type { Machine } from '../../state/machine.ts';

/** Space counts as short when less is left than this share of the key history's size. So history
 * alone fills two thirds of the quota at most, which is below the warning and the alert. */
const leftShare = 0.5;

/** The key history is worth compacting only if it is at least this share of all data, and has at
 * least `historyBytesMin`. */
const historyShareMin = 0.1;
const historyBytesMin = mebibyte;

/** When memory is full, the key history is worth compacting only if the keys take at least this
 * share of the memory limit. */
const heapShareMin = 0.25;

/** The pause after a failed compaction before the next attempt, milliseconds. */
const retryMillis = 1000;

export interface HistoryCompactorDeps extends PartDeps<'clock' | 'log' | 'execute'> {
  readonly machine: Pick<Machine, 'revision' | 'keyChanges'>;
}

/** Proposes compactions of the key history when one member runs short of space. */
export class HistoryCompactor {
  readonly #deps: HistoryCompactorDeps;
  #checkAt = Number.NEGATIVE_INFINITY;
  /** The revision up to which this member's last compaction succeeded. The member may not have
   * applied that compaction yet. */
  #compacted = 0;

  constructor(deps: HistoryCompactorDeps) {
    this.#deps = deps;
  }

  /**
   * Compacts the older half of the revisions, if the quota or the disk is nearly used up.
   * @param usedBytes the size of the state, with the history
   * @param leftBytes how much more the quota and the disk allow
   */
  check(usedBytes: number, leftBytes: number): void {
    const historyBytes = this.#deps.machine.keyChanges.historyBytes;
    const isLarge = historyBytes >= Math.max(historyBytesMin, usedBytes * historyShareMin);
    if (isLarge && leftBytes < historyBytes * leftShare) this.#compact();
  }

  /** Compacts the older half of the revisions when the state in memory has reached its limit. The
   * in-memory index keeps data for deleted keys until their deletion is compacted, and much of it
   * for long keys. */
  heapFull(limitBytes: number): void {
    if (this.#deps.machine.keyChanges.heapBytes >= limitBytes * heapShareMin) this.#compact();
  }

  #compact(): void {
    const { clock, log, machine, execute } = this.#deps;
    const historyBytes = machine.keyChanges.historyBytes;
    const { compactedRevision } = machine.keyChanges;
    if (compactedRevision === machine.revision || compactedRevision < this.#compacted) return;
    if (clock.monotonicMillis() < this.#checkAt) return;
    const revision = compactedRevision + Math.ceil((machine.revision - compactedRevision) / 2);
    this.#checkAt = Number.POSITIVE_INFINITY;
    execute(encodeCommand({ op: 'compactKeys', tag: null, revision }), (outcome) => {
      this.#checkAt = clock.monotonicMillis() + (outcome.ok ? 0 : retryMillis);
      if (!outcome.ok) return;
      this.#compacted = revision;
      log.info({ revision, historyBytes }, 'compacted the history of keys, because space is short');
    });
  }
}
