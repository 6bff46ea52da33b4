/**
 * The timing of gossip, and its interfaces to the rest of the node.
 */

import type { Rng } from '../../base/rng.ts';
import type { Signer } from '../../base/signer.ts';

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

/** What a node provides to its gossip. */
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
