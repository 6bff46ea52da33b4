/**
 * `quorate zk import` and `export`: from ZooKeeper's data directory to a new cluster, and back.
 */

import { tmpdir } from 'node:os';
import type { RestoreArguments } from '../../admin/restore-backup.js';
import type { ZooKeeperSummary } from '../../admin/zookeeper/zookeeper-files.js';
import type { ZooKeeperDirectories } from '../../admin/zookeeper/zookeeper-import.js';
import { formatZooKeeperId } from '../../base/lease-id.js';
import type { Store } from '../../base/store.js';
import { print, printJson } from '../base/context.js';
import {
  counted,
  type Saver,
  startLines,
  warnOfClock,
  withProgress,
} from '../directory/snapshot.js';
import { printable } from '../text/printable.js';

/** Options of `import`. */
export type ImportFlags = Omit<ZooKeeperDirectories, 'directory'> & RestoreArguments;

/** Creates the data directory of a new cluster's first server. */
export async function importZnodes(
  directory: string,
  flags: ImportFlags,
  isJson: boolean,
): Promise<void> {
  const { importZooKeeper } = await import('../../admin/zookeeper/zookeeper-import.js');
  const { restoreFrom } = await import('../../admin/restore-backup.js');
  const { ImportRows } = await import('../../admin/import-rows.js');
  const { withStoreIn } = await import('../../admin/temporary-store.js');
  const read = async (store: Store) => {
    const rows = new ImportRows(store);
    const { summary: from, machine } = await importZooKeeper({ ...flags, directory }, rows);
    const origin = `ZooKeeper at zxid ${formatZooKeeperId(from.zxid)}`;
    const fingerprint = summaryText(from);
    return { from, machine, origin, fingerprint, replaces: [], backup: null };
  };
  const restored = await withProgress('imported', (reported) =>
    withStoreIn(tmpdir(), (store) => restoreFrom(() => read(store), flags, reported)),
  );
  warnOfClock(restored);
  if (isJson) return printJson(restored);
  const { data, from } = restored;
  print(`${printable(data)} contains ZooKeeper's state at ${summaryText(from)}`);
  print(startLines(restored).join('\n'));
}

/** Writes a data directory for ZooKeeper. */
export async function exportZnodes(directory: string, save: Saver, isJson: boolean): Promise<void> {
  const { exportZooKeeper } = await import('../../admin/zookeeper/zookeeper-export.js');
  const summary = await withProgress('exported', (reported) =>
    exportZooKeeper(directory, (backup) => save(backup, reported), reported),
  );
  if (isJson) return printJson(summary);
  print(`${printable(directory)} contains a snapshot for ZooKeeper with ${summaryText(summary)}`);
  print('copy its directory version-2 into the dataDir of each ZooKeeper server');
  if (summary.hasTtlNodes) {
    print('set extendedTypesEnabled=true there, or ZooKeeper deletes nodes with a time to live');
  }
}

function summaryText({ zxid, znodes, ephemerals, sessions }: ZooKeeperSummary): string {
  const nodes = `${counted(znodes, 'znode')} (${ephemerals} ephemeral)`;
  return `zxid ${formatZooKeeperId(zxid)}: ${nodes}, ${counted(sessions, 'session')}`;
}
