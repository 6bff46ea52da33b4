/**
 * `quorate lock` and `elect` against a cluster in memory, with real commands under them: what a
 * command is told, what its end means, and that it does not outlive the lock.
 */

import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { unlessThrown } from '../../../../src/core/base/errors.ts';
import { heldFence } from '../../../../src/service/cli/common/arguments.ts';
import { CommandStage, closeStages, runWith } from '../../../support/cli/command-stage.ts';
import { eventually } from '../../../support/process/eventually.ts';
import { within } from '../../../support/process/servers.ts';

const directory = mkdtempSync(join(tmpdir(), 'quorate-locks-'));
test.after(() => rmSync(directory, { recursive: true, force: true }));
test.after(closeStages);

/** A command that runs these lines. */
const script = (...lines: readonly string[]): readonly string[] => [
  process.execPath,
  '-e',
  lines.join('\n'),
];

const readyFile = join(directory, 'ready');

/** The last lines of a script that runs until it is killed. */
const stay = `require('fs').writeFileSync(${JSON.stringify(readyFile)}, String(process.pid));
  setInterval(() => {}, 1000);`;

/** Waits until a script has come to `stay`. @returns the id of its process */
async function untilReady(): Promise<number> {
  const pid = () => Number(existsSync(readyFile) && readFileSync(readyFile, 'utf8'));
  await eventually('the start of the command', () => pid() > 0);
  const found = pid();
  rmSync(readyFile);
  return found;
}

/** Holds `backup` while a command runs. @returns what was printed, and the exit code. */
async function underLock(
  stage: CommandStage,
  command: readonly string[],
  ...options: readonly string[]
): Promise<readonly [readonly string[], number | null]> {
  let code: number | null = null;
  const lines = await stage.run(async () => {
    code = await runWith(stage.client, ['lock', 'backup', ...options, '--', ...command]);
  });
  return [lines, code];
}

test('a command under a lock knows its token, and its exit code is passed on', async () => {
  const stage = new CommandStage();
  const file = join(directory, 'reported');
  const reported = `const { QUORATE_FENCE_KEY: key, QUORATE_FENCE_TOKEN: token } = process.env;
    require('fs').writeFileSync(${JSON.stringify(file)}, key + ' ' + token);`;
  assert.equal(await underLock(stage, script(reported, 'process.exit(7)')), [[], 7]);
  const [key = '', token = ''] = readFileSync(file, 'utf8').split(' ');
  assert.is(key, `lock/backup//${token.padStart(16, '0')}`);
  assert.is(stage.cluster.machine.leases.size, 0, 'it is free again');
  const killed = script('process.kill(process.pid, "SIGKILL"); setInterval(() => {}, 1000)');
  assert.equal(await underLock(stage, killed), [[], 137]);
  assert.equal(await underLock(stage, ['no-such-command-here']), [[], 127]);
});

test('a missing command gives 127, also if a directory of the PATH is closed', async () => {
  const closed = join(directory, 'closed');
  mkdirSync(closed, { mode: 0 });
  writeFileSync(join(directory, 'not-executable'), '');
  const { PATH } = process.env;
  process.env['PATH'] = [closed, directory].join(delimiter);
  try {
    const stage = new CommandStage();
    assert.equal(await underLock(stage, ['no-such-command-here']), [[], 127]);
    assert.match((await underLock(stage, ['not-executable']))[0].join(), 'EACCES');
  } finally {
    process.env['PATH'] = PATH;
    rmdirSync(closed);
  }
});

test('who does not wait is told who has it', async () => {
  const stage = new CommandStage();
  await stage.client.lock('backup', { value: 'host9:1' });
  const [lines, code] = await underLock(stage, script(''), '--no-wait');
  assert.is(code, null);
  assert.match(lines[0] ?? '', /^error: it is held by host9:1: nothing was done; /);
  const began = performance.now();
  const [late] = await underLock(stage, script(''), '--wait=300ms');
  assert.match(late[0] ?? '', /host9:1/);
  assert.ok(performance.now() - began >= 299);
});

