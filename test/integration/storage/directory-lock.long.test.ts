/**
 * One process per data directory: rejected with the holder's name, whatever namespaces the two are
 * in, and free again after kill -9.
 */

// time limit: 180 s

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  type DirectoryLock,
  type DirectoryLockOptions,
  lockDirectory,
} from '../../../src/core/storage/directory/directory-lock.ts';
import { namespaces, root, testWith } from '../../requirements.ts';

const directories: string[] = [];
const children: ChildProcess[] = [];

/** What a container is to the lock: PIDs and a network of its own. */
const isolation = ['--pid', '--net', '--fork', '--kill-child'];
const inNamespaces = ['unshare', ...isolation];

test.after(() => {
  for (const child of children) child.kill('SIGKILL');
  for (const directory of directories) rmSync(directory, { recursive: true });
});

function makeDirectory(): string {
  const directory = mkdtempSync(`${tmpdir()}/quorate-lock-`);
  directories.push(directory);
  return directory;
}

/** What a child said first; fails after 30 s. */
async function start(
  directory: string,
  around: readonly string[] = [],
): Promise<{ child: ChildProcess; said: string }> {
  const holder = new URL('lock-holder.ts', import.meta.url).pathname;
  const [program, ...args] = [...around, process.execPath, holder, directory];
  const child = spawn(program as string, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  children.push(child);
  return { child, said: await line(child) };
}

async function line(child: ChildProcess): Promise<string> {
  const signal = AbortSignal.timeout(30_000);
  const [chunk] = await once(child.stdout as NodeJS.ReadableStream, 'data', { signal });
  return String(chunk).trim();
}

/** Anyone who was rejected ends by itself. */
async function kill(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exited = once(child, 'exit');
  child.kill('SIGKILL');
  await exited;
}

function lock(directory: string, options?: DirectoryLockOptions): Promise<DirectoryLock | string> {
  return lockDirectory(directory, options).catch((error: Error) => error.message);
}

/** Puts a claim into the directory as another machine would have left it. */
function claim(directory: string, holder: object): string {
  mkdirSync(`${directory}/lock`);
  const path = `${directory}/lock/0123456789abcdef.holder`;
  const all = {
    pid: 7,
    host: 'other',
    kernel: 'another',
    isRenewed: true,
    keepalive: '0',
    ...holder,
  };
  writeFileSync(path, JSON.stringify(all));
  return path;
}

test('a second process is rejected in one line that names the first', async () => {
  const directory = makeDirectory();
  const { child, said } = await start(directory);
  assert.is(said, 'held');
  const rejected = await lock(directory);
  assert.is(rejected, `data directory ${directory} is in use by process ${child.pid}`);
  const exited = once(child, 'exit');
  child.stdin?.write('go\n');
  await exited;
  assert.equal(readdirSync(directory), []);
  const held = (await lock(directory)) as DirectoryLock;
  assert.type(held, 'object');
  held.release();
  held.release();
});

test('a process cannot hold a directory twice, and another directory is another lock', async () => {
  const directory = makeDirectory();
  const held = (await lock(directory)) as DirectoryLock;
  assert.match(String(await lock(directory)), new RegExp(`in use by process ${process.pid}`));
  const other = (await lock(makeDirectory())) as DirectoryLock;
  assert.type(other, 'object');
  other.release();
  held.release();
});

test('files of other programs in the lock keep no server out', async () => {
  const directory = makeDirectory();
  mkdirSync(`${directory}/lock/@eaDir`, { recursive: true });
  writeFileSync(`${directory}/lock/.DS_Store`, '');
  const held = (await lock(directory)) as DirectoryLock;
  assert.type(held, 'object');
  held.release();
});

test('after kill -9 of its holder a directory is free at once, however long its path', async () => {
  const directory = `${makeDirectory()}/${'long'.repeat(40)}`;
  mkdirSync(directory);
  const patient = { watching: () => assert.unreachable('nobody has to wait') };
  for (let i = 0; i < 3; i++) {
    const { child, said } = await start(directory);
    assert.is(said, 'held', `round ${i}`);
    assert.match(String(await lock(directory, patient)), /in use/);
    await kill(child);
    const held = (await lock(directory, patient)) as DirectoryLock;
    assert.type(held, 'object', `round ${i}: ${held}`);
    held.release();
  }
});

testWith(root, namespaces(...isolation))('a holder in another container is found', async () => {
  const directory = makeDirectory();
  const { child, said } = await start(directory, inNamespaces);
  assert.is(said, 'held');
  const second = await start(directory, inNamespaces);
  assert.match(second.said, /rejected .* is in use by process 1$/);
  await kill(child);
  // The end of its PID 1 is not the end of its parent, which is what was waited for.
  for (;;) {
    const held = await lock(directory);
    if (typeof held !== 'string') return held.release();
    assert.match(held, /in use/);
  }
});

test('of many that race for a directory, also a stale one, exactly one holds it', async () => {
  const directory = makeDirectory();
  await kill((await start(directory)).child);
  assert.ok(existsSync(`${directory}/lock`));
  const racers = Promise.all(Array.from({ length: 100 }, () => lock(directory)));
  const others = Promise.all(Array.from({ length: 4 }, () => start(directory)));
  const held = (await racers).filter((each) => typeof each !== 'string');
  const said = (await others).map((each) => each.said);
  assert.is(held.length + said.filter((each) => each === 'held').length, 1, said.join('; '));
  for (const each of await racers) {
    if (typeof each === 'string') assert.match(each, /in use by process \d+$/);
    else each.release();
  }
  for (const { child } of await others) await kill(child);
});

test('a holder whose lock is removed hears it at once', async () => {
  const directory = makeDirectory();
  const { child } = await start(directory);
  const reported = line(child);
  rmSync(`${directory}/lock`, { recursive: true });
  assert.match(
    await reported,
    /^lost .*was deleted, so another process may use the data directory$/,
  );
  await kill(child);
});

test('another machine holds the directory for as long as it renews its claim', async () => {
  const directory = makeDirectory();
  const path = claim(directory, {});
  let watched = '';
  const watching = (holder: string): void => {
    watched = holder;
    const text = readFileSync(path, 'utf8');
    writeFileSync(path, text.replace('"keepalive":"0"', '"keepalive":"1"'));
  };
  assert.match(String(await lock(directory, { watching })), /in use by process 7 on other$/);
  assert.is(watched, 'process 7 on other');
  const held = (await lock(directory, { silenceMillisMax: 500 })) as DirectoryLock;
  assert.type(held, 'object');
  held.release();
});

test('what a power cut or another program left is in nobody’s way', async () => {
  const patient = { watching: () => assert.unreachable('nobody has to wait') };
  const leave: ((directory: string) => void)[] = [
    (directory) => claim(directory, { isRenewed: false }),
    (directory) => writeFileSync(claim(directory, {}), ''),
    (directory) => mkdirSync(`${directory}/lock`),
  ];
  for (const [index, left] of leave.entries()) {
    const directory = makeDirectory();
    left(directory);
    const held = (await lock(directory, patient)) as DirectoryLock;
    assert.type(held, 'object', `${index}: ${held}`);
    held.release();
  }
});

test('a directory that is not there is a one-line reason', async () => {
  assert.match(String(await lock(`${makeDirectory()}/none`)), /^cannot lock .*ENOENT[^\n]*$/);
});

test('a file named lock is not deleted', async () => {
  const directory = makeDirectory();
  writeFileSync(`${directory}/lock`, 'mine');
  assert.match(String(await lock(directory)), 'is not from Quorate');
  assert.is(readFileSync(`${directory}/lock`, 'utf8'), 'mine');
});

test.run();
