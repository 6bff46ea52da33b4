/**
 * etcd's snapshot files in `quorate snapshot`, and the flags of `etcdctl snapshot restore`.
 */

import { sizeText } from '../../../core/base/text/units.ts';
import type { SnapshotFormat } from '../../../service/cli/backup/snapshot-format.ts';
import { defined, kind } from '../../../service/cli/common/arguments.ts';
import type { Values } from '../../../service/cli/common/parameters.ts';
import { counted } from '../../../service/cli/text/folded.ts';
import type { RestoreArguments } from '../../../service/tools/backup/restore-backup.ts';
import type { EtcdSummary } from '../files/etcd-file.ts';

const restoreParameters = {
  '--name <name>': kind.name('etcd: --id, with the data in <name>.etcd', { conflicts: ['id'] }),
  '--data-dir <dir>': kind.name('etcd: as --data', { conflicts: ['data'] }),
  '--initial-cluster-token <name>': kind.name('etcd: as --cluster', { conflicts: ['cluster'] }),
  '--initial-cluster <name=url,...>': kind.name('etcd: all members, if the start names none'),
  '--initial-advertise-peer-urls <urls>': kind.name('etcd: not needed: the start sets them'),
  '--mark-compacted': kind.flag('etcd: not needed: lost revisions always count as compacted'),
};

/** The format of the file that `etcdctl snapshot save` writes. */
export const etcdSnapshots: SnapshotFormat = {
  name: 'etcd',
  help: 'a file from which etcd can start',
  restoreParameters,
  restoreOptions,
  async recognises(file) {
    const { isEtcdSnapshot } = await import('../migrate/etcd-import.ts');
    return isEtcdSnapshot(file);
  },
  async save(file, backUp, reported) {
    const { exportEtcd } = await import('../migrate/etcd-export.ts');
    const summary = await exportEtcd(file, backUp, reported);
    const note =
      `etcd cannot hold streams (${summary.streams}), their consumer groups, znodes ` +
      `(${summary.znodes}), idempotency keys and the policy: they are not in the file`;
    return { summary, text: summaryText(summary), note };
  },
  async verify(file, reported) {
    const { verifyEtcd } = await import('../migrate/etcd-import.ts');
    const summary = await verifyEtcd(file, reported);
    return { summary, text: summaryText(summary) };
  },
  async restore(file, options, reported) {
    const { restoreEtcd } = await import('../migrate/etcd-restore.ts');
    const restored = await restoreEtcd(file, options, reported);
    const note = `its revisions continue at ${restored.revision}, above all that etcd has used`;
    return { restored, text: summaryText(restored.from), note };
  },
};

/** If etcd's flags are used, the name and the data directory have the defaults of
 * `quorate etcd`. */
async function restoreOptions(
  flags: Values<typeof restoreParameters> & { readonly id?: string },
): Promise<RestoreArguments> {
  const { name, dataDir, initialClusterToken: token } = flags;
  const isEtcd = (name ?? dataDir ?? flags.initialCluster) !== undefined;
  const { initialCluster, nameOf } = await import('../migrate/etcd-cluster-flags.ts');
  const member = flags.id ?? name ?? (isEtcd ? 'default' : undefined);
  const id = flags.id ?? (member && nameOf(member));
  const data = dataDir ?? (isEtcd ? `${member}.etcd` : undefined);
  const { peers } = initialCluster(flags.initialCluster, member ?? '');
  return defined({ id, data, cluster: token && nameOf(token), peers });
}

function summaryText(summary: EtcdSummary): string {
  const { revision, oldestRevision, keys, leases } = summary;
  const counts = `${counted(keys, 'key')}, ${counted(leases, 'lease')}`;
  const file = `${sizeText(summary.bytes)}, SHA-256 ${summary.sha256}`;
  return `a snapshot of etcd with revisions ${oldestRevision} to ${revision}, ${counts}, ${file}`;
}
