/**
 * Decides when the only server of an unused cluster gives that cluster up for another one that it
 * has found (docs/adr/0007). Afterwards it decides as a server with an empty data directory does
 * (first-start.ts). The log ensures that no write is lost (state/cluster/lifecycle.ts). These
 * rules only ensure progress: of unused clusters that find one another, one remains.
 */

import { precedes, type ServerName } from './first-start.js';

/** How long a server waits for a peer that should give up first, milliseconds. If both did, they
 * would wait for each other for ever. If the peer stays, its own PEERS do not lead here. */
const peerFirstMillis = 5000;

/** How long the other cluster must have answered, milliseconds. Answers are up to half a second
 * old, so its server may be giving it up already, and then no cluster would remain. Also, all its
 * servers are met in this time, and one of them may have this server's name. */
const foundMillisMin = 2000;

/** A cluster that answers now, and that this server could join if it had none. */
export interface OtherCluster {
  /** The servers of that cluster that have answered. */
  readonly servers: readonly ServerName[];
  /** Whether that cluster is unused too, and its server follows these rules. */
  readonly mayGiveUp: boolean;
  /** For how long it has answered, milliseconds. */
  readonly foundForMillis: number;
}

/** Whether to give up now. @param hasPeers whether the other cluster is at an address in PEERS */
export function givesUpFor(other: OtherCluster, self: ServerName, hasPeers: boolean): boolean {
  const { servers, mayGiveUp, foundForMillis } = other;
  if (foundForMillis < foundMillisMin) return false;
  const otherGivesUp = mayGiveUp && servers.every((server) => precedes(self, server));
  return !otherGivesUp || (hasPeers && foundForMillis >= peerFirstMillis);
}
