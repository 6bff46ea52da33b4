/**
 * Mutants of etcd's Maintenance and Cluster services, and of its rules for transactions and the
 * history. Some of their killers need etcd (`bin/install-tools.sh etcd`).
 */

import type { Mutant } from './mutant.js';

const reference = { file: 'etcd/reference.test.ts', test: 'random calls have the answers of etcd' };

/** These rules, each broken. */
export const maintenanceMutants: readonly Mutant[] = [
  {
    name: 'sub-revision-not-stored',
    traps: [],
    file: 'src/machine/keys/key-version.ts',
    from: 'writer.varint(version.subRevision);',
    to: 'writer.varint(0);',
    killer: { file: 'machine/key-values.test.ts', test: 'order of the changes within a revision' },
    why: 'hashes differ from those of etcd, and snapshots for etcd lose keys',
  },
  {
    name: 'snapshot-values-overwritten',
    traps: [],
    file: 'src/server/etcd-files/etcd-storage.ts',
    from: '  const buckets = yield* bucketsOf',
    to: '  keys.done();\n  const buckets = yield* bucketsOf',
    killer: { file: 'migration/etcd-storage.test.ts', test: 'do not change a snapshot' },
    why: 'a backup has later values under old revisions',
  },
  {
    name: 'snapshot-without-back-pressure',
    traps: [],
    file: 'src/compat/etcd/long-calls.ts',
    from: ' && !isFull(call, queuedBytesMax)',
    to: '',
    killer: { file: 'etcd/long-calls.test.ts', test: 'only as fast as its client reads' },
    why: 'a slow client makes the server hold the whole file',
  },
  {
    name: 'cancelled-snapshot-stays-frozen',
    traps: [],
    file: 'src/compat/etcd/long-calls.ts',
    from: '    call.onCancelled(stop);\n',
    to: '',
    killer: { file: 'etcd/long-calls.test.ts', test: 'frees its place' },
    why: 'the memory of deleted values is not reused',
  },
  {
    name: 'alarm-rejects-nothing',
    traps: [],
    file: 'src/machine/cluster/alarms.ts',
    from: 'if (this.#raised.length === 0) return null;',
    to: 'if (this.#raised.length >= 0) return null;',
    killer: { file: 'etcd/etcd-front.test.ts', test: 'an alarm stops writes' },
    why: 'clients write to a cluster that an operator has stopped',
  },
  {
    name: 'listings-overwritten',
    traps: [],
    file: 'src/machine/cluster/member-listings.ts',
    from: 'if (expected !== this.#state.index) {',
    to: 'if (expected < 0) {',
    killer: { file: 'server/etcd-upkeep.test.ts', test: 'takes over the announcement' },
    why: 'of two members that are added at once, one is forgotten',
  },
  {
    name: 'automatic-compaction-too-early',
    traps: [],
    file: 'src/server/etcd-upkeep.ts',
    from: '<= millis - keptMillis)',
    to: '< millis - keptMillis / 2)',
    killer: { file: 'server/etcd-upkeep.test.ts', test: 'a periodic compaction leaves' },
    why: 'watches cannot resume from revisions that were to be kept',
  },
  {
    name: 'long-range-sees-later-changes',
    traps: [],
    file: 'src/machine/keys/key-scan.ts',
    from: 'history.positionOf(revision + 1) + (local?.changes ?? 0)',
    to: 'history.positionOf(revision + (local?.changes ? 2 : 1))',
    killer: { file: 'etcd/etcd-front.test.ts', test: 'a long range in a transaction' },
    why: 'a range shows what its transaction did after it',
  },
  {
    name: 'returned-puts-not-counted',
    traps: [],
    file: 'src/machine/keys/key-transaction.ts',
    from: 'if (returned.spanWith(key) !== null) this.#answerBytesLeft',
    to: 'if (returned.spanWith(key) === null) this.#answerBytesLeft',
    killer: { file: 'machine/key-transactions.test.ts', test: 'count for the size of its reply' },
    why: 'a reply is too large to be sent or stored',
  },
  {
    name: 'deleted-names-cost-nothing',
    traps: [],
    file: 'src/machine/keys/key-history.ts',
    from: 'changeCost + key.length + ',
    to: 'changeCost + (entry.now.version > 0 ? key.length : 0) + ',
    killer: { file: 'machine/key-space.test.ts', test: 'a change takes as much of the history' },
    why: 'long keys that are put and deleted fill the disk',
  },
  {
    name: 'fragment-loses-previous-value',
    traps: [],
    file: 'src/compat/etcd/watch-service.ts',
    from: 'more ? events.splice(-1) : []',
    to: '[]',
    killer: reference,
    why: 'a large event has no previous value',
  },
  {
    name: 'two-voters-become-one',
    traps: [],
    file: 'src/membership/planner/quorums.ts',
    from: ' || (voters === 2 && policy.votersWanted > 1)',
    to: '',
    killer: { file: 'membership/leaving.test.ts', test: 'left only by force' },
    why: 'while a member is replaced, acknowledged writes are on one disk',
  },
];
