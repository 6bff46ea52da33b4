/**
 * Creates a data directory from a snapshot file of etcd, for the first server of a new cluster.
 */

import { tmpdir } from 'node:os';
import { invalidInput } from '../../../core/base/errors.ts';
import type { Store } from '../../../core/base/store.ts';
import type { Reported } from '../../../service/tools/backup/backup.ts';
import {
  type RestoreArguments,
  type RestoredCluster,
  restoreFrom,
  type Source,
} from '../../../service/tools/backup/restore-backup.ts';
import { withTemporaryStore } from '../../../service/tools/temporary-store.ts';
import type { EtcdSummary } from '../files/etcd-file.ts';
import { BulkRows } from './bulk-rows.ts';
import { importEtcd } from './etcd-import.ts';

/** @throws QuorateError when the file is damaged, or the directory is not empty or fails. */
export async function restoreEtcd(
  file: string,
  options: RestoreArguments,
  reported: Reported,
): Promise<RestoredCluster<EtcdSummary>> {
  return await withTemporaryStore(file, tmpdir(), (store) =>
    restoreFrom(() => fromEtcd(file, options, reported, store), options, reported, store),
  );
}

async function fromEtcd(
  file: string,
  options: RestoreArguments,
  reported: Reported,
  store: Store | undefined,
): Promise<Source<EtcdSummary>> {
  if (options.replaces !== undefined) {
    const message = `${file} is a snapshot of etcd, whose clients cannot switch by themselves`;
    throw invalidInput(`${message}: omit --replace and --replace-also`);
  }
  const rows = new BulkRows(store);
  const { summary: from, machine } = await importEtcd(file, reported, rows, options.bumpRevision);
  const origin = `etcd at revision ${from.revision}`;
  return { from, machine, origin, fingerprint: from.sha256, replaces: [], backup: null };
}
