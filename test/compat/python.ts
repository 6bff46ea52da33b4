/**
 * The tests of two clients for Python: `etcd3` uses gRPC, and `etcd3gw` the JSON gateway.
 * `TESTS=PATTERN` runs some tests, also those that are left out.
 */

import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { etcdProgram } from '../support/etcd/etcd-programs.ts';
import { flakyTests } from './flaky.ts';
import { pythonLibraries as libraries, type PythonSuite, pytest } from './pytest.ts';
import type { Check, Stage } from './stage.ts';
import { sources } from './suite.ts';
import { type Flaky, judge } from './verdict.ts';

/** Runs the tests of a file. @returns their counts */
async function runFile(
  stage: Stage,
  suite: Pick<PythonSuite, 'cwd' | 'file' | 'leftOut'>,
  flaky: readonly Flaky[],
): Promise<string> {
  const [first, ...others] = stage.servers.all;
  // Some tests pause the two other servers. They ask `pgrep` for their processes.
  const pids = others.map(({ pid }) => `echo ${pid}\n`).join('');
  fs.writeFileSync(stage.path('pgrep'), `#!/bin/sh\n${pids}`, { mode: 0o755 });
  const env = {
    PATH: [stage.path(''), dirname(etcdProgram('etcdctl')), process.env['PATH']].join(':'),
    HYPOTHESIS_STORAGE_DIRECTORY: stage.path('hypothesis'),
    PYTHON_ETCD_HTTP_URL: `http://${first?.address}`,
    SERVER_PORT: `${first?.port}`,
    TEST_ETCD_VERSION: 'v3.7',
  };
  const { results, leftOutCount } = await pytest(stage, { ...suite, plugin: 'pytest_stage', env });
  const counts = `${judge(results, { flaky })}, ${leftOutCount} left out`;
  // Tests skip themselves if they find no server.
  if (results.some(({ outcome }) => outcome === 'skipped')) throw new Error(counts);
  return counts;
}

const etcd3Source = join(sources, 'python-etcd3');

/** The client `etcd3`. */
export const pythonEtcd3: Check = {
  needs: [etcd3Source, join(libraries, 'etcd3'), join(libraries, 'pytest')],
  // A test expects these names.
  serverNames: ['pifpaf0', 'pifpaf1', 'pifpaf2'],
  run: (stage) => {
    const leftOut = {
      "it runs etcdctl with etcd's own port, and only pretends to log in": [
        'TestClient::test_user_pwd_auth',
      ],
      "the client's lock cannot wait with Debian's version of the library tenacity": [
        'TestEtcd3::test_lock_acquire',
        'TestEtcd3::test_lock_contended',
        'TestEtcd3::test_lock_acquire_none',
      ],
    };
    const suite = { cwd: etcd3Source, file: 'tests/test_etcd3.py', leftOut };
    return runFile(stage, suite, flakyTests['python-etcd3']);
  },
};

/** The client `etcd3gw`. */
export const pythonEtcd3gw: Check = {
  needs: [join(libraries, 'etcd3gw'), join(libraries, 'pytest')],
  run: (stage) => {
    const suite = { cwd: libraries, file: 'etcd3gw/tests/test_etcd3gw.py', leftOut: {} };
    return runFile(stage, suite, flakyTests['python-etcd3gw']);
  },
};
