/**
 * Takes scheduled backups. All servers with this setting watch the age of the cluster's last good
 * backup, which gossip distributes. When a backup is due, the leader takes it. If none appears
 * within 10 minutes, because the leader has no schedule, space or directory, the next member tries.
 *
 * The command `quorate snapshot save` takes the backup in a process of its own. It reads the file
 * back before that gets its final name, and uses neither heap nor time of the server.
 *
 * Invariants: old backups are deleted only after a new one is complete and verified. The server
 * never waits for their directory, which may be on an unreachable network disk. It never creates
 * that directory, which may be the mount point of a missing disk.
 */

import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import * as os from 'node:os';
import * as path from 'node:path';
import type { Clock, Timer } from '../base/clock.js';
import type { Log } from '../base/log.js';
import { portOf } from '../encoding/addresses.js';
import { temporarySuffix } from '../storage/segments/segment-files.js';
import type { ClusterStatus } from '../wire/client/client-messages.js';
import type { ServerConfig } from './config.js';
import { ownProgram } from './own-program.js';
import { localAddress } from './remote-status.js';

/** How often a server checks whether a backup is due, milliseconds. Two checks in a row must agree:
 * a server that has just started reports its own backups only a second later. */
const lookMillis = 3000;

/** How long a member waits for the one before it to take a due backup, and after a failed one,
 * milliseconds. Most backups take less. */
const turnMillis = 600_000;

/** An incomplete file that was begun within this time may be the work of another server that shares
 * the directory, milliseconds. No backup takes a day. */
const abandonedMillis = 86_400_000;

/** The schedule. */
export interface BackupPlan {
  readonly everyMillis: number;
  readonly directory: string;
  readonly keep: number;
  readonly cluster: string;
}

export interface BackupsDeps {
  readonly clock: Clock;
  readonly log: Log;
  readonly status: () => ClusterStatus;
  /** Creates a complete and verified file, or creates none and rejects with the reason. */
  readonly save: (file: string) => Promise<void>;
}

/** The scheduled backups of one server. */
export class Backups {
  readonly #plan: BackupPlan;
  readonly #deps: BackupsDeps;
  #lastAt = 0;
  /** Since when a backup is due, monotonic milliseconds; null: none is. */
  #dueSince: number | null = null;
  /** Set after a failed backup. */
  #waitUntil = 0;
  #timer: Timer | null = null;
  #isStopped = false;
  /** The cluster whose existing backups this server has looked for. */
  #clusterId: string | null = null;

  constructor(plan: BackupPlan, deps: BackupsDeps) {
    this.#plan = plan;
    this.#deps = deps;
  }

  /** When this server took its last good backup, milliseconds since 1970; 0: never. */
  get lastAt(): number {
    return this.#lastAt;
  }

