/**
 * The service stands without its add-ons (docs/dev/addons.md): in a copy of the source that lacks
 * their folders, and whose lists are empty, the types pass and a cluster takes writes.
 */

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { freePort } from '../support/process/free-port.ts';
import { Running } from '../support/process/running.ts';

const copy = fs.mkdtempSync(join(tmpdir(), 'quorate-without-addons-'));

/** The variables of the make that runs the tests must not reach the make in the copy. */
const environment = { PATH: process.env['PATH'], HOME: copy };

function copySource(): void {
  const settings = ['package.json', 'package-lock.json', 'tsconfig.json', 'buf.gen.yaml'];
  for (const name of ['Makefile', ...settings, 'bin', 'src']) {
    fs.cpSync(name, join(copy, name), { recursive: true });
  }
  // Each package has a link of its own, so that nothing in the copy can delete the real ones.
  fs.mkdirSync(join(copy, 'node_modules'));
  for (const name of fs.readdirSync('node_modules').filter((one) => !one.startsWith('.'))) {
    fs.symlinkSync(resolve('node_modules', name), join(copy, 'node_modules', name));
  }
  // With these times, make neither installs nor generates again.
  for (const mark of ['.installed', '.addon']) {
    fs.writeFileSync(join(copy, 'node_modules', mark), '');
  }
  const descriptors = 'src/proto/generated/descriptors.ts';
  fs.writeFileSync(join(copy, descriptors), fs.readFileSync(descriptors));
}

function removeAddons(): void {
  for (const entry of fs.readdirSync(join(copy, 'src/addons'), { withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    if (entry.isDirectory()) fs.rmSync(path, { recursive: true });
    else fs.writeFileSync(path, emptied(fs.readFileSync(path, 'utf8')));
  }
}

/** The text of a list without its rows, and without their imports. */
function emptied(list: string): string {
  return list
    .replace(/^(?:import|export) [^;]* from '\.\/[^;]*;\n/gm, '')
    .replace(/= \[[^\]]*\]/, '= []');
}

/** Runs a program of Node in the copy. */
async function node(...words: readonly string[]) {
  const running = new Running([process.execPath, ...words], copy, environment);
  return { code: await running.ended, out: running.out };
}

test.before(() => {
  copySource();
  removeAddons();
});

test.after(() => fs.rmSync(copy, { recursive: true, force: true }));

test('the types pass', async () => {
  const project = { extends: './tsconfig.json', include: ['src'] };
  fs.writeFileSync(join(copy, 'tsconfig.src.json'), JSON.stringify(project));
  const compiler = 'node_modules/typescript-native/bin/tsc';
  assert.equal(await node(compiler, '-p', 'tsconfig.src.json'), { code: 0, out: '' });
});

test('make run-server gives a cluster that takes writes', async () => {
  const servers: Running[] = [];
  const start = async (id: string, option: string): Promise<string> => {
    const port = await freePort();
    const options = [`SERVER_ID=${id}`, 'HOST=127.0.0.1', `PORT=${port}`, 'MDNS=0', option];
    const server = new Running(['make', 'run-server', ...options], copy, environment);
    servers.push(server);
    await server.says('ready to serve client requests');
    return `127.0.0.1:${port}`;
  };
  const quorate = (...words: readonly string[]) => node('bin/quorate.js', ...words);
  try {
    const first = await start('a', 'LEADER=1');
    const second = await start('b', `PEERS=${first}`);
    const put = await quorate('put', 'colour', 'green', '-t', second);
    assert.is(put.code, 0, put.out);
    assert.match((await quorate('get', 'colour', '-t', first)).out, 'green');
    assert.match((await quorate('zk', 'ls', '/', '-t', first)).out, 'unknown command');
  } finally {
    for (const server of servers) server.end('SIGTERM');
    await Promise.all(servers.map(({ ended }) => ended));
  }
});

test.run();
