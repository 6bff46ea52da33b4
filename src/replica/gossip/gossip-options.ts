/**
 * The timing of gossip, and its interfaces to the rest of the replica.
 */

import type { Rng } from '../../base/rng.js';
import type { Signer } from '../../base/signer.js';
import type { MemberRecord, StateHash } from '../../membership/gossip/table.js';
import type { Configuration } from '../../raft/types.js';
import type { DiskNews } from '../health/disk-alarm.js';
import type { HealthSource } from '../membership/membership-runner.js';

/** The timing of gossip. All waits grow when this server's own health is bad. */
export interface GossipOptions {
  /** The interval between probes, milliseconds. @default 200 */
  readonly probeMillis: number;
  /** How long a suspicion lasts if others confirm it, milliseconds. @default 1600 */
  readonly suspicionMillisMin: number;
  /** How long a suspicion lasts if no other server confirms it, milliseconds. @default 2800 */
  readonly suspicionMillisMax: number;
  /** How often tables are compared with one other server, milliseconds. @default 10_000 */
  readonly compareMillis: number;
}

/** With these, a cluster of five declares a member dead within three seconds. */
export const gossipDefaults: GossipOptions = Object.freeze({
  probeMillis: 200,
  suspicionMillisMin: 1600,
  suspicionMillisMax: 2800,
  compareMillis: 10_000,
});

/** What a server reports about itself, unchanged during a run. */
export interface GossipSelf {
  readonly clusterName: string;
  readonly incarnation: string;
  readonly name: string;
  readonly version: string;
  /** The newest machine version that it supports. */
  readonly machineVersion: number;
  /** Its zone, as the operator named it. @default none */
  readonly zone?: string | null;
}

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
export interface GossipOfMembers extends HealthSource, DiskNews, RecordSource {
  /** The active configuration. */
  configured(configuration: Configuration): void;
  /** The hash of this server's state at an entry. */
  stateHash(reported: StateHash): void;
}

/** What servers reported about themselves. */
export interface RecordSource {
  /** The last record of a server, or of this one; null: none was received. */
  record(peerId: string): MemberRecord | null;
}

/** All that gossip contains, for operators. */
export interface GossipView {
  readonly self: MemberRecord;
  readonly records: readonly MemberRecord[];
  /** Records dropped because of invalid signatures. */
  readonly forgeries: number;
  /** Records dropped unchecked because too many came. */
  readonly crowded: number;
  /** Publications that were not records. */
  readonly unreadable: number;
}