test('a command is ended before its lock can be another one’s, though it will not', async () => {
  const stage = new CommandStage();
  const file = join(directory, 'asked');
  const stubborn = script(
    `process.on('SIGTERM', () => require('fs').writeFileSync(${JSON.stringify(file)}, ''));`,
    stay,
  );
  const { fate } = stage.cluster;
  const ended = underLock(stage, stubborn, '--ttl=2400ms');
  const pid = await untilReady();
  stage.cluster.fate = (command) => (command.op === 'renewLeases' ? 'lost' : 'done');
  const other = stage.cluster.client();
  const ranAtHandover = other.lock('backup').then(() => unlessThrown(() => process.kill(pid, 0)));
  const [lines] = await ended;
  assert.match(lines[0] ?? '', /^error: the lock was lost, so the command was stopped$/);
  assert.ok(existsSync(file), 'it was asked to end first');
  stage.cluster.fate = fate;
  assert.not.ok(await ranAtHandover, 'the command ran when another had the lock');
  await other.close();
});

test('a command whose lock was taken away is killed at once, though it will not end', async () => {
  const stubborn = script(`process.on('SIGTERM', () => {});`, stay);
  // No renewal and no grace period of such a lease ends during the test.
  const ttl = 3_600_000;
  for (const way of ['revoke', 'release']) {
    const stage = new CommandStage();
    const ended = underLock(stage, stubborn, `--ttl=${ttl}ms`);
    const other = stage.cluster.client({}, 8);
    await untilReady();
    const [lease = 0] = (await other.leases()).leases;
    await (way === 'revoke' ? other.revokeLease(lease) : other.releaseLock('backup'));
    const [lines] = await within(60_000, `the end after the ${way}`, ended);
    await other.close();
    assert.match(lines[0] ?? '', /^error: the lock was lost, so the command was stopped$/);
  }
});

test('an option after the name of the command is refused without --', async () => {
  const stage = new CommandStage();
  const refused = [
    'lock x true -h db1',
    'lock x true --version',
    'lock ./dump -h db1',
    '--timeout 9 lock --ttl 5s x true a --json',
    'lock x git log -- file',
    'elect x ./serve --help',
    'elect x me true -t elsewhere',
    'work jobs true -g other',
  ];
  for (const line of refused) {
    assert.match((await stage.command(line)).join(), /^error: .* put -- before the command/, line);
  }
  for (const line of [
    'lock x --ttl 5s true a',
    'elect x me --ttl 5s -- true -h',
    'lock -- x true',
  ]) {
    assert.equal(await stage.command(line), [], line);
  }
  assert.match((await stage.command('lock x -h')).join(), /^Usage: /);
});

/** Joins the queue of `name` as etcd's clients do. */
async function joinAsEtcd(stage: CommandStage, name: string) {
  const lease = await stage.client.lease({ ttlMillis: 60_000 });
  await stage.client.put(`${name}/${lease.id.toString(16)}`, '', { lease: lease.id });
  return lease;
}

test("a name is refused while it is in use both by etcd's clients and by ours", async () => {
  const stage = new CommandStage();
  await stage.client.put('data/7', 'an ordinary key');
  assert.equal(await stage.command('lock data -- true'), []);
  await joinAsEtcd(stage, 'm');
  for (const line of ['lock m -- true', 'elect m -- true', 'lock m --holders 2 -- true']) {
    assert.match((await stage.command(line)).join(), /^error: .* add --etcd/, line);
  }
  const own = await stage.client.lock('late');
  assert.match((await stage.command('lock late --etcd -- true')).join(), 'without --etcd hold');
  const waiting = stage.command('lock late -- true');
  while ((await stage.client.lockStatus('late')).waiters.length === 0) await pause(5);
  await joinAsEtcd(stage, 'late');
  await own.release();
  assert.match((await waiting).join(), /^error: .* add --etcd/);
  assert.equal((await stage.client.lockStatus('late')).holders, []);
});

test("with --etcd a command takes turns with etcd's clients, and ends with its key", async () => {
  const stage = new CommandStage();
  const queue = () => stage.client.lockStatus('backup', { kind: 'etcd' });
  const first = await joinAsEtcd(stage, 'backup');
  const file = join(directory, 'turn');
  for (const wait of ['--no-wait', '--wait=100ms']) {
    const [lines] = await underLock(stage, ['touch', file], '--etcd', wait);
    assert.match(lines.join(), /^error: another client of etcd holds it/);
  }
  const ended = underLock(stage, ['sh', '-c', `touch ${file}; sleep 60`], '--etcd');
  while ((await queue()).waiters.length === 0) await pause(5);
  await joinAsEtcd(stage, 'backup');
  assert.not.ok(existsSync(file), 'it ran before its turn');
  await first.revoke();
  while (!existsSync(file)) await pause(5);
  await stage.client.releaseLock('backup', { kind: 'etcd' });
  assert.equal((await ended)[0], ['error: the lock was lost, so the command was stopped']);
});

