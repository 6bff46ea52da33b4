/**
 * `lock`, `elect` and `work` as processes that are killed, suspended or hung up on. All processes
 * of their command end before the lock or the record passes on, and nohup protects them.
 */

// time limit: 300 s

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { unlessThrown } from '../../../../src/core/base/errors.ts';
import type { Client } from '../../../../src/service/client/client.ts';
import { root, terminal, testWith, tool } from '../../../requirements.ts';
import { terminalMaker } from '../../../support/process/commands.ts';
import { eventually } from '../../../support/process/eventually.ts';
import { Servers, within } from '../../../support/process/servers.ts';

const program = fileURLToPath(new URL('../../../../bin/quorate.js', import.meta.url));
const onLinux = testWith(terminal, tool('setsid', 'system'));

let servers: Servers;
let client: Client;
let count = 0;

test.before(async () => {
  servers = await Servers.cluster(1);
  client = await servers.client({ timeoutMillis: 30_000 });
});

test.after(() => servers?.stopAll());

/**
 * A command whose processes ignore SIGTERM. One is an orphan in a session of its own, and one has
 * lost its environment too. It writes the ids of its wrapper and of its processes to `$0`.
 */
const stubborn = `trap '' TERM HUP
  (setsid sleep 60 & echo $! >>"$0.new")
  env -i setsid sleep 60 & echo $! $$ >>"$0.new"
  echo $PPID | cat - "$0.new" >"$0.all"; mv "$0.all" "$0"; wait`;

const procFile = (pid: number | string, name: string): string =>
  unlessThrown(() => fs.readFileSync(`/proc/${pid}/${name}`, 'latin1')) ?? '';
const isRunning = (pid: number): boolean => /\) [^Z]/.test(procFile(pid, 'stat'));

function guardOf(wrapper: number): number | undefined {
  const children = procFile(wrapper, `task/${wrapper}/children`).split(' ').map(Number);
  return children.find((pid) => procFile(pid, 'comm') === 'command-guard\n');
}

/** Starts a wrapper with a script, and waits until that has written the ids of its processes. */
async function wrap(verb: string, script: string, before: readonly string[] = []) {
  const name = `name${++count}`;
  const file = join(servers.directory, name);
  if (verb === 'work') await client.append('job', { stream: name });
  const line = [verb, name, '--ttl', '4s', '-t', `${servers.all[0]?.address}`];
  fs.writeFileSync(`${file}.sh`, script.replaceAll('$0', file));
  const words = [process.execPath, program, ...line, '--', 'sh', `${file}.sh`];
  const isOnTerminal = before[0] === terminalMaker;
  const [first = '', ...rest] = isOnTerminal
    ? [terminalMaker, '-qefc', before[1]?.replace('{}', words.join(' ')) ?? '', '/dev/null']
    : words;
  const child = spawn(first, rest, { detached: true, stdio: ['pipe', 'ignore', 'ignore'] });
  const exited = once(child, 'exit');
  await eventually('the start of the command', () => fs.existsSync(file));
  const [wrapper = 0, ...pids] = fs.readFileSync(file, 'utf8').trim().split(/\s+/).map(Number);
  return { name, file, wrapper, pids, exited };
}

/** Waits for the lock or the record. @returns the processes of `pids` that run at that moment */
async function runningAtHandover(verb: string, name: string, pids: readonly number[]) {
  if (verb !== 'work') {
    await using _held = await (verb === 'lock' ? client.lock(name) : client.elect(name, 'next'));
    return pids.filter(isRunning);
  }
  const stop = new AbortController();
  let running = pids;
  await client.consume({ stream: name, group: 'workers', signal: stop.signal }, () => {
    running = pids.filter(isRunning);
    stop.abort();
  });
  return running;
}

const deaths: readonly (readonly [string, string, (wrapper: number) => unknown, string[]?])[] = [
  ['lock', 'is killed', (pid) => process.kill(pid, 'SIGKILL')],
  ['elect', 'dies of another signal', (pid) => process.kill(pid, 'SIGALRM')],
  ['work', 'is killed with its process group', (pid) => process.kill(-pid, 'SIGKILL')],
  [
    'lock',
    'is killed on a terminal',
    (pid) => process.kill(pid, 'SIGKILL'),
    [terminalMaker, '{}; sleep 5'],
  ],
  [
    'lock',
    'is killed after its guard',
    async (pid) => {
      const first = guardOf(pid) as number;
      process.kill(first, 'SIGKILL');
      await eventually('a new guard', () => ![undefined, first].includes(guardOf(pid)));
      process.kill(pid, 'SIGKILL');
    },
  ],
];

