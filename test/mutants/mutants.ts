/**
 * All mutants. docs/dev/traps.md lists those of numbered traps; run.ts checks that each mutant is
 * killed.
 */

import { addressMutants } from './address-mutants.js';
import { argumentMutants } from './argument-mutants.js';
import { authMutants } from './auth-mutants.js';
import { backupMutants } from './backup-mutants.js';
import { batchMutants } from './batch-mutants.js';
import { bootstrapMutants } from './bootstrap-mutants.js';
import { checkpointMutants } from './checkpoint-mutants.js';
import { cleanerMutants } from './cleaner-mutants.js';
import { cliMutants } from './cli-mutants.js';
import { clockMutants } from './clock-mutants.js';
import { clusterMutants } from './cluster-mutants.js';
import { compactionMutants } from './compaction-mutants.js';
import { connectMutants } from './connect-mutants.js';
import { consoleMutants } from './console-mutants.js';
import { copyMutants } from './copy-mutants.js';
import { distanceMutants } from './distance-mutants.js';
import { drainMutants } from './drain-mutants.js';
import { electionMutants } from './election-mutants.js';
import { entityMutants } from './entity-mutants.js';
import { etcdMutants } from './etcd-mutants.js';
import { frontMutants } from './front-mutants.js';
import { gossipMutants } from './gossip-mutants.js';
import { healingSimMutants } from './healing-sim-mutants.js';
import { integrityMutants } from './integrity-mutants.js';
import { keyMutants } from './key-mutants.js';
import { leaseMutants } from './lease-mutants.js';
import { limitMutants } from './limit-mutants.js';
import { lockMutants } from './lock-mutants.js';
import { maintenanceMutants } from './maintenance-mutants.js';
import { membershipMutants } from './membership-mutants.js';
import { migrationMutants } from './migration-mutants.js';
import type { Mutant } from './mutant.js';
import { placementMutants } from './placement-mutants.js';
import { processMutants } from './process-mutants.js';
import { queueMutants } from './queue-mutants.js';
import { readerMutants } from './reader-mutants.js';
import { replicaMutants } from './replica-mutants.js';
import { replicationMutants } from './replication-mutants.js';
import { reportMutants } from './report-mutants.js';
import { retentionMutants } from './retention-mutants.js';
import { rowMutants } from './row-mutants.js';
import { seedMutants } from './seed-mutants.js';
import { snapshotMutants } from './snapshot-mutants.js';
import { spaceMutants } from './space-mutants.js';
import { speedMutants } from './speed-mutants.js';
import { storageMutants } from './storage-mutants.js';
import { storeMutants } from './store-mutants.js';
import { streamMutants } from './stream-mutants.js';
import { topMutants } from './top-mutants.js';
import { transferMutants } from './transfer-mutants.js';
import { watchMutants } from './watch-mutants.js';
import { zooKeeperMutants } from './zookeeper-mutants.js';

/** Every mutant, each name once. */
export const mutants: readonly Mutant[] = [
  ...electionMutants,
  ...distanceMutants,
  ...drainMutants,
  ...topMutants,
  ...replicationMutants,
  ...storageMutants,
  ...clockMutants,
  ...snapshotMutants,
  ...compactionMutants,
  ...cleanerMutants,
  ...transferMutants,
  ...replicaMutants,
  ...streamMutants,
  ...keyMutants,
  ...leaseMutants,
  ...migrationMutants,
  ...maintenanceMutants,
  ...limitMutants,
  ...lockMutants,
  ...queueMutants,
  ...zooKeeperMutants,
  ...watchMutants,
  ...readerMutants,
  ...entityMutants,
  ...membershipMutants,
  ...placementMutants,
  ...bootstrapMutants,
  ...reportMutants,
  ...seedMutants,
  ...gossipMutants,
  ...copyMutants,
  ...addressMutants,
  ...integrityMutants,
  ...backupMutants,
  ...clusterMutants,
  ...spaceMutants,
  ...speedMutants,
  ...retentionMutants,
  ...storeMutants,
  ...checkpointMutants,
  ...rowMutants,
  ...cliMutants,
  ...argumentMutants,
  ...processMutants,
  ...connectMutants,
  ...consoleMutants,
  ...frontMutants,
  ...batchMutants,
  ...authMutants,
  ...etcdMutants,
  ...healingSimMutants,
];
