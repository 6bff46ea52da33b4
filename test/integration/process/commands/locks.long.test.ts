/**
 * Locks with three real servers and the built command: the command that runs under a lock.
 * killed-lock-holders.long.test.ts kills and suspends the holder.
 */

// time limit: 180 s

import * as fs from 'node:fs';
import * as path from 'node:path';
import { fileURLToPath } from 'node:url';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { succeeds, terminal } from '../../../requirements.ts';
import { soakWith } from '../../../soak.ts';
import {
  assertLines,
  type Outcome,
  quorate,
  quorateOnTerminal,
} from '../../../support/process/commands.ts';
import { eventually } from '../../../support/process/eventually.ts';
import { Servers } from '../../../support/process/servers.ts';

const program = fileURLToPath(new URL('../../../../bin/quorate.js', import.meta.url));

let servers: Servers;
let environment: Readonly<Record<string, string>> = {};

test.before(async () => {
  servers = await Servers.cluster(3, ['--stabilisation', '300']);
  await servers.untilVoters(3);
  environment = { QUORATE_TARGETS: servers.all.map(({ address }) => address).join(',') };
});

test.after(() => servers?.stopAll());

const run = (...words: readonly string[]): Promise<Outcome> =>
  quorate(words, { environment, millis: 40_000 });

test('the command gets its own words, and its exit code is that of the whole', async () => {
  const code = 'console.log(process.argv.slice(1).join()); process.exit(5)';
  const node = ['--', process.execPath, '-e', code, '--', '--ttl', '-t'];
  const reported = await run('lock', 'words', '--ttl', '5s', ...node);
  assert.equal(reported, { code: 5, out: '--ttl,-t\n', err: '' });
  const led = await run('elect', 'words', 'me', ...node);
  assert.equal(led, { code: 5, out: '--ttl,-t\n', err: '' });
  const wrong = await run('elect', 'words', 'me', 'too', 'much');
  assert.is(wrong.code, 2);
  assertLines(wrong.err, [/put -- before the command/]);
});

test('after a signal, the lock is held until what the command has started has ended', async () => {
  const client = await servers.client();
  const worker = `trap '"$0" "$1" put last written; exit' TERM; sleep 20 & kill "$2"; wait`;
  const script = ['sh', '-c', 'sh -c "$@" $PPID; true', 'sh', worker, process.execPath, program];
  const { code } = await run('lock', 'slow', '--', ...script);
  assert.is(code, 143);
  // The write has the fence of the lock.
  assert.ok(await client.get('last'));
});

const onTerminal = soakWith(terminal);

// lab/cut-off-clients.soak.test.ts checks the same without a terminal.
onTerminal(
  'on a terminal, what a command has started is killed when the lock is lost',
  async () => {
    const file = path.join(servers.directory, 'child');
    const script = `trap "" TERM HUP; sleep 60 >/dev/null 2>&1 & echo $! >"$0"; trap - TERM
    "$1" "$2" lock parent --release; wait`;
    const words = ['lock', 'parent', '--', 'sh', '-c', script, file, process.execPath, program];
    const { code, out } = await quorateOnTerminal(words, [], { environment });
    assert.is(code, 1);
    assert.match(out, 'the lock was lost, so the command was stopped');
    const pid = Number(fs.readFileSync(file, 'utf8'));
    await eventually('the end of the child', () => !succeeds('sh', '-c', `kill -0 ${pid}`), 10_000);
  },
);

test.run();
