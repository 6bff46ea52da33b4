/**
 * Continuous backups, as the server sees them. While it is this server's turn, it runs an agent
 * that ships the log and takes full backups (tools/backup/continuous). It is the leader's turn, and that of
 * the next members while those before them fail (`backupStatus`). Gossip distributes what each
 * reports.
 *
 * Invariants: the server waits for the agent only when it stops, and not for long. If the agent
 * does not report success in time, for whatever reason, that is an alarm.
 */

import { rm } from 'node:fs/promises';
import * as path from 'node:path';
import type { Clock, Timer } from '../../base/clock.js';
import { backupErrorBytesMax } from '../../base/encoding/text-limits.js';
import type { Log } from '../../base/log.js';
import { oneLine } from '../../base/text/one-line.js';
import type { ClusterStatus } from '../../proto/client/client-messages.js';
import type { MemberRecord } from '../../transport/messages/member-record.js';
import type { ServerConfig } from '../settings/config.js';
import {
  type AgentReport,
  finishMillisMax,
  runSnapshotCommand,
  temporaryNameFor,
} from './commands.js';

/** Servers keep their log for this long, so that the agent can continue after an outage of the
 * store, also at another leader, milliseconds. `catch-up-bytes` limits it. */
export const unshippedMillisMax = 300_000;

/** How often a server checks whose turn it is, milliseconds. */
const pollMillis = 250;

/** The alarm is raised after this time without success, milliseconds: several rounds of the agent. */
const lateMillis = 10_000;

/** How long a member waits for the one before it to recover, milliseconds. Most often it is the
 * store that fails, for all of them. */
const substituteMillis = 60_000;

/** The pause before an agent that has ended is started again, milliseconds. During an alarm it is
 * `lateMillis`. */
const restartMillis = 1000;

/** An agent that does not run for this long is replaced, seconds. */
const agentSilentSecondsMax = 30;

export interface BackupsDeps {
  readonly clock: Clock;
  readonly log: Log;
  readonly status: () => ClusterStatus;
  /** Runs an agent until it fails, or the signal ends it.
   * @param started gets a function that makes the agent ship at once */
  readonly runAgent: (
    printed: (report: AgentReport) => void,
    end: AbortSignal,
    started: (hurry: () => void) => void,
  ) => Promise<void>;
}

/** One time in which it is this server's turn. Times are monotonic milliseconds. */
interface Duty {
  readonly clusterId: string | null;
  readonly beganAt: number;
  readonly end: AbortController;
  /** When the next agent may start; null: one runs. */
  startAt: number | null;
  /** The last success, or the end of the wait for another member. */
  succeededAt: number;
  /** The last error since then. */
  error: string | null;
}

/** The continuous backups of one server. */
export class Backups {
  readonly #deps: BackupsDeps;
  #duty: Duty | null = null;
  #fullAt = 0;
  #alarm: string | null = null;
  #timer: Timer | null = null;
  #hurry = (): void => {};
  /** Gets the last entry in the store after each round; null: the agent has ended. */
  #shipped = (_index: number | null): void => {};
  #finishing: Promise<void> | null = null;

  constructor(deps: BackupsDeps) {
    this.#deps = deps;
  }