  start(): void {
    if (this.#isStopped) return;
    this.#timer = this.#deps.clock.after(lookMillis, () => {
      void this.look().then(() => this.start());
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** Takes a backup if it is this server's turn. Never rejects. */
  async look(): Promise<void> {
    const { clock, log, status: statusNow, save } = this.#deps;
    const status = statusNow();
    const { clusterId } = status;
    if (clusterId === null) return;
    if (clusterId !== this.#clusterId) {
      // Gossip reports them to the others before the next look.
      this.#clusterId = clusterId;
      this.#lastAt = timeOf((await this.#files()).at(-1) ?? '');
      return;
    }
    const now = clock.monotonicMillis();
    const ageMillis = status.backup?.ageMillis ?? Number.POSITIVE_INFINITY;
    if (ageMillis < this.#plan.everyMillis) {
      this.#dueSince = null;
      return;
    }
    this.#dueSince ??= now;
    const turn = turnOf(status);
    if (turn === null || now < this.#waitUntil) return;
    if (now < this.#dueSince + lookMillis + turn * turnMillis) return;
    const at = clock.wallMillis();
    const name = this.#nameOf(at);
    const file = path.join(this.#plan.directory, name);
    try {
      await save(file);
      this.#lastAt = timeOf(name);
      this.#dueSince = null;
      log.info({ file, millis: Math.round(clock.monotonicMillis() - now) }, 'backup saved');
      await this.#deleteOld(name).catch(({ message }: Error) => {
        log.warn({ reason: message }, 'old backups could not be deleted');
      });
    } catch (error) {
      this.#waitUntil = clock.monotonicMillis() + turnMillis;
      const reason = (error as Error).message;
      log.error({ file, reason, retryMinutes: turnMillis / 60_000 }, 'the backup failed');
    }
  }

  /** Deletes old backups, and incomplete files that a crash left. */
  async #deleteOld(saved: string): Promise<void> {
    const { directory, keep } = this.#plan;
    const all = await this.#files();
    // Names from the future are from a clock that was wrong: they go first.
    const byAge = [...all.filter((name) => name > saved), ...all.filter((name) => name <= saved)];
    const abandoned = (await this.#files(temporarySuffix)).filter((name) => {
      return Math.abs(timeOf(saved) - timeOf(name)) > abandonedMillis;
    });
    const old = [...byAge.slice(0, -keep), ...abandoned];
    if (old.length === 0) return;
    await execute('rm', ['-f', '--', ...old.map((name) => path.join(directory, name))]);
  }

  /** The backups of this cluster, oldest first. */
  async #files(suffix = ''): Promise<readonly string[]> {
    // If the directory cannot be read, the next backup reports it.
    const listed = await execute('ls', ['-A', '--', this.#plan.directory]).catch(() => '');
    const isOurs = (name: string): boolean => {
      const at = timeOf(name);
      return at > 0 && name === `${this.#nameOf(at)}${suffix}`;
    };
    return listed.split('\n').filter(isOurs).sort();
  }

  /** Names sort by time: `orders-4f1c09aa-20261120T054516Z.backup`. The id of the cluster keeps
   * apart clusters of one name that share a directory. */
  #nameOf(at: number): string {
    const time = new Date(at).toISOString().replace(/[-:]|\.\d+/g, '');
    return `${this.#plan.cluster}-${this.#clusterId?.slice(0, 8)}-${time}.backup`;
  }
}

/** How many members try before this server; null: it is in no cluster with a leader. */
function turnOf({ leader, members, self }: ClusterStatus): number | null {
  if (leader === null || self.memberId === null) return null;
  if (leader.memberId === self.memberId) return 0;
  const others = members.filter(({ health, memberId }) => {
    return health === 'alive' && memberId !== leader.memberId;
  });
  const at = others
    .map(({ memberId }) => memberId)
    .sort((a, b) => a - b)
    .indexOf(self.memberId);
  return at === -1 ? null : at + 1;
}

/** The time in a name, milliseconds since 1970; 0: none. */
function timeOf(name: string): number {
  const found = /-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z\.backup/.exec(name);
  if (found === null) return 0;
  const [, year, month, day, hour, minute, second] = found;
  return Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`) || 0;
}

/** The scheduled backups of a server; null: none are configured. */
export function scheduledBackups(config: ServerConfig, deps: BackupsDeps): Backups | null {
  const { backupEvery: everyMillis, backupDir: directory, backupKeep: keep, cluster } = config;
  if (everyMillis === null || directory === null) return null;
  return new Backups({ everyMillis, directory, keep, cluster }, deps);
}

/** Has another process save and verify a backup of this server. Rejects with one line. */
export async function saveByCommand(
  file: string,
  { host, port, secretFile }: Pick<ServerConfig, 'host' | 'port' | 'secretFile'>,
  server: { readonly addresses: readonly string[]; status(): ClusterStatus },
): Promise<void> {
  const { clusterId } = server.status();
  const [address] = server.addresses;
  const target = localAddress({ host, port: port || (address ? portOf(address) : 0) });
  const args = ['snapshot', 'save', file, '--json', '--timeout', '60', '--targets', target];
  if (clusterId !== null) args.push('--cluster-id', clusterId);
  if (secretFile !== null) args.push('--secret-file', secretFile);
  // It shares the memory of this server's container. By default, V8 and glibc would keep about
  // 100 MiB more for garbage.
  const NODE_OPTIONS = `${process.env['NODE_OPTIONS'] ?? ''} --max-semi-space-size=2`;
  const environment = { ...process.env, NODE_OPTIONS, MALLOC_MMAP_THRESHOLD_: '262144' };
  await execute(process.execPath, [...ownProgram, ...args], environment);
}

/**
 * Runs a command with a lower priority than other processes. It also lists and deletes files: a
 * thread of this process that waits for a dead network disk would keep it from exiting. Rejects
 * with the error message of the command.
 * @returns its output
 */
function execute(command: string, args: readonly string[], env = process.env): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = execFile(command, args, { env }, (error, output, errors) => {
      process.off('exit', interrupt);
      const reason = errors.trim().replace(/^quorate: /, '');
      if (error === null) resolve(output);
      else reject(new Error(reason === '' ? error.message : reason));
    });
    // The command then removes what it has written.
    const interrupt = (): void => void child.kill('SIGINT');
    process.once('exit', interrupt);
    if (child.pid !== undefined) demote(child.pid);
  });
}

/** Has the system prefer this server, where it lets us: for the processor, and when memory ends. */
function demote(pid: number): void {
  try {
    os.setPriority(pid, os.constants.priority.PRIORITY_BELOW_NORMAL);
  } catch {
    // The unit of systemd forbids it.
  }
  writeFile(`/proc/${pid}/oom_score_adj`, '1000').catch(() => {});
}