test('an operator sees who holds a lock, and releases it', async () => {
  const stage = new CommandStage();
  const { token } = await stage.client.lock('backup', { value: 'host9:1' });
  const shown = await stage.command('lock backup --show');
  assert.match(shown.join('\n'), new RegExp(`^STATE .*\nholds +host9:1 +${token} +[0-9a-f]{16}$`));
  const answers = {
    [`lock backup --token ${token}`]: /^error: --token needs --release/,
    'lock backup --release -- true': /^error: give only one of/,
    'elect backup --release': /^error: nobody holds it/,
    'lock backup --release --etcd': /^error: nobody holds it/,
    'lock backup --release --token 99':
      /^error: token 99 does not hold it: nothing was released; --show /,
    [`lock backup --release --token ${token}`]: /^released "backup" from host9:1, token \d+$/,
    'lock backup --show': /^nobody holds it$/,
  };
  for (const [line, answer] of Object.entries(answers)) {
    assert.match((await stage.command(line)).join(), answer, line);
  }
});

test('what is written under a lost lock by the command line is rejected', async () => {
  const stage = new CommandStage();
  assert.equal(heldFence(), {});
  const lock = await stage.client.lock('backup');
  process.env['QUORATE_FENCE_KEY'] = lock.key;
  process.env['QUORATE_FENCE_TOKEN'] = String(lock.token);
  const put = () => stage.command('put a 1');
  try {
    assert.match((await put())[0] ?? '', /^revision /);
    await lock.release();
    assert.match((await put())[0] ?? '', /^error: .* nothing was written; stop this writer/);
    process.env['QUORATE_FENCE_TOKEN'] = 'seven';
    assert.match((await put())[0] ?? '', /^error: QUORATE_FENCE_KEY is set/);
  } finally {
    process.env['QUORATE_FENCE_KEY'] = '';
  }
});

test('without a command it is held until a signal comes, and given back', async () => {
  const stage = new CommandStage();
  const hold = async (options: string): Promise<readonly string[]> => {
    const lines = await stage.run(async () => {
      const ended = runWith(stage.client, `elect db host1:7 ${options}`);
      // Others see the leader before it learns of it.
      while ((await stage.client.leader('db')) === null) await pause(5);
      await pause(50);
      process.emit('SIGTERM', 'SIGTERM');
      assert.is(await ended, 143);
    });
    assert.is(await stage.client.leader('db'), null);
    return lines;
  };
  assert.match((await hold(''))[0] ?? '', /^holding "db" until Ctrl-C, token \d+$/);
  assert.equal(Object.keys(JSON.parse((await hold('--json'))[0] ?? '')), ['name', 'key', 'token']);
});

test('a leader is shown, and who comes after it', async () => {
  const stage = new CommandStage();
  const leadership = await stage.client.elect('db', 'one');
  stage.heard = (text) => {
    if (text.startsWith('one is')) void leadership.proclaim('two');
    if (text.startsWith('two is')) void leadership.resign();
    if (text.startsWith('there is no')) void stage.client.close();
  };
  const lines = await stage.command('elect db --observe');
  assert.equal(lines.slice(0, 3), ['one is the leader', 'two is the leader', 'there is no leader']);
});

test('a sequential key is told', async () => {
  const stage = new CommandStage();
  const put = (options: string) => stage.command(`put job/ x --sequential ${options}`);
  assert.equal(await put(''), ['job/0000000000000002']);
  const { key, revision } = JSON.parse((await put('--json'))[0] ?? '');
  assert.equal([key, revision], ['job/0000000000000003', 3]);
});

test('with --holders a command runs beside other holders', async () => {
  const stage = new CommandStage();
  await stage.client.lock('backup', { holders: 2 });
  assert.equal(await underLock(stage, script(''), '--holders=2', '--no-wait'), [[], 0]);
});

test.run();
