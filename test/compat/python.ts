/**
 * The tests of two clients for Python: `etcd3` uses gRPC, and `etcd3gw` the JSON gateway.
 * `TESTS=PATTERN` runs some tests, also those that are left out.
 */

import * as fs from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { etcdProgram } from '../etcd/etcd-programs.js';
import type { Check, Stage } from './stage.js';
import { chosen, type LeftOut, outputOf, sources } from './suite.js';

/** Debian's Python, and its libraries. */
const python = '/usr/bin/python3';
const libraries = '/usr/lib/python3/dist-packages';

/** Runs the tests of a file. @returns how many have passed, as a text */
async function pytest(stage: Stage, cwd: string, file: string, leftOut: LeftOut): Promise<string> {
  const [first, ...others] = stage.servers.all;
  // Some tests pause the two other servers. They ask `pgrep` for their processes.
  const pids = others.map(({ pid }) => `echo ${pid}\n`).join('');
  fs.writeFileSync(stage.path('pgrep'), `#!/bin/sh\n${pids}`, { mode: 0o755 });
  const env = {
    PATH: [stage.path(''), dirname(etcdProgram('etcdctl')), process.env['PATH']].join(':'),
    PYTHONPATH: resolve('test/compat'),
    PYTHONDONTWRITEBYTECODE: '1',
    HYPOTHESIS_STORAGE_DIRECTORY: stage.path('hypothesis'),
    PYTHON_ETCD_HTTP_URL: `http://${first?.address}`,
    SERVER_PORT: `${first?.port}`,
    TEST_ETCD_VERSION: 'v3.7',
  };
  const flags = '-p pytest_stage -p no:cacheprovider -q --tb=short --disable-warnings'.split(' ');
  const run = (...words: string[]): Promise<string> =>
    outputOf([python, '-m', 'pytest', ...flags, ...words], { cwd, env });
  const all = (await run('--collect-only', file)).match(/(?<=\.py::).*/g) ?? [];
  const names = chosen(all, leftOut);
  const output = await run(...names.map((name) => `${file}::${name}`));
  // Tests skip themselves if they find no server.
  if (!output.includes(`\n${names.length} passed`)) throw new Error(output);
  return `${names.length} of its own tests passed; ${all.length - names.length} are left out`;
}

const etcd3Source = join(sources, 'python-etcd3');

/** The client `etcd3`. */
export const pythonEtcd3: Check = {
  needs: [etcd3Source, join(libraries, 'etcd3'), join(libraries, 'pytest')],
  // A test expects these names.
  serverNames: ['pifpaf0', 'pifpaf1', 'pifpaf2'],
  run: (stage) =>
    pytest(stage, etcd3Source, 'tests/test_etcd3.py', {
      "it runs etcdctl with etcd's own port, and only pretends to log in": [
        'TestClient::test_user_pwd_auth',
      ],
      "the client's lock cannot wait with Debian's version of the library tenacity": [
        'TestEtcd3::test_lock_acquire',
        'TestEtcd3::test_lock_contended',
        'TestEtcd3::test_lock_acquire_none',
      ],
    }),
};

/** The client `etcd3gw`. */
export const pythonEtcd3gw: Check = {
  needs: [join(libraries, 'etcd3gw'), join(libraries, 'pytest')],
  run: (stage) => pytest(stage, libraries, 'etcd3gw/tests/test_etcd3gw.py', {}),
};
