/**
 * All mutants. traps.md lists those of numbered traps; run.ts checks that each mutant is
 * killed. mutants.test.ts says which rules get one.
 */

import { backupMutants } from './backup-mutants.js';
import { bootstrapMutants } from './bootstrap-mutants.js';
import { electionMutants } from './election-mutants.js';
import { etcdMutants } from './etcd-mutants.js';
import { fleetMutants } from './fleet-mutants.js';
import { keyMutants } from './key-mutants.js';
import { lockMutants } from './lock-mutants.js';
import { membershipMutants } from './membership-mutants.js';
import type { Mutant } from './mutant.js';
import { permissionMutants } from './permission-mutants.js';
import { replicationMutants } from './replication-mutants.js';
import { requestMutants } from './request-mutants.js';
import { secretMutants } from './secret-mutants.js';
import { snapshotMutants } from './snapshot-mutants.js';
import { storageMutants } from './storage-mutants.js';
import { streamMutants } from './stream-mutants.js';
import { zooKeeperMutants } from './zookeeper-mutants.js';

/** Every mutant, each name once. */
export const mutants: readonly Mutant[] = [
  ...electionMutants,
  ...replicationMutants,
  ...membershipMutants,
  ...bootstrapMutants,
  ...requestMutants,
  ...storageMutants,
  ...snapshotMutants,
  ...backupMutants,
  ...keyMutants,
  ...streamMutants,
  ...lockMutants,
  ...fleetMutants,
  ...etcdMutants,
  ...zooKeeperMutants,
  ...permissionMutants,
  ...secretMutants,
];
