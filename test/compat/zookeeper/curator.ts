/**
 * The tests of Curator 5.7 and its recipes. They mostly sleep, so several run at once, each with a
 * server of its own (ZooKeeperServerEmbeddedAdapter.java). `TESTS=PATTERN` runs some classes.
 */

import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { digestOf } from '../../zookeeper/random-requests.js';
import { lightJava } from '../../zookeeper/real-zookeeper.js';
import type { Check, Stage } from '../stage.js';
import { chosen, type LeftOut, outputOf } from '../suite.js';
import { sources } from './programs.js';

const folder = join(sources, 'curator');
const workers = 6;

/** Whole classes. */
const leftOut: LeftOut = {
  'Quorate refuses reconfig': ['TestReconfiguration'],
  'they need servers that lose their majority': ['TestReadOnly'],
};

/** Single tests that run, but fail. */
const failing: LeftOut = {
  'they let ZooKeeper delete containers and expired nodes within milliseconds': [
    ...['TestTtlNodes.testBasic', 'TestTtlNodes.testBasicInBackground'],
    ...[
      'TestInterProcessMutex',
      'TestInterProcessMultiMutex',
      'TestInterProcessSemaphoreMutex',
    ].map((group) => `${group}.testContainerCleanup`),
  ],
};

/** @returns the name of each test, and whether it has passed */
async function runClasses(stage: Stage, name: string, classes: readonly string[]) {
  const server = await stage.servers.place(name);
  // Curator gives ZooKeeper a short tick, and so allows short timeouts.
  const settings = ['--zookeeper-timeout-min', '1000', '--zookeeper-super-digest'];
  await server.start({ flags: ['--leader', ...settings, digestOf('curator-test')] });
  const classpath = `${stage.path('classes')}:${fs.readFileSync(join(folder, 'classpath'))}`;
  const java = ['java', ...lightJava, `-Dquorate.port=${server.port}`, '-cp', classpath];
  const junit = ['org.junit.platform.console.ConsoleLauncher', '--details=flat'];
  const limit = ['--config', 'junit.jupiter.execution.timeout.default=180s'];
  const selected = classes.map((each) => `--select-class=${each}`);
  await once(
    stage.start(name, [...java, ...junit, '--disable-ansi-colors', ...limit, ...selected]),
    'exit',
  );
  const output = fs.readFileSync(stage.path(`${name}.log`), 'utf8');
  if (!output.includes('Test run finished')) throw new Error(`${name} has not finished`);
  const end = /^Finished: .*\[class:[\w.]*\.(\w+)\]\/\[[\w-]+:(\w+).*\n(\s+=> Exception)?/gm;
  return [...output.matchAll(end)].map(([, group, test, fault]) => {
    return { test: `${group}.${test}`, isOk: fault === undefined };
  });
}

/** See the head of the file. */
export const curator: Check = {
  needs: ['javac', join(folder, 'classpath')],
  serverNames: [],
  run: async (stage) => {
    const adapter = 'test/compat/zookeeper/ZooKeeperServerEmbeddedAdapter.java';
    const classpath = fs.readFileSync(join(folder, 'classpath'), 'utf8');
    await outputOf(['javac', '-d', stage.path('classes'), '-cp', classpath, adapter]);
    const files = fs.readFileSync(join(folder, 'files'), 'utf8');
    const found = files.matchAll(/src\/test\/java\/(.*\/(Test\w+|BasicTests))\.java/g);
    const all = new Map(
      [...found].map(([, path = '', name = '']) => [name, path.replaceAll('/', '.')]),
    );
    const classes = chosen([...all.keys()].sort(), leftOut).map((name) => all.get(name) as string);
    const runs = Array.from({ length: Math.min(workers, classes.length) }, (_, worker) =>
      runClasses(
        stage,
        `curator${worker}`,
        classes.filter((_each, at) => at % workers === worker),
      ),
    );
    const results = (await Promise.all(runs)).flat();
    const failed = results.filter(({ isOk }) => !isOk).map(({ test }) => test);
    const known = Object.values(failing).flat();
    const others = failed.filter((test) => !known.includes(test));
    if (others.length > 0) throw new Error(`these tests failed: ${others.join(' ')}`);
    const passed = results.length - failed.length;
    return `${passed} of its own tests passed; ${failed.length} failed for known reasons`;
  },
};
