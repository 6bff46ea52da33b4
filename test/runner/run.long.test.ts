/**
 * The test runner, run on test files made for it: each row is a way in which a file can lie about
 * its tests, and what the runner must say.
 */

// time limit: 120 s

import { spawn } from 'node:child_process';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { namespaces, root, testWith, tool } from '../requirements.ts';

interface RunnerOutcome {
  readonly code: number | null;
  readonly output: string;
  readonly lastLine: string;
  readonly directory: string;
}

const header = "import { test } from 'uvu';\nimport * as assert from 'uvu/assert';\n";
const directories: string[] = [];

/** A directory of test files, by name and text. */
function writeFiles(files: Readonly<Record<string, string>>): string {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-run-'));
  directories.push(directory);
  symlinkSync(resolve('node_modules'), join(directory, 'node_modules'));
  // Without it Node takes the files for CommonJS.
  writeFileSync(join(directory, 'package.json'), '{"type":"module"}');
  cpSync('test/requirements.ts', join(directory, 'test/requirements.ts'));
  for (const [name, text] of Object.entries(files)) {
    const path = join(directory, 'test', name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, header + text);
  }
  return directory;
}

/** Runs the runner over the files; ends by itself, as every file in it has a limit. */
function run(files: Readonly<Record<string, string>>, ...args: string[]): Promise<RunnerOutcome> {
  return runIn(writeFiles(files), ...args);
}

function runIn(directory: string, ...args: string[]): Promise<RunnerOutcome> {
  const child = spawn(process.execPath, [resolve('test/run.ts'), ...args], {
    cwd: directory,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let output = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    output += text;
  });
  return new Promise((done, fail) => {
    child.once('error', fail);
    child.once('close', (code) => {
      done({ code, output, lastLine: output.trimEnd().split('\n').at(-1) ?? '', directory });
    });
  });
}

function isAlive(pid: number): boolean {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    return !/^[ZX]/.test(stat.slice(stat.lastIndexOf(')') + 2));
  } catch {
    return false;
  }
}

/** Starts a process that would outlive its parent, and notes its pid. */
const leaveChild = `
  const { spawn } = await import('node:child_process');
  const { writeFileSync } = await import('node:fs');
  const args = ['-e', 'setTimeout(() => {}, 60000)'];
  const child = spawn(process.execPath, args, { stdio: 'inherit' });
  writeFileSync('left.pid', String(child.pid));
  child.unref();
`;

const good = "test('holds', () => assert.is(1, 1));\ntest.run();\n";
const bad = "test('breaks', () => assert.is('seen', 'wanted'));\ntest.run();\n";

const rows: readonly [why: string, text: string, line: string, said: RegExp][] = [
  ['a passing file', good, '1 passed, 0 failed, 0 skipped', /ok {3}a\.test\.ts {2}1 passed/],
  [
    'a failing test, shown whole',
    good + bad,
    '1 passed, 1 failed, 0 skipped',
    /──── a\.test\.ts[\s\S]*wanted/,
  ],
  [
    'a failing test, with the line in its source',
    `type Unused = 1;\n\n${bad}`,
    '0 passed, 1 failed, 0 skipped',
    /at .*\/test\/a\.test\.ts:5:\d+/,
  ],
  [
    'an error in a `before` hook',
    `test.before(() => { throw new Error('no browser'); });\n${good}`,
    '0 passed, 1 failed, 0 skipped',
    /no browser/,
  ],
  ['no `.run()`', "test('x', () => {});\n", '0 passed, 1 failed, 0 skipped', /has no `\.run\(\)`/],
  ['no test', 'test.run();\n', '0 passed, 1 failed, 0 skipped', /has no test/],
  [
    'a skip without a reason',
    "test['skip']('x');\ntest.run();\n",
    '0 passed, 0 failed, 1 skipped',
    /^ +1 {2}unknown /m,
  ],
  [
    'an error on loading',
    `${good}throw new Error('early');\n`,
    '0 passed, 1 failed, 0 skipped',
    /early/,
  ],
  [
    'an exit in a test',
    "test('x', () => process.exit(0));\ntest.run();\n",
    '0 passed, 1 failed, 0 skipped',
    /Exiting early/,
  ],
  [
    'a wait that never ends',
    "test('x', () => new Promise(() => {}));\ntest.run();\n",
    '0 passed, 1 failed, 0 skipped',
    /exit code/,
  ],
  [
    'an error after the tests',
    `${good}process.on('exit', () => { process.exitCode = 3; });\n`,
    '1 passed, 1 failed, 0 skipped',
    /exit code 3/,
  ],
  [
    'a kill by signal',
    "test('x', () => process.kill(process.pid, 'SIGKILL'));\ntest.run();\n",
    '0 passed, 1 failed, 0 skipped',
    /ended by SIGKILL/,
  ],
];

