/**
 * The notification of systemd, received as systemd receives it: with the process id of its sender.
 */

import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import * as path from 'node:path';
import * as assert from 'uvu/assert';
import { linux, root, testWith, tool } from '../../../requirements.ts';
import { soakWith } from '../../../soak.ts';
import { asAccount } from '../../../support/process/other-account.ts';
import { Running } from '../../../support/process/running.ts';
import { Servers } from '../../../support/process/servers.ts';
import { EtcdMember } from '../etcd-member.ts';

const test = testWith(linux, tool('perl', 'system'), tool('python3', 'system'));

/** Fills its own queue, and reads nothing. */
const fullReceiver = `
import socket, sys, time
own = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
own.bind(sys.argv[1])
senders, count = [], 1
while count > 0:
  senders.append(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK))
  count = 0
  try:
    while True: count += senders[-1].sendto(b'x', sys.argv[1])
  except BlockingIOError: pass
print('full')
time.sleep(60)`;

const receiver = String.raw`
import re, socket, struct, sys
own = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
own.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
own.bind(re.sub('^@', '\0', sys.argv[1]))
print('bound')
text, extra, _, _ = own.recvmsg(4096, socket.CMSG_SPACE(12))
print(text.decode(), 'from', struct.unpack('iII', extra[0][2])[0], 'received')`;

/** The files of the interpreters; empty if one is missing. */
const programs = {
  perl: spawnSync('perl', ['-e', 'print $^X']).stdout?.toString() ?? '',
  python3:
    spawnSync('python3', ['-c', 'import sys; print(sys.executable, end="")']).stdout?.toString() ??
    '',
};

for (const [name, file] of Object.entries(programs)) {
  for (const kind of ['abstract', 'file']) {
    test(`the main process sends READY=1: ${name}, ${kind}`, async () => {
      const servers = new Servers();
      const address = `${kind === 'abstract' ? '@' : ''}${path.join(servers.directory, 'notify')}`;
      const systemd = new Running([programs.python3, '-uc', receiver, address], '.', process.env);
      try {
        fs.symlinkSync(file, path.join(servers.directory, name));
        await systemd.says('bound');
        const environment = { PATH: servers.directory, NOTIFY_SOCKET: address };
        const server = await servers.add('server1', { environment });
        await systemd.says('received');
        assert.match(systemd.out, `READY=1 from ${server.pid} received`);
      } finally {
        systemd.end('SIGKILL');
        await servers.stopAll();
      }
    });
  }

  test(`a receiver with a full queue does not stop the server: ${name}`, async () => {
    const servers = new Servers();
    const address = path.join(servers.directory, 'notify');
    const systemd = new Running([programs.python3, '-uc', fullReceiver, address], '.', process.env);
    try {
      fs.symlinkSync(file, path.join(servers.directory, name));
      await systemd.says('full');
      const environment = { PATH: servers.directory, NOTIFY_SOCKET: address };
      const server = await servers.add('server1', { environment });
      await server.says('systemd was not notified');
    } finally {
      systemd.end('SIGKILL');
      await servers.stopAll();
    }
  });
}

const soakAsRoot = soakWith(root, linux, tool('python3', 'system'), tool('setpriv', 'system'));

// Only root may send a message in the name of another process.
soakAsRoot("as in etcd's unit file, the main process of a plain user sends READY=1", async () => {
  const servers = new Servers();
  const address = `@${path.join(servers.directory, 'notify')}`;
  const systemd = new Running([programs.python3, '-uc', receiver, address], '.', process.env);
  try {
    fs.chmodSync(servers.directory, 0o777);
    await systemd.says('bound');
    const words = asAccount(65_534);
    const member = await EtcdMember.place(servers, 'm1', { ip: '127.0.0.1', words });
    await member.start({ environment: { NOTIFY_SOCKET: address } });
    await systemd.says('received');
    assert.match(systemd.out, `READY=1 from ${member.pid} received`);
    assert.is(fs.statSync(member.data).uid, 65_534);
  } finally {
    systemd.end('SIGKILL');
    await servers.stopAll();
  }
});

test('without an interpreter, systemd-notify is called, with a warning', async () => {
  const servers = new Servers();
  const command = path.join(servers.directory, 'systemd-notify');
  fs.writeFileSync(command, '#!/bin/sh\necho "$@" > "$NOTIFY_SOCKET"\n', { mode: 0o755 });
  try {
    const environment = {
      PATH: servers.directory,
      NOTIFY_SOCKET: path.join(servers.directory, 'told'),
    };
    const server = await servers.add('server1', { environment });
    await server.says(
      'systemd may ignore READY=1: install perl or python3, or set NotifyAccess=all',
    );
    assert.is(fs.readFileSync(environment.NOTIFY_SOCKET, 'utf8'), '--ready\n');
  } finally {
    await servers.stopAll();
  }
});

test.run();
