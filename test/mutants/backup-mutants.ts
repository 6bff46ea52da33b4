/**
 * Mutants of backups and restores, of force-new-cluster, and of imports and exports.
 */

import type { Mutant } from './mutant.js';

export const backupMutants: readonly Mutant[] = [
  // Backups
  {
    name: 'log-gone-under-a-backup',
    file: 'src/replica/compaction/compactor.ts',
    from: 'this.#deps = deps;',
    to: 'this.#deps = { ...deps, isHeld: () => false };',
    killer: {
      file: 'unit/replica/compaction/compactor.test.ts',
      test: 'while someone reads the log',
    },
    why: 'a compaction deletes records that a running backup still needs',
  },
  {
    name: 'backup-named-with-records-missing',
    file: 'src/tools/backup/backup.ts',
    from: '  if (missing !== null) {\n',
    to: '  if (missing === undefined) {\n',
    killer: {
      file: 'integration/server/backup.test.ts',
      test: 'a backup without some of its records',
    },
    why: 'a backup that lacks records is saved as complete',
  },
  {
    name: 'saves-share-temporary-file',
    file: 'src/tools/backup/save-file.ts',
    from: 'randomBytes(4)',
    to: 'randomBytes(0)',
    killer: { file: 'integration/server/backup.test.ts', test: 'two saves to one name' },
    why: 'an incomplete file replaces a good backup',
  },
  {
    name: 'old-backups-deleted-first',
    file: 'src/tools/backup/continuous/shipper.ts',
    from: '      await withBackup(async (file, point) => {\n',
    to: "      await folder.prune(await folder.files('full'), 0);\n      await withBackup(async (file, point) => {\n",
    killer: { file: 'integration/server/point-in-time.test.ts', test: 'the retention keeps' },
    why: 'old backups are deleted before the upload of the new one, which can fail',
  },
  {
    name: 'wrong-clock-deletes-the-backups',
    file: 'src/tools/backup/continuous/shipper.ts',
    from: 'Math.min(first, fulls.length - scheduled)',
    to: 'first',
    killer: { file: 'integration/server/point-in-time.test.ts', test: 'the retention keeps' },
    why: 'one leader with a wrong date deletes all older backups',
  },
  {
    name: 'shipper-begins-at-the-end',
    file: 'src/tools/backup/continuous/shipper.ts',
    from: '    if (newest === undefined) return this.#skipToEnd();',
    to: '    if (newest === undefined || fulls.length > 0) return this.#skipToEnd();',
    killer: {
      file: 'integration/server/point-in-time.test.ts',
      test: 'every revision is restored',
    },
    why: 'each change of the leader leaves a gap in the continuous backup',
  },
  {
    name: 'failed-upload-counts-as-shipped',
    file: 'src/tools/backup/continuous/shipper.ts',
    from: '      await this.#deps.folder.putLog(',
    to: '      this.#position = { index, revision, entry };\n      await this.#deps.folder.putLog(',
    killer: { file: 'integration/server/point-in-time.test.ts', test: 'after a short outage' },
    why: 'a failed upload leaves a gap in the continuous backup, and nobody notices',
  },

  // Restores
  {
    name: 'copy-restored-into-the-original',
    file: 'src/tools/backup/continuous/recovery.ts',
    from: 'shared !== undefined && (',
    to: 'shared === null && (',
    killer: { file: 'integration/server/point-in-time.test.ts', test: 'a copy of the cluster' },
    why: 'a restore mixes the logs of a cluster and of its copy',
  },
  {
    name: 'restore-ends-silently-at-a-gap',
    file: 'src/tools/backup/continuous/recovery.ts',
    from: 'wanted.revision === undefined && index >= end',
    to: 'wanted.revision === undefined',
    killer: { file: 'integration/server/point-in-time.test.ts', test: 'a missing or damaged file' },
    why: 'a restore stops at a missing file and reports success, so later writes are lost',
  },
  {
    name: 'restore-beyond-its-revision',
    file: 'src/tools/backup/continuous/recovery.ts',
    from: '    if (target.revision !== undefined) machine.stopAt(target.revision);\n',
    to: '',
    killer: { file: 'integration/server/point-in-time.test.ts', test: 'a revision in the middle' },
    why: 'a restore goes past the wanted revision, and repeats the write that it should undo',
  },
  {
    name: 'request-to-restore-used-twice',
    file: 'src/tools/backup/continuous/restore-request.ts',
    from: 'claim.done || claim.server',
    to: 'claim.server',
    killer: { file: 'integration/server/point-in-time.test.ts', test: 'a request to restore' },
    why: 'a server restores the backup again after its disk is replaced, with old data',
  },
  {
    name: 'sessions-outlive-their-cluster',
    file: 'src/state/new-cluster.ts',
    from: "      case 'session':\n      case 'reply':\n",
    to: '',
    killer: { file: 'unit/state/new-cluster.test.ts', test: 'sessions end' },
    why: 'sessions outlast a restore, and a client gets the stored reply of another',
  },
  {
    name: 'numbers-given-twice',
    file: 'src/state/new-cluster.ts',
    from: '  return (Math.floor((last + freeNumbersMin) / stepNumbers) + 1) * stepNumbers;\n',
    to: '  return last + 1;\n',
    killer: { file: 'unit/state/new-cluster.test.ts', test: 'no number is given twice' },
    why: 'a fencing token from before a restore is higher than those after it',
  },
  {
    name: 'restored-starts-without-its-group',
    file: 'src/cluster/bootstrap/rules/restored-start.ts',
    from: '  if (missing.length > 0) return wait(',
    to: '  if (missing.length < 0) return wait(',
    killer: {
      file: 'unit/cluster/bootstrap/restored-start.test.ts',
      test: 'restored servers form one cluster',
    },
    why: 'two servers that were restored from one backup both accept writes',
  },
  {
    name: 'restored-mark-stays',
    file: 'src/server/server.ts',
    from: 'if (this.#directory.identity.restored !== undefined) {',
    to: 'if (this.#directory.identity.restored === null) {',
    killer: {
      file: 'integration/server/restored-start.test.ts',
      test: 'a directory that has accepted writes',
    },
    why: 'a restored server discards at its next start the writes that it has accepted',
  },

  // force-new-cluster
  {
    name: 'rebuild-waits-for-lost-peers',
    file: 'src/tools/backup/force-new-cluster.ts',
    from: 'const { restored: _, ...next } =',
    to: 'const next =',
    killer: { file: 'integration/server/force-new-cluster.test.ts', test: 'a compacted log' },
    why: 'the rebuilt server waits for the lost servers on its old command line',
  },
  {
    name: 'rebuild-stays-unfinished',
    traps: [21],
    file: 'src/server/data-directory/directory-access.ts',
    from: '    await settleSwitch(path);\n',
    to: '',
    killer: { file: 'integration/server/force-new-cluster.test.ts', test: 'a start finishes' },
    why: 'after a crash during force-new-cluster, the server finds half of each cluster',
  },
  {
    name: 'rebuilt-before-its-log',
    traps: [21],
    file: 'src/storage/offline/directory-switch.ts',
    from: '  await moveParts(disk, restored, directory);\n',
    to: '  await promised((done) => saveIdentity(data, next, done));\n  await moveParts(disk, restored, directory);\n',
    killer: { file: 'unit/storage/offline/directory-switch.test.ts', test: 'trap 21' },
    why: 'a power cut during force-new-cluster leaves a new cluster without its log',
  },
  {
    name: 'rebuild-from-a-shorter-log',
    traps: [21],
    file: 'src/cluster/bootstrap/rules/quorum-loss.ts',
    from: '  if (best === undefined) return null;\n',
    to: '  return null;\n',
    killer: { file: 'unit/cluster/bootstrap/quorum-loss.test.ts', test: 'who may be rebuilt from' },
    why: 'force-new-cluster loses committed entries that another server still has',
  },
  {
    name: 'rebuild-beside-a-leader',
    traps: [48],
    file: 'src/cluster/bootstrap/rules/quorum-loss.ts',
    from: '  if (led !== undefined) {\n',
    to: '  if (led === null) {\n',
    killer: { file: 'unit/cluster/bootstrap/quorum-loss.test.ts', test: 'who may be rebuilt from' },
    why: 'force-new-cluster splits a cluster that still has a leader',
  },

  // Imports and exports
  {
    name: 'imported-log-with-a-gap',
    file: 'src/tools/migrate/zookeeper/zookeeper-import.ts',
    from: 'zxid !== last + 1 && !beginsEpoch',
    to: 'false',
    killer: { file: 'integration/migration/zookeeper.test.ts', test: 'nodes and sessions move' },
    why: 'an import from ZooKeeper succeeds without the writes of a missing log file',
  },
  {
    name: 'migrated-over-a-client-that-has-switched',
    file: 'src/tools/migrate/etcd/mirror-target.ts',
    from: '      if: batch.map(({ key }) => ({ keys: key, modRevision })),\n',
    to: '',
    killer: { file: 'integration/migration/mirror.test.ts', test: 'it does not overwrite a key' },
    why: 'a mirror that still runs overwrites acknowledged writes of clients',
  },
  {
    name: 'snapshot-values-overwritten',
    file: 'src/api/etcd/files/etcd-storage.ts',
    from: '  const buckets = yield* bucketsOf',
    to: '  keys.done();\n  const buckets = yield* bucketsOf',
    killer: {
      file: 'integration/migration/etcd-storage.test.ts',
      test: 'do not change a snapshot',
    },
    why: 'a snapshot for etcd has later values under old revisions',
  },
  {
    name: 'import-overwrites',
    file: 'src/cli/keys/import.ts',
    from: 'return overwrite ? put',
    to: 'return true ? put',
    killer: { file: 'unit/cli/export.test.ts', test: 'a wrong deletion is undone' },
    why: 'an import overwrites newer values without being told to',
  },
];
