/**
 * Mutants of the key-value store: revisions, histories, transactions, compaction, its memory, and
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
const holes = {
  file: 'machine/key-memory.test.ts',
  test: 'holes that replaced values leave are closed, and a frozen state keeps its values',
};
const tree = {
  file: 'machine/key-tree.test.ts',
  test: 'the tree holds what a sorted array does, and views stay as they were',
};
const table = (test: string) => ({ file: 'machine/key-transactions.test.ts', test });

/** Rules of keys, each broken. */
export const keyMutants: readonly Mutant[] = [
  {
    name: 'past-read-sees-the-newest',
    traps: [],
    file: 'src/machine/keys/key-version.ts',
    from: 'while (at !== null && at.modRevision > revision) {',
    to: 'while (at !== null && at.modRevision > revision + 1) {',
    killer: twin,
    why: 'two pages of one range are of different moments',
  },
  {
    name: 'compaction-takes-one-too-many',
    traps: [],
    file: 'src/machine/keys/key-values.ts',
    from: 'if (now.modRevision >= end) return;',
    to: 'if (now.modRevision > end) return;',
    killer: twin,
    why: 'who watches from the compacted revision on misses a deletion',
  },
  {
    name: 'deleted-key-swept-though-written-again',
    traps: [],
    file: 'src/machine/keys/key-values.ts',
    from: 'if (!now.isLive && this.#tree.find(now.key) === now) this.#tree.remove(now.key);',
    to: 'if (!now.isLive) this.#tree.remove(now.key);',
    killer: twin,
    why: 'a compaction deletes a key that was made again',
  },
  {
    name: 'lease-kept-by-an-overwritten-key',
    traps: [],
    file: 'src/machine/keys/key-values.ts',
    from: 'old.lease !== 0) this.#leases.detach(',
    to: 'old.lease !== 0 && now.lease !== 0) this.#leases.detach(',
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
    from: '({ tree: this.#tree, done: this.#done } = this.#keys.freeze())',
    to: 'this.#tree = this.#keys.tree',
    killer: steps,
    why: 'a long answer is of no moment at all',
  },
  {
    name: 'view-sees-later-writes',
    traps: [],
    file: 'src/machine/keys/key-tree.ts',
    from: '    this.#epoch += 1;\n    return new TreeView(this.root);',
    to: '    return new TreeView(this.root);',
    killer: tree,
    why: 'a snapshot has half of what came after it',
  },
  {
    name: 'node-without-live-keys-has-no-past',
    traps: [],
    file: 'src/machine/keys/key-tree.ts',
    from: 'return live === 0 && newest <= revision;',
    to: 'return live === 0;',
    killer: twin,
    why: 'keys that are deleted now are missing from reads of the past',
  },
  {
    name: 'joined-node-loses-its-border',
    traps: [],
    file: 'src/machine/keys/key-tree.ts',
    from: 'left.firstKeys.push(branch.firstKeys[at + 1] as ByteText, ...firstKeys);',
    to: 'left.firstKeys.push(right.firstKeys[0] as ByteText, ...firstKeys);',
    killer: {
      file: 'machine/key-tree.test.ts',
      test: 'a key is found where it was put, though nodes were parted and joined around it',
    },
    why: 'keys are looked for where they are not',
  },
  {
    name: 'moved-value-lost-to-its-owner',
    traps: [],
    file: 'src/machine/keys/value-blocks.ts',
    from: 'this.#add(owner, value.length).set(value);',
    to: 'this.#add(owner, value.length);',
    killer: holes,
    why: 'a key reads as zeros once its neighbours were overwritten',
  },
  {
    name: 'room-of-a-frozen-value-used-again',
    traps: [],
    file: 'src/machine/keys/value-blocks.ts',
    from: 'seenBy < (this.#readers[0] ?? seenBy + 1)',
    to: 'seenBy <= (this.#readers[0] ?? seenBy)',
    killer: holes,
    why: 'a snapshot has values that were written after it',
  },
  {
    name: 'holes-left-open',
    traps: [],
    file: 'src/machine/keys/value-blocks.ts',
    from: 'for (let left = tidiedAtOnce; left > 0; left--) {',
    to: 'for (let left = 0; left > 0; left--) {',
    killer: holes,
    why: 'a store of a fixed size grows for ever',
  },
  {
    name: 'history-without-a-bound',
    traps: [],
    file: 'src/machine/keys/key-values.ts',
    from: 'if (this.#history.cost > bytesMax)',
    to: 'if (this.#history.cost > 100 * bytesMax)',
    killer: {
      file: 'machine/key-memory.test.ts',
      test: 'history that takes too much is compacted away, no more of it than must',
    },
    why: 'a counter that nobody compacts fills the memory',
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
    from: '    this.beforeChange?.(now.key);\n    this.#prepared = null;\n',
    to: '    this.beforeChange?.(now.key);\n',
    killer: { file: 'machine/prepared-deletion.test.ts', test: 'then refused is not used after' },
    why: 'a large deletion undoes an earlier write',
  },
  {
    name: 'prepared-deletion-is-seen',
    traps: [],
    file: 'src/machine/keys/key-tree.ts',
    from: '    this.#epoch += 1;\n    copy.#epoch',
    to: '    copy.#epoch',
    killer: { file: 'machine/prepared-deletion.test.ts', test: 'in steps that nobody sees' },
    why: 'a reader sees half of a deletion',
  },
  {
    name: 'refused-deletion-is-prepared',
    traps: [],
    file: 'src/machine/keys/key-transaction.ts',
    from: ' || !isAdmitted()) return null;',
    to: ') return null;',
    killer: { file: 'machine/prepared-deletion.test.ts', test: 'a command that will be refused' },
    why: 'a user without permissions stalls all writes',
  },
];
