/**
 * Under `node --permission`, an embedded server and its helpers may do what the program may, and no
 * more. With the flags of the manual, all of the server works.
 */

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { linux, testWith } from '../../../requirements.ts';
import { Running } from '../../../support/process/running.ts';

const test = testWith(linux);

/** A file of this repository, as the text of a module's name. */
function moduleAt(path: string): string {
  return JSON.stringify(import.meta.resolve(`../../../../${path}`));
}

/** The flags that every server needs, but for its data. */
const basics = [
  ...['--permission', '--allow-addons', '--allow-net', '--allow-worker'],
  ...[resolve('.'), '/proc', '/dev/null'].map((path) => `--allow-fs-read=${path}`),
];

const inAllowed = ['--allow-fs-read=allowed/*', '--allow-fs-write=allowed/*'];

let directory = '';

test.before.each(() => {
  directory = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'quorate permissions-')));
  for (const name of ['allowed', 'home', 'other']) fs.mkdirSync(join(directory, name));
});

test.after.each(() => fs.rmSync(directory, { recursive: true }));

/** Runs a program, and returns what it has printed. */
async function run(flags: readonly string[], text: string, more = {}): Promise<string> {
  fs.writeFileSync(join(directory, 'main.mjs'), text);
  const env = { PATH: process.env['PATH'], HOME: join(directory, 'home'), PWD: directory, ...more };
  const words = [process.execPath, '--no-warnings', ...flags, 'main.mjs'];
  const running = new Running(words, directory, env);
  assert.is(await running.ended, 0, running.out);
  return running.out.trim();
}

const library = `import { connect, createServer } from ${moduleAt('dist/program/index.js')};
  const small = { segmentBytesMax: '4MiB', logLevel: 'error' };
  const usual = { listen: '127.0.0.1:0', mdns: false, ...small };`;

/** A program that prints why a server with these options does not start. */
const refused = (options: object): string => `${library}
  const started = createServer({ ...usual, ...${JSON.stringify(options)} });
  await started.then((server) => server.stop(), (error) => console.log(error.message));`;

test('a server names all flags that it lacks, and writes nothing', async () => {
  const flags = ['--permission', '--allow-net', '--allow-fs-read=*', '--allow-fs-write=allowed'];
  const printed = await run(flags, refused({ data: 'other/data', backupTo: 'allowed' }));
  const scopes = '--allow-addons --allow-worker --allow-child-process';
  assert.ok(
    printed.endsWith(`needs ${scopes} --allow-fs-write='${directory}/other/data/*'`),
    printed,
  );
  assert.equal(fs.readdirSync(join(directory, 'other')), []);
});

test("Node refuses the server's other files, such as the secret that it would make", async () => {
  const flags = [...basics, ...inAllowed, '--allow-fs-read=home'];
  const printed = await run(flags, refused({ data: 'allowed/data', listen: '0.0.0.0:0' }));
  assert.match(printed, /secret.*(?:ERR_ACCESS_DENIED|--allow-fs-write)/s);
  assert.equal(fs.readdirSync(join(directory, 'home')), []);
});

test('without child processes, a server restarts, and another takes its snapshot', async () => {
  const program = `${library}
    const events = [];
    const note = (_, event) => events.push(event);
    const log = { error: (...all) => console.log(...all), warn: note, info: note, debug() {} };
    const options = { ...usual, data: 'allowed/a', snapshotEntries: 10, catchUpBytes: 0, log };
    for (const value of ['old', 'new']) {
      await using first = await createServer(options);
      await using client = await connect({ server: first, timeoutMillis: 60_000 });
      for (let at = 0; at < 150; at++) await client.put(value + at, value.repeat(20_000));
    }
    await using first = await createServer(options);
    const peers = first.addresses;
    await using second = await createServer({ ...options, data: 'allowed/b', peers });
    await second.ready();
    await using client = await connect({ server: second });
    const { count } = await client.range({ prefix: '' }, { countOnly: true, consistency: 'stale' });
    console.log(count, events.includes('snapshot installed'));`;
  const printed = await run([...basics, ...inAllowed], program);
  // Without symbolic links, LMDB reads the received file without a lock, and says so.
  assert.is(printed.replace(/.*MDB_NOLOCK.*\n/, ''), '300 true');
});

