/**
 * One process per data folder: refused with the holder's name, whatever namespaces the two are in,
 * and free again after kill -9.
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
  type FolderLock,
  type FolderLockOptions,
  lockFolder,
} from '../../src/storage/folder/folder-lock.js';
import { namespaces, root, testWith } from '../requirements.js';

const folders: string[] = [];
const children: ChildProcess[] = [];

/** What a container is to the lock: PIDs and a network of its own. */
const isolation = ['--pid', '--net', '--fork', '--kill-child'];
const inNamespaces = ['unshare', ...isolation];

test.after(() => {
  for (const child of children) child.kill('SIGKILL');
  for (const folder of folders) rmSync(folder, { recursive: true });
});

function makeFolder(): string {
  const folder = mkdtempSync(`${tmpdir()}/quorate-lock-`);
  folders.push(folder);
  return folder;
}

/** What a child said first; fails after 30 s. */
async function start(
  folder: string,
  around: readonly string[] = [],
): Promise<{ child: ChildProcess; said: string }> {
  const holder = new URL('lock-holder.ts', import.meta.url).pathname;
  const [program, ...args] = [...around, process.execPath, '--import', 'tsx', holder, folder];
  const child = spawn(program as string, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  children.push(child);
  return { child, said: await line(child) };
}

async function line(child: ChildProcess): Promise<string> {
  const signal = AbortSignal.timeout(30_000);
  const [chunk] = await once(child.stdout as NodeJS.ReadableStream, 'data', { signal });
  return String(chunk).trim();
}

/** Anyone who was refused ends by itself. */
async function kill(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exited = once(child, 'exit');
  child.kill('SIGKILL');
  await exited;
}

function lock(folder: string, options?: FolderLockOptions): Promise<FolderLock | string> {
  return lockFolder(folder, options).catch((error: Error) => error.message);
}

/** Puts a claim into the folder as another machine would have left it. */
function claim(folder: string, holder: object): string {
  mkdirSync(`${folder}/lock`);
  const path = `${folder}/lock/0123456789abcdef.holder`;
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

test('a second process is refused in one line that names the first', async () => {
  const folder = makeFolder();
  const { child, said } = await start(folder);
  assert.is(said, 'held');
  const refused = await lock(folder);
  assert.is(refused, `data folder ${folder} is in use by process ${child.pid}`);
  const exited = once(child, 'exit');
  child.stdin?.write('go\n');
  await exited;
  assert.equal(readdirSync(folder), []);
  const held = (await lock(folder)) as FolderLock;
  assert.type(held, 'object');
  held.release();
  held.release();
});

test('a process cannot hold a folder twice, and another folder is another lock', async () => {
  const folder = makeFolder();
  const held = (await lock(folder)) as FolderLock;
  assert.match(String(await lock(folder)), new RegExp(`in use by process ${process.pid}`));
  const other = (await lock(makeFolder())) as FolderLock;
  assert.type(other, 'object');
  other.release();
  held.release();
});

test('files of other programs in the lock keep no server out', async () => {
  const folder = makeFolder();
  mkdirSync(`${folder}/lock/@eaDir`, { recursive: true });
  writeFileSync(`${folder}/lock/.DS_Store`, '');
  const held = (await lock(folder)) as FolderLock;
  assert.type(held, 'object');
  held.release();
});

test('after kill -9 of the holder the folder is free at once, however long its path', async () => {
  const folder = `${makeFolder()}/${'long'.repeat(40)}`;
  mkdirSync(folder);
  const patient = { watching: () => assert.unreachable('nobody has to wait') };
  for (let i = 0; i < 3; i++) {
    const { child, said } = await start(folder);
    assert.is(said, 'held', `round ${i}`);
    assert.match(String(await lock(folder, patient)), /in use/);
    await kill(child);
    const held = (await lock(folder, patient)) as FolderLock;
    assert.type(held, 'object', `round ${i}: ${held}`);
    held.release();
  }
});

testWith(root, namespaces(...isolation))('a holder in another container is found', async () => {
  const folder = makeFolder();
  const { child, said } = await start(folder, inNamespaces);
  assert.is(said, 'held');
  const second = await start(folder, inNamespaces);
  assert.match(second.said, /refused .* is in use by process 1$/);
  await kill(child);
  // The end of its PID 1 is not the end of its parent, which is what was waited for.
  for (;;) {
    const held = await lock(folder);
    if (typeof held !== 'string') return held.release();
    assert.match(held, /in use/);
  }
});

test('of many that race for a folder, also a stale one, exactly one holds it', async () => {
  const folder = makeFolder();
  await kill((await start(folder)).child);
  assert.ok(existsSync(`${folder}/lock`));
  const racers = Promise.all(Array.from({ length: 100 }, () => lock(folder)));
  const others = Promise.all(Array.from({ length: 4 }, () => start(folder)));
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
  const folder = makeFolder();
  const { child } = await start(folder);
  const reported = line(child);
  rmSync(`${folder}/lock`, { recursive: true });
  assert.match(await reported, /^lost .*was deleted, so another process may use the data folder$/);
  await kill(child);
});

test('another machine holds the folder for as long as it renews its claim', async () => {
  const folder = makeFolder();
  const path = claim(folder, {});
  let watched = '';
  const watching = (holder: string): void => {
    watched = holder;
    const text = readFileSync(path, 'utf8');
    writeFileSync(path, text.replace('"keepalive":"0"', '"keepalive":"1"'));
  };
  assert.match(String(await lock(folder, { watching })), /in use by process 7 on other$/);
  assert.is(watched, 'process 7 on other');
  const held = (await lock(folder, { silenceMillisMax: 500 })) as FolderLock;
  assert.type(held, 'object');
  held.release();
});

test('what a power cut or another program left is in nobody’s way', async () => {
  const patient = { watching: () => assert.unreachable('nobody has to wait') };
  const leave: ((folder: string) => void)[] = [
    (folder) => claim(folder, { isRenewed: false }),
    (folder) => writeFileSync(claim(folder, {}), ''),
    (folder) => writeFileSync(`${folder}/lock`, JSON.stringify({ pid: process.ppid })),
    (folder) => mkdirSync(`${folder}/lock`),
  ];
  for (const [index, left] of leave.entries()) {
    const folder = makeFolder();
    left(folder);
    const held = (await lock(folder, patient)) as FolderLock;
    assert.type(held, 'object', `${index}: ${held}`);
    held.release();
  }
});

test('a folder that is not there is a one-line reason', async () => {
  assert.match(String(await lock(`${makeFolder()}/none`)), /^cannot lock .*ENOENT[^\n]*$/);
});

test.run();
