/**
 * Mutants of the key-value store: revisions, histories, transactions, compaction, its rows, and
 * reads of a bounded age.
 */

import type { Mutant } from './mutant.js';

const twin = {
  file: 'machine/key-values.test.ts',
  test: 'thousands of histories go as those of the plain twin',
};
const steps = {
  file: 'machine/key-values.test.ts',
  test: 'a question that is answered in steps sees one moment, whatever is written meanwhile',
};
const space = (test: string) => ({ file: 'machine/key-space.test.ts', test });
const table = (test: string) => ({ file: 'machine/key-transactions.test.ts', test });

/** Rules of keys, each broken. */
export const keyMutants: readonly Mutant[] = [
  {
    name: 'past-read-sees-the-newest',
    traps: [],
    file: 'src/machine/keys/key-reader.ts',
    from: 'at.version.position >= position',
    to: 'at.version.position > position',
    killer: twin,
    why: 'two pages of one range are of different moments',
  },
  {
    name: 'compaction-takes-one-too-many',
    traps: [],
    file: 'src/machine/keys/key-sweeper.ts',
    from: 'modRevision >= revision) break;',
    to: 'modRevision > revision) break;',
    killer: twin,
    why: 'who watches from the compacted revision on misses a deletion',
  },
  {
    name: 'deleted-key-swept-though-written-again',
    traps: [],
    file: 'src/machine/keys/key-sweeper.ts',
    from: 'index.find(key)?.version.position === position',
    to: 'index.find(key) !== null',
    killer: twin,
    why: 'a compaction deletes a key that was made again',
  },
  {
    name: 'lease-kept-by-an-overwritten-key',
    traps: [],
    file: 'src/machine/keys/key-values.ts',
    from: '    this.leaseKeys.remove(old);',
    to: '    if (now.lease !== 0) this.leaseKeys.remove(old);',
    killer: twin,
    why: 'a key goes with a lease that it was taken from',
  },
  {
    name: 'one-branch-judged-alone',
    traps: [],
    file: 'src/machine/keys/key-validation.ts',
    from: 'if (writesOf(txn.success) === null || writesOf(txn.failure) === null) return duplicateKey;',
    to: 'if (writesOf(txn.success) === null) return duplicateKey;',
    killer: table('a branch that is not taken is checked like the other'),
    why: 'a wrong transaction is found out on the day its condition fails',
  },
  {
    name: 'lease-checked-as-it-is-used',
    traps: [],
    file: 'src/machine/keys/key-transaction.ts',
    from: 'if (lease !== null && lease !== 0 && !this.#parts.leases.exists(lease)) {',
    to: 'if (lease !== null && lease === -1) {',
    killer: table('a lease that is not there keeps all of a transaction from being done'),
    why: 'half of a transaction is done',
  },
  {
    name: 'paused-scan-goes-on-with-the-newest',
    traps: [],
    file: 'src/machine/keys/key-scan.ts',
    from: 'list(this.#span, this.#position, direction)',
    to: 'list(this.#span, undefined, direction)',
    killer: steps,
    why: 'a long answer is of no moment at all',
  },
  {
    name: 'emptied-section-has-no-past',
    traps: [],
    file: 'src/machine/keys/key-sections.ts',
    from: ' || section.deletedAt >= position',
    to: '',
    killer: twin,
    why: 'keys that are deleted now are missing from reads of the past',
  },
  {
    name: 'history-without-a-bound',
    traps: [],
    file: 'src/machine/keys/key-values.ts',
    from: 'if (this.historyBytes > bytesMax)',
    to: 'if (this.historyBytes > 100 * bytesMax)',
    killer: space('history that takes too much is compacted'),
    why: 'a counter that nobody compacts fills the disk',
  },
  {
    name: 'revision-of-a-server-ahead-is-refused',
    traps: [],
    file: 'src/replica/reads/local-reads.ts',
    from: 'if (isBehind) return',
    to: 'if (isBehind && op.op === "txn") return',
    killer: {
      file: 'replica/local-reads.test.ts',
      test: 'of a revision that this server has not come to waits for it',
    },
    why: 'the second page of a stale range fails where its server is behind that of the first',
  },
  {
    name: 'age-counted-from-the-answer',
    traps: [],
    file: 'src/replica/consensus/reads.ts',
    from: 'this.#freshAt = Math.max(this.#freshAt, askedAt);',
    to: 'this.#freshAt = this.#deps.clock.monotonicMillis();',
    killer: {
      file: 'replica/reads.test.ts',
      test: 'a read of a bounded age asks only when the last answer is older',
    },
    why: 'an answer is older than it was allowed to be by as long as the question took',
  },
  {
    name: 'prepared-deletion-outlasts-a-write',
    traps: [],
    file: 'src/machine/keys/key-values.ts',
    from: ' || this.#prepared.position !== this.history.end',
    to: '',
    killer: space('the end of a large lease is the same'),
    why: 'a key that was attached after the preparation outlasts its lease',
  },
  {
    name: 'refused-deletion-is-prepared',
    traps: [],
    file: 'src/machine/leases/leases.ts',
    from: 'isLarge && isAdmitted()',
    to: 'isLarge',
    killer: space('a command that will be refused'),
    why: 'a user without permissions stalls all writes',
  },
];