for (const [why, text, line, said] of rows) {
  test(`the runner checks ${why}`, async () => {
    const { code, output, lastLine } = await run({ 'a.test.ts': text });
    assert.is(lastLine, line);
    assert.is(code, line.includes(' 0 failed') ? 0 : 1);
    assert.match(output, said);
  });
}

test('a file that hangs is ended at its own limit, with the processes it started', async () => {
  const wait = 'setInterval(() => {}, 1000);\nawait new Promise(() => {});';
  const hang = `// time limit: 4 s\ntest('x', async () => {${leaveChild}${wait}});\ntest.run();\n`;
  const { lastLine, output, directory } = await run({ 'a.test.ts': hang, 'b.test.ts': good });
  assert.is(lastLine, '1 passed, 1 failed, 0 skipped');
  assert.match(output, /longer than its limit of 4 s/);
  assert.not(isAlive(Number(readFileSync(join(directory, 'left.pid'), 'utf8'))));
});

test('a file that leaves a process running fails, and the process is ended', async () => {
  const leave = `test('x', async () => {${leaveChild}});\ntest.run();\n`;
  const { lastLine, output, directory } = await run({ 'a.test.ts': leave });
  assert.is(lastLine, '1 passed, 1 failed, 0 skipped');
  assert.match(output, /left processes running/);
  assert.not(isAlive(Number(readFileSync(join(directory, 'left.pid'), 'utf8'))));
});

/** Fails if the file `ran` is missing, and creates it. */
const failsOnce = `import { existsSync, writeFileSync } from 'node:fs';
  test('x', () => {
    const ran = existsSync('ran');
    writeFileSync('ran', '');
    assert.ok(ran, 'the first reason');
  });
  test.run();`;

test('a file that passes when it runs again is named as flaky, with its failure', async () => {
  const { code, output } = await run({ 'a.test.ts': failsOnce, 'b.test.ts': good });
  assert.is(code, 0);
  assert.match(output, 'the first reason');
  assert.match(output, /\nflaky: a\.test\.ts .*\n\n2 passed, 0 failed, 0 skipped\n$/);
});

test('--failed repeats the files that have failed, until they pass', async () => {
  const files = { 'a.test.ts': bad, 'b.long.test.ts': bad, 'c.test.ts': good };
  const { directory } = await run(files);
  await runIn(directory, '--long');
  writeFileSync(join(directory, 'test/a.test.ts'), header + good);
  assert.is((await runIn(directory, '--failed')).lastLine, '1 passed, 1 failed, 0 skipped');
  writeFileSync(join(directory, 'test/b.long.test.ts'), header + good);
  assert.is((await runIn(directory, '--failed')).lastLine, '1 passed, 0 failed, 0 skipped');
  assert.match((await runIn(directory, '--failed')).output, 'none of these files has failed');
});

testWith(
  root,
  namespaces('--net'),
  tool('ip', 'lab'),
)('a file with real servers has a network of its own, unless it needs the registry', async () => {
  const own = JSON.stringify(readlinkSync('/proc/self/ns/net'));
  const shares = (is: boolean) => `import { readlinkSync } from 'node:fs';
      test('x', () => assert.is(readlinkSync('/proc/self/ns/net') === ${own}, ${is}));
      test.run();`;
  const { lastLine } = await run({
    'integration/a.test.ts': shares(false),
    'integration/b.test.ts': `// needs the registry\n${shares(true)}`,
  });
  assert.is(lastLine, '2 passed, 0 failed, 0 skipped');
});

test('unit tests share a process, but not their environment, and not after a failure', async () => {
  const file = (body: string) => `import { appendFileSync } from 'node:fs';
test('t', () => {
  appendFileSync('pids', process.pid + ' ');
  assert.not(process.env.LEFT);
  process.env.LEFT = '1';
  ${body}
});\ntest.run();\n`;
  const files = {
    'unit/a.test.ts': file(''),
    'unit/b.test.ts': file("setTimeout(() => Promise.reject(new Error('late')), 50);"),
    'unit/c.test.ts': file(''),
    'unit/d.test.ts': `// own process: a reason\n${file('')}`,
    'unit/e.test.ts': file('return new Promise(() => {});'),
    'unit/f.test.ts': file(
      "process.getBuiltinModule('child_process').spawn('sleep', ['99'], { stdio: 'ignore' }).unref();",
    ),
  };
  const { output, lastLine, directory } = await run(files, '--jobs', '1');
  const pids = readFileSync(join(directory, 'pids'), 'utf8').trim().split(' ').map(Number);
  // The last three are the second runs of b, e and f.
  assert.equal(
    pids.map((pid) => pids.indexOf(pid)),
    [0, 0, 2, 3, 2, 5, 6, 7, 8],
  );
  assert.match(output, /──── unit\/b.test.ts: exit code 1 .*Error: late/s);
  assert.match(output, /──── unit\/e.test.ts: exit code 1 /);
  assert.not.match(output, 'flaky');
  assert.is(lastLine, '5 passed, 3 failed, 0 skipped');
});

