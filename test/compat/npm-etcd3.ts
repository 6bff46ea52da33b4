/**
 * The package `etcd3` of npm. It does not contain its tests, so `npm-etcd3.cjs` uses it.
 */

import { join } from 'node:path';
import type { Check } from './stage.ts';
import { outputOf, sources } from './suite.ts';

const packages = join(sources, 'node_modules');

export const npmEtcd3: Check = {
  needs: [join(packages, 'etcd3')],
  run: async ({ servers, addresses }) => {
    const leader = await servers.leader();
    const followers = addresses.filter((address) => address !== leader.address);
    const words = ['test/compat/npm-etcd3.cjs', `${leader.pid}`, ...followers];
    await outputOf([process.execPath, ...words], { env: { NODE_PATH: packages } });
    await leader.exit();
    return 'transactions, a watch, a lease, a lock and an election outlived the leader';
  },
};
