/**
 * Mutants of reading streams: src/replica/record-*, the follows of front and client, and what a
 * client may put together.
 */

import type { Mutant } from './mutant.js';

/** Rules of reading, each broken. */
export const readerMutants: readonly Mutant[] = [
  {
    name: 'trimmed-skipped-in-silence',
    traps: [],
    file: 'src/replica/reads/record-reader.ts',
    from: 'if (from.seq !== 0 && from.seq < firstSeq) {',
    to: 'if (from.seq < 0) {',
    killer: { file: 'front/follow.test.ts', test: 'a follow that is overtaken by a trim fails' },
    why: 'a reader that was overtaken by a trim goes on behind the gap and never knows',
  },
  {
    name: 'follow-without-a-place',
    traps: [],
    file: 'src/client/readers/follow.ts',
    from: 'last === undefined ? reply.nextSeq : last.seq + 1',
    to: 'last === undefined ? 0 : last.seq + 1',
    killer: { file: 'client/streams.test.ts', test: 'misses nothing over a lost server' },
    why: 'a follow of an empty stream starts over after a loss, behind what came and went meanwhile',
  },
  {
    name: 'search-takes-in-what-came',
    traps: [],
    file: 'src/replica/reads/record-reader.ts',
    from: 'const nextSeq = Math.max(endSeq, firstSeq);',
    to: 'const nextSeq = endsOf(source, stream).nextSeq;',
    killer: { file: 'replica/record-reader.test.ts', test: 'takes in nothing appended' },
    why: 'a read from a time gives records that are older',
  },
  {
    name: 'conditions-shared',
    traps: [],
    file: 'src/client/calls/stream-calls.ts',
    from: ' || !mayShare(read)',
    to: '',
    killer: { file: 'client/streams.test.ts', test: 'appends with conditions travel alone' },
    why: 'records of other callers are appended, or rejected, under the condition of one',
  },
  {
    name: 'cut-answer-called-complete',
    traps: [],
    file: 'src/replica/reads/record-reader.ts',
    from: 'const complete = records.length === wanted;',
    to: 'const complete = true;',
    killer: { file: 'replica/record-reader.test.ts', test: 'an answer is complete unless' },
    why: 'a reader believes that it has all it asked for',
  },
  {
    name: 'client-stays-at-an-unheard-server',
    traps: [],
    file: 'src/client/link/routing.ts',
    from: 'error.leader !== undefined',
    to: 'false',
    killer: { file: 'client/client.test.ts', test: 'no answer from its leader' },
    why: 'a request times out at one server while all others work',
  },
  {
    name: 'any-repeated-removal-succeeds',
    traps: [],
    file: 'src/client/link/requests.ts',
    from: "errorTable[error.code].retry === 'session'",
    to: 'true',
    killer: { file: 'client/client.test.ts', test: 'does not hide a wrong name' },
    why: 'an operator mistypes a name, and is told that the member is removed',
  },
  {
    name: 'read-ignores-writes-in-doubt',
    traps: [],
    file: 'src/client/link/requests.ts',
    from: 'isFresh && doubts.size > 0 ? Math.max(...doubts) : null',
    to: 'null',
    killer: { file: 'client/session-property.test.ts', test: 'after a read that missed it' },
    why: 'a program reads after a time-out, misses its write and repeats it, and both take effect',
  },
  {
    name: 'aborted-write-not-in-doubt',
    traps: [],
    file: 'src/client/link/backlog.ts',
    from: 'this.#owner.doubts.add(command.position);',
    to: '',
    killer: { file: 'client/session-property.test.ts', test: 'after a read that missed it' },
    why: 'a program reads after an abort, misses its write and repeats it, and both take effect',
  },
  {
    name: 'read-sent-after-any-doubt-ends',
    traps: [],
    file: 'src/client/link/requests.ts',
    from: ' || request.awaits >= firstDoubt',
    to: '',
    killer: { file: 'client/doubts.test.ts', test: 'also if a later one is dropped' },
    why: 'a read misses a write that takes effect afterwards',
  },
  {
    name: 'record-keeps-its-batch',
    traps: [],
    file: 'src/replica/reads/record-reader.ts',
    from: 'copyData(job.records.slice(first));',
    to: '',
    killer: {
      file: 'replica/record-reader.test.ts',
      test: 'small records among large data keep only their own memory, and end a read early',
    },
    why: 'one read of a quiet stream takes a gigabyte',
  },
];
