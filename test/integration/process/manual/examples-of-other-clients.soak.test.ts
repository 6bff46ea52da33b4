/**
 * The programs of docs/examples that use gRPC from Python and Go, or clients of ZooKeeper.
 */

// Left to the soak, because examples.long.test.ts is its sample.
// time limit: 240 s

import { execFile } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync } from 'node:fs';
import { promisify } from 'node:util';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { findPrograms, findPython, testWith, tool } from '../../../requirements.ts';
import { Example, python, servers, waitMillisMax, withoutLeader } from './example.ts';

const testWithKazoo = testWith(tool('kazoo', 'zookeeper', () => python !== ''));

const grpcPython = findPython('grpc', 'google.protobuf');
const testWithPython = testWith(
  tool('gRPC for Python', 'grpc', () => grpcPython !== undefined),
  tool('protoc', 'grpc'),
  tool('grpc_python_plugin', 'grpc'),
);

/** Generates the modules, and runs an example. Debian's grpc_tools is too old for optional
 * fields. */
async function runPython(server: number, file: string, ...args: string[]): Promise<string> {
  const { directory, all } = servers;
  await promisify(execFile)('protoc', [
    `--plugin=protoc-gen-grpc_python=${findPrograms('grpc_python_plugin')[0]}`,
    `--python_out=${directory}`,
    `--grpc_python_out=${directory}`,
    '--proto_path=src/proto/schemas/quorate/v1',
    'quorate.proto',
  ]);
  const env = { ...process.env, PYTHONPATH: directory, QUORATE_TARGETS: all[server]?.address };
  const command = [`docs/examples/${file}`, ...args];
  return (await promisify(execFile)(grpcPython as string, command, { env })).stdout;
}

testWithPython('worker.py does each job once, by gRPC', async () => {
  await runPython(0, 'worker.py', 'mail');
  await runPython(1, 'worker.py', 'mail', 'backup');
  assert.is(await runPython(2, 'worker.py'), 'doing mail\ndoing backup\n');
  assert.is(await runPython(0, 'worker.py'), '');
});

testWithPython(
  'retire.py waits for the lock, runs a transaction and removes a member',
  async () => {
    const spare = await servers.add('spare');
    await servers.untilStandby();
    await spare.kill();
    const client = await servers.client();
    const lock = await client.lock('maintenance');
    const retired = runPython(1, 'retire.py', 'spare');
    const signal = AbortSignal.timeout(waitMillisMax);
    const queue = { prefix: 'lock/maintenance//', revision: lock.token + 1, signal };
    for await (const _ of client.watch(queue)) break;
    assert.is(await client.get('retired/spare'), null, 'it waits for the lock');
    await lock.release();
    assert.match(await retired, /spare/);
    assert.not.ok((await client.status()).members.some(({ name }) => name === 'spare'));
    assert.match(await runPython(2, 'retire.py', 'spare'), /^first asked for by \S+\n$/);
  },
);

/** Debian's libraries for Go. They are found by their directory, not as modules. */
const goLibraries = '/usr/share/gocode';
const testWithGo = testWith(
  tool('go', 'grpc'),
  tool('protoc', 'grpc'),
  tool('protoc-gen-go-grpc', 'grpc'),
  tool('gRPC for Go', 'grpc', () => existsSync(`${goLibraries}/src/google.golang.org/grpc`)),
);

testWithGo('worker.go does each job once, by gRPC', async () => {
  const { directory, all } = servers;
  const cwd = `${directory}/src/worker`;
  const run = async (server: number, program: string, ...words: string[]): Promise<string> => {
    const go = { GO111MODULE: 'off', GOPATH: `${directory}:${goLibraries}` };
    const env = { ...process.env, ...go, QUORATE_TARGETS: all[server]?.address };
    return (await promisify(execFile)(program, words, { cwd, env })).stdout;
  };
  mkdirSync(cwd, { recursive: true });
  copyFileSync('docs/examples/worker.go', `${cwd}/worker.go`);
  copyFileSync('src/proto/schemas/quorate/v1/quorate.proto', `${cwd}/quorate.proto`);
  await run(0, 'protoc', '--go_out=.', '--go-grpc_out=.', 'quorate.proto');
  // Without optimisations and symbols, the first build takes 15 s of CPU time. Go keeps a cache.
  await run(0, 'go', 'build', '-gcflags=google.golang.org/...=-N -l', '-ldflags=-s -w');
  await run(0, './worker', 'mail');
  await run(1, './worker', 'mail', 'backup');
  assert.is(await run(2, './worker'), 'doing mail\ndoing backup\n');
  assert.is(await run(0, './worker'), '');
});

testWithKazoo("ZooKeeper's election: the candidates keep their order", async () => {
  const candidates: Example[] = [];
  for (const file of ['zk-election.ts', 'zk_election.py', 'zk-election.ts']) {
    const candidate = new Example(file, 'it');
    await candidate.says(candidates.length === 0 ? /leads/ : /waits/);
    candidates.push(candidate);
  }
  await withoutLeader(async () => {
    for (const [at, candidate] of candidates.entries()) {
      await candidate.says(/leads\n$/);
      for (const later of candidates.slice(at + 1)) assert.not.match(later.out, /leads/);
      candidate.process.kill('SIGTERM');
      await candidate.end();
    }
  });
});

test.run();
