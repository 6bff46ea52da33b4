/**
 * The tests of Curator 5.7 and its recipes. They mostly sleep, so several processes share them
 * (SharedTests.java), each with a server of its own (ZooKeeperServerEmbeddedAdapter.java).
 *
 * `SAMPLE=4` runs about every fourth test. `TESTS=PATTERN` runs those whose `CLASS.METHOD` matches,
 * also those that are left out. `SERVER=zookeeper` runs them on ZooKeeper.
 */

import { once } from 'node:events';
import * as fs from 'node:fs';
import { availableParallelism } from 'node:os';
import { join, resolve } from 'node:path';
import type { ServerProcess } from '../../support/process/servers.ts';
import { digestOf } from '../../support/zookeeper/random-requests.ts';
import { lightJava } from '../../support/zookeeper/real-zookeeper.ts';
import { flakyTests } from '../flaky.ts';
import type { Check, Stage } from '../stage.ts';
import { type LeftOut, outputOf } from '../suite.ts';
import { judge, type Result } from '../verdict.ts';
import { sources } from './programs.ts';

const directory = join(sources, 'curator');
const { SAMPLE = '1', SERVER, TESTS, JOBS } = process.env;

/** Tests that run at once. With six for each core, servers stood still until sessions expired. */
const jobs = Number(JOBS || Math.min(12, 2 * availableParallelism()));

/** Curator gives ZooKeeper a short tick, and so allows short timeouts. */
const env = { ...process.env, QUORATE_ZOOKEEPER_TIMEOUT_MIN: '1000' };

/** Classes, and single tests. */
const leftOut: LeftOut = {
  'Quorate rejects reconfig': ['TestReconfiguration'],
  'it needs an empty container for 70 s; ZooKeeper keeps that only because it is restarted': [
    'TestLeaderLatch.testWithCircuitBreaker',
  ],
  'it expects two servers to need each other, but only one of them votes': [
    'TestReadOnly.testReadOnly',
  ],
  'they expect a node to expire within 20 ms, but Quorate may take 250 ms more': ['TestTtlNodes'],
};

/** Compiles our classes. @returns the path of all classes */
async function compile(stage: Stage): Promise<string> {
  const classes = stage.path('classes');
  const theirs = fs.readFileSync(join(directory, 'classpath'), 'utf8');
  const names = [
    'SharedTests',
    ...(SERVER === 'zookeeper' ? [] : ['ZooKeeperServerEmbeddedAdapter']),
  ];
  const files = names.map((name) => `test/compat/zookeeper/${name}.java`);
  await outputOf(['javac', '-d', classes, '-cp', theirs, ...files]);
  const services = join(classes, 'META-INF/services');
  fs.mkdirSync(services, { recursive: true });
  fs.writeFileSync(join(services, 'org.junit.jupiter.api.extension.Extension'), 'SharedTests');
  return `${classes}:${theirs}`;
}

/** Runs tests on a server until none is left. */
async function work(stage: Stage, { name, port }: ServerProcess, classpath: string) {
  const left = Object.values(leftOut).flat();
  const properties = Object.entries({
    'java.io.tmpdir': stage.servers.directory,
    'quorate.port': port,
    'quorate.node': process.execPath,
    'quorate.program': resolve('bin/quorate.js'),
    'tests.results': stage.path('results'),
    'tests.chosen': TESTS ?? `^(?!(${left.join('|')})\\b)`,
    'tests.sample': SAMPLE,
    'junit.jupiter.extensions.autodetection.enabled': true,
    'junit.jupiter.execution.timeout.default': '300s',
  }).map(([key, value]) => `-D${key}=${value}`);
  const files = fs.readFileSync(join(directory, 'files'), 'utf8');
  const found = files.matchAll(/src\/test\/java\/(.*\/(?:Test\w+|BasicTests))\.java/g);
  const classes = [...found].map(([, path = '']) => `--select-class=${path.replaceAll('/', '.')}`);
  const junit = ['org.junit.platform.console.ConsoleLauncher', '--details=none', ...classes.sort()];
  const java = ['java', ...lightJava, ...properties, '-cp', classpath];
  const [code] = await once(stage.start(name, [...java, ...junit], { env }), 'exit');
  // A class that fails as a whole leaves no results.
  const hasEnded = / 0 containers failed/.test(fs.readFileSync(stage.path(`${name}.log`), 'utf8'));
  if (code !== 0 && !hasEnded) throw new Error(`${name} has not finished, or a class has failed`);
}

/** Reads what SharedTests.java has written. Stacks lose the frames of JUnit and Java. */
function resultOf(name: string, text: string): Result {
  if (text === '') return { name, outcome: 'failed', message: 'it has not ended' };
  const hasPassed = text.startsWith('passed ');
  const outcome = /^failed /m.test(text) ? 'failed' : hasPassed ? 'passed' : 'skipped';
  const noise = /^(?:\w+ after \d+ ms|\t+at (?:org\.junit|java).*|\t+\.{3} \d+ more)\n/gm;
  return { name, outcome, message: text.replace(noise, '') };
}

export const curator: Check = {
  needs: ['javac', join(directory, 'classpath')],
  serverNames: [],
  run: async (stage) => {
    const classpath = await compile(stage);
    fs.mkdirSync(stage.path('results'));
    const flags = ['--leader', '--zookeeper-super-digest', digestOf('curator-test')];
    for (let at = 0; at < jobs; at++) {
      await (await stage.servers.place(`curator${at}`)).start({ flags, environment: env });
    }
    await Promise.all(stage.servers.all.map((server) => work(stage, server, classpath)));
    const results = fs
      .readdirSync(stage.path('results'))
      .map((name) => resultOf(name, fs.readFileSync(stage.path(`results/${name}`), 'utf8')));
    return judge(results, { flaky: flakyTests.curator, isWhole: !TESTS && SAMPLE === '1' });
  },
};
