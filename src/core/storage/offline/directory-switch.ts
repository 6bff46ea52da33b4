/**
 * Replaces the contents of a data directory by a restored cluster, for `force-new-cluster`. The
 * data directory may be a mount point, so it cannot be renamed as a whole.
 *
 *   force-new-cluster.work/restored/       the new log and snapshot, until they are moved in
 *   force-new-cluster.work/identity.json   the new identity; writing this file commits the switch
 *   before-ID/                             the old data directory, complete
 *
 * Invariant: no old file changes before the commit. After the commit, `finishSwitch` reaches the
 * new directory from wherever a crash or an error has stopped it.
 */

import { type Identity, loadIdentity, saveIdentity } from '../directory/directory-files.ts';
import type { CheckedDirectory } from '../disk/checked-file.ts';
import type { Disk } from '../disk/disk.ts';
import { promised } from '../disk/disk-errors.ts';

/** The parts of a data directory that belong to one cluster, besides its identity. */
const clusterParts = ['log', 'snapshots', 'store', 'incoming'];

/** The directories within the data directory `data` in which `force-new-cluster` prepares the new
 * contents. */
export function switchPaths(data: string) {
  const work = `${data}/force-new-cluster.work`;
  return { work, restored: `${work}/restored` };
}

/** The directory to which `force-new-cluster` moves the old data.
 * @param clusterId the id of the new cluster */
export function asideDirectory(data: string, clusterId: string): string {
  return `${data}/before-${clusterId.slice(0, 12)}`;
}

/** Commits the switch to the new cluster, by writing the new identity into the work directory. The
 * restored directory must be complete and on disk.
 * @throws QuorateError when the disk fails; the switch may be committed nevertheless. */
export function commitSwitch(data: CheckedDirectory, next: Identity): Promise<void> {
  const directory = switchPaths(data.directory).work;
  return promised((done) => saveIdentity({ ...data, directory }, next, done));
}

/** If a switch to a new cluster was committed, moves the old data aside and the new data in,
 * durably. Afterwards the work directory may be deleted. @throws QuorateError when the disk
 * fails. */
export async function finishSwitch(data: CheckedDirectory): Promise<void> {
  const { disk, directory } = data;
  const { work, restored } = switchPaths(directory);
  const next = await identityIn({ ...data, directory: work });
  if (!next?.membership) return;
  const old = await identityIn(data);
  if (old?.incarnation === next.incarnation) return;
  // The new log is the first part to be moved in. If it has left `restored`, the data directory
  // already has new parts, which must not be moved aside as old data.
  if (await hasFiles(disk, `${restored}/log`)) {
    const aside = asideDirectory(directory, next.membership.clusterId);
    await promised((done) => disk.makeDirectory(aside, done));
    if (old) await promised((done) => saveIdentity({ ...data, directory: aside }, old, done));
    await promised((done) => disk.syncDirectory(directory, done));
    await moveParts(disk, directory, aside);
  }
  await moveParts(disk, restored, directory);
  await promised((done) => saveIdentity(data, next, done));
}

/** Moves a cluster's subdirectories (log, store, …) from one directory to another, and skips
 * missing subdirectories. Each rename is on disk before the next begins. */
async function moveParts(disk: Disk, from: string, to: string): Promise<void> {
  for (const name of clusterParts) {
    await promised((done) => {
      disk.rename(`${from}/${name}`, `${to}/${name}`, (error) => {
        done(error?.code === 'ENOENT' ? null : error);
      });
    });
    await promised((done) => disk.syncDirectory(to, done));
    await promised((done) => disk.syncDirectory(from, done));
  }
}

function identityIn(directory: CheckedDirectory): Promise<Identity | null> {
  return promised((done) => loadIdentity(directory, done));
}

function hasFiles(disk: Disk, directory: string): Promise<boolean> {
  return promised((done) => {
    disk.list(directory, (error, names) => {
      done(error?.code === 'ENOENT' ? null : error, names.length > 0);
    });
  });
}
