/**
 * Mutants of compaction: how far a log lets go, in which order, and what takes its beginning's
 * place.
 */

import type { Mutant } from './mutant.js';

const compactorTest = 'replica/compactor.test.ts';
const installingTest = 'storage/installing.test.ts';

/** Rules of compaction, each broken. */
export const compactionMutants: readonly Mutant[] = [
  {
    name: 'log-gone-under-a-sending',
    traps: [44],
    file: 'src/replica/snapshot/compactor.ts',
    from: '      if (base.index > indexMax) break;\n',
    to: '',
    killer: { file: compactorTest, test: 'trap 44' },
    why: 'a follower that has installed its snapshot finds no log behind it, and needs another',
  },
  {
    name: 'vote-left-in-the-segment-before',
    traps: [30],
    file: 'src/storage/log/wal.ts',
    from: 'if (!this.#hasBatch) this.#builder',
    to: 'if (isFresh) this.#builder',
    killer: { file: 'storage/compaction.test.ts', test: 'trap 30' },
    why: 'after a torn write and a compaction a server votes twice in a term',
  },
  {
    name: 'failed-write-of-a-snapshot-believed',
    traps: [41],
    file: 'src/storage/snapshots/incoming-files.ts',
    from: '    (next) => file.write([last], from, next),\n',
    to: '',
    killer: { file: installingTest, test: 'trap 41' },
    why: 'a snapshot that was sent has holes after the next power cut',
  },
  {
    name: 'files-gone-ahead-of-the-disk',
    traps: [],
    file: 'src/replica/snapshot/compactor.ts',
    from: '    if (askedIndex === 0 || core.status().persisted < askedIndex) return;\n',
    to: '    if (askedIndex === 0) return;\n',
    killer: { file: compactorTest, test: 'ahead of its disk' },
    why: 'after a crash records are wanted again whose bytes are gone',
  },
  {
    name: 'lost-header-in-the-archive-skipped',
    traps: [40],
    file: 'src/storage/segments/segment-scan.ts',
    from: "    if (lostAt !== null) return { offset: lostAt, entries, reason: 'a header is bad' };\n",
    to: '',
    killer: { file: 'storage/compaction.test.ts', test: 'a bad header is not believed' },
    why: 'entries are read that were cut by a batch nobody can read',
  },
  {
    name: 'vote-lost-with-the-log',
    traps: [30],
    file: 'src/storage/snapshots/installing.ts',
    from: '  return hardState.term >= term ? hardState : { term, vote: 0 };\n',
    to: '  return { term: Math.max(hardState.term, term), vote: 0 };\n',
    killer: { file: installingTest, test: 'the vote stays' },
    why: 'a server votes twice in a term',
  },
  {
    name: 'log-with-the-snapshot-replaced',
    traps: [44],
    file: 'src/storage/snapshots/installing.ts',
    from: '      if (has(files.image, base)) return done(null);\n',
    to: '',
    killer: { file: installingTest, test: 'keeps what is behind it' },
    why: 'a follower forgets entries that it has acknowledged',
  },
  {
    name: 'log-of-another-term-stays',
    traps: [12],
    file: 'src/storage/snapshots/installing.ts',
    from: 'wanted <= index.lastIndex && run?.term === term;',
    to: 'wanted <= index.lastIndex && run !== undefined && term > 0;',
    killer: { file: installingTest, test: 'trap 12' },
    why: 'after a snapshot a configuration that never was committed decides',
  },
];
