/**
 * What the tests of the lab need: `const test = testWith(...labRequirements)`.
 */

import { existsSync } from 'node:fs';
import { linux, type Requirement, root, tool } from '../requirements.ts';
import { whyNoLab } from './network.ts';

const obstacle = await whyNoLab();

/** For hosts and their network. */
export const labRequirements: readonly Requirement[] = [
  root,
  linux,
  ...['ip', 'tc', 'nsenter'].map((name) => tool(name, 'lab')),
  { name: 'network namespaces', advice: '`make lab` says why', isMet: () => obstacle === null },
];

/** For hosts with disks that can lose power. */
export const diskRequirements: readonly Requirement[] = [
  ...labRequirements,
  ...['mkfs.ext4', 'mount', 'findmnt', 'blockdev', 'perl'].map((name) => tool(name, 'lab')),
  {
    name: 'loop devices',
    advice: 'use Linux, or a privileged container',
    isMet: () => existsSync('/dev/loop-control'),
  },
];
