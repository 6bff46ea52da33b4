/**
 * The command line against real servers, for what test/unit/service/cli cannot show in memory:
 * pipes, terminals, members, and the exit codes: 0 done, 1 rejected, 3 nobody served in time.
 */

// time limit: 300 s

import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import * as path from 'node:path';
import { fileURLToPath } from 'node:url';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { terminal, testWith } from '../../../requirements.ts';
import {
  assertLines,
  quorate as bare,
  type CommandOptions,
  type Outcome,
  quorateOnTerminal,
} from '../../../support/process/commands.ts';
import { freePort } from '../../../support/process/free-port.ts';
import { type ServerProcess, Servers } from '../../../support/process/servers.ts';

let servers: Servers;
let targets = '';

test.before(async () => {
  servers = await Servers.cluster(3, ['--stabilisation', '300']);
  await servers.untilVoters(3);
  targets = servers.all.map(({ address }) => address).join(',');
});

test.after(() => servers?.stopAll());

/** Runs a command against the cluster. */
function quorate(words: readonly string[], options: CommandOptions = {}): Promise<Outcome> {
  return bare(words, { ...options, environment: { QUORATE_TARGETS: targets } });
}

/** What a command printed, when it did what it should. */
async function done(words: readonly string[], options: CommandOptions = {}): Promise<string> {
  const { code, out, err } = await quorate(words, options);
  assert.is(code, 0, `${words.join(' ')}: ${err}`);
  assert.is(err, '', words.join(' '));
  return out;
}

async function rejected(words: readonly string[], code: number, pattern: RegExp): Promise<void> {
  const outcome = await quorate(words);
  assert.is(outcome.code, code, `${words.join(' ')}: ${outcome.err}`);
  assert.is(outcome.out, '', words.join(' '));
  assertLines(outcome.err, [pattern], words.join(' '));
}

test('append prints the sequence number, as JSON also index and term', async () => {
  assert.is(await done(['append', '-c', 'one']), '1\n');
  assert.is(await done(['append', 'two']), '2\n');
  const json = JSON.parse(await done(['append', '-c', 'three', '--json'])) as Json;
  assert.equal(Object.keys(json), ['seq', 'index', 'term']);
  assert.is(json['seq'], 3);
  assert.ok(Object.values(json).every((value) => Number.isInteger(value)));
  // Any one server will do, by flag as by environment.
  for (const [i, { address }] of servers.all.entries()) {
    assert.is(await done(['append', '-t', address, '-c', `by ${i}`]), `${4 + i}\n`);
  }
});

testWith(terminal)('a long command shows its progress on a terminal', async () => {
  const file = path.join(servers.directory, 'progress.backup');
  const { code, out } = await quorateOnTerminal(['snapshot', 'save', file, '-t', targets], []);
  assert.is(code, 0, out);
  assert.match(out, /saved [\d.]+ \w+ \| \d+s.*progress\.backup contains/s);
});

test('append -c - takes 10,000 lines in their order; query lists them by pages', async () => {
  const lines = Array.from({ length: 10_000 }, (_, n) => `line ${n}`);
  const words = ['--stream', 'many'];
  const reported = await done(['append', '-c', '-', ...words], { input: `${lines.join('\n')}\n` });
  assert.is(reported, '10000 records appended, sequence 1 to 10000\n');
  const listed = (await done(['query', ...words, '--json'])).trimEnd().split('\n').map(parse);
  assert.equal(
    listed.map(({ data }) => data),
    lines,
  );
  assert.equal(
    listed.map(({ seq }) => seq),
    lines.map((_, n) => n + 1),
  );
  assert.equal(Object.keys(listed[0] as Json), ['seq', 'index', 'term', 'time', 'data']);
  assert.ok(Math.abs(Date.parse(String(listed[0]?.['time'])) - Date.now()) < 600_000);
  const some = await done(['query', ...words, '--from', '9999', '--limit', '1']);
  assert.match(some, /^Log entries \(10000 total\):\n {2}9999 {2}term \d+ {2}line 9998\n$/);
  const short = await done(['append', '-c', '-', ...words, '--json'], { input: 'a\n\nc' });
  assert.equal(
    short
      .trimEnd()
      .split('\n')
      .map((line) => parse(line)['seq']),
    [10_001, 10_002, 10_003],
  );
});

test('a value comes out of the command line as it went in', async () => {
  const value = `line1\n\u0000\u001b[31m\n\n${'x'.repeat(300_000)}`;
  await done(['put', 'cert', '-'], { input: value });
  assert.is(await done(['get', 'cert']), value);
  // Node decodes arguments, and no string stands for these bytes.
  const line = 'exec "$0" "$1" put latin "$(printf "caf\\351")" -t "$2"';
  const program = fileURLToPath(new URL('../../../../bin/quorate.js', import.meta.url));
  const put = spawnSync('sh', ['-c', line, process.execPath, program, targets]);
  const isLinux = process.platform === 'linux';
  assert.is(put.status, isLinux ? 0 : 2, String(put.stderr));
  if (isLinux) assert.is(parse(await done(['get', 'latin', '--json']))['valueBase64'], 'Y2Fm6Q==');
});

