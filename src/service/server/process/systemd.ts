/**
 * Tells systemd that the service has started, for units with `Type=notify`. By default systemd only
 * believes the main process, and Node cannot create the Unix datagram socket for it. So a script
 * creates the socket and passes it to this process, which writes the message itself.
 * Source: sd_notify(3); docs/adr/0037.
 */

import { execFile, spawn } from 'node:child_process';
import { readdirSync, statSync, writeSync } from 'node:fs';
import { promisify } from 'node:util';
import type { Log } from '../../../core/base/log.ts';

/** The number of Linux's system call `sendmsg`, which Perl has no function for. */
const sendmsgNumbers: Partial<Record<NodeJS.Architecture, number>> = {
  arm: 296,
  arm64: 211,
  ia32: 370,
  loong64: 211,
  ppc64: 341,
  riscv64: 211,
  s390x: 370,
  x64: 46,
};

const perlScript = String.raw`
use Socket;
use Fcntl;
my $sendmsg = shift or die;
socket(my $socket, AF_UNIX, SOCK_DGRAM, 0) or die;
connect($socket, pack('S a*', AF_UNIX, $ENV{NOTIFY_SOCKET} =~ s/^@/\0/r)) or die;
fcntl($socket, F_SETFL, O_NONBLOCK) or die;
my $line = (stat $socket)[1] . "\n";
my $data = pack('P L!', $line, length $line);
my $rights = pack('L! i i i', length pack('L! i3'), SOL_SOCKET, SCM_RIGHTS, fileno $socket);
my $message = pack('L! L! P L! P L! L!', 0, 0, $data, 1, $rights, length $rights, 0);
syscall(0 + $sendmsg, 3, $message, 0) > 0 or die;
sysread(STDIN, my $end, 1);`;

const pythonScript = String.raw`
import array, os, re, socket
own = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
own.connect(re.sub('^@', '\0', os.environ['NOTIFY_SOCKET']))
own.setblocking(False)
rights = (socket.SOL_SOCKET, socket.SCM_RIGHTS, array.array('i', [own.fileno()]))
channel = socket.fromfd(3, socket.AF_UNIX, socket.SOCK_STREAM)
channel.sendmsg([b'%d\n' % os.fstat(own.fileno()).st_ino], [rights])
os.read(0, 1)`;

/**
 * The helper scripts that create the socket for systemd, tried in order. Debian and Ubuntu always
 * have Perl; Red Hat's systems have Python. Each script connects a socket, sends it with its inode
 * number over Node's channel (descriptor 3), and ends with its input. The socket does not block: a
 * receiver with a full queue must not stop the server.
 */
const scripts: readonly (readonly [string, readonly string[]])[] = [
  ['perl', ['-e', perlScript, String(sendmsgNumbers[process.arch] ?? 0)]],
  ['python3', ['-I', '-c', pythonScript]],
];

/** Sends READY=1 if systemd waits for it. Logs a warning if systemd may not accept it. */
export async function notifySystemd(log: Log): Promise<void> {
  if (!process.env['NOTIFY_SOCKET']) return;
  for (const [program, args] of scripts) if (await notifyWith(program, args)) return;
  try {
    await promisify(execFile)('systemd-notify', ['--ready']);
    log.warn({}, 'systemd may ignore READY=1: install perl or python3, or set NotifyAccess=all');
  } catch (error) {
    log.warn({ reason: (error as Error).message }, 'systemd was not notified');
  }
}

/** Runs a helper script that passes this process a socket to systemd, and sends READY=1 on that
 * socket.
 * @returns whether the message was sent */
async function notifyWith(program: string, args: readonly string[]): Promise<boolean> {
  const child = spawn(program, args, { stdio: ['pipe', 'ignore', 'ignore', 'ipc'] });
  try {
    const inode = await new Promise((resolve, reject) => {
      child.once('message', resolve).once('error', reject).once('close', reject);
    });
    // Node gives us no object for a datagram socket that it receives, but keeps its descriptor open
    // as long as the IPC channel. So the descriptor is found by its inode.
    const descriptor = readdirSync('/proc/self/fd').find((name) => {
      const file = statSync(`/proc/self/fd/${name}`, { throwIfNoEntry: false });
      return file?.isSocket() && file.ino === inode;
    });
    return descriptor !== undefined && writeSync(Number(descriptor), 'READY=1') > 0;
  } catch {
    return false;
  } finally {
    child.stdin?.destroy();
  }
}
