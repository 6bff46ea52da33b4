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
  {
    name: 'verifier-crash-ignored',
    traps: [],
    file: 'src/storage/store/verifier.ts',
    from: "const crashSignals = ['SIGSEGV', 'SIGBUS', ",
    to: 'const crashSignals = [',
    killer: { file: damage, test: 'a crash of the verifier' },
    why: 'a page on which LMDB crashes is never repaired',
  },
  {
    name: 'crashing-store-not-verified',
    traps: [],
    file: 'src/storage/store/start-count.ts',
    from: 'this.#count >= crashesMax',
    to: 'false',
    killer: { file: damage, test: 'after three crashes' },
    why: 'a server crashes at each start, for ever',
  },
  {
    name: 'full-for-a-moment-is-broken',
    traps: [],
    file: 'src/storage/store/store-writer.ts',
    from: 'const attemptsMax = 3;',
    to: 'const attemptsMax = 1;',
    killer: { file: 'storage/store-space.test.ts', test: 'the disk was full only for a moment' },
    why: 'a server ends when its log and its store fill the disk together',
  },
  {
    name: 'crashes-never-forgotten',
    traps: [],
    file: 'src/storage/store/lmdb-store.ts',
    from: 'error === null && this.#options.starts?.clear()',
    to: 'error',
    killer: { file: damage, test: 'crashes are forgotten' },
    why: 'every third kill delays a start for minutes',
  },
  {
    name: 'store-never-shrinks',
    traps: [],
    file: 'src/storage/store/shrink-policy.ts',
    from: 'return freeBytes > Math.max(neededBytes, worthBytes);',
    to: 'return false;',
    killer: { file: 'storage/store-space.test.ts', test: 'space comes back by itself' },
    why: 'the file never shrinks',
  },
  {
    name: 'local-read-is-unguarded',
    traps: [],
    file: 'src/server/local-dialer.ts',
    from: 'guardedClock(clock, log)',
    to: 'clock',
    killer: {
      file: 'server/embedded-damage.test.ts',
      test: 'a client in the same process reads a damaged value',
    },
    why: 'damage ends the program that embeds a server',
  },
  {
    name: 'stop-waits-after-failure',
    traps: [],
    file: 'src/server/supervisor.ts',
    from: "else this.#stop.signal.addEventListener('abort', release);",
    to: '',
    killer: {
      file: 'server/embedded-damage.test.ts',
      test: 'a client in the same process reads a damaged value',
    },
    why: 'stop never returns, and the directory stays locked',
  },
  {
    name: 'copy-counts-as-log-aside',
    traps: [],
    file: 'src/server/directory/log-aside.ts',
    from: 'namePattern.test(name)',
    to: "name.startsWith('put-out-')",
    killer: { file: 'server/setting-aside.test.ts', test: 'copies of an operator' },
    why: 'a log is deleted as soon as it is set aside',
  },
  {
    name: 'copy-found-only-at-start',
    traps: [],
    file: 'src/admin/backups/shipper.ts',
    from: 'await this.#checkForCopy(logs);',
    to: '',
    killer: { file: 'server/point-in-time.test.ts', test: 'notices a copy that is ahead' },
    why: 'a restore returns the data of a clone, and nobody is warned',
  },
  {
    name: 'no-full-backup-after-copy',
    traps: [],
    file: 'src/admin/backups/shipper.ts',
    from: 'this.#gapEnd = read.appliedIndex;',
    to: '',
    killer: { file: 'server/point-in-time.test.ts', test: 'a copy that is behind' },
    why: 'the newest full backup stays that of a clone',
  },
];
