/**
 * Mutants of what keeps states alike and whole: versions of the machine, and states that are
 * compared.
 */

import type { Mutant } from './mutant.js';

const gateTest = 'replica/version-gate.test.ts';
const stateTest = 'replica/state-check.test.ts';
const repairTest = 'server/repair.test.ts';

/** Rules of integrity, each broken. */
export const integrityMutants: readonly Mutant[] = [
  {
    name: 'newer-version-applied',
    traps: [46],
    file: 'src/replica/consensus/applier.ts',
    from: '    if (version <= newestVersion) return;\n',
    to: '    if (version <= newestVersion + 9) return;\n',
    killer: { file: 'replica/applier.test.ts', test: 'trap 46: a server ends before' },
    why: 'a server that was set back reads new entries by old rules',
  },
  {
    name: 'newer-command-let-through',
    traps: [46],
    file: 'src/replica/membership/version-gate.ts',
    from: '    if (needed <= version) return null;\n',
    to: '    if (needed <= this.#versions.newest) return null;\n',
    killer: { file: gateTest, test: 'trap 46' },
    why: 'in the middle of an upgrade one command ends all older servers',
  },
  {
    name: 'version-raised-without-all',
    traps: [46],
    file: 'src/membership/planner/versions.ts',
    from: '  const common = Math.min(...known);\n',
    to: '  const common = known.toSorted((a, b) => b - a)[known.length >> 1] as number;\n',
    killer: { file: gateTest, test: 'trap 46' },
    why: 'members that were not upgraded yet end',
  },
  {
    name: 'older-applicant-taken-in',
    traps: [46],
    file: 'src/replica/membership/version-gate.ts',
    from: '    if (newest >= version) return null;\n',
    to: '    if (newest >= 0) return null;\n',
    killer: {
      file: gateTest,
      test: 'a new server that is older than what is active, or about to be, is told to upgrade',
    },
    why: 'a joining server ends with its first entries, and comes again, and again',
  },
  {
    name: 'judged-by-one-word',
    traps: [],
    file: 'src/membership/gossip/state-comparison.ts',
    from: '    if (majority.length * 2 <= comparedMembers.length) continue;\n',
    to: '    if (majority.length * 2 < comparedMembers.length && hash === own) continue;\n',
    killer: { file: stateTest, test: 'a member whose state differs' },
    why: 'one member with a turned bit takes out a healthy one',
  },
  {
    name: 'states-of-two-programs-compared',
    traps: [],
    file: 'src/replica/health/state-check.ts',
    from: ' || said.version !== own?.version) continue;\n',
    to: ') continue;\n',
    killer: { file: stateTest, test: 'hashes of other entries' },
    why: 'in the middle of an upgrade members take themselves out',
  },
  {
    name: 'words-are-a-difference',
    traps: [],
    file: 'src/machine/snapshot/canonical-rows.ts',
    from: "message: '',",
    to: 'message: reply.error.message,',
    killer: { file: 'machine/canonical-rows.test.ts', test: 'the words of an error' },
    why: 'a message that is worded better in a newer version takes members out',
  },
  {
    name: 'chunks-are-a-difference',
    traps: [],
    file: 'src/machine/streams/chunked-list.ts',
    from: '    this.#tailAt = tailAt;\n',
    to: '    this.#tailAt = tailAt + chunkItems;\n',
    killer: { file: 'machine/canonical-rows.test.ts', test: 'a machine that started over' },
    why: 'a member that began from a snapshot removes itself',
  },
  {
    name: 'marked-directory-opened',
    traps: [],
    file: 'src/server/directory/data-directory.ts',
    from: 'if (error === undefined) return this.#openLog(membership);',
    to: "if (error !== '') return this.#openLog(membership);",
    killer: { file: 'server/setting-aside.test.ts', test: 'a directory that is marked' },
    why: 'a member whose state is wrong serves it again after a restart',
  },
  {
    name: 'set-aside-by-any-word',
    traps: [],
    file: 'src/server/directory/repair.ts',
    from: 'if (clusterId !== membership.clusterId || leader === null) return null;',
    to: 'if (leader === null) return null;',
    killer: { file: repairTest, test: 'whose word is not believed' },
    why: 'the leader of another cluster has a damaged log put away that a rescue needs',
  },
  {
    name: 'damaged-leader-stays',
    traps: [],
    file: 'src/replica/membership/membership-runner.ts',
    from: '      this.#transfer.restart();\n',
    to: '',
    killer: {
      file: 'replica/membership-runner.test.ts',
      test: 'a transfer that fails is tried again',
    },
    why: 'elected again it leads on, and joining servers lack the records that it lacks',
  },
];
