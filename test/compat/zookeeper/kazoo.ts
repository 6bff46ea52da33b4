/**
 * The tests of kazoo and its recipes, with three servers that kazoo_stage.py starts and stops for
 * them. `TESTS=PATTERN` runs some tests, also those that are left out.
 */

import { join, resolve } from 'node:path';
import { freePort } from '../../process/free-port.js';
import type { Check } from '../stage.js';
import { chosen, type LeftOut, outputOf } from '../suite.js';

/** Debian's Python, and its libraries. */
const python = '/usr/bin/python3';
const pythonLibraries = '/usr/lib/python3/dist-packages';

const leftOut: LeftOut = {
  'they need a server with reconfig enabled': [
    'test_client.py::TestReconfig::test_no_super_auth',
    'test_client.py::TestReconfig::test_add_remove_observer',
    'test_client.py::TestReconfig::test_bad_input',
  ],
};

export const kazoo: Check = {
  needs: ['kazoo', 'pytest', 'mock', 'objgraph.py'].map((name) => join(pythonLibraries, name)),
  serverNames: [],
  run: async () => {
    const env = {
      NODE: process.execPath,
      PROGRAM: resolve('bin/quorate.js'),
      SERVER_PORTS: (await Promise.all([1, 2, 3].map(freePort))).join(),
      ZOOKEEPER_VERSION: '3.8.4',
      PYTHONPATH: resolve('test/compat/zookeeper'),
      PYTHONDONTWRITEBYTECODE: '1',
    };
    const cwd = join(pythonLibraries, 'kazoo/tests');
    const pytest = [python, '-m', 'pytest', '-p', 'kazoo_stage', '-p', 'no:cacheprovider', '-q'];
    const run = (...words: string[]) => outputOf([...pytest, ...words], { cwd, env });
    const all = (await run('--collect-only')).match(/^\w+\.py::\S+$/gm) ?? [];
    const names = chosen([...new Set(all)], leftOut);
    const output = await run('--tb=short', '--show-capture=no', '--disable-warnings', ...names);
    return `of its own tests, ${/\d+ passed(, \d+ skipped)?/.exec(output)?.[0]}`;
  },
};
