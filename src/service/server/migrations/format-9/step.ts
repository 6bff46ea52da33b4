/**
 * The step from format 9 to format 11, that of 0.1.0. No release had format 10.
 *
 *  - The identity of an evicted server names its cluster.
 *  - The store keeps long values in pieces (store.ts).
 *  - Snapshots and backups have another framing, and pack their rows (framed-files.ts).
 *
 * The log and the log files of continuous backups are the same in both formats.
 */

import * as fs from 'node:fs';
import { hasCode, QuorateError } from '../../../../core/base/errors.ts';
import { StoreDamageError } from '../../../../core/base/store.ts';
import { syncDirectory } from '../../../../core/storage/store/store-files.ts';
import type { Migration, MigrationProgress } from '../migration.ts';
import { convertBackup, convertSnapshot, oldFileFormat } from './framed-files.ts';
import { convertStore } from './store.ts';

/** Migrates data directories and backups of format 9. */
export const fromFormat9: Migration = {
  from: 9,
  to: 11,
  identity(old, clusterName) {
    const { former } = old;
    return typeof former === 'object' ? { ...old, former: { clusterName, ...former } } : old;
  },
  async parts(data, work, progress) {
    rejectUnfinishedRebuild(data);
    await orAdvice(`${data}/store`, convertStore(`${data}/store`, `${work}/store`, progress));
    await orAdvice(`${data}/snapshots`, convertSnapshots(data, work, progress));
    // A snapshot that was being received is dropped. Its sender begins again.
    fs.mkdirSync(`${work}/incoming`, 0o700);
  },
  backup: { from: oldFileFormat, convert: convertBackup },
};

/** A directory has a snapshot from its restore or installation until the store is built. */
async function convertSnapshots(data: string, work: string, progress: MigrationProgress) {
  const [from, to] = [`${data}/snapshots`, `${work}/snapshots`];
  if (!fs.existsSync(from)) return;
  fs.mkdirSync(to, 0o700);
  for (const name of fs.readdirSync(from).filter((each) => each.endsWith('.snapshot'))) {
    await convertSnapshot(`${from}/${name}`, `${to}/${name}`, progress);
  }
  syncDirectory(to);
}

/** Tells the operator how to go on if a part is damaged. The migration itself discards nothing. */
async function orAdvice(part: string, converting: Promise<void>): Promise<void> {
  await converting.catch((error: unknown) => {
    if (!(error instanceof StoreDamageError || hasCode(error, 'DAMAGED'))) throw error;
    const advice =
      `move ${part} away and start again: the server then takes its state from its log or from ` +
      'the other members; if it cannot, restore a backup';
    throw new QuorateError('DAMAGED', `${error.message}; nothing was migrated; ${advice}`);
  });
}

/** In format 9, `force-new-cluster` wrote the new identity before it gave the new log its name. */
function rejectUnfinishedRebuild(data: string): void {
  const identity = fs.readFileSync(`${data}/identity.json`, 'utf8');
  for (const name of fs.readdirSync(data)) {
    const [, clusterId] = /^log-of-([0-9a-f]{64})$/.exec(name) ?? [];
    if (clusterId === undefined || !identity.includes(clusterId)) continue;
    const advice = `move ${data}/log away if it exists, and rename ${data}/${name} to log`;
    throw new QuorateError('DISK_FAILED', `force-new-cluster is unfinished: ${advice}`);
  }
}
