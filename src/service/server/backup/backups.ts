/**
 * Runs the continuous backups of a server. While the server is on duty for them, it runs an agent:
 * a child process that ships the log to the backup store and takes full backups
 * (tools/backup/continuous). The leader is on duty, and so are the next members while those before
 * them fail (`backupStatus`). Gossip distributes what each server reports.
 *
 * Invariants: the server waits for the agent only when it stops, and not for long. The alarm
 * depends only on the age of the newest state that can be restored, whatever makes that state old.
 * Without such a state, the age counts from the start of the duty. The alarm is also on while the
 * servers do not see the same store, because a restore from one of them may then be old.
 */

import { readFileSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import * as path from 'node:path';
import type { BaseDeps } from '../../../core/base/base-deps.ts';
import type { Timer } from '../../../core/base/clock.ts';
import { backupErrorBytesMax } from '../../../core/base/encoding/text-limits.ts';
import { unlessThrown } from '../../../core/base/errors.ts';
import { futureBackupMillisMax } from '../../../core/base/limits.ts';
import { nodeClock } from '../../../core/base/node-clock.ts';
import { oneLine } from '../../../core/base/text/one-line.ts';
import type { MemberRecord } from '../../../core/transport/messages/member-record.ts';
import type { ClusterStatus } from '../../proto/client/client-messages.ts';
import type { ServerConfig } from '../settings/config.ts';
import {
  type AgentReport,
  type CommandOptions,
  finishMillisMax,
  type OwnServer,
  runSnapshotCommand,
  temporaryNameFor,
} from './commands.ts';

/** With continuous backups, servers keep their log entries for this long, milliseconds. So shipping
 * can continue after an outage of the backup store, also under another leader. The setting
 * `catch-up-bytes` limits the size of the kept log. */
export const unshippedMillisMax = 300_000;

/** How often a server checks whether it is on duty to ship backups, milliseconds. */
const pollMillis = 250;

/** The backup alarm is raised when the newest state that can be restored is older than this,
 * milliseconds. It covers several rounds of the backup agent. */
const lateMillis = 10_000;

/** How long a member waits before it ships backups in place of a member that fails to,
 * milliseconds. Most often the cause is the backup store, which then fails for all members. */
const substituteMillis = 60_000;

/** The pause before a backup agent (a child process) that has ended is started again, milliseconds.
 * During an alarm the pause is `lateMillis`. */
const restartMillis = 1000;

/** A backup agent (a child process) that shows no progress for this long is killed and replaced,
 * seconds. */
const silentSecondsMax = 30;

const unshared =
  "another server's backups are not in this server's store: they are lost, or backup-to is not " +
  'one place that all servers share';

export interface BackupsDeps extends BaseDeps {
  readonly status: () => ClusterStatus;
  /** The `backupAt` that each other member with backups gossips. */
  readonly othersTimes: () => readonly number[];
  /** Keeps, beyond a restart, the id of the cluster whose store is in doubt; empty: none is. */
  readonly doubt: { read(): string; write(clusterId: string): void };
  /** Runs the process that ships backups until it fails, or the signal in `options` ends it. */
  readonly runAgent: (options: CommandOptions) => Promise<void>;
}

/** One period in which this server is on duty to ship backups. Times are monotonic milliseconds. */
interface Duty {
  readonly clusterId: string | null;
  readonly beganAt: number;
  readonly end: AbortController;
  /** When the next backup agent may be started; null: an agent is running. */
  startAt: number | null;
  /** When the cluster had the newest state that can be restored. Until an agent reports such a
   * state, it is when this server began to ship. */
  restorableAt: number;
  /** Why the backup agent has reported no newer state; null: it has given no reason. */
  error: string | null;
}

/** How late the backups were when this server last knew it, milliseconds, and why. A new duty
 * begins with this lag. Otherwise each change of the leader would clear the alarm, and frequent
 * changes would prevent it. */
interface Lag {
  readonly clusterId: string | null;
  readonly millis: number;
  readonly error: string | null;
}

/** The continuous backups of one server. */
export class Backups {
  readonly #deps: BackupsDeps;
  #duty: Duty | null = null;
  #lag: Lag | null = null;
  /** The first of the members on duty, and since when it is that, in monotonic milliseconds. */
  #first: { readonly name: string | undefined; readonly since: number } | null = null;
  #fullAt = 0;
  /** The cluster to which `#fullAt` and `#isUnshared` belong. */
  #clusterId: string | null = null;
  /** True since the store has lacked a full backup of another server, until another server has seen
   * the newest one in this store. In an alarm the next member ships too, and so settles that. */
  #isUnshared = false;
  #alarm: string | null = null;
  #timer: Timer | null = null;
  /** Makes the running backup agent ship at once. */
  #hurry = (): void => {};
  /** Called after each round of the backup agent with the index of the last entry in the backup
   * store, or with null when the agent has ended. */
  #shipped = (_index: number | null): void => {};
  #finishing: Promise<void> | null = null;

  constructor(deps: BackupsDeps) {
    this.#deps = deps;
  }

  /** The state of this server's backups, for the record that it gossips to the others. */
  get report(): Pick<MemberRecord, 'backupAt' | 'backupError'> {
    return { backupAt: this.#fullAt, backupError: this.#alarm ?? undefined };
  }

  start(): void {
    this.#timer = this.#deps.clock.after(pollMillis, () => {
      this.#poll();
      this.start();
    });
  }

  /** If this server is on duty for backups, waits a few seconds until all entries that it has
   * applied are shipped. Call it before a stop, because no other server may be left to ship them. A
   * failure is only logged. */
  finish(): Promise<void> {
    this.#finishing ??= this.#finish();
    return this.#finishing;
  }

  async #finish(): Promise<void> {
    const { clock, log, status } = this.#deps;
    // Polling stops first. The other servers may be stopping too, and a change of the leader would
    // end this server's duty before its last entries are shipped.
    this.#timer?.cancel();
    if (this.#duty === null) return;
    const { appliedIndex } = status();
    const mayWork =
      (this.#alarm === null || this.#alarm === unshared) && this.#duty.startAt === null;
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
    this.#stopAgent();
  }

  /** Ends the backup agent and clears the alarm. */
  #stopAgent(): void {
    this.#duty?.end.abort();
    this.#duty = null;
    this.#alarm = null;
  }

  #poll(): void {
    const { clock, status } = this.#deps;
    const { backup, self, clusterId, members } = status();
    this.#checkShared(clusterId, members);
    const rank = backup?.shippers.indexOf(self.name) ?? -1;
    if (rank === -1 || clusterId !== this.#duty?.clusterId) this.#stopAgent();
    const now = clock.monotonicMillis();
    const name = backup?.shippers[0];
    const hasChanged = this.#first === null || name !== this.#first.name;
    if (hasChanged) this.#first = { name, since: now };
    if (clusterId !== this.#lag?.clusterId) this.#lag = null;
    if (rank !== 0 && name !== undefined) this.#watchFirst(clusterId, backup?.error ?? null);
    if (rank === -1) return;
    const end = new AbortController();
    const isNew = this.#duty === null || hasChanged;
    this.#duty ??= { clusterId, beganAt: now, end, startAt: now, restorableAt: now, error: null };
    const duty = this.#duty;
    if (rank === 0 && isNew && this.#lag !== null) {
      duty.restorableAt = Math.min(duty.restorableAt, now - this.#lag.millis);
      duty.error ??= this.#lag.error;
    }
    if (rank > 0 && now < duty.beganAt + substituteMillis) duty.restorableAt = now;
    else if (duty.startAt !== null && now >= duty.startAt) this.#startAgent(duty);
    const millis = now - duty.restorableAt;
    if (rank === 0) this.#lag = { clusterId, millis, error: duty.error };
    const reason = duty.error ?? 'the store is too slow, or does not answer';
    this.#setAlarm(millis > lateMillis ? reason : this.#isUnshared ? unshared : null);
  }

  /** Ends the doubt about the store once another server has seen its newest full backup, or no
   * other server takes backups. */
  #checkShared(clusterId: string | null, members: ClusterStatus['members']): void {
    const { doubt, othersTimes } = this.#deps;
    if (clusterId !== this.#clusterId)
      [this.#fullAt, this.#isUnshared] = [0, doubt.read() === clusterId];
    this.#clusterId = clusterId;
    if (!this.#isUnshared) return;
    const times = othersTimes();
    // Just after a start, the other members have not said yet whether they take backups.
    const isAlone = times.length === 0 && members.every(({ version }) => version !== null);
    this.#isUnshared = !isAlone && (this.#fullAt === 0 || !times.includes(this.#fullAt));
    if (!this.#isUnshared) doubt.write('');
  }

  /** Follows the lag while another member is the first on duty. If that member has had no alarm for
   * longer than an alarm takes, its backups work. */
  #watchFirst(clusterId: string | null, error: string | null): void {
    const millis = this.#deps.clock.monotonicMillis() - (this.#first?.since ?? 0);
    if (error !== null) this.#lag = { clusterId, millis: lateMillis + pollMillis, error };
    else if (millis > lateMillis) this.#lag = null;
  }

  #startAgent(duty: Duty): void {
    const { clock, log, runAgent } = this.#deps;
    duty.startAt = null;
    // The agent's first listing of the store must show what other servers have stored before.
    const latest = clock.wallMillis() + futureBackupMillisMax;
    let expectedAt = Math.max(0, ...this.#deps.othersTimes().filter((at) => at < latest));
    const printed = (report: AgentReport): void => {
      if ('notDeleted' in report) {
        return log.warn({ reason: report.notDeleted }, 'old backups could not be deleted');
      }
      if ('filesLost' in report) return log.error({}, 'backups have disappeared from the store');
      if ('fullFailed' in report) {
        return log.warn({ reason: report.fullFailed }, 'a full backup has failed');
      }
      if ('isUnconditional' in report) {
        return log.warn({}, 'the store of the backups has no conditional writes');
      }
      const { fullAt, ageMillis, error, index } = report;
      if (index !== undefined) {
        this.#shipped(index);
        if (fullAt < expectedAt) [this.#isUnshared, this.#fullAt] = [true, fullAt];
        if (fullAt < expectedAt) this.#deps.doubt.write(duty.clusterId ?? '');
        expectedAt = 0;
      }
      duty.error = error;
      if (ageMillis !== null) duty.restorableAt = clock.monotonicMillis() - ageMillis;
      if (fullAt === 0 || fullAt === this.#fullAt) return;
      this.#fullAt = fullAt;
      log.info({ takenAt: new Date(fullAt).toISOString() }, 'the store has a full backup');
    };
    const started = (hurry: () => void): void => {
      this.#hurry = hurry;
    };
    runAgent({ printed, started, signal: duty.end.signal, silentSecondsMax }).then(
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
 * @param server returns how a command reaches the server */
export async function continuousBackups(
  config: ServerConfig,
  deps: Omit<BackupsDeps, 'runAgent' | 'clock' | 'doubt'>,
  server: () => OwnServer,
): Promise<Backups | null> {
  const { backupTo, backupEvery, backupRetention, backupKeyFile } = config;
  if (backupTo === null) return null;
  const directory = temporaryDirectory(path.resolve(config.data));
  // A crash may have left a partial backup here. A failure to remove it is ignored, because the
  // backup agent reports its own errors.
  await rm(directory, { recursive: true, force: true }).catch(() => {});
  const args = ['agent', '--location', backupTo, '--temporary', directory];
  args.push('--every', `${backupEvery}ms`, '--retention', `${backupRetention}ms`);
  if (backupKeyFile !== null) args.push('--key-file', backupKeyFile);
  const runAgent = (options: CommandOptions) =>
    runSnapshotCommand(args, { ...options, server: server() });
  const file = path.join(config.data, 'backups-in-doubt');
  const doubt = {
    read: () => unlessThrown(() => readFileSync(file, 'utf8')) ?? '',
    // On a full disk the doubt lasts only as long as the process.
    write: (id: string) => void unlessThrown(() => writeFileSync(file, id, { mode: 0o600 })),
  };
  return new Backups({ ...deps, clock: nodeClock, runAgent, doubt });
}

/** The directory in which a full backup is written and verified. Unless TMPDIR is set, it is inside
 * the data directory: unencrypted data should not leave that volume, and /tmp may be in memory. The
 * directory is deleted with all its content, so it has a name that no operator would choose. */
function temporaryDirectory(data: string): string {
  if (!process.env['TMPDIR']) return path.join(data, 'full-backup-in-progress.tmp');
  return temporaryNameFor('backup', data);
}
