/**
 * `make compat`: real programs use Quorate as their etcd or ZooKeeper, while its leader is killed.
 * A check fails if its program is missing. `bin/install-tools.sh compat` installs them.
 *
 * Usage: node test/compat/run.ts [NAME …]
 */

import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { takeShard } from '../soak/shard.ts';
import { certificates } from './certificates.ts';
import { clientv3 } from './clientv3.ts';
import { coredns } from './coredns.ts';
import { etcdctl } from './etcdctl.ts';
import { kubernetes } from './kubernetes.ts';
import { npmEtcd3 } from './npm-etcd3.ts';
import { patroni } from './patroni.ts';
import { pythonEtcd3, pythonEtcd3gw } from './python.ts';
import { type Check, Stage } from './stage.ts';
import { traefik } from './traefik.ts';
import { zooKeeperChecks } from './zookeeper/checks.ts';

const checks: Readonly<Record<string, Check>> = {
  coredns,
  traefik,
  patroni: patroni('etcd3'),
  kubernetes,
  certificates,
  etcdctl,
  'npm-etcd3': npmEtcd3,
  'python-etcd3': pythonEtcd3,
  'python-etcd3gw': pythonEtcd3gw,
  clientv3,
  ...zooKeeperChecks,
};

const asked = process.argv.slice(2);
for (const name of takeShard(asked.length > 0 ? asked : Object.keys(checks))) {
  const check = checks[name];
  if (check === undefined) throw new Error(`no check ${name}; there are ${Object.keys(checks)}`);
  const missing = check.needs.filter(
    (tool) =>
      !(tool.startsWith('/') && existsSync(tool)) && spawnSync('which', [tool]).status !== 0,
  );
  if (missing.length > 0) {
    console.log(`FAIL ${name}: ${missing.join(' and ')} missing (bin/install-tools.sh compat)`);
    process.exitCode = 1;
    continue;
  }
  const stage = new Stage(check.serverFlags);
  try {
    await stage.begin(check.serverNames);
    console.log(`ok   ${name}: ${await check.run(stage)}`);
  } catch (error) {
    console.log(`FAIL ${name}: ${(error as Error).stack}\n${stage.logs()}`);
    process.exitCode = 1;
  } finally {
    await stage.end();
  }
}