  /** What this server tells the others. */
  get report(): Pick<MemberRecord, 'backupAt' | 'backupError'> {
    return { backupAt: this.#fullAt, backupError: this.#alarm ?? undefined };
  }

  start(): void {
    this.#timer = this.#deps.clock.after(pollMillis, () => {
      this.#poll();
      this.start();
    });
  }

  /** Has all that this server has applied shipped, if it is its turn. Call it before a stop: no
   * other server may be left to do that. It logs a failure. */
  finish(): Promise<void> {
    this.#finishing ??= this.#finish();
    return this.#finishing;
  }

  async #finish(): Promise<void> {
    const { clock, log, status } = this.#deps;
    // The turn must not end now, because the other servers stop too.
    this.#timer?.cancel();
    if (this.#duty === null) return;
    const { appliedIndex } = status();
    const mayWork = this.#alarm === null && this.#duty.startAt === null;
    const isShipped = await new Promise<boolean>((resolve) => {
      if (!mayWork) return resolve(false);
      const late = clock.after(finishMillisMax, () => resolve(false));
      this.#shipped = (index) => {
        if (index !== null && index < appliedIndex) return this.#hurry();
        late.cancel();
        resolve(index !== null);
      };
      this.#hurry();
    });
    this.#shipped = () => {};
    if (isShipped) return;
    log.warn({}, 'the last writes are not in the backups, unless another server ships them');
  }

  stop(): void {
    this.#timer?.cancel();
    this.stopAgent();
  }

  /** Ends the agent. The next one gets the present options. */
  stopAgent(): void {
    this.#duty?.end.abort();
    this.#duty = null;
    this.#alarm = null;
  }

  #poll(): void {
    const { clock, status } = this.#deps;
    const { backup, self, clusterId } = status();
    const rank = backup?.shippers.indexOf(self.name) ?? -1;
    if (rank === -1 || clusterId !== this.#duty?.clusterId) this.stopAgent();
    if (rank === -1) return;
    const now = clock.monotonicMillis();
    const end = new AbortController();
    this.#duty ??= { clusterId, beganAt: now, end, startAt: now, succeededAt: now, error: null };
    const duty = this.#duty;
    if (rank > 0 && now < duty.beganAt + substituteMillis) duty.succeededAt = now;
    else if (duty.startAt !== null && now >= duty.startAt) this.#startAgent(duty);
    const isLate = now > duty.succeededAt + lateMillis;
    this.#setAlarm(isLate ? (duty.error ?? 'the store is too slow, or does not answer') : null);
  }

  #startAgent(duty: Duty): void {
    const { clock, log, runAgent } = this.#deps;
    duty.startAt = null;
    const printed = (report: AgentReport): void => {
      if ('notDeleted' in report) {
        return log.warn({ reason: report.notDeleted }, 'old backups could not be deleted');
      }
      if ('filesLost' in report) return log.error({}, 'backups have disappeared from the store');
      const { fullAt, error, index } = report;
      if (index !== undefined) this.#shipped(index);
      duty.error = error;
      if (error === null) duty.succeededAt = clock.monotonicMillis();
      if (fullAt === 0 || fullAt === this.#fullAt) return;
      this.#fullAt = fullAt;
      log.info({ takenAt: new Date(fullAt).toISOString() }, 'the store has a full backup');
    };
    const started = (hurry: () => void): void => {
      this.#hurry = hurry;
    };
    runAgent(printed, duty.end.signal, started).then(
      () => ended('the agent has ended'),
      (error: Error) => ended(error.message),
    );
    const ended = (reason: string): void => {
      if (duty === this.#duty) this.#shipped(null);
      duty.error = reason;
      duty.startAt = clock.monotonicMillis() + (this.#alarm === null ? restartMillis : lateMillis);
    };
  }

  #setAlarm(reason: string | null): void {
    const { log } = this.#deps;
    const alarm = reason && oneLine(reason, backupErrorBytesMax);
    if (alarm === this.#alarm) return;
    this.#alarm = alarm;
    if (reason === null) log.info({}, 'backups work again');
    else log.error({ reason }, 'backups fail');
  }
}

/** The continuous backups of a server; null: none are configured.
 * @param connection returns the options with which a command reaches the server */
export async function continuousBackups(
  config: ServerConfig,
  deps: Omit<BackupsDeps, 'runAgent'>,
  connection: () => readonly string[],
): Promise<Backups | null> {
  const { backupTo, backupEvery, backupRetention, backupKeyFile } = config;
  if (backupTo === null) return null;
  const directory = temporaryDirectory(path.resolve(config.data));
  // What a crash has left. The agent reports an error.
  await rm(directory, { recursive: true, force: true }).catch(() => {});
  const args = ['agent', '--location', backupTo, '--temporary', directory];
  args.push('--every', `${backupEvery}ms`, '--retention', `${backupRetention}ms`);
  if (backupKeyFile !== null) args.push('--key-file', backupKeyFile);
  return new Backups({
    ...deps,
    runAgent: (printed, signal, started) => {
      const options = { printed, signal, started, silentSecondsMax: agentSilentSecondsMax };
      return runSnapshotCommand([...args, ...connection()], options);
    },
  });
}

/** Where a full backup is written and verified. By default it does not leave the volume of the
 * data before it is encrypted, and /tmp may be in memory. It is deleted with all its content, so
 * its name is none that an operator would choose. */
function temporaryDirectory(data: string): string {
  if (!process.env['TMPDIR']) return path.join(data, 'full-backup-in-progress.tmp');
  return temporaryNameFor('backup', data);
}
