/**
 * ZooKeeper's client in C, by the tests of the package `zookeeper` of npm, which wraps it.
 */

import { cpSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import type { Check } from '../stage.js';
import { outputOf } from '../suite.js';
import { sources } from './programs.js';

const packages = join(sources, 'node_modules');

export const npmZooKeeper: Check = {
  needs: [join(packages, 'zookeeper/build'), join(packages, 'ava')],
  run: async (stage) => {
    // Its test runner ignores files below node_modules.
    const cwd = stage.path('zookeeper');
    cpSync(join(packages, 'zookeeper'), cwd, { recursive: true });
    symlinkSync(packages, stage.path('node_modules'));
    const ava = [join(packages, '.bin/ava'), '--timeout', '2m', 'tests/integration/*.js'];
    // One test reads the node of another client without `sync`, so both need the same server.
    const output = await outputOf([...ava, '--', `${stage.addresses.at(-1)}`], { cwd });
    return `${/\d+(?= tests passed)/.exec(output)} of its own tests passed`;
  },
};
