/**
 * Exports the keys, their history, the leases and the users of a cluster as a snapshot file of etcd
 * (../files/etcd-file.ts). The export takes a backup first, and converts the backup.
 */

import * as fs from 'node:fs';
import * as path from 'node:path';
import { type Reported, withSavedState } from '../../../service/tools/backup/backup.ts';
import { saveFile } from '../../../service/tools/backup/save-file.ts';
import { type EtcdSummary, etcdSummary, leftOutOf } from '../files/etcd-file.ts';
import { etcdStorage } from '../files/etcd-storage.ts';

/** The summary of an exported etcd snapshot, with the numbers of streams and znodes, which the
 * export leaves out. */
export interface Exported extends EtcdSummary {
  readonly streams: number;
  readonly znodes: number;
}

/**
 * Writes a snapshot file of etcd.
 * @param save writes a backup of the cluster to the given file
 * @throws QuorateError when the disk fails; errors of `save`.
 */
export function exportEtcd(
  file: string,
  save: (backup: string) => Promise<unknown>,
  reported: Reported,
): Promise<Exported> {
  return withSavedState(path.dirname(file), save, reported, async (machine) => {
    /** The part that was written last. At the end, this is the SHA-256 of all other parts. */
    let last: Uint8Array = new Uint8Array(0);
    const parts = function* (): Generator<Uint8Array> {
      for (const part of etcdStorage.snapshot(machine)) {
        if (part === null) continue;
        last = part.bytes;
        yield last;
      }
    };
    const bytes = await saveFile(file, { parts: parts(), check: (name) => fs.statSync(name).size });
    const about = { file, bytes, sha256: last.toHex(), revision: machine.revision };
    return { ...etcdSummary(about, machine), ...leftOutOf(machine) };
  });
}
