/**
 * The timing of gossip, and its interfaces to the rest of the replica.
 */

import type { Rng } from '../../base/rng.js';
import type { Signer } from '../../base/signer.js';
import type { Configuration } from '../../raft/types.js';
import type { DiskNews } from '../../replica/health/disk-alarm.js';
import type { RecordSource, StateHash } from '../../transport/messages/member-record.js';
import type { HealthSource } from '../membership/member-tracker.js';

/** With this timing, a cluster of five declares a member dead within three seconds. All waits grow
 * when this server's own health is bad. */
export const gossipTiming = {
  /** The interval between probes, milliseconds. A direct answer may take half of it, an indirect
   * one all of it. Round-trip times are added. */
  probeMillis: 200,
  /** How long a suspicion lasts if others confirm it, milliseconds. */
  suspicionMillisMin: 1600,
  /** How long a suspicion lasts if no other server confirms it, milliseconds. */
  suspicionMillisMax: 2800,
  /** How often tables are compared with one other server, milliseconds. */
  compareMillis: 10_000,
} as const;

/** What a replica provides to its gossip. */
export interface GossipPorts {
  readonly signer: Signer;
  /** Separate, so that gossip does not influence the random numbers of consensus. */
  readonly rng: Rng;
  /** How late the event loop ran in the last seconds, milliseconds. */
  readonly loopDelayMillis: () => number;
  /** How full the disk is; null: unknown. @default unknown */
  readonly diskPercent?: () => number | null;
}

/** What consensus reads from gossip, and reports to it. */
export interface GossipOfMembers extends Omit<HealthSource, 'record'>, DiskNews, RecordSource {
  /** The active configuration. */
  configured(configuration: Configuration): void;
  /** The hash of this server's state at an entry. */
  stateHash(reported: StateHash): void;
}
