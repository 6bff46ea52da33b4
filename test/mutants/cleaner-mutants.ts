/**
 * Mutants of the cleaner, which moves kept records out of sparse segments.
 */

import type { Mutant } from './mutant.js';

const cleaner = 'src/replica/snapshot/segment-cleaner.ts';
const file = 'replica/segment-cleaner.test.ts';

/** Rules of the cleaner, each broken. */
export const cleanerMutants: readonly Mutant[] = [
  {
    name: 'cleaned-ahead-of-the-disk',
    traps: [],
    file: cleaner,
    from: 'status().persisted >= index) then();',
    to: 'status().persisted >= 0) then();',
    killer: { file, test: 'ahead of the disk' },
    why: 'after a crash, records are kept again whose bytes are gone',
  },
  {
    name: 'cleaned-during-a-backup',
    traps: [],
    file: cleaner,
    from: ' || isHeld())',
    to: ')',
    killer: { file, test: 'during a backup' },
    why: 'a backup lacks records that were trimmed after it began',
  },
  {
    name: 'cleaner-skips-damage',
    traps: [],
    file: cleaner,
    from: '      if (failure !== null) return this.#readFailed(job, failure);\n',
    to: '',
    killer: { file, test: 'a damaged record stays' },
    why: 'a damaged file is replaced by one that looks intact, and nobody learns of the loss',
  },
  {
    name: 'cleaner-copies-for-ever',
    traps: [],
    file: cleaner,
    from: '(file.recordBytes ?? file.bytes)',
    to: 'file.bytes',
    killer: { file, test: 'not copied again' },
    why: 'a full file whose records are underestimated is copied again and again',
  },
  {
    name: 'cleaner-without-the-reserve',
    traps: [],
    file: cleaner,
    from: '    if (!isDiskFull) return this.#round();\n',
    to: '    if (sources.length > 0) return this.#rest(0);\n',
    killer: { file, test: 'works in the reserve' },
    why: 'a full disk stays full, although nearly all of the log is garbage',
  },
  {
    name: 'named-copy-deleted',
    traps: [],
    file: 'src/storage/log/log-cleaner.ts',
    from: 'if (isNamed === false) return',
    to: 'if (isNamed !== undefined) return',
    killer: { file, test: 'an error at every step' },
    why: 'after a failed sync, the manifest on disk names a file that is gone',
  },
  {
    name: 'unfinished-copy-stays',
    traps: [],
    file: 'src/storage/segments/manifest.ts',
    from: ' && segmentId < cleanedSegmentsFrom;',
    to: ';',
    killer: { file, test: 'a power cut at every step' },
    why: 'half a copy takes space for ever, and counts as received from a leader',
  },
  {
    name: 'merged-file-taken-for-empty',
    traps: [],
    file: 'src/machine/streams/retained-ranges.ts',
    from: 'empty.get(first) !== last',
    to: 'last > 0 && !empty.has(first)',
    killer: { file: 'machine/retained-ranges.test.ts', test: 'a merged file' },
    why: 'a compaction deletes the file into which the cleaner has just moved records',
  },
  {
    name: 'copy-lacks-its-first-record',
    traps: [],
    file: cleaner,
    from: '(sources[0] as Source).first);',
    to: '(sources[0] as Source).first + 1);',
    killer: { file: 'sim/scenarios/cleaning.test.ts', test: 'lose power while they clean' },
    why: 'servers lose old records, and no reader of new ones notices',
  },
  {
    name: 'stopped-cleaner-reads-on',
    traps: [],
    file: 'src/replica/snapshot/segment-cleaner.ts',
    from: 'this.#reading?.stop();',
    to: '',
    killer: {
      file: 'replica/segment-cleaner.test.ts',
      test: 'a cleaner that stops during a read does not go on with its released records',
    },
    why: 'a stop or a snapshot of the leader ends the process',
  },
  {
    name: 'removed-segment-stays-open',
    traps: [],
    file: 'src/storage/segments/segment-files.ts',
    from: ' && removals === this.#removals',
    to: '',
    killer: { file: 'storage/segment-files.test.ts', test: 'removed while it is being opened' },
    why: 'its space is not freed',
  },
];
