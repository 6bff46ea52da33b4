/**
 * The Debian package, unpacked into a directory. It must need no Node.js of the machine.
 */

import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { testWith, tool } from '../../requirements.ts';
import { freePort } from '../../support/process/free-port.ts';
import { Running } from '../../support/process/running.ts';

const test = testWith(tool('dpkg-shlibdeps', 'system'));

let directory = '';
let deb = '';

test.before(() => {
  directory = fs.mkdtempSync(join(tmpdir(), 'quorate-debian-'));
  // Compressing Node.js would take minutes.
  const env = { ...process.env, DPKG_DEB_COMPRESSOR_TYPE: 'none' };
  execFileSync('docs/deploy/debian/build.sh', [directory], { env, stdio: 'pipe' });
  deb = join(directory, ...fs.readdirSync(directory));
  execFileSync('dpkg-deb', ['--extract', deb, directory]);
});
test.after(() => {
  if (directory !== '') fs.rmSync(directory, { recursive: true });
});

test('it depends on the libraries of its Node.js, and has its licence', () => {
  const depends = execFileSync('dpkg-deb', ['--field', deb, 'Depends'], { encoding: 'utf8' });
  for (const name of ['libc6 (>= ', 'libstdc++6', 'libgcc-s1']) assert.match(depends, name);
  assert.not.match(depends, 'nodejs');
  const license = join(directory, 'usr/share/doc/quorate/copyright.node');
  assert.match(fs.readFileSync(license, 'utf8'), /^Node\.js is licensed/);
});

test('it runs a server and child processes without a Node.js on the PATH', async () => {
  const command = join(directory, 'usr/bin/quorate');
  // The system would look for the program in the first line below the real root.
  const node = join(directory, /^#!(.*)/.exec(fs.readFileSync(command, 'utf8'))?.[1] ?? '');
  const address = `127.0.0.1:${await freePort()}`;
  const env = { PATH: join(directory, 'nothing'), HOME: directory, QUORATE_TARGETS: address };
  const quorate = (...words: string[]): string =>
    execFileSync(node, [command, ...words], { env, cwd: directory, encoding: 'utf8' });
  const start = ['start', '--leader', '--no-mdns', '--listen', address, '--data', 'data'];
  const server = new Running([node, command, ...start], directory, env);
  try {
    await server.says('listening');
    quorate('put', 'colour', 'blue', '--timeout=60s');
    const get = [node, command, 'get', 'colour'];
    assert.is(quorate('lock', 'guarded', '--timeout=60s', '--', ...get), 'blue');
  } finally {
    server.end('SIGTERM');
    await server.ended;
  }
  assert.match(quorate('verify', 'data'), 'is not damaged');
});

test.run();
