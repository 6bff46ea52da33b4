/**
 * Mutants of the checks that the store makes on what LMDB returns.
 */

import type { Mutant } from './mutant.js';

const damage = 'storage/store-damage.test.ts';

/** The mutants of the main thread's code. The writer and the verifier are bundled unchanged. */
export const storeMutants: readonly Mutant[] = [
  {
    name: 'store-trusts-values',
    traps: [],
    file: 'src/storage/store/record-cursor.ts',
    from: 'checksumOf(this.hash, this.kind, this.payload) !== this.checksum',
    to: 'false',
    killer: { file: damage, test: 'a changed value' },
    why: 'a flipped bit is served as a value',
  },
  {
    name: 'store-trusts-absence',
    traps: [],
    file: 'src/storage/store/record-cursor.ts',
    from: 'if (!isInGap || keyHash(below) !== this.link) throw this.#lost();',
    to: '',
    killer: { file: damage, test: 'a page that has lost its rows' },
    why: 'a key on a damaged page seems not to exist',
  },
  {
    name: 'scrub-ignores-totals',
    traps: [],
    file: 'src/storage/store/verifier.ts',
    from: '!slice.isLast || isSameTally(progress.tally, totals)',
    to: 'true',
    killer: { file: damage, test: 'a scrub and a copy find a page whose last write was lost' },
    why: 'old values stay for ever after a lost write',
  },
];