for (const [verb, how, end, before] of deaths) {
  onLinux(`if ${verb} ${how}, its command ends before the next one begins`, async () => {
    const { name, wrapper, pids, exited } = await wrap(verb, stubborn, before);
    assert.is(pids.filter(isRunning).length, 3);
    await end(wrapper);
    assert.equal(await within(30_000, 'the handover', runningAtHandover(verb, name, pids)), []);
    await exited;
  });
}

for (const verb of ['lock', 'work']) {
  onLinux(`if ${verb} is suspended beyond its lease, its command ends in time`, async () => {
    const { name, wrapper, pids, exited } = await wrap(verb, stubborn);
    process.kill(-wrapper, 'SIGSTOP');
    const running = await within(30_000, 'the handover', runningAtHandover(verb, name, pids));
    process.kill(wrapper, 'SIGCONT');
    if (verb === 'work') process.kill(wrapper, 'SIGTERM');
    assert.equal([running, await exited], [[], [verb === 'lock' ? 1 : 0, null]]);
  });
}

onLinux('a command that exits with 0 at the SIGTERM of the guard has not succeeded', async () => {
  const script = `trap 'exit 0' TERM; echo $PPID $$ >$0.new; mv $0.new $0; sleep 60 & wait`;
  const { wrapper, pids, exited } = await wrap('lock', script);
  process.kill(wrapper, 'SIGSTOP');
  await eventually('the end of the command', () => !pids.some(isRunning));
  process.kill(wrapper, 'SIGCONT');
  assert.equal(await exited, [1, null]);
});

onLinux('what a command leaves behind when it ends by itself goes on', async () => {
  const { pids, exited } = await wrap('lock', 'sleep 60 & echo $PPID $! >$0.new; mv $0.new $0');
  assert.equal([await exited, pids.filter(isRunning)], [[0, null], pids]);
  for (const pid of pids) process.kill(pid);
});

/** A command that notes SIGHUP in `$0.hup`, and ends with code 5 at SIGTERM. */
const noting = `trap 'touch $0.hup' HUP; trap 'exit 5' TERM; echo $PPID $$ >$0.new; mv $0.new $0
  while :; do sleep 0.1; done`;

onLinux('under nohup, a hangup reaches neither the wrapper nor its command', async () => {
  const line = 'nohup {} >/dev/null 2>&1; exit $?';
  const { file, wrapper, exited } = await wrap('lock', noting, [terminalMaker, line]);
  process.kill(wrapper, 'SIGHUP');
  process.kill(wrapper, 'SIGTERM');
  assert.equal([await exited, fs.existsSync(`${file}.hup`)], [[5, null], false]);
});

onLinux('a service gets the SIGHUP that asks it to reload', async () => {
  const { file, wrapper, exited } = await wrap('elect', noting, [
    terminalMaker,
    'env -u _ setsid -w {} </dev/null >/dev/null 2>&1',
  ]);
  process.kill(wrapper, 'SIGHUP');
  await eventually('the reload', () => fs.existsSync(`${file}.hup`), 20_000);
  process.kill(wrapper, 'SIGTERM');
  assert.equal(await exited, [5, null]);
});

test('without a terminal, a long command goes on after SIGHUP', async () => {
  await client.put('seen', 'before');
  const words = [program, 'watch', 'seen', '--initial', '-t', `${servers.all[0]?.address}`];
  const child = spawn(process.execPath, words);
  const exited = once(child, 'exit');
  await once(child.stdout, 'data');
  child.kill('SIGHUP');
  const [[printed]] = await Promise.all([
    Promise.race([once(child.stdout, 'data'), exited]),
    client.put('seen', 'after'),
  ]);
  child.kill();
  await exited;
  assert.match(String(printed), 'seen = after');
});

testWith(root, tool('setpriv', 'system'))('a lock outlasts a step of another user', async () => {
  const file = join(servers.directory, 'foreign');
  const step = `setpriv --reuid 65534 setsid env -i sleep 120 & echo $! >${file}; wait`;
  const line = ['lock', 'foreign', '-t', `${servers.all[0]?.address}`, '--', 'sh', '-c', step];
  // Without this capability, root may not signal the processes of other users.
  const words = ['--bounding-set', '-kill', process.execPath, program, ...line];
  const wrapper = spawn('setpriv', words, { stdio: 'ignore' });
  const pid = () => Number(unlessThrown(() => fs.readFileSync(file, 'utf8')));
  await eventually('the step', () => procFile(pid(), 'comm') === 'sleep\n');
  try {
    wrapper.kill();
    // Processes that outlive their command are killed after ten seconds.
    const taken = await client.lock('foreign', { waitMillis: 13_000 }).catch(() => null);
    assert.equal([taken, wrapper.exitCode], [null, null]);
  } finally {
    process.kill(pid());
  }
  assert.equal(await once(wrapper, 'exit'), [143, null]);
  assert.equal((await client.lockStatus('foreign')).holders, []);
});

test.run();