test('files with long limits run first', async () => {
  const files = { 'a.test.ts': good, 'b.test.ts': `// time limit: 300 s\n${good}` };
  const { output } = await run(files, '--jobs', '1');
  assert.match(output, /^ok {3}b\.test\.ts.*\nok {3}a\.test\.ts/);
});

test('a file for the soak runs in a soak, or when it is named', async () => {
  const files = { 'lab/a.long.test.ts': good, 'lab/b.soak.test.ts': good };
  const before = process.env['SOAK'] ?? '';
  process.env['SOAK'] = '';
  const runs = [run(files, '--long'), run(files, 'lab'), run(files, 'lab/b')];
  process.env['SOAK'] = '1';
  runs.push(run(files, '--long'));
  process.env['SOAK'] = before;
  const passed = (await Promise.all(runs)).map(({ lastLine }) => lastLine.split(',')[0]);
  assert.equal(passed, ['1 passed', '1 passed', '1 passed', '2 passed']);
});

test('only its name makes a file long, and a filter finds both', async () => {
  const files = {
    'raft/a.test.ts': good,
    'raft/b.long.test.ts': good,
    'process/c.long.test.ts': good,
    'process/d.test.ts': good,
  };
  const runs = [[], ['--long'], ['raft'], ['--long', 'raft']].map((args) => run(files, ...args));
  const outputs = (await Promise.all(runs)).map(({ output }) => output);
  const names = outputs.map((output) =>
    output
      .match(/(?<=\/)\w(?=(?:\.long)?\.test\.ts)/g)
      ?.sort()
      .join(''),
  );
  assert.equal(names, ['ad', 'bc', 'ab', 'b']);
  assert.match(outputs[0] ?? '', 'make test-long');
});

/** A file with one test, which lacks something. Neither it nor its hook may run. */
function lacking(name: string): string {
  return `const { testWith } = await import('./requirements.ts');
  const needy = testWith({ name: '${name}', advice: 'get ${name}', isMet: () => false });
  needy.before(() => process.exit(3));
  needy('x', () => process.exit(3));
  needy.run();`;
}

test('skipped tests are counted by what they lack; with --strict they fail', async () => {
  const files = {
    'a.test.ts': lacking('etcd'),
    'b.test.ts': lacking('etcd'),
    'c.test.ts': lacking('root'),
  };
  const [plain, strict] = await Promise.all([run(files), run(files, '--strict')]);
  assert.equal([plain.code, plain.lastLine], [0, '0 passed, 0 failed, 3 skipped']);
  assert.match(plain.output, /^ +2 {2}etcd +get etcd\n +1 {2}root +get root$/m);
  assert.equal([strict.code, strict.lastLine], [1, '0 passed, 2 failed, 1 skipped']);
  assert.match(strict.output, 'lack of etcd (get etcd): x');
});

test('a file that reports it runs alone', async () => {
  // Not at the beginning of a line, or this file would run alone too.
  const exclusive = `// runs alone
  import { mkdirSync, rmdirSync } from 'node:fs';
  test('x', async () => {
    mkdirSync('taken');
    await new Promise((wake) => setTimeout(wake, 400));
    rmdirSync('taken');
  });
  test.run();`;
  const files = { 'a.test.ts': exclusive, 'b.test.ts': exclusive };
  const { lastLine, output } = await run(files, '--jobs', '2');
  assert.is(lastLine, '2 passed, 0 failed, 0 skipped');
  assert.not.match(output, 'FAIL');
});

test('a filter is a layer or a part of a path; one that matches nothing fails', async () => {
  const files = { 'raft/quorum.test.ts': good, 'raft/log.test.ts': good, 'wire/x.test.ts': good };
  assert.is((await run(files, 'raft')).lastLine, '2 passed, 0 failed, 0 skipped');
  assert.is((await run(files, 'raft/quo', 'wire')).lastLine, '2 passed, 0 failed, 0 skipped');
  const none = await run(files, 'raft', 'nowhere');
  assert.is(none.lastLine, '0 passed, 1 failed, 0 skipped');
  assert.is(none.code, 1);
});

test('files can be left out by a part of their paths', async () => {
  const files = { 'raft/quorum.test.ts': good, 'raft/log.test.ts': good, 'wire/x.test.ts': good };
  const { output } = await run(files, '--except', 'raft/');
  assert.equal(output.match(/\w+(?=\.test\.ts)/g), ['x']);
});

test.after(() => {
  for (const directory of directories) rmSync(directory, { recursive: true, force: true });
});

test('a runner that is stopped shows why the files so far have failed', async () => {
  const files = {
    'a.test.ts': "test('x', () => assert.ok(false, 'the reason'));\ntest.run();\n",
    'b.test.ts': 'process.kill(process.ppid);\nsetInterval(() => {}, 1000);\ntest.run();\n',
  };
  const { code, output } = await run(files, '--jobs', '1');
  assert.is(code, 130);
  assert.match(output, 'the reason');
});

test.run();
