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
import { heldFence } from '../../../src/cli/common/arguments.js';
import { CommandStage, closeStages, runWith } from '../../support/cli/command-stage.js';

const directory = mkdtempSync(join(tmpdir(), 'quorate-locks-'));
test.after(() => rmSync(directory, { recursive: true, force: true }));
test.after(closeStages);

/** A command that runs these lines. */
const script = (...lines: readonly string[]): readonly string[] => [
  process.execPath,
  '-e',
  lines.join('\n'),
];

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
    'setInterval(() => {}, 1000);',
  );
  const { fate } = stage.cluster;
  setTimeout(() => {
    stage.cluster.fate = (command) => (command.op === 'renewLeases' ? 'lost' : 'done');
  }, 700);
  const ended = underLock(stage, stubborn, '--ttl=2400ms');
  let heldMillis = 0;
  const began = performance.now();
  const other = stage.cluster.client();
  const next = other.lock('backup');
  void next.then(() => {
    heldMillis = performance.now() - began;
  });
  const [lines] = await ended;
  assert.is(heldMillis, 0, 'the command ran when another had the lock');
  assert.match(lines[0] ?? '', /^error: the lock was lost, so the command was stopped$/);
  assert.ok(existsSync(file), 'it was asked to end first');
  stage.cluster.fate = fate;
  await next;
  await other.close();
});

test('a command whose lock was taken away is killed at once, though it will not end', async () => {
  const stubborn = script(`process.on('SIGTERM', () => {});`, 'setInterval(() => {}, 1000);');
  const ttl = 6000;
  for (const way of ['revoke', 'release']) {
    const stage = new CommandStage();
    const ended = underLock(stage, stubborn, `--ttl=${ttl}ms`);
    const other = stage.cluster.client({}, 8);
    while (stage.cluster.machine.keyCount === 0) await pause(5);
    const [lease = 0] = (await other.leases()).leases;
    await (way === 'revoke' ? other.revokeLease(lease) : other.releaseLock('backup'));
    const takenAt = performance.now();
    const [lines] = await ended;
    const lateMillis = performance.now() - takenAt;
    await other.close();
    assert.match(lines[0] ?? '', /^error: the lock was lost, so the command was stopped$/);
    assert.ok(lateMillis < ttl / 3 - 500, `${lateMillis} ms after the ${way}`);
  }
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
  setTimeout(() => void leadership.proclaim('two'), 100);
  setTimeout(() => void leadership.resign(), 300);
  setTimeout(() => void stage.client.close(), 600);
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
