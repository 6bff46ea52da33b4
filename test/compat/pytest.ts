/**
 * Runs tests with Debian's pytest, and collects the result of each.
 */

import * as fs from 'node:fs';
import { resolve } from 'node:path';
import type { Stage } from './stage.ts';
import { chosen, type LeftOut, outputOf, runProgram } from './suite.ts';
import type { Result } from './verdict.ts';

/** Debian's libraries for Python. */
export const pythonLibraries = '/usr/lib/python3/dist-packages';

/** The tests of one client. */
export interface PythonSuite {
  readonly cwd: string;
  /** Our module that adapts the surroundings of the tests. */
  readonly plugin: string;
  readonly env: NodeJS.ProcessEnv;
  /** @default all files; the name of each test then begins with its file */
  readonly file?: string;
  readonly leftOut: LeftOut;
}

/** @returns the results of the chosen tests, and how many others there are */
export async function pytest(stage: Stage, { cwd, plugin, file, ...suite }: PythonSuite) {
  const env = {
    ...suite.env,
    PYTHONPATH: `${resolve('test/compat')}:${resolve('test/compat/zookeeper')}`,
    PYTHONDONTWRITEBYTECODE: '1',
    RESULTS_FILE: stage.path('results'),
  };
  const plugins = [plugin, 'pytest_results', 'no:cacheprovider'].flatMap((name) => ['-p', name]);
  const flags = ['-q', '--tb=short', '--disable-warnings'];
  const command = ['/usr/bin/python3', '-m', 'pytest', ...plugins, ...flags];
  const prefix = file === undefined ? '' : `${file}::`;
  const list = await outputOf([...command, '--collect-only', file ?? '.'], { cwd, env });
  const all = [...new Set(list.match(/^\S+\.py::.*/gm))].map((id) => id.slice(prefix.length));
  const names = chosen(all, suite.leftOut);
  // Without a name, pytest would run all tests.
  if (names.length === 0) throw new Error('no test is chosen');
  const ids = names.map((name) => prefix + name);
  const { isOk, output } = await runProgram([...command, ...ids], { cwd, env });
  const lines = fs.readFileSync(env.RESULTS_FILE, { encoding: 'utf8', flag: 'a+' }).match(/.+/g);
  const phases = (lines ?? []).map((line): Result => JSON.parse(line));
  const results = names.map((name): Result => {
    const own = phases.filter((phase) => phase.name === prefix + name);
    const failures = own.filter(({ outcome }) => outcome === 'failed');
    if (own[0] === undefined) return { name, outcome: 'failed', message: 'it has no result' };
    const outcome = failures.length > 0 ? 'failed' : own[0].outcome;
    return { name, outcome, message: failures.map(({ message }) => message).join('\n') };
  });
  const isExplained = phases.some(({ outcome }) => outcome === 'failed');
  if (!isOk && !isExplained) throw new Error(`pytest failed:\n${output.slice(-8000)}`);
  return { results, leftOutCount: all.length - names.length };
}
