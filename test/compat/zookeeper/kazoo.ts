/**
 * The tests of kazoo and its recipes, with three servers that kazoo_stage.py starts and stops for
 * them. `TESTS=PATTERN` runs some tests, also those that are left out.
 */

import { join, resolve } from 'node:path';
import { freePort } from '../../support/process/free-port.ts';
import { flakyTests } from '../flaky.ts';
import { pytest, pythonLibraries } from '../pytest.ts';
import type { Check } from '../stage.ts';
import type { LeftOut } from '../suite.ts';
import { judge } from '../verdict.ts';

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
  run: async (stage) => {
    const env = {
      NODE: process.execPath,
      PROGRAM: resolve('bin/quorate.js'),
      SERVER_PORTS: (await Promise.all([1, 2, 3].map(freePort))).join(),
      ZOOKEEPER_VERSION: '3.8.4',
    };
    const cwd = join(pythonLibraries, 'kazoo/tests');
    const suite = { cwd, plugin: 'kazoo_stage', env, leftOut };
    const { results, leftOutCount } = await pytest(stage, suite);
    return `${judge(results, { flaky: flakyTests.kazoo })}, ${leftOutCount} left out`;
  },
};
