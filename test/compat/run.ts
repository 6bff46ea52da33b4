/**
 * `make compat`: real programs use Quorate as their etcd, while its leader is killed. A program
 * that is not installed is skipped; `make compat-deps` installs them.
 *
 * Usage: node --import tsx test/compat/run.ts [NAME …]
 */

import { spawnSync } from 'node:child_process';
import { coredns } from './coredns.js';
import { kubernetes } from './kubernetes.js';
import { patroni } from './patroni.js';
import { type Check, Stage } from './stage.js';
import { traefik } from './traefik.js';

const checks: Readonly<Record<string, Check>> = { coredns, traefik, patroni, kubernetes };

const asked = process.argv.slice(2);
for (const name of asked.length > 0 ? asked : Object.keys(checks)) {
  const check = checks[name];
  if (check === undefined) throw new Error(`no check ${name}; there are ${Object.keys(checks)}`);
  const missing = check.needs.filter((tool) => spawnSync('which', [tool]).status !== 0);
  if (missing.length > 0) {
    console.log(`skip ${name}: ${missing.join(' and ')} not installed (make compat-deps)`);
    continue;
  }
  const stage = new Stage();
  try {
    await stage.begin();
    console.log(`ok   ${name}: ${await check.run(stage)}`);
  } catch (error) {
    console.log(`FAIL ${name}: ${(error as Error).stack}\n${stage.logs()}`);
    process.exitCode = 1;
  } finally {
    await stage.end();
  }
}
