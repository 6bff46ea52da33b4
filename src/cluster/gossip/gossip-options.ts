/**
 * The timing of gossip, and its interfaces to the rest of the replica.
 */

import type { Rng } from '../../base/rng.js';
import type { Signer } from '../../base/signer.js';
import type { Configuration } from '../../raft/types.js';
import type { DiskNews } from '../../replica/health/disk-alarm.js';
import type { RecordSource, StateHash } from '../../transport/messages/member-record.js';
import type { HealthSource } from '../membership/member-tracker.js';

/** The timing of gossip's failure detector. With these values, a cluster of five declares a member
 * dead within three seconds. All waits grow when this server's own health is bad (Lifeguard). */
export const gossipTiming = {
  /** The interval between probes, milliseconds. A direct answer may take half of the interval, an
   * indirect answer the whole interval. Round-trip times are added. */
  probeMillis: 200,
  /** How long a suspicion lasts if others confirm it, milliseconds. */
  suspicionMillisMin: 1600,
  /** How long a suspicion lasts if no other server confirms it, milliseconds. */
  suspicionMillisMax: 2800,
  /** How often the table of member records is compared with that of one other server
   * (anti-entropy), milliseconds. */
  compareMillis: 10_000,
} as const;

/** What a replica provides to its gossip. */
export interface GossipPorts {
  readonly signer: Signer;
  /** Gossip's own random generator, so that gossip does not influence the random numbers of
   * consensus. */
  readonly rng: Rng;
  /** How late the event loop ran in the last seconds, milliseconds. */
  readonly loopDelayMillis: () => number;
  /** How full the disk is, in percent; null: unknown. @default unknown */
  readonly diskPercent?: () => number | null;
}

/** The part of gossip that a member's consensus code reads from, and reports to. */
export interface GossipOfMembers extends Omit<HealthSource, 'record'>, DiskNews, RecordSource {
  /** Tells gossip the active Raft configuration, whose members it is to watch. */
  configured(configuration: Configuration): void;
  /** Publishes the hash of this server's state at a log entry, so that members can compare
   * states. */
  stateHash(reported: StateHash): void;
}
