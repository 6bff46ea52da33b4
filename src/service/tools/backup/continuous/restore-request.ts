/**
 * Carries out a restore request: the setting `restore-from`, with which an operator rebuilds a lost
 * cluster on servers with empty disks. The first server claims the request by a file beside the
 * backups, and restores. The other servers only join.
 *
 * Invariant: a request creates at most one cluster. Its file says `done` before that cluster runs,
 * so a setting that is left in place restores nothing again, whichever disks are lost later.
 */

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import * as v from 'valibot';
import { parseJson } from '../../../../core/base/encoding/schemas.ts';
import { invalidInput, unlessThrown } from '../../../../core/base/errors.ts';
import { randomHex } from '../../../server/data-directory/bootstrap.ts';
import { directoryAt, lockStopped } from '../../../server/data-directory/directory-access.ts';
import { peekIdentity } from '../../../server/migrations/migrate-directory.ts';
import { checkArguments, emptyRestored, type RestoreArguments } from '../restore-backup.ts';
import type { BackupFolder } from './backup-folder.ts';
import {
  onlyCluster,
  type RecoveryListener,
  type RecoveryTarget,
  restoreToPoint,
} from './recovery.ts';
import { writeOnce } from './write-once.ts';

/** The content of the file by which a server claims a restore request. */
const claimSchema = v.object({
  server: v.string(),
  /** The absolute path of the claiming server's data directory, which was empty at the time of the
   * claim. */
  data: v.string(),
  /** The random id that the restored data directory gets. A directory that an operator has restored
   * by hand has another id. */
  incarnation: v.string(),
  /** When the claim was written, in ISO 8601. */
  time: v.string(),
  done: v.boolean(),
});
type Claim = v.InferOutput<typeof claimSchema>;

/**
 * Restores this server's data directory, unless another server has claimed the restore request, or
 * the request is done.
 * @param folder the backup folder of the lost cluster
 * @returns the claim, the location of its file, and whether this call has completed the request
 * @throws QuorateError as `restoreToPoint`. The same server can then try again.
 */
export async function restoreOnce(
  folder: BackupFolder,
  options: RestoreArguments & { id: string; data: string; target: RecoveryTarget },
  listener: RecoveryListener,
): Promise<Claim & { readonly file: string; readonly hasRestored: boolean }> {
  const { id: server, data, target } = options;
  const { location } = await onlyCluster(folder);
  if (location !== folder.location) {
    // A parent folder is rejected: the new cluster will put its backups there too, and the parent
    // would then no longer identify one cluster.
    throw invalidInput(`name the folder of the lost cluster: ${location}`);
  }
  const name = `restore-to-${target.revision ?? target.timeMillis ?? 'end'}.json`;
  const file = `${location}/${name}`;
  const own = { server, data: resolve(data), time: new Date().toISOString(), done: false };
  let text = await folder.readText(name);
  if (text === null) {
    // The data directory must be empty before the claim. Then everything in it later comes from
    // this request, and may be removed for a retry.
    checkArguments(options);
    const wanted = JSON.stringify({ ...own, incarnation: randomHex() });
    text = await writeOnce(folder, { name, text: wanted, writer: server });
  }
  const claim = parseClaim(text, file);
  if (claim.done || claim.server !== server) return { ...claim, file, hasRestored: false };
  const { incarnation } = claim;
  if (claim.data !== own.data) {
    // The operator has named another directory since the claim. That directory must be empty too,
    // because its content does not come from this request.
    checkArguments(options);
    await folder.writeText(name, JSON.stringify({ ...own, incarnation }));
  }
  // An earlier attempt may have been killed at any point since the claim. A restore writes
  // `identity.json` last, so without that file the restore starts again.
  if (!existsSync(`${data}/identity.json`)) {
    await removeRemains(data);
    const restore = { ...options, incarnation, replaces: [] };
    const { isClockBehind } = await restoreToPoint(folder, restore, listener);
    if (isClockBehind) listener.warn("the data is ahead of this machine's clock: correct it");
  } else if (!(await isRestored(data, incarnation))) checkArguments(options);
  const completed = { ...own, incarnation, done: true };
  await folder.writeText(name, JSON.stringify(completed));
  return { ...completed, file, hasRestored: true };
}

/** Whether a data directory is the complete result of the restore request that chose this
 * incarnation id. */
async function isRestored(data: string, incarnation: string): Promise<boolean> {
  const identity = await peekIdentity(directoryAt(data));
  return identity?.incarnation === incarnation && existsSync(`${data}/log`);
}

function parseClaim(text: string, file: string): Claim {
  const claim = unlessThrown(() => parseJson(claimSchema, text, 'the request'));
  if (claim !== null) return claim;
  const advice = 'delete it, unless a cluster that was restored from here still runs';
  throw invalidInput(`${file} is damaged: ${advice}`);
}

/** Removes the files that a killed restore has left. The directory's lock protects a restore that
 * is still running. */
async function removeRemains(data: string): Promise<void> {
  if (!existsSync(data)) return;
  using _lock = await lockStopped(data);
  emptyRestored(data);
}
