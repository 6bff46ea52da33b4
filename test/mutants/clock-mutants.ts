/**
 * Mutants of the rules that keep records safe from wrong clocks, and times right.
 */

import type { Mutant } from './mutant.js';

const streamsTest = 'machine/streams.test.ts';
const clockTest = 'replica/cluster-clock.test.ts';

/** Rules about clocks, each broken. */
export const clockMutants: readonly Mutant[] = [
  {
    name: 'records-age-by-a-wall-clock',
    traps: [],
    file: 'src/machine/leases/leases.ts',
    from: 'streams.addTimeCheckpoint(index, uptimeMillis);',
    to: 'streams.addTimeCheckpoint(index, meta.timeMillis);',
    killer: { file: streamsTest, test: 'retention by age: no record goes before' },
    why: 'one clock that is ahead for a second empties every stream with an age limit',
  },
  {
    name: 'records-count-from-an-earlier-reading',
    traps: [],
    file: 'src/machine/streams/time-checkpoints.ts',
    from: 'return all[older - 1]?.index ?? 0;',
    to: 'return all[older]?.index ?? this.lastIndex;',
    killer: { file: streamsTest, test: 'retention by age: no record goes before' },
    why: 'a record is trimmed by the time that passed before it came',
  },
  {
    name: 'old-records-wait-for-a-write',
    traps: [],
    file: 'src/machine/streams/streams.ts',
    from: 'if (!hasNews && !this.#holdsAging) return null;',
    to: 'if (!hasNews) return null;',
    killer: { file: streamsTest, test: 'a reading is due after a hundredth' },
    why: 'what must not be kept any longer is kept for ever where nobody writes',
  },
  {
    name: 'monotonic-jump-counts',
    traps: [],
    file: 'src/replica/time/time-counter.ts',
    from: 'Math.min(passedMillis, stepMillisMax)',
    to: 'passedMillis',
    killer: { file: 'replica/lease-manager.test.ts', test: 'a monotonic clock that jumps' },
    why: 'one broken clock ends all leases, and trims young records',
  },
  {
    name: 'leader-believes-its-own-clock',
    traps: [],
    file: 'src/replica/time/cluster-clock.ts',
    from: 'if (this.#medianMillis === null) return own;',
    to: 'if (own > 0) return own;',
    killer: { file: clockTest, test: 'of three the own one is ahead' },
    why: 'records are stamped two days ahead as long as that server leads',
  },
  {
    name: 'clock-corrected-within-a-stretch',
    traps: [],
    file: 'src/machine/streams/time-index.ts',
    from: '      hasFallen ||\n',
    to: '',
    killer: { file: 'machine/time-index.test.ts', test: 'a stretch never reaches back' },
    why: 'after a clock was corrected, reads from a time miss records',
  },
];
