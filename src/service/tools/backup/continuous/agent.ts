/**
 * The child process that a server starts for its continuous backups. The process runs a `Shipper`,
 * which uploads the log, and reports after each round. The server never waits for the process, so
 * an object store that hangs cannot block the server.
 *
 * Invariant: a full backup ends before it fills the disk of its temporary file.
 */

import * as fs from 'node:fs';
import * as path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Clock } from '../../../../core/base/clock.ts';
import { hasCode } from '../../../../core/base/errors.ts';
import { nodeClock } from '../../../../core/base/node-clock.ts';
import { formatSize, mebibyte } from '../../../../core/base/text/units.ts';
import { spaceOf } from '../../../../core/storage/disk/node-disk.ts';
import { type OwnServer, saveByCommand } from '../../../server/backup/commands.ts';
import { temporaryPath } from '../../temporary-path.ts';
import type { BackupSummary } from '../backup.ts';
import { withDeadline } from './retrying-store.ts';
import { Shipper, type ShipperDeps, type ShippingPlan } from './shipper.ts';

/** The time between two uploads of the log, milliseconds. Of the promised 5 seconds until a write
 * is backed up, this leaves 3 for the upload or for a new leader. A shorter time would cost more
 * requests, for which S3 charges. */
const roundMillis = 2000;

/** The pause between two uploads while more of the log is waiting, milliseconds. The server may not
 * have the next entries on disk yet. */
const catchUpMillis = 10;

/** The backup agent ends if one round of uploads takes this long, milliseconds. Each call in a
 * round has a deadline, but a store that answers very slowly meets them all. */
const roundMillisMax = 600_000;

/** A full backup is aborted when its disk has fewer free bytes than `freeBytesMin`, which is
 * checked every `freeSpaceMillis`. A server needs half of that space for its log. */
const freeBytesMin = 256 * mebibyte;
const freeSpaceMillis = 100;

export interface AgentDeps extends Pick<ShipperDeps, 'folder' | 'readLog' | 'report'> {
  /** How `quorate snapshot save` reaches the server. */
  readonly server: OwnServer;
  /** The directory that is created for each full backup, and removed after the upload. */
  readonly temporaryDirectory: string;
  /** Called once with a function that makes the next round of uploads begin at once. */
  readonly onHurry?: (hurry: () => void) => void;
}

/** Uploads the log and full backups for ever.
 * @throws QuorateError if the server cannot be read, or the object store hangs. The server then
 * starts a new agent. */
export async function runAgent(
  plan: ShippingPlan,
  deps: AgentDeps,
  clock: Clock = nodeClock,
): Promise<never> {
  const shipper = new Shipper(plan, {
    ...deps,
    withBackup: (use) => takeBackup(deps, use),
    wallMillis: () => clock.wallMillis(),
    monotonicMillis: () => clock.monotonicMillis(),
  });
  let hurry = (): void => {};
  deps.onHurry?.(() => hurry());
  for (;;) {
    const pause = new Promise<void>((resolve) => {
      hurry = resolve;
      setTimeout(resolve, roundMillis);
    });
    const isBehind = await withDeadline(clock, roundMillisMax, () =>
      runRound(shipper, deps.report),
    );
    await (isBehind ? sleep(catchUpMillis) : pause);
  }
}

/** Lets a shipper upload once, and reports what can be restored then.
 * @returns whether more of the log is waiting, and the store works
 * @throws QuorateError for all errors but those of the store */
export async function runRound(shipper: Shipper, report: ShipperDeps['report']): Promise<boolean> {
  try {
    const isComplete = await shipper.ship();
    const { fullAt, ageMillis, error, index } = shipper;
    report({ fullAt, ageMillis, error, index });
    return !isComplete;
  } catch (error) {
    if (!hasCode(error, 'DISK_FAILED')) throw error;
    report({ fullAt: shipper.fullAt, ageMillis: null, error: error.message });
    return false;
  }
}

async function takeBackup(
  { server, temporaryDirectory }: AgentDeps,
  use: Parameters<ShipperDeps['withBackup']>[0],
): Promise<void> {
  fs.rmSync(temporaryDirectory, { recursive: true, force: true });
  fs.mkdirSync(temporaryDirectory, 0o700);
  using directory = temporaryPath(temporaryDirectory);
  const file = path.join(directory.path, 'full.backup');
  const tooFull = new AbortController();
  const checkFreeSpace = (): void => {
    if (spaceOf(fs.statfsSync(path.dirname(directory.path))).freeBytes >= freeBytesMin) return;
    const message = `a full backup leaves less than ${formatSize(freeBytesMin)} free`;
    const advice = `free some space for ${directory.path}, or set TMPDIR to another disk`;
    tooFull.abort(new Error(`${message}: ${advice}`));
  };
  checkFreeSpace();
  const watch = setInterval(checkFreeSpace, freeSpaceMillis);
  const saving = saveByCommand(file, server, { signal: tooFull.signal });
  const saved = (await saving.finally(() => clearInterval(watch))) as BackupSummary;
  const { index, revision, time } = saved;
  await use(file, { index, revision, timeMillis: Date.parse(time) });
}
