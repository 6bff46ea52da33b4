/**
 * Names whose lookups hang, with the real resolvers: they hide no other name from a server or a
 * client, block no lookup of the program, and do not keep its process alive. The system's resolver
 * would wait for 150 seconds, which is longer than this file may take.
 */

import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import * as assert from 'uvu/assert';
import { linux, namespaces, openssl, testWith, tool } from '../../../requirements.ts';
import { certify } from '../../../support/server/certificates.ts';

const apart = ['--net', '--mount', '--map-root-user'];
const test = testWith(linux, openssl, tool('ip', 'lab'), namespaces(...apart));

const files = {
  hosts: '127.0.0.1 localhost\n127.0.0.3 listed\n',
  'resolv.conf': 'nameserver 127.0.0.1\nsearch corp.test\noptions timeout:30 attempts:5\n',
  'nsswitch.conf': 'passwd: files\nhosts: files dns\n',
};

test('dead names delay no server, no client and no lookup of their program', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-names-'));
  try {
    certify(directory, 'ca');
    certify(directory, 'server', 'ca', 'servers');
    const mounts = Object.entries(files).map(([name, text]) => {
      writeFileSync(join(directory, name), text);
      return `mount --bind ${name} /etc/${name}`;
    });
    const script = ['ip link set lo up', ...mounts, 'exec "$@"'].join(' && ');
    const program = [
      process.execPath,
      join(import.meta.dirname, 'dead-names-program.ts'),
      directory,
    ];
    const words = [...apart, 'sh', '-c', script, 'sh', ...program];
    const { stdout } = await promisify(execFile)('unshare', words, { cwd: directory });
    assert.equal(stdout.trimEnd().split('\n'), [
      'members: first,second',
      'own lookup: 127.0.0.3',
      'client: 127.0.0.3:7000',
      'status of: second',
    ]);
  } finally {
    rmSync(directory, { recursive: true });
  }
});

test.run();
