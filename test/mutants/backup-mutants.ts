/**
 * Mutants of backups, and of the cluster that begins with one.
 */

import type { Mutant } from './mutant.js';

const clusterTest = 'machine/new-cluster.test.ts';
const restoredStart = 'src/membership/bootstrap/restored-start.ts';
const restoredTest = 'membership/restored-start.test.ts';

/** Rules of backups, each broken. */
export const backupMutants: readonly Mutant[] = [
  {
    name: 'log-gone-under-a-backup',
    traps: [],
    file: 'src/replica/snapshot/compactor.ts',
    from: '    if (isHeld()) return;\n',
    to: '',
    killer: { file: 'replica/compactor.test.ts', test: 'while someone reads the log' },
    why: 'records that the backup speaks of are not in it',
  },
  {
    name: 'backup-named-with-records-missing',
    traps: [],
    file: 'src/admin/backup.ts',
    from: '  if (missing !== null) {\n',
    to: '  if (missing === undefined) {\n',
    killer: { file: 'server/backup.test.ts', test: 'a backup without some of its records' },
    why: 'what is missing shows when the old cluster is gone',
  },
  {
    name: 'old-backups-deleted-first',
    traps: [],
    file: 'src/server/backups.ts',
    from: '      await save(file);\n',
    to:
      '      for (const old of await this.#files()) {\n' +
      '        await fs.rm(path.join(this.#plan.directory, old));\n' +
      '      }\n' +
      '      await save(file);\n',
    killer: { file: 'server/backups.test.ts', test: 'where the leader cannot' },
    why: 'a full disk costs all backups, and gives none',
  },
  {
    name: 'sessions-outlive-their-cluster',
    traps: [],
    file: 'src/machine/new-cluster.ts',
    from: "      case 'session':\n      case 'reply':\n",
    to: '',
    killer: { file: clusterTest, test: 'sessions end' },
    why: 'a client is answered by what another one was told',
  },
  {
    name: 'numbers-given-twice',
    traps: [],
    file: 'src/machine/new-cluster.ts',
    from: '  return (Math.floor((last + freeNumbersMin) / stepNumbers) + 1) * stepNumbers;\n',
    to: '  return last + 1;\n',
    killer: { file: clusterTest, test: 'no number is given twice' },
    why: 'a fencing token from before the restore beats those after it',
  },
  {
    name: 'restore-ignores-the-clock',
    traps: [],
    file: 'src/machine/new-cluster.ts',
    from: '  if (floor > last) return floor;\n',
    to: '',
    killer: { file: clusterTest, test: 'numbers continue at the clock' },
    why: 'a second restore gives the revisions of the first one again',
  },
  {
    name: 'rescue-reuses-lease-ids',
    traps: [],
    file: 'src/machine/machine.ts',
    from: '    leases.beginAnew(floor);\n',
    to: '',
    killer: { file: clusterTest, test: 'a later rescue has higher revisions' },
    why: 'the holder of a lost lease renews or revokes that of another client',
  },
  {
    name: 'restored-starts-without-its-group',
    traps: [],
    file: restoredStart,
    from: '  if (missing.length > 0) return wait(',
    to: '  if (missing.length < 0) return wait(',
    killer: { file: restoredTest, test: 'restored servers form one cluster' },
    why: 'two servers that were restored from one backup both accept writes',
  },
  {
    name: 'restored-starts-without-its-peers',
    traps: [],
    file: restoredStart,
    from: '  if (unanswered.length > 0) return',
    to: '  if (unanswered.length < 0) return',
    killer: { file: restoredTest, test: 'restored servers form one cluster' },
    why: 'each server that starts alone begins a cluster of its own',
  },
  {
    name: 'restored-joins-other-data',
    traps: [],
    file: restoredStart,
    from: 'return id !== undefined && !hasSameBackup(',
    to: 'return id === null && !hasSameBackup(',
    killer: { file: restoredTest, test: 'another backup is a conflict' },
    why: 'the data of one of two backups is set aside without a word',
  },
  {
    name: 'restored-joins-earlier-restore',
    traps: [],
    file: 'src/replica/join/restored-start-runner.ts',
    from: "result.answer !== 'nameFree'",
    to: 'false',
    killer: { file: 'server/restored-start.test.ts', test: 'the same backup is restored again' },
    why: 'a restore on one member after the other undoes nothing, and a drill writes to production',
  },
  {
    name: 'restored-mark-stays',
    traps: [],
    file: 'src/server/server.ts',
    from: 'if (this.#directory.identity.restored !== undefined) {',
    to: 'if (this.#directory.identity.restored === null) {',
    killer: { file: 'server/restored-start.test.ts', test: 'a directory that has accepted writes' },
    why: 'a server that has accepted writes sets them aside at its next start',
  },
];
