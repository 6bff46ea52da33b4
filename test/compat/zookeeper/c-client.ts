/**
 * ZooKeeper's client in C, by the tests of the package `zookeeper` of npm, which wraps it.
 */

import { cpSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { flakyTests } from '../flaky.ts';
import type { Check } from '../stage.ts';
import { runProgram } from '../suite.ts';
import { judge, type Result } from '../verdict.ts';
import { sources } from './programs.ts';

const packages = join(sources, 'node_modules');

/** Reads the Test Anything Protocol: a line for each test, and indented details below it. */
function resultsOf(output: string): readonly Result[] {
  const tests = output.matchAll(/^(not )?ok \d+ - (.*?)( # SKIP)?$((?:\n .*)*)/gm);
  return [...tests].map(([, not, name = '', skip, message = '']) => {
    return { name, outcome: not ? 'failed' : skip ? 'skipped' : 'passed', message };
  });
}

export const npmZooKeeper: Check = {
  needs: [join(packages, 'zookeeper/build'), join(packages, 'ava')],
  run: async (stage) => {
    // Its test runner ignores files below node_modules.
    const cwd = stage.path('zookeeper');
    cpSync(join(packages, 'zookeeper'), cwd, { recursive: true });
    symlinkSync(packages, stage.path('node_modules'));
    const ava = [join(packages, '.bin/ava'), '--tap', '--timeout=2m', 'tests/integration/*.js'];
    // One test reads the node of another client without `sync`, so both need the same server.
    const { isOk, output } = await runProgram([...ava, '--', `${stage.addresses.at(-1)}`], { cwd });
    const results = resultsOf(output);
    const isExplained = results.some(({ outcome }) => outcome === 'failed');
    if (!isOk && !isExplained) throw new Error(`ava failed:\n${output.slice(-8000)}`);
    return judge(results, { flaky: flakyTests['npm-zookeeper'], isWhole: true });
  },
};
