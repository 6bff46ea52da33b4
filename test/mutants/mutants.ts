/**
 * All mutants. traps.md lists those of numbered traps; run.ts checks that each mutant is
 * killed. mutants.test.ts says which rules get one.
 */

import { backupMutants } from './backup-mutants.ts';
import { bootstrapMutants } from './bootstrap-mutants.ts';
import { electionMutants } from './election-mutants.ts';
import { entityMutants } from './entity-mutants.ts';
import { etcdMutants } from './etcd-mutants.ts';
import { fleetMutants } from './fleet-mutants.ts';
import { keyMutants } from './key-mutants.ts';
import { lockMutants } from './lock-mutants.ts';
import { membershipMutants } from './membership-mutants.ts';
import type { Mutant } from './mutant.ts';
import { permissionMutants } from './permission-mutants.ts';
import { replicationMutants } from './replication-mutants.ts';
import { requestMutants } from './request-mutants.ts';
import { secretMutants } from './secret-mutants.ts';
import { snapshotMutants } from './snapshot-mutants.ts';
import { storageMutants } from './storage-mutants.ts';
import { streamMutants } from './stream-mutants.ts';
import { zooKeeperMutants } from './zookeeper-mutants.ts';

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
  ...entityMutants,
  ...etcdMutants,
  ...zooKeeperMutants,
  ...permissionMutants,
  ...secretMutants,
];
