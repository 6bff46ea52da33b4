/**
 * etcd's own integration tests: those of its Go client `clientv3` with the packages `concurrency`,
 * `leasing`, `mirror`, `namespace`, `naming`, `ordering` and `recipes`, and those of its gRPC API.
 * The tests are unchanged. Only the file that starts their clusters is ours (`go/integration`).
 *
 * `TESTS=PATTERN` runs some tests, also those that are left out. `SERVER=etcd` runs them on etcd.
 * `JOBS=1` runs fewer at once, for a busy machine.
 */

import * as fs from 'node:fs';
import { availableParallelism } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { leftOut } from './clientv3-left-out.ts';
import { flakyTests } from './flaky.ts';
import { etcdSource, go, goEnvironment } from './go-programs.ts';
import { ServerPool } from './server-pool.ts';
import type { Check, Stage } from './stage.ts';
import { chosen, type Ending, outputOf, runProgram } from './suite.ts';
import { judge, type Result } from './verdict.ts';

const tests = join(etcdSource, 'tests/integration');

const inner = [
  'concurrency',
  'connectivity',
  'examples',
  'experimental/recipes',
  'lease',
  'naming',
];
const packages = ['.', 'clientv3', ...inner.map((name) => `clientv3/${name}`)];

/** The files of the first package that use only the API. The others reach into etcd's server. */
const ofApi =
  /^(?:main|util|v3(?:election|lock)_grpc|v3_(?:alarm|auth|election|grpc|grpc_inflight|health|kv|lease|stm|watch))_test/;

/** Tests that run at once. Each needs a core to start its servers in time. */
const jobs = Number(process.env['JOBS'] || Math.min(4, availableParallelism()));

/** They give a server 5 to 15 seconds to start and to serve. The starts of other tests would take
 * the CPU for that, so they run alone, at the end. */
const runsAlone = [
  'clientv3/TestMemberPromote',
  'clientv3/TestTxnReadRetry',
  'clientv3/TestWatchResumeCompacted',
  'connectivity/TestBalancerUnderServerStopInflightLinearizableGetOnRestart',
  'integration/TestV3PutRestart',
  'integration/TestV3WatchProgressOnMemberRestart',
  'lease/TestLeaseKeepAliveCloseAfterDisconnectRevoke',
  'lease/TestLeaseRenewLostQuorum',
  'lease/TestLeasingReconnectOwnerRevoke',
  'lease/TestLeasingReconnectOwnerRevokeCompact',
];

/** Each has 300 ports. Up to ten stay below those of `freePort`. */
const firstPorts = Array.from({ length: jobs }, (_, job) => 7000 + 300 * job);

/** Compiles a program for each package. @returns the directory of each, by its name */
async function compile(stage: Stage): Promise<ReadonlyMap<string, string>> {
  const replaced: Record<string, string> = {};
  for (const name of fs.readdirSync(tests)) {
    if (name.endsWith('_test.go') && !ofApi.test(name)) replaced[join(tests, name)] = '';
  }
  for (const name of ['cluster.go', 'member.go']) {
    replaced[join(tests, name)] = resolve('test/compat/go/integration', name);
  }
  const overlay = stage.path('overlay.json');
  fs.writeFileSync(overlay, JSON.stringify({ Replace: replaced }));
  const words = [
    'test',
    '-c',
    '-vet=off',
    '-ldflags=-s -w',
    '-overlay',
    overlay,
    '-o',
    stage.path(''),
  ];
  const paths = packages.map((name) => `./${name}`);
  await outputOf([go, ...words, ...paths], { cwd: tests, env: goEnvironment });
  return new Map(packages.map((name) => [basename(join(tests, name)), join(tests, name)]));
}

/** Runs one test program in the directory of its package. */
type Run = (program: string, words: readonly string[], firstPort?: number) => Promise<Ending>;

/** The names for each process. A test has its own. The examples of a package share one. */
function batchesOf(names: readonly string[]): string[][] {
  const batches = new Map<string, string[]>();
  for (const name of names) {
    const key = name.replace(/\/Example.*/, '');
    batches.set(key, [...(batches.get(key) ?? []), name]);
  }
  // The longest tests are in the last packages. They begin first.
  return [...batches.values()].reverse();
}

/** What a test has reported, and any panic, without the logs of its servers. */
function messageOf(output: string): string {
  const lines = output.match(/^(?: +\w+\.go:\d+: |panic: |fatal error: ).*/gm) ?? [];
  return lines.map((line) => line.trim()).join('\n');
}

/** Runs the tests, and prints the output of those that fail. */
async function runAll(run: Run, names: readonly string[]): Promise<readonly Result[]> {
  const waiting = batchesOf(names.filter((name) => !runsAlone.includes(name)));
  const results: Result[] = [];
  const work = async (firstPort: number): Promise<void> => {
    for (let batch = waiting.shift(); batch !== undefined; batch = waiting.shift()) {
      const pattern = `^(${batch.map((name) => basename(name)).join('|')})$`;
      const words = ['-test.v', '-test.timeout=8m', '-test.run', pattern];
      const { isOk, output } = await run(dirname(batch[0] ?? ''), words, firstPort);
      const outcome = !isOk ? 'failed' : /^--- SKIP/m.test(output) ? 'skipped' : 'passed';
      for (const name of batch) results.push({ name, outcome, message: messageOf(output) });
      if (!isOk) console.log(`── ${batch}\n${output.split('\ngoroutine ')[0]?.slice(-3000)}`);
    }
  };
  await Promise.all(firstPorts.map(work));
  waiting.push(...batchesOf(names.filter((name) => runsAlone.includes(name))));
  await work(firstPorts[0] as number);
  return results;
}

export const clientv3: Check = {
  needs: [go],
  serverNames: [],
  run: async (stage) => {
    const directories = await compile(stage);
    const env = { SERVER_POOL: stage.path('pool'), TMPDIR: stage.path('') };
    await using _pool = new ServerPool(env.SERVER_POOL, process.env['SERVER'] === 'etcd');
    const run: Run = (program, words, firstPort) =>
      runProgram([stage.path(`${program}.test`), ...words], {
        cwd: directories.get(program) ?? '',
        env: { ...env, FIRST_PORT: `${firstPort}` },
      });
    const all: string[] = [];
    for (const program of directories.keys()) {
      const { output } = await run(program, ['-test.list', '^(Test|Example)']);
      for (const test of output.match(/^\w+$/gm) ?? []) all.push(`${program}/${test}`);
    }
    const names = chosen(all, leftOut);
    const counts = judge(await runAll(run, names), { flaky: flakyTests.clientv3 });
    return `${counts}, ${all.length - names.length} left out`;
  },
};
