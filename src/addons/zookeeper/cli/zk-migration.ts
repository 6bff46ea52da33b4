/**
 * `quorate zk import` and `export`: from ZooKeeper's data directory to a new cluster, and back.
 */

import { tmpdir } from 'node:os';
import type { Store } from '../../../core/base/store.ts';
import { printable } from '../../../core/base/text/one-line.ts';
import { startLines, warnOfClock } from '../../../service/cli/backup/restored-text.ts';
import { saverOf } from '../../../service/cli/backup/saving.ts';
import { kind } from '../../../service/cli/common/arguments.ts';
import { command } from '../../../service/cli/common/command.ts';
import { print, printJson } from '../../../service/cli/common/context.ts';
import { withProgress } from '../../../service/cli/common/progress.ts';
import { counted } from '../../../service/cli/text/folded.ts';
import { formatZooKeeperId } from '../../../service/model/lease-id.ts';
import type { ZooKeeperSummary } from '../migrate/zookeeper-files.ts';

/** The command `zk import`: creates the data directory of a new cluster from ZooKeeper's data. */
export const importZnodes = command({
  description: "create the first server of a new cluster from ZooKeeper's data",
  parameters: {
    '<data-dir>': kind.name('the dataDir of a stopped ZooKeeper server'),
    '--log-dir <dir>': kind.name("ZooKeeper's dataLogDir, if it has one"),
    '--without-log': kind.flag('accept a snapshot without any transaction log'),
    '--without-snapshot': kind.flag("accept the log of an ensemble's server without any snapshot"),
    '--data <dir>': kind.name('data directory to create (default: data/<id>)'),
    '-i, --id <name>': kind.name('name of the server (default: server1)'),
    '--cluster <name>': kind.name('name of the cluster (default: quorate)'),
  },
  examples: ['zk import /var/lib/zookeeper'],
  async run({ dataDir: directory, ...flags }, { json }) {
    const { importZooKeeper } = await import('../migrate/zookeeper-import.ts');
    const { restoreFrom } = await import('../../../service/tools/backup/restore-backup.ts');
    const { ImportRows } = await import('../../../service/tools/import-rows.ts');
    const { withStoreIn } = await import('../../../service/tools/temporary-store.ts');
    const read = async (store: Store) => {
      const rows = new ImportRows(store);
      const { summary: from, machine } = await importZooKeeper({ ...flags, directory }, rows);
      const origin = `ZooKeeper at zxid ${formatZooKeeperId(from.zxid)}`;
      const fingerprint = summaryText(from);
      return { from, machine, origin, fingerprint, replaces: [], backup: null };
    };
    const restored = await withProgress('imported', (reported) =>
      withStoreIn(tmpdir(), (store) => restoreFrom(() => read(store), flags, reported, store)),
    );
    warnOfClock(restored);
    if (json) return printJson(restored);
    const { data, from } = restored;
    print(`${printable(data)} contains ZooKeeper's state at ${summaryText(from)}`);
    print(startLines(restored).join('\n'));
  },
});

/** The command `zk export`: writes a data directory from which ZooKeeper can start. */
export const exportZnodes = command({
  description: 'write a data directory from which ZooKeeper can start',
  parameters: {
    '<data-dir>': kind.name('the dataDir to create'),
    '--data <dir>': kind.name('export this data directory of a stopped server instead'),
  },
  examples: ['zk export back', 'zk export back --data data/server1'],
  async run({ dataDir: directory, data }, context) {
    const save = await saverOf(context, data);
    const { exportZooKeeper } = await import('../migrate/zookeeper-export.ts');
    const summary = await withProgress('exported', (reported) =>
      exportZooKeeper(directory, (backup) => save(backup, reported), reported),
    );
    if (context.json) return printJson(summary);
    print(`${printable(directory)} contains a snapshot for ZooKeeper with ${summaryText(summary)}`);
    print('copy its directory version-2 into the dataDir of each ZooKeeper server');
    if (summary.hasTtlNodes) {
      print('set extendedTypesEnabled=true there, or ZooKeeper deletes nodes with a time to live');
    }
  },
});

function summaryText({ zxid, znodes, ephemerals, sessions }: ZooKeeperSummary): string {
  const nodes = `${counted(znodes, 'znode')} (${ephemerals} ephemeral)`;
  return `zxid ${formatZooKeeperId(zxid)}: ${nodes}, ${counted(sessions, 'session')}`;
}
