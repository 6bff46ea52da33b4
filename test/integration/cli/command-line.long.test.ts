/**
 * The command line as a process, where no server is needed: usage, help, exit codes, time limits,
 * and the shell's words. The built program runs in a child each, with a bound on its time.
 */

// time limit: 300 s

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { test } from 'uvu';
import * as assert from 'uvu/assert';

const program = fileURLToPath(new URL('../../../bin/quorate.js', import.meta.url));
const childMillisMax = 30_000;

interface Ended {
  readonly code: number | null;
  readonly out: string;
  readonly err: string;
}

interface RunOptions {
  readonly input?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** Is handed the process once it runs. */
  readonly started?: (child: ChildProcessWithoutNullStreams) => void;
}

/** Runs `quorate` with these words; never longer than `childMillisMax`. */
function quorate(words: readonly string[], options: RunOptions = {}): Promise<Ended> {
  const { input = '', env = {}, started } = options;
  const { QUORATE_TARGETS: _, ...inherited } = process.env;
  const child = spawn(process.execPath, [program, ...words], {
    env: { ...inherited, ...env },
    timeout: childMillisMax,
    killSignal: 'SIGKILL',
  });
  let out = '';
  let err = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    out += text;
  });
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    err += text;
  });
  child.stdin.on('error', () => {});
  started?.(child);
  child.stdin.end(input);
  return new Promise((resolve, reject) => {
    child.on('error', reject);
    child.on('close', (code) => {
      resolve({ code, out, err });
    });
  });
}

function isOneLine(text: string): boolean {
  return /^quorate: [^\n]+\n$/.test(text);
}

