/**
 * Mutants of streams: views, fences, conditions, trims and retention in src/machine, their bytes,
 * and the times in the log. Those of ages are in clock-mutants.ts.
 */

import type { Mutant } from './mutant.js';

const validateTest = 'machine/stream-validation.test.ts';
const streamsTest = 'machine/streams.test.ts';
const runsTest = 'machine/offset-index.test.ts';

/** Rules of streams, each broken. */
export const streamMutants: readonly Mutant[] = [
  {
    name: 'new-stream-taken-for-the-deleted',
    traps: [],
    file: 'src/machine/streams/stream-validation.ts',
    from: ' && stream.id <= existedAt',
    to: '',
    killer: {
      file: 'machine/stream-deletion.test.ts',
      test: 'a new stream of the name inherits nothing',
    },
    why: 'an old position or fence is applied to another stream',
  },
  {
    name: 'lost-group-forgotten',
    traps: [],
    file: 'src/machine/groups/groups.ts',
    from: 'this.#holders.hasLost(lease, { stream, group })',
    to: 'lease < 0',
    killer: {
      file: 'machine/stream-deletion.test.ts',
      test: 'a lease that held records of a deleted group',
    },
    why: 'a consumer acknowledges a record that it has not processed',
  },
  {
    name: 'deleted-stream-keeps-its-rows',
    traps: [],
    file: 'src/machine/streams/streams.ts',
    from: '    this.#parts.streamTable.discardOwner(stream.owner);\n',
    to: '',
    killer: { file: 'machine/stream-deletion.test.ts', test: 'a deletion frees everything' },
    why: 'a deletion frees no space',
  },
  {
    name: 'prefix-follow-misses-a-deletion',
    traps: [],
    file: 'src/replica/reads/prefix-reader.ts',
    from: 'deletion.trimIndex > beganAt',
    to: 'deletion.trimIndex < 0',
    killer: {
      file: 'client/entities.test.ts',
      test: 'a follow of a prefix goes on after a deletion',
    },
    why: 'records are skipped silently',
  },
  {
    name: 'sealed-view-takes-one-more',
    traps: [],
    file: 'src/machine/streams/streams.ts',
    from: 'if (conditions !== undefined || stream?.views.isSealed === true) {',
    to: 'if (conditions !== undefined) {',
    killer: { file: validateTest, test: 'a plain append asks for nothing, but a sealed view' },
    why: 'anyone who took over reads a view to its end, and then it grows',
  },
  {
    name: 'view-condition-ignored',
    traps: [],
    file: 'src/machine/streams/stream-validation.ts',
    from: 'const error = view === null ? null : validateView(stream, view);',
    to: 'const error = null as ErrorInfo | null;',
    killer: { file: validateTest, test: 'a sealed view is sealed for ever' },
    why: 'a writer of an old view writes into the next one',
  },
  {
    name: 'view-opened-behind-an-older',
    traps: [],
    file: 'src/machine/streams/stream-validation.ts',
    from: 'if (after !== newest) {',
    to: 'if (after > newest) {',
    killer: { file: validateTest, test: 'a view is opened behind the newest alone' },
    why: 'two that take over both believe that the view is theirs',
  },
  {
    name: 'older-fence-accepted',
    traps: [],
    file: 'src/machine/streams/stream-validation.ts',
    from: 'fence !== null && fence < active',
    to: 'fence !== null && fence < active - 1',
    killer: { file: validateTest, test: 'a fence takes force with the append that brings it' },
    why: 'a writer that was replaced goes on writing',
  },
  {
    name: 'fence-of-a-rejected-append',
    traps: [],
    file: 'src/machine/streams/streams.ts',
    from: '    const { conditions } = append;\n',
    to: '    const { conditions } = append;\n    if (stream !== undefined) this.own(stream).raiseFence(conditions?.fence ?? 0);\n',
    killer: { file: validateTest, test: 'a fence takes force with the append that brings it' },
    why: 'an append that was not done locks the rightful writer out',
  },
  {
    name: 'expected-sequence-or-below',
    traps: [],
    file: 'src/machine/streams/stream-validation.ts',
    from: 'expectSeq === null || expectSeq === nextSeq',
    to: 'expectSeq === null || expectSeq <= nextSeq',
    killer: { file: validateTest, test: 'a repeat under its session' },
    why: 'of two who append behind the same record both do',
  },
  {
    name: 'repeat-judged-anew',
    traps: [],
    file: 'src/machine/machine.ts',
    from: '    if (tag === null) return this.#perform(meta, command, tag);\n',
    to:
      '    if (tag === null || command.op === "changeStream" || "conditions" in command) {\n' +
      '      return this.#perform(meta, command, tag);\n    }\n',
    killer: { file: validateTest, test: 'a repeat under its session' },
    why: 'an append that was done is told to have been rejected, for the record that it is itself',
  },
  {
    name: 'trim-goes-back',
    traps: [],
    file: 'src/machine/streams/offset-index.ts',
    from: '    if (seq <= this.#firstSeq) return;\n',
    to: '',
    killer: { file: runsTest, test: 'a trim gives chunks back, and never goes back itself' },
    why: 'records come back that readers were told are gone, and their entries may be',
  },
  {
    name: 'trim-beyond-the-end',
    traps: [],
    file: 'src/machine/streams/stream.ts',
    from: 'const seq = Math.min(beforeSeq, this.nextSeq);',
    to: 'const seq = beforeSeq;',
    killer: { file: streamsTest, test: 'a trim never goes back, and never beyond the end' },
    why: 'records to come are trimmed before they are there',
  },
  {
    name: 'trimmed-run-goes-on',
    traps: [],
    file: 'src/machine/streams/offset-index.ts',
    from: 'runs.isEmpty || index !== this.#lastIndex + 1 || records !== runs.last(recordsColumn)',
    to: 'index !== this.#lastIndex + 1 || (!runs.isEmpty && records !== runs.last(recordsColumn))',
    killer: { file: runsTest, test: 'a trim gives chunks back, and never goes back itself' },
    why: 'after a trim of everything the next records stand nowhere',
  },
  {
    name: 'last-stretch-trimmed-for-its-size',
    traps: [],
    file: 'src/machine/streams/time-index.ts',
    from: 'marks.end - 1), seqColumn);',
    to: 'marks.end - 1), seqColumn) + 1;',
    killer: { file: streamsTest, test: 'retention by bytes goes by whole intervals' },
    why: 'a record is gone as soon as it is appended',
  },
  {
    name: 'stamps-forgotten-with-the-memory',
    traps: [],
    file: 'src/raft/replication/log.ts',
    from: 'return this.#lastTimeMillis;',
    to: 'return this.#tail.at(-1)?.timeMillis ?? 0;',
    killer: { file: 'raft/log.test.ts', test: 'the time of the last entry outlives' },
    why: 'a new leader begins with a time of its own, and reads from a time miss records',
  },
  {
    name: 'newest-stamp-left-on-disk',
    traps: [],
    file: 'src/storage/segments/segment-index.ts',
    from: 'if (bytes > bytesMax && start <= this.#lastIndex) return start;',
    to: 'if (bytes > bytesMax) return start;',
    killer: { file: 'storage/wal.test.ts', test: 'the newest entry comes back however little' },
    why: 'a leader that was started again stamps below what is in its log',
  },
];