test('continuous backups work, and a server is restored from them', async () => {
  fs.mkdirSync(join(directory, 'allowed/backups'));
  const program = `${library}
    const options = { ...usual, id: 'a' };
    const backupTo = 'allowed/backups';
    {
      await using server = await createServer({ ...options, data: 'allowed/a', backupTo });
      await using client = await connect({ server, timeoutMillis: 60_000 });
      await client.put('colour', 'blue');
      while (!server.status().backup?.ageMillis) await new Promise((go) => setTimeout(go, 100));
    }
    const restoreFrom = backupTo + '/' + (await import('node:fs')).readdirSync(backupTo)[0];
    await using server = await createServer({ ...options, data: 'allowed/b', restoreFrom });
    await using client = await connect({ server, timeoutMillis: 60_000 });
    console.log(String(Buffer.from((await client.get('colour')).value)));`;
  const flags = [...basics, ...inAllowed, '--allow-child-process'];
  assert.is(await run(flags, program, { TMPDIR: join(directory, 'allowed') }), 'blue');
});

/** A program that prints what it may do, then a thread of it, and then a child process. */
function probing(before: string): string {
  const paths = ['allowed/a', 'other/a', 'other/allowed/a'].map((path) => join(directory, path));
  const probe = `[
    ...${JSON.stringify(paths)}.map((path) => process.permission?.has('fs.write', path)),
    process.permission?.has('net')].join()`;
  return `
    import { once } from 'node:events';
    import { startNode, startThread } from ${moduleAt('src/core/storage/store/start-helper.ts')};
    ${before}
    const probe = ${JSON.stringify(probe)};
    const thread = startThread("require('worker_threads').parentPort.postMessage(" + probe + ")");
    const [ofThread] = await once(thread, 'message');
    const options = { env: process.env, stdio: ['ignore', 'inherit', 'inherit', 'ipc'] };
    const child = startNode(['--eval', 'process.send(' + probe + ')'], options);
    const [ofChild] = await once(child, 'message');
    console.log(${probe}, ofThread, ofChild);`;
}

const granted = '--permission --allow-worker --allow-child-process --allow-net --allow-fs-read=*';
const flags = [...granted.split(' '), '--allow-fs-write', 'allowed'];
const inVariable = () => ({ NODE_OPTIONS: `${granted} --allow-fs-write "${directory}/allowed"` });
const dropping = "process.permission.drop('net'); process.permission.drop('fs.write');";
const asGranted = 'true,false,false,true';

// [the situation, the flags, the environment, what the program does first, the permissions]
const rows: readonly (readonly [string, readonly string[], () => object, string, string])[] = [
  ['flags', flags, () => ({}), '', asGranted],
  ['NODE_OPTIONS', [], inVariable, '', asGranted],
  ['a configuration file', ['--config-file=node.json'], () => ({}), '', asGranted],
  ['a change of directory', flags, () => ({}), "process.chdir('other');", asGranted],
  ['dropped permissions', [], inVariable, dropping, 'false,false,false,false'],
];

for (const [what, given, environment, before, expected] of rows) {
  test(`with ${what}, a thread and a process have the program's permissions`, async () => {
    const scopes = { 'allow-worker': true, 'allow-child-process': true, 'allow-net': true };
    const permission = { ...scopes, 'allow-fs-read': ['*'], 'allow-fs-write': ['./allowed'] };
    fs.writeFileSync(join(directory, 'node.json'), JSON.stringify({ permission }));
    fs.mkdirSync(join(directory, 'other/allowed'));
    const printed = await run(given, probing(before), environment());
    assert.is(printed, [expected, expected, expected].join(' '));
  });
}

test('an audit of the permissions refuses nothing', async () => {
  assert.is(await run(['--permission-audit'], refused({ data: 'other/data' })), '');
});

test('a file that may be written can be synced, and a failed sync is reported', async () => {
  const program = `
    import fs from 'node:fs';
    import { promisify } from 'node:util';
    import { sync, syncNow, writeSynced } from ${moduleAt('src/core/storage/disk/syncs.ts')};
    const calls = [
      (path) => syncNow(fs.openSync(path, 'w')),
      (path) => promisify(sync)('fsync', fs.openSync(path, 'w')),
      (path) => promisify(sync)('fdatasync', fs.openSync(path, 'w')),
      (path) => writeSynced(path, 'text'),
    ];
    const codeOf = (error) => error.code;
    // Linux cannot sync a device, so that error shows that the call has reached the system.
    for (const path of ['allowed/file', 'other/file', '/dev/null']) {
      const codes = calls.map((call) => Promise.try(call, path).then(() => 'ok', codeOf));
      console.log(...new Set(await Promise.all(codes)));
    }`;
  const printed = await run([...basics, ...inAllowed, '--allow-fs-write=/dev/null'], program);
  assert.is(printed, 'ok\nERR_ACCESS_DENIED\nEINVAL');
});

test.run();