const usageErrors: readonly (readonly [string, RegExp])[] = [
  ['appendd', /unknown command 'appendd' \(Did you mean append\?\); see quorate --help/],
  ['append --nonsense', /unknown option '--nonsense'; see quorate append --help/],
  ['append', /nothing to append/],
  ['append a -c b', /give only one of/],
  ['append -c a --timeout soon', /--timeout/],
  ['append -c a --timeout 0', /--timeout/],
  ['append -c a -t a:b:c', /a:b:c/],
  ['append -c a -t host:99999', /99999/],
  ['append -c a -t http://ann:hunter2@host/', /^quorate: -t: bad address "http:\/\/…@host\/"/],
  ['query --from 0', /--from/],
  ['query --limit x', /--limit/],
  ['get', /missing required argument 'key'/],
  ['put k', /missing required argument 'value': give VALUE, "-" for standard input, or --file/],
  ['put k -v', /unknown option '-v'; .*, or put -- before an argument that begins with a dash/],
  ['put k v --if-revision -1', /--if-revision/],
  ['put k a b', /too many arguments .*; put text with spaces in quotes; see quorate put/],
  ['put k v --sequential --if-revision 3', /'--sequential' cannot be used with .*--if-revision/],
  ['delete', /nothing to delete: give KEY, --from and --to, or --all/],
  ['delete a --to b', /give either a key \("a"\) or --from and --to/],
  ['delete a --prefix --if-revision 3', /--if-revision.* cannot be used with option '--prefix'/],
  ['delete  --prefix', /the key is empty: perhaps a variable is not set; for all keys use --all/],
  ['delete --from ', /--from.* It is empty: perhaps a variable is not set; see quorate delete/],
  ['delete a --all', /give either a key \("a"\) or --all/],
  ['delete --all --if-revision 3', /--if-revision.* cannot be used with option '--all'/],
  ['watch  --prefix', /the key is empty/],
  [
    'members leave ',
    /It is empty: perhaps a variable is not set; see quorate members leave --help/,
  ],
  ['watch', /nothing to watch/],
  ['watch a --only reads', /--only.*Allowed choices are put, delete/],
  ['range a --from b', /give either a key \("a"\) or --from/],
  ['range --count --min-mod-revision 3', /'--count' cannot be used with .*--min-mod-revision/],
  ['query --stale --max-staleness 1s', /'--stale' cannot be used with option '--max-staleness/],
  ['list --nonsense', /see quorate list --help/],
  ['members destroy', /members --help/],
  ['members remove', /missing required argument 'name'/],
  ['members why', /missing required argument 'name'; see quorate members why --help/],
  ['members leave -t a:1,b:1', /which member\? Give a NAME, or exactly one server/],
  ['members drain', /missing required argument 'name'; see quorate members drain --help/],
  ['members can-stop', /which members\? Give their names, or --zone ZONE/],
  ['members can-stop a ', /It is empty: perhaps a variable is not set/],
  ['members can-stop a --zone ', /--zone.* It is empty: perhaps a variable is not set/],
  ['members plan --watch', /members plan does not support --watch/],
  [
    'completion tcsh',
    /'tcsh' is not a valid 'shell'\. Allowed choices are bash, zsh, fish; see quorate completion/,
  ],
  ['policy set', /missing required argument 'settings'; see quorate policy set --help/],
  ['policy set voters 5', /"voters" is not NAME=VALUE, such as voters=5/],
  ['policy set voters=', /"voters=" is not NAME=VALUE/],
  ['policy change', /policy --help/],
  ['inspect', /missing required argument 'data-dir'/],
  ['start --nonsense', /start --help/],
];

test('wrong usage: exit code 2, one line, nothing on standard output', async () => {
  for (const [words, expected] of usageErrors) {
    const { code, out, err } = await quorate(words.split(' '));
    assert.is(code, 2, `${words}: exit code ${code}: ${err}`);
    assert.ok(isOneLine(err), `${words}: ${err}`);
    assert.match(err, expected);
    assert.is(out, '');
  }
});

test('wrong settings of a server: exit code 2, and one line for each', async () => {
  const env = { QUORATE_MDNS: 'maybe' };
  const { code, out, err } = await quorate(['start', '--voters', '4'], { env });
  assert.equal([code, out], [2, '']);
  assert.match(err, /^.*QUORATE_MDNS: .*\n.*voters \(4\).*\n$/);
});

test('no command: the help on standard error, exit code 2', async () => {
  const { code, out, err } = await quorate([]);
  assert.is(code, 2);
  assert.is(out, '');
  assert.match(err, /Usage: quorate/);
});

test('a command that only has commands below it: its help, and nothing besides', async () => {
  for (const word of ['secret', 'stream']) {
    const { code, out, err } = await quorate([word]);
    assert.is(code, 2);
    assert.is(out, '');
    assert.match(err, new RegExp(`^Usage: quorate ${word} `));
    assert.not.match(err, /quorate: /);
  }
});

test('--version prints the version alone', async () => {
  const { code, out } = await quorate(['--version']);
  assert.is(code, 0);
  assert.match(out, /^\d+\.\d+\.\d+(?:-\w+)?\n$/);
});

test('quorate etcd --version begins with the line that scripts read from etcd', async () => {
  const { out } = await quorate(['etcd', '--version']);
  assert.match(out, /^etcd Version: 3\.7\.\d+\nQuorate Version: \S+\n$/);
});

test('every command has help with an example', async () => {
  const { code, out } = await quorate(['--help']);
  assert.is(code, 0);
  const commands = ['start', 'append', 'query', 'put', 'get', 'delete', 'range', 'status'].concat([
    'members',
    'policy',
    'transfer-leader',
    'top',
    'disconnect',
    'console',
    'doctor',
    'inspect',
    'verify',
    'snapshot',
    'shell',
  ]);
  for (const command of commands) assert.match(out, new RegExp(`^  ${command}`, 'm'));
  assert.match(out, /^Servers:\n {2}start .*^Keys:\n {2}put .*^Other commands:.* {2}help /ms);
  const below = ['members remove', 'members plan', 'members why', 'members history'].concat([
    'members leave',
    'members drain',
    'members undrain',
    'members can-stop',
    'snapshot save',
    'snapshot verify',
    'snapshot restore',
    'snapshot list',
    'snapshot key',
    'policy show',
    'policy set',
  ]);
  for (const words of [...commands, ...below].map((line) => line.split(' '))) {
    const help = await quorate([...words, '--help']);
    assert.is(help.code, 0, words.join(' '));
    assert.match(help.out, /Examples:\n {2}quorate/);
    assert.match(help.out, /--help/);
    // Only `members` itself supports it.
    if (words[0] === 'members' && words.length > 1) assert.not.match(help.out, /--watch/);
  }
});

test('nobody there: exit code 3 after the time limit', async () => {
  const port = await closedPort();
  const commands = ['append -c x', 'query', 'put k v', 'get k', 'list', 'status', 'members'].concat(
    [
      'members plan',
      'members leave',
      'members can-stop a',
      'policy set voters=3',
      'status --watch',
    ],
  );
  for (const command of commands) {
    const words = [...command.split(' '), '-t', `127.0.0.1:${port}`, '--timeout', '500ms'];
    const { code, out, err } = await quorate(words);
    assert.is(code, 3, `${command}: ${err}`);
    assert.is(out, '');
    assert.ok(isOneLine(err), err);
    assert.match(err, /no server answered at 127\.0\.0\.1:\d+ within 0\.5 s/);
    assert.match(err, /quorate start/);
  }
});

test('someone there who says nothing: the same', async () => {
  const server = createServer(() => {});
  const port = await listen(server);
  try {
    const words = ['append', '-c', 'x', '-t', `127.0.0.1:${port}`, '--timeout', '1'];
    const { code, err } = await quorate(words);
    assert.is(code, 3, err);
    assert.ok(isOneLine(err), err);
    assert.match(err, /within 1(\.0)? s/);
  } finally {
    server.close();
  }
});

test('Ctrl-C while waiting: exit code 130, nothing said', async () => {
  let child: ChildProcessWithoutNullStreams | null = null;
  // The first connection shows that the client is waiting.
  const server = createServer(() => child?.kill('SIGINT'));
  const port = await listen(server);
  try {
    const words = ['append', '-c', 'x', '-t', `127.0.0.1:${port}`, '--timeout', '20'];
    const started = (running: ChildProcessWithoutNullStreams) => {
      child = running;
    };
    const { code, out, err } = await quorate(words, { started });
    assert.equal([code, out, err], [130, '', '']);
  } finally {
    server.close();
  }
});

test('a reader that has seen enough is no fault', async () => {
  const { code, err } = await quorate(['--help'], { started: (child) => child.stdout.destroy() });
  assert.equal([code, err], [0, '']);
});

test('QUORATE_TARGETS names the servers, and -t wins over it', async () => {
  const port = await closedPort();
  const env = { QUORATE_TARGETS: `localhost:${port}, 127.0.0.1:${port}` };
  const first = await quorate(['status', '--timeout', '200ms'], { env });
  assert.match(first.err, new RegExp(`localhost:${port}, 127\\.0\\.0\\.1:${port}`));
  const second = await quorate(['status', '--timeout', '200ms', '-t', `127.0.0.1:${port}`], {
    env,
  });
  assert.not.match(second.err, /localhost/);
  // Two empty variables: this machine was not meant.
  const none = await quorate(['status'], { env: { QUORATE_TARGETS: ',' } });
  assert.equal(
    [none.code, none.err],
    [2, 'quorate: QUORATE_TARGETS="," has no server: expected HOST:PORT\n'],
  );
});

test('inspect of a directory without a log: rejected, with a word on what to name', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-cli-'));
  try {
    const { code, err } = await quorate(['inspect', directory]);
    assert.is(code, 1);
    assert.ok(isOneLine(err), err);
    assert.match(err, /has no log/);
  } finally {
    rmSync(directory, { recursive: true });
  }
});

