/**
 * Removes the rows that only compacted changes need: replaced values, deleted keys, and the blocks
 * of the history. The sweeper follows the history, in small steps. Each server sweeps at its own
 * pace.
 *
 * Invariant: the sweeper changes nothing that a reader sees at or after the position that it has
 * reached. A step that is repeated after a restart does no harm.
 */

import type { ByteText } from '../../../core/base/text/byte-text.ts';
import {
  endOf,
  type KeyChange,
  type KeyHistory,
  type LargeDeletion,
  originOf,
} from './key-history.ts';
import type { KeyIndex } from './key-index.ts';
import { isLive, type KeyVersion } from './key-version.ts';
import type { LeaseKeys } from './lease-keys.ts';

/** The work of one step of the sweeper, counted in changes of short keys: about a millisecond. */
const workPerStep = 512;

/** Removes the rows of compacted key versions in the background. */
export class KeySweeper {
  readonly #index: KeyIndex;
  readonly #history: KeyHistory;
  readonly #leaseKeys: LeaseKeys;
  /** The history position of the first change whose obsolete rows have not been removed yet. */
  #position = 0;
  /** While a deletion of many keys is being swept: the key at which to continue. Otherwise null. */
  #from: ByteText | null = null;

  constructor(index: KeyIndex, history: KeyHistory, leaseKeys: LeaseKeys) {
    this.#index = index;
    this.#history = history;
    this.#leaseKeys = leaseKeys;
  }

  /** Removes some rows that changes before `revision` made obsolete. @returns whether more are
   * left */
  step(revision: number): boolean {
    const history = this.#history;
    this.#position = Math.max(this.#position, history.start);
    let work = 0;
    while (work < workPerStep && this.#position < history.end) {
      const entry = history.entryAt(this.#position);
      if (originOf(entry).modRevision >= revision) break;
      work += 'now' in entry ? this.#sweepChange(entry) : this.#sweepSection(entry);
      if (this.#from === null) this.#position = endOf(entry);
    }
    history.removeBefore(this.#position);
    return work >= workPerStep;
  }

  /** Removes the value that a change replaced, and the key's row if the change is a deletion and
   * still the newest version. @returns the work done, in the unit of `workPerStep` */
  #sweepChange({ now, previous }: KeyChange): number {
    const index = this.#index;
    if (previous !== null) index.removeValue(previous.version);
    const { key, position } = now;
    if (isLive(now)) return 1 + (key.length >>> 8);
    if (index.find(key)?.version.position === position) index.remove(key);
    return 4 + (key.length >>> 8);
  }

  /** Removes the rows that a deletion of many keys covers in its next section (range of adjacent
   * keys). @returns the work done, in the unit of `workPerStep` */
  #sweepSection({ position, span }: LargeDeletion): number {
    const index = this.#index;
    const section = index.sections.of(this.#from ?? span.from);
    const isLast = section.end === null || (span.end !== null && section.end >= span.end);
    this.#from = isLast ? null : section.end;
    if (section.tombstones[0]?.position !== position) return 1;
    const work = 1 + 2 * section.size;
    const deleted: KeyVersion[] = [];
    index.scan(section, 'ascending', ({ version, deletedAt }) => {
      if (deletedAt === position) deleted.push(version);
      return true;
    });
    for (const version of deleted) {
      index.remove(version.key);
      index.removeValue(version);
      this.#leaseKeys.remove(version);
    }
    index.removeTombstone(section);
    return work;
  }
}
