/**
 * Mutants of streams and queues: conditions of appends, trims, readers and consumers.
 */

import type { Mutant } from './mutant.ts';

export const streamMutants: readonly Mutant[] = [
  // Streams
  {
    name: 'new-stream-taken-for-the-deleted',
    file: 'src/service/state/streams/stream-validation.ts',
    from: ' && stream.id <= existedAt',
    to: '',
    killer: {
      file: 'unit/service/state/streams/stream-deletion.test.ts',
      test: 'a new stream of the name inherits nothing',
    },
    why: 'an old position or fence is applied to another stream',
  },
  {
    name: 'sealed-view-takes-one-more',
    file: 'src/service/state/streams/streams.ts',
    from: 'if (conditions !== undefined || stream?.views.isSealed === true) {',
    to: 'if (conditions !== undefined) {',
    killer: {
      file: 'unit/service/state/streams/stream-validation.test.ts',
      test: 'a plain append asks for nothing, but a sealed view',
    },
    why: 'a sealed view grows after the next writer has read it to its end',
  },
  {
    name: 'view-condition-ignored',
    file: 'src/service/state/streams/stream-validation.ts',
    from: 'const error = view === null ? null : validateView(stream, view);',
    to: 'const error = null as ErrorInfo | null;',
    killer: {
      file: 'unit/service/state/streams/stream-validation.test.ts',
      test: 'a sealed view is sealed for ever',
    },
    why: 'a writer of an old view writes into the next one',
  },
  {
    name: 'older-fence-accepted',
    file: 'src/service/state/streams/stream-validation.ts',
    from: 'fence !== null && fence < active',
    to: 'fence !== null && fence < active - 1',
    killer: {
      file: 'unit/service/state/streams/stream-validation.test.ts',
      test: 'a fence takes force with the append that brings it',
    },
    why: 'a writer that was replaced still appends with its old fence',
  },
  {
    name: 'expected-sequence-or-below',
    file: 'src/service/state/streams/stream-validation.ts',
    from: 'expectSeq === null || expectSeq === nextSeq',
    to: 'expectSeq === null || expectSeq <= nextSeq',
    killer: {
      file: 'unit/service/state/streams/stream-validation.test.ts',
      test: 'a repeat under its session',
    },
    why: 'two appends that expect the same sequence number both succeed',
  },
  {
    name: 'last-of-key-ignored',
    file: 'src/service/state/streams/stream-validation.ts',
    from: 'if (expected === conditions.lastOfKey) return null;',
    to: 'if (expected >= conditions.lastOfKey) return null;',
    killer: {
      file: 'unit/service/client/entities.long.test.ts',
      test: 'writers of different keys do not conflict',
    },
    why: 'an append succeeds although its key has a newer record than it expects',
  },
  {
    name: 'appends-of-a-transaction-unchecked',
    file: 'src/service/state/keys/key-transaction.ts',
    from: 'appends.length > 0 ? this.#parts.streams.validateAppends(appends) : null',
    to: 'null',
    killer: {
      file: 'unit/service/client/entities.long.test.ts',
      test: 'a transaction appends to several streams',
    },
    why: 'a transaction appends although the condition of the append does not hold',
  },
  {
    name: 'conditions-shared',
    file: 'src/service/client/calls/stream-calls.ts',
    from: ' || !mayShare(read)',
    to: '',
    killer: {
      file: 'unit/service/client/streams.test.ts',
      test: 'appends with conditions travel alone',
    },
    why: 'records of other callers are appended or rejected by the condition of one append',
  },
  {
    name: 'trim-beyond-the-end',
    file: 'src/service/state/streams/stream.ts',
    from: 'const seq = Math.min(beforeSeq, this.nextSeq);',
    to: 'const seq = beforeSeq;',
    killer: {
      file: 'unit/service/state/streams/streams.test.ts',
      test: 'a trim never goes back, and never beyond the end',
    },
    why: 'a trim deletes records that are appended after it',
  },
  {
    name: 'records-age-by-a-wall-clock',
    file: 'src/service/state/leases/leases.ts',
    from: 'streams.addTimeCheckpoint(index, uptimeMillis);',
    to: 'streams.addTimeCheckpoint(index, meta.timeMillis);',
    killer: {
      file: 'unit/service/state/streams/streams.test.ts',
      test: 'retention by age: no record goes before',
    },
    why: 'one clock that is ahead for a second empties every stream with an age limit',
  },
  {
    name: 'trimmed-skipped-in-silence',
    file: 'src/service/serving/reads/record-reader.ts',
    from: 'if (from.seq !== 0 && from.seq < firstSeq) {',
    to: 'if (from.seq < 0) {',
    killer: {
      file: 'unit/service/api/quorate/follow.test.ts',
      test: 'a follow that is overtaken by a trim fails',
    },
    why: 'a reader that a trim has overtaken skips records without an error',
  },
  {
    name: 'prefix-follow-skips-a-trim',
    file: 'src/service/serving/reads/prefix-reader.ts',
    from: 'trim.index > beganAt && trim.recordIndex >= index',
    to: 'trim.index < 0',
    killer: {
      file: 'unit/service/client/entities.long.test.ts',
      test: 'a follow of a prefix fails if records',
    },
    why: 'a follow of a prefix skips trimmed records without an error',
  },
  {
    name: 'prefix-follow-repeats-an-entry',
    file: 'src/service/serving/reads/prefix-reader.ts',
    from: 'stream < last.stream ? last.index + 1 : last.index',
    to: 'last.index',
    killer: {
      file: 'unit/service/client/entities.long.test.ts',
      test: 'a follow of a prefix gives the log order',
    },
    why: 'a reader gets a part of a transaction twice after a lost connection',
  },
  {
    name: 'lost-records-kept',
    file: 'src/service/client/readers/follow.ts',
    from: 'sharedIndex === null ? null : { ...this.#last, sharedIndex }',
    to: 'null',
    killer: {
      file: 'unit/service/client/clusters.test.ts',
      test: 'clients go over to a cluster that replaced theirs',
    },
    why: 'after a restore, a follow skips the records that took the place of lost ones',
  },
  {
    name: 'stamps-run-backwards',
    file: 'src/core/raft/replication/leader.ts',
    from: 'timeMillis = timeBehind(timeMillis, proposal.timeMillis);',
    to: 'timeMillis = proposal.timeMillis;',
    killer: { file: 'unit/core/raft/leader.test.ts', test: 'times in the log rise' },
    why: 'times in the log go back after an election, and reads from a time miss records',
  },
  {
    name: 'cut-answer-called-complete',
    file: 'src/service/serving/reads/record-reader.ts',
    from: 'const complete = records.length === wanted;',
    to: 'const complete = true;',
    killer: {
      file: 'unit/service/serving/reads/record-reader.test.ts',
      test: 'an answer is complete unless',
    },
    why: 'a read that was cut short is reported as complete',
  },

  // Queues
  {
    name: 'job-held-by-two',
    file: 'src/service/state/queues/groups.ts',
    from: '    group.held.set(record.seq, record);\n',
    to: '    group.held.set(record.seq, record);\n    group.ready.add(record.seq, record.deliveries);\n',
    killer: {
      file: 'unit/service/state/queues/queue-guarantees.test.ts',
      test: 'a record that one consumer holds goes to no other',
    },
    why: 'two consumers process one record at the same time',
  },
  {
    name: 'job-acknowledged-by-anyone',
    file: 'src/service/state/queues/groups.ts',
    from: 'held.get(op.seq)?.lease === op.lease',
    to: 'held.get(op.seq) !== undefined',
    killer: {
      file: 'unit/service/state/queues/queue-guarantees.test.ts',
      test: 'only the holder of a record can acknowledge it',
    },
    why: 'a consumer that has lost a record commits its actions beside the new holder',
  },
  {
    name: 'job-released-by-its-ack',
    file: 'src/service/state/queues/groups.ts',
    from: 'of acknowledged) this.#unhold(group, seq);',
    to: 'of acknowledged) group.ready.add(seq, this.#unhold(group, seq));',
    killer: {
      file: 'unit/service/state/queues/queue-guarantees.test.ts',
      test: 'the end of a lease releases its records',
    },
    why: 'an acknowledged record is delivered again',
  },
  {
    name: 'job-kept-by-an-ended-lease',
    file: 'src/service/state/leases/leases.ts',
    from: '    groups.release(id);\n',
    to: '',
    killer: {
      file: 'unit/service/state/queues/queue-guarantees.test.ts',
      test: 'the end of a lease releases its records',
    },
    why: 'the records of a dead consumer are never delivered again',
  },
  {
    name: 'job-missing-in-the-snapshot',
    file: 'src/service/state/queues/group.ts',
    from: 'of held.values()) yield',
    to: 'of [...held.values()].slice(1)) yield',
    killer: {
      file: 'unit/service/state/queues/queue-guarantees.test.ts',
      test: 'a snapshot keeps who holds a record',
    },
    why: 'after a restart, an open record counts as acknowledged',
  },
  {
    name: 'job-acknowledged-after-a-throw',
    file: 'src/service/client/calls/consumer.ts',
    from: 'await delivery.finish(failure === null,',
    to: 'await delivery.finish(true,',
    killer: {
      file: 'unit/service/client/groups.test.ts',
      test: 'a failing record is retried ever later',
    },
    why: 'a record is lost when its handler fails',
  },
  {
    name: 'job-deleted-by-retention',
    file: 'src/service/state/streams/stream-holds.ts',
    from: '    return hold.firstOpenSeq;',
    to: '    return wantedSeq;',
    killer: {
      file: 'unit/service/state/streams/stream-holds.test.ts',
      test: 'a retention keeps what any group has not acknowledged',
    },
    why: 'a retention deletes jobs that no worker has had',
  },
  {
    name: 'job-blamed-for-its-neighbour',
    file: 'src/service/client/calls/lone-runs.ts',
    from: '    return this.#turns.size > 0;',
    to: '    return this.#turns.has(runner);',
    killer: { file: 'unit/service/client/lone-runs.test.ts', test: 'no other queue of the client' },
    why: 'a job of another queue crashes beside a lone run, whose sound record becomes a dead letter',
  },
  {
    name: 'idempotency-reply-for-other-data',
    file: 'src/service/state/idempotency/write-access.ts',
    from: ' && byteText(access) === accessOf(command)',
    to: '',
    killer: {
      file: 'unit/service/state/idempotency-writers.test.ts',
      test: 'nobody gets the reply of another writer',
    },
    why: 'a user reads any data from the reply to a write from before authentication was on',
  },
];
