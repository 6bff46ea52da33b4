/**
 * The process that a server starts for its continuous backups. It runs a `Shipper`, and reports
 * after each round. The server never waits for it, so a store that hangs costs only this process.
 *
 * Invariant: a full backup ends before it fills the disk of its temporary file.
 */

import * as fs from 'node:fs';
import * as path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Clock } from '../../../base/clock.js';
import { hasCode, QuorateError } from '../../../base/errors.js';
import { nodeClock } from '../../../base/node-clock.js';
import { formatSize, mebibyte } from '../../../base/text/units.js';
import { type AgentReport, saveByCommand } from '../../../server/backup/commands.js';
import { temporaryPath } from '../../temporary-path.js';
import type { BackupSummary } from '../backup.js';
import { Shipper, type ShipperDeps, type ShippingPlan } from './shipper.js';

/** The time between files of the log, milliseconds. It leaves 3 of the promised 5 seconds for the
 * upload, or for a new leader. A shorter one would cost more requests, for which S3 charges. */
const roundMillis = 2000;

/** The pause while there is more to ship, milliseconds. The server may not have it on disk yet. */
const catchUpMillis = 10;

/** The agent ends if a round takes this long, milliseconds. Not all that it waits for has a
 * timeout, and AWS's SDK would keep waiting for the same credentials in the next round. */
const roundMillisMax = 600_000;

/** A full backup is given up when its disk has less space, which is looked at this often. A server
 * needs half of it for its log. */
const freeBytesMin = 256 * mebibyte;
const freeSpaceMillis = 100;

export interface AgentDeps extends Pick<ShipperDeps, 'folder' | 'readLog'> {
  /** The options with which a command reaches the server. */
  readonly connection: readonly string[];
  /** Is created for each full backup, and removed after it. */
  readonly temporaryDirectory: string;
  readonly report: (report: AgentReport) => void;
  /** Gets a function that makes the next round begin at once. */
  readonly onHurry?: (hurry: () => void) => void;
}

/** Ships for ever.
 * @throws QuorateError if the server cannot be read, or the store hangs. A new agent follows. */
export async function runAgent(
  plan: ShippingPlan,
  deps: AgentDeps,
  clock: Clock = nodeClock,
): Promise<never> {
  const shipper = new Shipper(plan, {
    ...deps,
    withBackup: (use) => takeBackup(deps, use),
    pruneFailed: (reason) => deps.report({ notDeleted: reason }),
    filesLost: () => deps.report({ filesLost: true }),
    wallMillis: () => clock.wallMillis(),
  });
  let hurry = (): void => {};
  deps.onHurry?.(() => hurry());
  for (;;) {
    let pause = new Promise<void>((resolve) => {
      hurry = resolve;
      setTimeout(resolve, roundMillis);
    });
    try {
      const isComplete = await shipInTime(shipper, clock);
      const { fullAt, error, index } = shipper;
      if (isComplete) deps.report({ fullAt, error, index });
      else pause = sleep(catchUpMillis);
    } catch (error) {
      if (!hasCode(error, 'DISK_FAILED')) throw error;
      deps.report({ fullAt: shipper.fullAt, error: error.message });
    }
    await pause;
  }
}

function shipInTime(shipper: Shipper, clock: Clock): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const deadline = clock.after(roundMillisMax, () => {
      reject(new QuorateError('TIMEOUT', 'the store does not answer'));
    });
    shipper
      .ship()
      .finally(() => deadline.cancel())
      .then(resolve, reject);
  });
}

async function takeBackup(
  { connection, temporaryDirectory }: AgentDeps,
  use: Parameters<ShipperDeps['withBackup']>[0],
): Promise<void> {
  fs.rmSync(temporaryDirectory, { recursive: true, force: true });
  fs.mkdirSync(temporaryDirectory, 0o700);
  using directory = temporaryPath(temporaryDirectory);
  const file = path.join(directory.path, 'full.backup');
  const tooFull = new AbortController();
  const checkFreeSpace = (): void => {
    const { bavail, bsize } = fs.statfsSync(path.dirname(directory.path));
    if (bavail * bsize >= freeBytesMin) return;
    const message = `a full backup leaves less than ${formatSize(freeBytesMin)} free`;
    const advice = `free some space for ${directory.path}, or set TMPDIR to another disk`;
    tooFull.abort(new Error(`${message}: ${advice}`));
  };
  checkFreeSpace();
  const watch = setInterval(checkFreeSpace, freeSpaceMillis);
  const saving = saveByCommand(file, connection, tooFull.signal);
  const saved = (await saving.finally(() => clearInterval(watch))) as BackupSummary;
  const { index, revision, time } = saved;
  await use(file, { index, revision, timeMillis: Date.parse(time) });
}