test('the shell reads from a pipe, goes on after errors, and knows its words', async () => {
  const input = 'nonsense\nwrite\nquery x\nconnect\nhelp\nexit\nhelp\n';
  const { code, out } = await quorate(['shell'], { input });
  assert.is(code, 0);
  const lines = out.split('\n');
  assert.match(lines[0] ?? '', /^error: unknown command 'nonsense'; see quorate --help$/);
  assert.match(lines[1] ?? '', /^error: missing required argument 'value'; see quorate write/);
  assert.match(
    lines[2] ?? '',
    /^error: too many arguments .* but got 1; see quorate query --help$/,
  );
  assert.match(
    lines[3] ?? '',
    /^error: missing required argument 'servers'; see quorate connect --help$/,
  );
  assert.is(out.match(/^ {2}guess <value/gm)?.length, 1, 'nothing runs after exit');
});

/** A port on which nobody listens. */
async function closedPort(): Promise<number> {
  const server = createServer();
  const port = await listen(server);
  await new Promise((resolve) => server.close(resolve));
  return port;
}

function listen(server: Server): Promise<number> {
  return new Promise((resolve, reject) => {
    server.on('error', reject);
    server.listen(0, '127.0.0.1', () => {
      const address = server.address();
      resolve(typeof address === 'object' && address ? address.port : 0);
    });
  });
}

test.run();