test('status and members, as tables and as JSON, from any server', async () => {
  const table = await done(['status']);
  assert.match(table, /^health +healthy, tolerates 1 more failure\nsurvives .*\ncluster +quorate,/);
  assert.match(table, /^survives +any 1 server, but not the loss of a host$/m);
  assert.match(await done(['members']), /^NAME +MEMBER +ROLE .*\n(server\d .*voter.*\n){3}$/);
  for (const { name, address } of servers.all) {
    const status = parse(await done(['status', '--json', '-t', address])) as Json & {
      members: Json[];
      leader: Json;
      self: Json;
    };
    const keys = ['cluster', 'clusterId', 'term', 'leader', 'commitIndex', 'appliedIndex'];
    for (const key of [...keys, 'faultTolerance', 'members', 'self']) assert.ok(key in status, key);
    assert.equal(Object.keys(status.leader).sort(), ['memberId', 'name']);
    assert.is(status['faultTolerance'], 1);
    assert.is(status.self['name'], name);
    const memberKeys = ['name', 'memberId', 'peerId', 'role', 'health', 'addresses'];
    for (const member of status.members) {
      for (const key of memberKeys) assert.ok(key in member, key);
      assert.is(member['role'], 'voter');
    }
    const listed = (await done(['members', '--json', '-t', address])).trimEnd().split('\n');
    assert.equal(listed.map((line) => parse(line)['name']).sort(), [
      'server1',
      'server2',
      'server3',
    ]);
  }
});

test('transfer-leader moves the leader, and rejects who cannot lead', async () => {
  const leader = await servers.leader();
  const other = servers.all.find((server) => server !== leader) as ServerProcess;
  assert.match(
    await done(['transfer-leader', other.name]),
    new RegExp(`^${other.name} is the leader now`),
  );
  assert.is((await servers.leader()).name, other.name);
  await rejected(['transfer-leader', 'nobody'], 1, /no member is named "nobody"; .*server1/);
  await rejected(['members', 'remove', 'nobody'], 1, /no member is named "nobody"; .*server1/);
});

const testOnTerminal = testWith(terminal);

testOnTerminal('the shell on a terminal completes names and keeps a history', async () => {
  const history = path.join(servers.directory, 'history');
  const keys = [
    { after: 'quorate> ', type: 'sta' },
    { after: 'sta', type: '\t' },
    { after: 'tus ', type: '\r' },
    { after: 'quorate> ', type: 'exit\r' },
  ];
  const environment = { QUORATE_TARGETS: targets, QUORATE_HISTORY: history, TERM: 'xterm' };
  const { code, out } = await quorateOnTerminal(['shell'], keys, { environment });
  assert.is(code, 0);
  assert.match(out, /tolerates +1 more failure\b/);
  assert.is(fs.readFileSync(history, 'utf8'), 'status\n');
});

testOnTerminal('Ctrl-C ends a watch in the shell, and the shell goes on', async () => {
  const keys = [
    { after: 'quorate> ', type: 'put tide low\r' },
    { after: 'quorate> ', type: 'watch tide --revision 1\r' },
    { after: 'put  tide = low', type: '\u0003' },
    { after: 'quorate> ', type: 'lock tide -- sh -c "printf %s%s rea dy; head -n 1"\r' },
    { after: 'ready', type: 'typed to head\r' },
    { after: 'quorate> ', type: 'get tide\r' },
    { after: 'quorate> ', type: 'exit\r' },
  ];
  const history = path.join(servers.directory, 'other-history');
  const environment = { QUORATE_HISTORY: history, TERM: 'xterm' };
  // Behind an option too it is the shell that heeds Ctrl-C, and not the command line.
  const words = ['-t', targets, 'shell'];
  const { code, out } = await quorateOnTerminal(words, keys, { environment });
  assert.is(code, 0, out);
  // As it was typed, and as the command gave it back: no line of the shell.
  assert.is(out.match(/typed to head/g)?.length, 2, out);
  assert.match(out, /get tide\s+low\s/);
  assert.not.match(out, /error/);
});

test('a write that a closed pipe has stopped does not exit with 0', async () => {
  const { code } = await quorate(['append', '--stream', 'piped', '-c', '-', '--json'], {
    input: 'x\n'.repeat(20_000),
    charsWanted: 1,
  });
  assert.is(code, 141);
});

