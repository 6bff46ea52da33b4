/**
 * `quorate dev kill-leader`: kills the leader if it runs on this machine, however it was started.
 *
 * Invariant: no other process is killed. So no process id is taken from a file or from a server,
 * where it could be old or belong to another machine. The operating system tells which process has
 * the other end of our connection to the leader. That process must have a write-ahead log open, so
 * a proxy is never killed.
 */

import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { CommandError, unlessThrown } from '../../../core/base/errors.ts';
import { printable } from '../../../core/base/text/one-line.ts';
import { command } from '../common/command.ts';
import { type CommandContext, print } from '../common/context.ts';

/** What each process has open, by its id: paths, and TCP connections as `HOST:PORT->HOST:PORT`. */
export type OpenFiles = ReadonlyMap<number, readonly string[]>;

/** Kills the leader, and prints its name. @throws CommandError if it is not on this machine */
export const killLeader = command({
  description: 'kill the leader with SIGKILL, if it runs on this machine',
  async run(_given, context) {
    const client = await connectToLeader(context);
    const { address } = client;
    const files = process.platform === 'linux' ? filesInProc() : filesByLsof();
    const { self } = await client.status();
    if (self.role !== 'leader' || client.address !== address) {
      throw new CommandError('the leader has changed; try again');
    }
    const name = printable(self.name);
    const pid = serverProcess(files, process.pid, address);
    if (pid === null) {
      throw new CommandError(
        `${name} is the leader, but is no process of yours on this machine: kill it at ${address}`,
      );
    }
    process.kill(pid, 'SIGKILL');
    print(`killed ${name}, the leader; the other servers elect a new one`);
  },
});

/**
 * Connects to the leader, and closes the previous client, so that this process has no other
 * connection.
 */
async function connectToLeader(context: CommandContext) {
  const client = await context.connect();
  const status = await client.status();
  const leader = status.members.find(({ memberId }) => memberId === status.leader?.memberId);
  if (leader === undefined) throw new CommandError('there is no leader at the moment; try again');
  const isHere = leader.memberId === status.self.memberId;
  const targets = isHere ? [client.address] : leader.addresses;
  await context.close();
  return context.connect({ targets, clusterId: status.clusterId ?? 'any' });
}

/**
 * The process id of the server at the other end of a client's connections to `address`; null: no
 * such process is visible.
 */
export function serverProcess(files: OpenFiles, clientPid: number, address: string): number | null {
  const port = address.slice(address.lastIndexOf(':'));
  const own = files.get(clientPid) ?? [];
  const otherEnds = own
    .filter((name) => name.includes('->') && name.endsWith(port))
    .map((name) => name.split('->').reverse().join('->'));
  if (otherEnds.length === 0) return null;
  for (const [pid, names] of files) {
    const isServer = names.some((name) => /\/\d{12}\.wal$/.test(name));
    if (isServer && otherEnds.every((end) => names.includes(end))) return pid;
  }
  return null;
}

/** The open files and connections of all visible processes, from Linux's /proc. Any read may fail:
 * processes end at any time, and those of other users are hidden. */
function filesInProc(): OpenFiles {
  // The /proc of another pid namespace has ids that mean other processes here.
  if (unlessThrown(() => readlinkSync('/proc/self')) !== String(process.pid)) return new Map();
  const sockets = new Map<string, string>();
  for (const table of ['tcp', 'tcp6']) {
    const text = unlessThrown(() => readFileSync(`/proc/net/${table}`, 'latin1')) ?? '';
    for (const row of text.trim().split('\n').slice(1)) {
      const [, local = '', remote = '', , , , , , , inode] = row.trim().split(/\s+/);
      sockets.set(`socket:[${inode}]`, `${endOf(local)}->${endOf(remote)}`);
    }
  }
  const files = new Map<number, readonly string[]>();
  for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name))) {
    const names = (unlessThrown(() => readdirSync(`/proc/${pid}/fd`)) ?? []).map((descriptor) => {
      const name = unlessThrown(() => readlinkSync(`/proc/${pid}/fd/${descriptor}`)) ?? '';
      return sockets.get(name) ?? name;
    });
    files.set(Number(pid), names);
  }
  return files;
}

/**
 * Converts an address of /proc/net/tcp or tcp6 to `HOST:PORT`. Removes the prefix of an IPv4-mapped
 * address, which a server that listens on `::` has.
 */
function endOf(text: string): string {
  const [host = '', port = ''] = text.split(':');
  return `${host.replace(/^0{16}FFFF0000/, '')}:${Number.parseInt(port, 16)}`;
}

/** The open files according to `lsof`, which is part of macOS. */
export function filesByLsof(): OpenFiles {
  const args = ['-nPw', '-Fn', '-u', String(process.getuid?.())];
  const { stdout, error } = spawnSync('lsof', args, { encoding: 'latin1', maxBuffer: 2 ** 28 });
  if (error) throw new CommandError(`lsof must find the leader's process: ${error.message}`);
  const files = new Map<number, readonly string[]>();
  for (const part of stdout.split(/^p/m).slice(1)) {
    files.set(Number.parseInt(part, 10), part.match(/(?<=^n).*/gm) ?? []);
  }
  return files;
}
