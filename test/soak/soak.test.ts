/**
 * The soak's runner: what it repeats, what it reports, and that its steps leave nothing out.
 */

import { execFileSync, spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { type Result, Results, type StepOptions } from './results.ts';
import { ResultsPage, resultsPagePath } from './results-page.ts';
import { takeShard } from './shard.ts';
import { type Step, stepsOf } from './steps.ts';

let directory = '';

test.before.each(() => {
  directory = fs.mkdtempSync(join(tmpdir(), 'quorate-soak-'));
});
test.after.each(() => fs.rmSync(directory, { recursive: true }));

/** Each call is like a new run of the soak. */
function run(step: Step, options: Partial<StepOptions> = {}, results = directory) {
  const env = { ...process.env, HERE: directory };
  const { signal } = new AbortController();
  const usual = { env, limitMillis: 60_000, signal, checkFiles: () => {} };
  return new Results(results).run(step, { ...usual, ...options });
}

const read = (name: string): string => fs.readFileSync(join(directory, name), 'utf8');
const verdictOf = (...steps: readonly Step[]) => new Results(directory).report('c0', steps).verdict;

test('a step that has passed does not run again, and the report has its counts', async () => {
  const command = 'echo run >> "$HERE/runs"; echo 7 passed';
  const step = { name: 'a', command, counts: (output: string) => output.trim() };
  await run(step);
  assert.is((await run(step))?.failure, null);
  assert.is(read('runs'), 'run\n');
  assert.is(verdictOf(step), 'passed: 1 passed, 0 failed, 0 not run');
  assert.match(read('report.md'), /^# Soak of c0\n.*\| passed \| 7 passed \|/s);
  assert.match(verdictOf(step, { name: 'b', command: 'true' }), /^incomplete: /);
});

test('a failure stays, although a second try would pass', async () => {
  const step = { name: 'a', command: 'test -e "$HERE/tried" || { touch "$HERE/tried"; exit 3; }' };
  await run(step);
  assert.is((await run(step))?.failure, 'it ended with code 3');
  assert.is(verdictOf(step), 'failed: 0 passed, 1 failed, 0 not run');
});

test('a step without its counts fails, whatever its exit code', async () => {
  const result = await run({ name: 'a', command: 'true', counts: () => undefined });
  assert.is(result?.failure, 'it has printed no counts');
});

test('a step fails at its time limit, also if only its background process is left', async () => {
  const result = await run({ name: 'a', command: 'sleep 600 &' }, { limitMillis: 100 });
  assert.is(result?.failure, 'it has reached its time limit');
});

test('an interrupted step has no result, and runs again', async () => {
  const interruption = new AbortController();
  const running = run({ name: 'a', command: 'sleep 600' }, { signal: interruption.signal });
  interruption.abort();
  assert.is(await running, null);
  assert.is((await run({ name: 'a', command: 'true' }))?.failure, null);
});

test('a step during which the files have changed has no result', async () => {
  const step = { name: 'a', command: 'true' };
  const checkFiles = () => assert.unreachable('changed');
  assert.match(await run(step, { checkFiles }).then(String, String), 'changed');
  assert.match(verdictOf(step), /^incomplete: /);
});

function git(...words: readonly string[]): string {
  const author = ['-c', 'user.name=a', '-c', 'user.email=a@example.com'];
  return String(execFileSync('git', [...author, ...words], { cwd: directory })).trim();
}

/** Makes the directory a clone if it is none, and commits a file. @returns the commit */
function commitFile(path: string, text: string): string {
  git('init', '--quiet');
  fs.writeFileSync(join(directory, '.gitignore'), '*\n');
  fs.mkdirSync(dirname(join(directory, path)), { recursive: true });
  fs.writeFileSync(join(directory, path), text);
  git('add', '--force', path);
  git('commit', '-qm.');
  return git('rev-parse', 'HEAD');
}

/** Runs the soak's command in the directory. @returns its exit code and its output */
function soakCommand(...words: readonly string[]): string {
  const all = [resolve('test/soak/run.ts'), ...words];
  const { status, stdout } = spawnSync(process.execPath, all, { cwd: directory });
  return `${status} ${stdout}`;
}

test('one report joins the results of several machines, and passes only with all', async () => {
  const commit = commitFile('source', '');
  const runElsewhere = async (machine: string, steps: readonly Step[]): Promise<void> => {
    const results = join(directory, machine);
    for (const { name } of steps) await run({ name, command: 'true' }, {}, results);
    fs.cpSync(results, join(directory, 'soak', commit), { recursive: true });
  };
  const report = () => soakCommand('--report');
  const steps = stepsOf(commit);
  await runElsewhere('first', steps.slice(1));
  assert.match(report(), /^1 soak incomplete: \d+ passed, 0 failed, 1 not run/);
  await runElsewhere('second', steps.slice(0, 1));
  assert.match(report(), `0 soak passed: ${steps.length} passed, 0 failed, 0 not run`);
  assert.match(read(`soak/${commit}/report.md`), `# Soak of ${commit}\n\npassed: `);
});

test('the small soak repeats a failed step only after a change', () => {
  commitFile(resultsPagePath, '');
  const makefile = (code: number) => `sim:\n\t@echo 500 runs passed; exit ${code}\n`;
  const failing = commitFile('Makefile', makefile(1)).slice(0, 8);
  const runWorlds = () => soakCommand('--size=small', 'worlds-00');
  const rows = () => read(resultsPagePath).match(/^\| \S+ \| \w+ \| [*\w]+/gm);
  assert.match(runWorlds(), /^1 .*incomplete: .*worlds-00/s);
  assert.equal(rows(), [`| worlds-00 | ${failing} | **failed**`]);
  commitFile(resultsPagePath, read(resultsPagePath));
  assert.not.match(runWorlds(), 'its output is in');
  const fixed = commitFile('Makefile', makefile(0)).slice(0, 8);
  assert.match(runWorlds(), /^0 .*incomplete: (?!.*worlds-00)/s);
  assert.equal(rows(), [`| worlds-00 | ${fixed} | passed`]);
});

test('the page keeps its text, and only the last result of each step', async () => {
  const path = join(directory, 'page.md');
  fs.writeFileSync(path, '# Results\n\n| step | commit |\n');
  const page = new ResultsPage(path);
  const step = { name: 'a', command: 'true' };
  const other = { name: 'a-2', command: 'true' };
  const passed = (await run(step)) as Result;
  page.record(step, 'c0', passed);
  page.record(other, 'c0', passed);
  assert.is(page.hasPassed(step), true);
  page.record(step, 'c1', { ...passed, failure: 'it ended with code 1' });
  assert.equal([page.hasPassed(step), page.hasPassed(other)], [false, true]);
  const lines = read('page.md').split('\n');
  assert.equal(
    lines.map((line) => line.split(' | ', 2).join(' | ')),
    ['# Results', '', '| step | commit |', '| a-2 | c0', '| a | c1', ''],
  );
});

test('each file that a step names exists, and each filter chooses a test file', () => {
  const files = fs.readdirSync('test', { recursive: true, encoding: 'utf8' });
  const testFiles = files.filter((file) => file.endsWith('.test.ts'));
  for (const { command } of [...stepsOf('0000'), ...stepsOf('0000', 'small')]) {
    for (const path of command.match(/\btest\/\S+/g) ?? []) assert.ok(fs.existsSync(path), path);
    for (const filter of /make test.* ONLY=(\S+)/.exec(command)?.[1]?.split(',') ?? []) {
      const isFound = testFiles.some((file) => file.includes(filter));
      assert.ok(isFound, filter);
    }
  }
});

test('the small soak has every kind of step, and 2,000 worlds', () => {
  const [full, small] = [stepsOf('0000'), stepsOf('0000', 'small')];
  const kindOf = ({ name }: Step): string => name.replace(/-\d+$/, '');
  const missing = full.map(kindOf).filter((kind) => !small.map(kindOf).includes(kind));
  assert.equal(missing, []);
  assert.is(small.filter(({ command }) => /^make sim .*COUNT=500$/.test(command)).length, 4);
});

test('the comparisons with etcd and ZooKeeper do not pass by being skipped', () => {
  const counts = stepsOf('0000').find(({ name }) => name === 'like-etcd')?.counts;
  assert.is(counts?.('  Passed:    1\n  Skipped:   0\n'), '1 passed');
  assert.is(counts?.('  Passed:    0\n  Skipped:   1\n'), undefined);
});

test('the shards of a suite have each item once, and do not reach its children', () => {
  const items = [1, 2, 3, 4, 5, 6, 7];
  const environments = ['1/3', '2/3', '3/3'].map((SHARD) => ({ SHARD }));
  assert.equal(environments.flatMap((env) => takeShard(items, env)).sort(), items);
  assert.equal(environments, [{}, {}, {}]);
  assert.equal(takeShard(items, {}), items);
  for (const SHARD of ['0/3', '4/3', '2']) assert.throws(() => takeShard(items, { SHARD }), /2\/4/);
});

test('each commit has 10,000 worlds of its own', () => {
  const seedsOf = (commit: string): readonly number[] =>
    stepsOf(commit).flatMap(({ command }) => {
      const [, first = 0, length = 0] =
        /sim SEED=(\d+) COUNT=(\d+)/.exec(command)?.map(Number) ?? [];
      return Array.from({ length }, (_, at) => first + at);
    });
  assert.is(new Set(seedsOf('00a0')).size, 10_000);
  assert.is(new Set([...seedsOf('00a0'), ...seedsOf('00a1')]).size, 20_000);
});

test('the nightly workflow runs each step once', () => {
  const workflow = fs.readFileSync('.github/workflows/soak.yml', 'utf8');
  const lines = workflow.matchAll(/^(?: {10}- | {6}- run: make soak ONLY=)([\w,-]+)$/gm);
  const jobs = [...lines].map(([, words = '']) => words);
  for (const { name } of stepsOf('0000')) {
    const running = jobs.filter((words) => words.split(',').some((word) => name.includes(word)));
    assert.is(running.length, 1, name);
  }
});

test.run();