test('data and keys that a script has got wrong are rejected', async () => {
  await rejected(['delete', '--from', 'base64:'], 2, /empty/);
  await rejected(['put', 'k', 'v', '--file', 'f'], 2, /only one of VALUE and --file/);
  const put = [process.execPath, 'bin/quorate.js', 'put', 'k', '-', '-t', targets];
  const { status, stderr } = spawnSync('sh', ['-c', '"$@" </', 'sh', ...put]);
  assert.is(status, 2);
  assert.match(String(stderr), 'standard input is a directory');
});

test('members remove takes a server out; inspect reads what a stopped server holds', async () => {
  await rejected(['inspect', path.join(servers.directory, 'none')], 1, /has no log/);
  const leader = await servers.leader();
  const removed = servers.all.find((server) => server !== leader) as ServerProcess;
  const inUse = await quorate(['inspect', removed.data]);
  assert.is(inUse.code, 1);
  assertLines(inUse.err, [/in use by process \d+: stop that server first$/m]);
  const words = ['members', 'remove', removed.name];
  await rejected(words, 1, /2 of 3 voters would remain, .* or use members remove --force/);
  assert.match(await done([...words, '--force']), new RegExp(removed.name));
  assert.is(await removed.exit(), 0);
  const rows = (await done(['inspect', removed.data])).trimEnd().split('\n').map(parse);
  assert.is(rows[0]?.['type'], 'segment');
  assert.ok(rows.filter(({ type }) => type === 'entry').length > 5);
});

test('a reader that is slow gets every line, one that leaves early stops the command', async () => {
  const input = Array.from({ length: 4000 }, (_, n) => `${n} ${'x'.repeat(200)}\n`).join('');
  await done(['append', '-c', '-', '-s', 'long'], { input });
  const slow = await quorate(['query', '-s', 'long'], { slowReader: true });
  assert.is(slow.code, 0, slow.err);
  assert.is(slow.out.trimEnd().split('\n').length, 4001);
  assert.match(slow.out, /\n {2}4000 {2}term \d+ {2}3999 x+\n$/);
  const early = await quorate(['query', '-s', 'long'], { charsWanted: 100 });
  assert.is(early.code, 0, early.err);
  assert.is(early.err, '');
});

test('nobody there, or no leader, is exit code 3 within the time given', async () => {
  const noMember = `127.0.0.1:${await freePort()}`;
  const rows: [string[], RegExp][] = [
    [['append', '-t', noMember, '-c', 'x'], /no server answered at \S+ within 1 s .*refused/],
    [['status', '-t', noMember], /no server answered/],
    [['query', '-t', 'nobody.invalid:5555'], /no server answered.*does not resolve/],
  ];
  for (const [words, pattern] of rows) await rejected([...words, '--timeout', '1'], 3, pattern);
});

test('without a majority requests end with code 3; status and stale reads answer', async () => {
  const alone = new Servers(['--stabilisation', '300']);
  try {
    for (const name of ['server1', 'server2', 'server3']) await alone.add(name);
    await alone.untilVoters(3);
    const [one, two, three] = alone.all as [ServerProcess, ServerProcess, ServerProcess];
    await (await alone.client()).append('kept');
    await alone.until('three has it', ({ self, appliedIndex, lastIndex }) => {
      return self.name === three.name && appliedIndex === lastIndex;
    });
    await Promise.all([one.kill(), two.kill()]);
    const words = ['-t', three.address, '--timeout', '1500ms'];
    const reason = '1 of 3 voters reachable: no writes until server1 or server2 answers';
    const patient = ['-t', three.address, '--timeout', '8'];
    const written = new RegExp(`: nothing was written \\(${three.address}: ${reason}\\); `);
    await rejected(['append', '-c', 'x', ...patient], 3, written);
    await rejected(
      ['get', 'x', ...patient],
      3,
      new RegExp(`${reason}; a stale read \\(--stale\\)`),
    );
    await rejected(['query', ...words], 3, /leader|majority|answer/i);
    await rejected(['members', 'remove', 'server1', ...words], 3, /leader|majority|answer/i);
    const stale = await done(['query', '--stale', '--json', ...words]);
    assert.is(parse(stale)['data'], 'kept');
    await alone.until('three has no leader', ({ leader }) => leader === null);
    const status = await done(['status', ...words]);
    assert.match(status, /leader +none for \d+ m?s \(last leader: server\d\)/);
    assert.match(status, /waiting for +server1 or server2 to answer \(1 of 3 voters reachable: no/);
    // Once, however many elections were tried meanwhile.
    assert.is(three.lines.filter(({ msg }) => msg === reason).length, 1);
    assert.not.ok(three.lines.some(({ msg }) => msg === 'campaign'));
  } finally {
    await alone.stopAll();
  }
});

type Json = Record<string, unknown>;

function parse(line: string): Json {
  return JSON.parse(line) as Json;
}

test.run();
