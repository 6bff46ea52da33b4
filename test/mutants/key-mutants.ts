/**
 * Mutants of keys: their history, transactions, deletions and watches.
 */

import type { Mutant } from './mutant.ts';

export const keyMutants: readonly Mutant[] = [
  // Keys
  {
    name: 'past-read-sees-the-newest',
    file: 'src/service/state/keys/key-reader.ts',
    from: 'at.version.position >= position',
    to: 'at.version.position > position',
    killer: {
      file: 'unit/service/state/keys/key-values.long.test.ts',
      test: 'thousands of histories go as those of the plain twin',
    },
    why: 'a read at a past revision returns a later value',
  },
  {
    name: 'compaction-takes-one-too-many',
    file: 'src/service/state/keys/key-sweeper.ts',
    from: 'modRevision >= revision) break;',
    to: 'modRevision > revision) break;',
    killer: {
      file: 'unit/service/state/keys/key-values.long.test.ts',
      test: 'thousands of histories go as those of the plain twin',
    },
    why: 'a watch from the compacted revision misses a deletion',
  },
  {
    name: 'lease-checked-as-it-is-used',
    file: 'src/service/state/keys/key-transaction.ts',
    from: 'if (lease !== null && lease !== 0 && !this.#parts.leases.exists(lease)) {',
    to: 'if (lease !== null && lease === -1) {',
    killer: {
      file: 'unit/service/state/keys/key-transactions.long.test.ts',
      test: 'a lease that is not there keeps all of a transaction from being done',
    },
    why: 'a transaction with an unknown lease is applied in part',
  },
  {
    name: 'borrowed-row-is-overwritten-by-a-read',
    file: 'src/service/state/rows/rows.ts',
    from: "isAfterChange && use === 'borrowed' ? new Uint8Array(row) : row",
    to: 'row',
    killer: {
      file: 'unit/service/state/keys/key-encoder.long.test.ts',
      test: 'an encoded range has',
    },
    why: 'a range returns a key with the bytes of another row',
  },
  {
    name: 'paused-scan-goes-on-with-the-newest',
    file: 'src/service/state/keys/key-scan.ts',
    from: '{ position: this.#position, direction',
    to: '{ position: Infinity, direction',
    killer: {
      file: 'unit/service/state/keys/key-values.long.test.ts',
      test: 'a question that is answered in steps sees one moment, whatever is written meanwhile',
    },
    why: 'a long range mixes keys of several revisions',
  },
  {
    name: 'tombstone-deletes-later-writes',
    file: 'src/service/state/keys/key-sections.ts',
    from: 'position > version.position && ',
    to: '',
    killer: { file: 'unit/service/state/keys/key-space.long.test.ts', test: 'changes few rows' },
    why: 'a key that is written after a large deletion does not exist',
  },
  {
    name: 'tombstone-merged-into-a-neighbour',
    file: 'src/service/state/keys/key-sections.ts',
    from: 'if (lower.tombstones.length + upper.tombstones.length > 0) return;',
    to: '',
    killer: {
      file: 'unit/service/state/keys/key-space.long.test.ts',
      test: 'a section that shrinks is not merged',
    },
    why: 'the sweeper deletes live keys, or brings deleted ones back',
  },
  {
    name: 'scan-outlasts-its-hold',
    file: 'src/service/state/keys/key-scan.ts',
    from: 'this.#revision + 1 < keys.sweptRevision',
    to: 'false',
    killer: { file: 'unit/service/serving/reads/read-holds.test.ts', test: 'within an hour' },
    why: 'a range lacks keys that a compaction removed while it was read',
  },
  {
    name: 'draft-without-its-deletions',
    file: 'src/service/state/keys/key-answers.ts',
    from: 'draft.delete(spanOf(op));',
    to: 'continue;',
    killer: { file: 'unit/service/state/keys/key-answers.test.ts', test: 'a random transaction' },
    why: 'a transaction writes, and returns only a part of a range that a deletion has moved',
  },
  {
    name: 'range-before-own-writes',
    file: 'src/service/state/keys/key-scan.ts',
    from: 'local?.changes && revision === keys.revision',
    to: 'revision < 0',
    killer: {
      file: 'unit/addons/etcd/front/whole-ranges.test.ts',
      test: 'a range shows the writes',
    },
    why: 'a transaction reads what it has just deleted',
  },

  // Watches
  {
    name: 'watch-begins-anew',
    traps: [54],
    file: 'src/service/client/readers/watch.ts',
    from: '    return callOf(methods.watch, { ...this.#request, fromRevision: this.#next,',
    to: '    this.first ??= this.#next;\n    return callOf(methods.watch, { ...this.#request, fromRevision: this.first,',
    killer: {
      file: 'unit/service/client/watch.test.ts',
      test: 'trap 54: nothing is lost, repeated or torn',
    },
    why: 'after a failover, a watch repeats all its events',
  },
  {
    name: 'half-a-revision-kept',
    traps: [54],
    file: 'src/service/client/readers/watch.ts',
    from: 'super.forgetStream();\n    this.#events = [];',
    to: 'super.forgetStream();',
    killer: {
      file: 'unit/service/client/watch.test.ts',
      test: 'trap 54: half a revision is forgotten',
    },
    why: 'after a failover, a watch repeats the first events of a revision',
  },
  {
    name: 'behind-counts-as-told',
    traps: [54],
    file: 'src/service/api/quorate/methods/watch-method.ts',
    from: 'late.has(id) || ',
    to: '',
    killer: { file: 'unit/service/api/quorate/watch.test.ts', test: 'is behind, ahead, or within' },
    why: 'a slow watch skips what was not sent to it yet',
  },
  {
    name: 'writes-overtake-a-watch',
    traps: [54],
    file: 'src/service/client/connection/session.ts',
    from: 'this.#waiting.shift(firstHeld)',
    to: 'this.#waiting.shift(Number.POSITIVE_INFINITY)',
    killer: {
      file: 'unit/service/client/watch.test.ts',
      test: 'trap 54: writes wait for a watch that begins now',
    },
    why: 'a watch misses what its program wrote after starting it',
  },
  {
    name: 'future-told-early',
    traps: [54],
    file: 'src/service/serving/watches/watcher-group.ts',
    from: 'if (modRevision < this.next) return false;',
    to: '',
    killer: {
      file: 'unit/service/serving/watches/key-watches.long.test.ts',
      test: 'trap 54: a watch of the future hears nothing before',
    },
    why: 'a server that is behind sends events from before the start of a watch (etcd #20221)',
  },
  {
    name: 'swept-under-the-watches',
    traps: [54],
    file: 'src/service/serving/watches/key-watches.ts',
    from: '?.hold(this.#live.next)',
    to: '?.hold(Number.POSITIVE_INFINITY)',
    killer: {
      file: 'unit/service/serving/watches/key-watches.long.test.ts',
      test: 'trap 54: a compaction takes nothing from',
    },
    why: 'a compaction removes changes before current watches get them (etcd #19179)',
  },
  {
    name: 'compacted-skipped-in-silence',
    traps: [54],
    file: 'src/service/serving/watches/key-watches.ts',
    from: 'if (group.next >= oldest) return;',
    to: 'if (group.next >= 0) return;',
    killer: {
      file: 'unit/service/serving/watches/key-watches.long.test.ts',
      test: 'trap 54: a compaction takes nothing from',
    },
    why: 'a watch of a compacted revision skips events without an error',
  },
  {
    name: 'part-taken-for-the-whole',
    traps: [54],
    file: 'src/service/serving/watches/watcher-group.ts',
    from: 'rows, !isThrough',
    to: 'rows, false',
    killer: {
      file: 'unit/service/serving/watches/key-watches.long.test.ts',
      test: 'trap 54: a revision too large for a message',
    },
    why: 'a watch delivers a part of a transaction as a whole revision',
  },
  {
    name: 'old-watches-wait',
    traps: [54],
    file: 'src/service/serving/watches/key-watches.ts',
    from: 'if (this.#live.next <= beganAnewAt) this.renewed();\n    else if',
    to: 'if',
    killer: {
      file: 'unit/service/serving/watches/key-watches.long.test.ts',
      test: 'trap 54: who comes from a lost cluster is told so',
    },
    why: 'a watch from before a restore or force-new-cluster misses changes without an error',
  },
  {
    name: 'large-deletion-misses-a-watch-around',
    file: 'src/service/serving/watches/watcher-group.ts',
    from: 'watch.hasKey(from) || ',
    to: '',
    killer: {
      file: 'unit/service/serving/watches/key-watches.long.test.ts',
      test: 'a large deletion reaches each watch',
    },
    why: 'the watch of a prefix is not told that a part of it was deleted',
  },
  {
    name: 'watch-reads-a-swept-revision',
    file: 'src/service/serving/watches/key-watches.ts',
    from: 'Math.max(store.compactedRevision, store.sweptRevision)',
    to: 'store.compactedRevision',
    killer: {
      file: 'unit/service/serving/watches/key-watches.long.test.ts',
      test: 'a large revision outlasts',
    },
    why: 'a watch reads a revision whose rows are already removed, and misses deletions',
  },
  {
    name: 'difference-without-deletions',
    file: 'src/service/client/calls/initial-watch.ts',
    from: 'for (const old of gone.values()) {',
    to: 'for (const old of [] as KeyValue[]) {',
    killer: {
      file: 'unit/service/client/initial-watch.test.ts',
      test: 'gives the difference, with deletions',
    },
    why: 'a program keeps a key for ever that was deleted while its watch was behind',
  },
];
