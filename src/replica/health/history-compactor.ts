/**
 * Compacts the history of keys when the quota, the disk or the memory runs short. The retention
 * (`history-mib`) is one number for the whole cluster, and may be too much for a small disk. Every
 * member checks its own space, and sends its compaction through the leader.
 *
 * Invariant: while there is space, or the history is a small part of the data, it compacts nothing.
 */

import { mebibyte } from '../../base/text/units.js';
import { encodeCommand } from '../../state/commands/command-codec.js';
import type { Machine } from '../../state/machine.js';
import type { PartDeps } from '../part-deps.js';

/** Space is short when less is left than this share of the history. So history alone fills two
 * thirds of the quota at most, which is below the warning and the alert. */
const leftShare = 0.5;

/** A history is worth a compaction from this share of the data on, and from this size. */
const historyShareMin = 0.1;
const historyBytesMin = mebibyte;

/** It is worth one for the memory if the keys take this share of it. */
const heapShareMin = 0.25;

/** Time after a compaction that failed, milliseconds. */
const retryMillis = 1000;

export interface HistoryCompactorDeps extends PartDeps<'clock' | 'log' | 'execute'> {
  readonly machine: Pick<Machine, 'revision' | 'keyChanges'>;
}

/** Compacts for one member. */
export class HistoryCompactor {
  readonly #deps: HistoryCompactorDeps;
  #checkAt = Number.NEGATIVE_INFINITY;
  /** The cluster has compacted up to here, though this member may not have applied that. */
  #compacted = 0;

  constructor(deps: HistoryCompactorDeps) {
    this.#deps = deps;
  }

  /**
   * Compacts the older half of the revisions, if that is needed.
   * @param usedBytes the size of the state, with the history
   * @param leftBytes how much more the quota and the disk allow
   */
  check(usedBytes: number, leftBytes: number): void {
    const historyBytes = this.#deps.machine.keyChanges.historyBytes;
    const isLarge = historyBytes >= Math.max(historyBytesMin, usedBytes * historyShareMin);
    if (isLarge && leftBytes < historyBytes * leftShare) this.#compact();
  }

  /** Like `check`, when the state in memory has reached its limit. The sections of deleted keys
   * stay there until their deletion is compacted, and those of long keys are large. */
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
