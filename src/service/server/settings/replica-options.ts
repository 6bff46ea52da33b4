/**
 * Translates the settings of a server to the options of its replica: milliseconds become ticks, and
 * the budget for memory becomes limits.
 */

import {
  defaultPolicy,
  type MembershipPolicy,
} from '../../../core/cluster/membership/planner/policy.ts';
import { raftOptionsDefault } from '../../../core/raft/options.ts';
import { checkpointDefaults } from '../../../core/replica/checkpoints/checkpointer.ts';
import { storeCapacityBytes } from '../../../core/storage/store/store-files.ts';
import type { ServedReplicaOptions } from '../../serving/served-replica.ts';
import { machineVersions } from '../../state/versions.ts';
import { unshippedMillisMax } from '../backup/backups.ts';
import type { OpenDirectory } from '../data-directory/data-directory.ts';
import type { ServerConfig } from './config.ts';
import { memoryBudget } from './memory-budget.ts';

/** Raft ticks in one heartbeat interval: enough that two candidates seldom draw the same election
 * timeout. */
const ticksPerHeartbeat = 5;

/** For this many longest election timeouts after its start, a server that knows no leader campaigns
 * only with the pre-votes of all voters. A running voter needs one timeout to campaign, and up to a
 * second to connect to a server that has started. */
const unanimousTimeouts = 3;

/** The extra time between the heartbeats of an idle cluster, milliseconds. It is no setting,
 * because all servers must agree on it. */
const idlePauseMillis = 200;

export function replicaOptions(
  config: ServerConfig,
  directory: OpenDirectory,
): ServedReplicaOptions {
  const { segmentBytes, keptBytesMax } = directory;
  const tickMillis = config.heartbeatInterval / ticksPerHeartbeat;
  const electionTicksMin = Math.round(config.electionTimeoutMin / tickMillis);
  const electionTicksMax = Math.max(
    electionTicksMin + 1,
    Math.round(config.electionTimeoutMax / tickMillis),
  );
  const memory = memoryBudget(config.memoryBytesMax);
  return {
    tickMillis,
    snapshotEntries: config.snapshotEntries,
    segmentBytes,
    checkpoints: {
      logBytes: Math.min(segmentBytes, checkpointDefaults.logBytes),
      unwrittenBytesMax: memory.logTail,
    },
    transferBytesPerSecond: config.snapshotBytesPerSecond,
    versions: machineVersions,
    laggardBytesMax: Math.min(config.catchUpBytes, keptBytesMax),
    keptMillis: config.backupTo === null ? 0 : unshippedMillisMax,
    stateCheckMillis: config.stateCheck,
    stateBounds: {
      total: config.stateBytesMax,
      heap: memory.stateHeap,
      capacity: storeCapacityBytes(),
    },
    raft: {
      ...raftOptionsDefault,
      heartbeatTicks: ticksPerHeartbeat,
      idlePauseTicks: Math.round(idlePauseMillis / tickMillis),
      electionTicksMin,
      electionTicksMax,
      transferTicksMax: electionTicksMax,
      unanimousTicks: unanimousTimeouts * electionTicksMax,
      uncommittedBytesMax: memory.uncommitted,
      tailBytesMax: memory.logTail,
    },
  };
}

/** The policy for membership, as far as the settings of a server choose it. */
export function policyOf(config: ServerConfig): MembershipPolicy {
  return {
    ...defaultPolicy,
    votersWanted: config.voters,
    stabilisationMillis: config.stabilisation,
  };
}
