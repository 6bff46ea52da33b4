/**
 * Decides when the only server of an unused cluster gives that cluster up for another cluster that
 * it has found (docs/adr/0007). Afterwards the server decides as if its data directory were empty
 * (first-start.ts). The log ensures that no write is lost (state/cluster/lifecycle.ts). These rules
 * only ensure progress: of unused clusters that find one another, one remains.
 */

import { precedes, type ServerName } from './first-start.js';

/**
 * How long a server waits for a peer that should give up its unused cluster first, milliseconds. If
 * both gave up, they would wait for each other for ever. If the peer stays for longer, the peer's
 * own PEERS do not lead to this server.
 */
const peerFirstMillis = 5000;

/**
 * How long another cluster must have answered before this server gives up its own, milliseconds.
 * Answers are up to half a second old, so the other server may be giving up already, and then no
 * cluster would remain. Also, all servers of the other cluster are met in this time, and one of
 * them may have this server's name.
 */
const foundMillisMin = 2000;

/** A cluster that answers now, and that this server could join if it had none. */
export interface OtherCluster {
  /** The servers of the other cluster that have answered. */
  readonly servers: readonly ServerName[];
  /** Whether the other cluster is unused too, so that its server may give it up by the same
   * rules. */
  readonly mayGiveUp: boolean;
  /** For how long the other cluster has answered, milliseconds. */
  readonly foundForMillis: number;
}

/**
 * Whether this server gives up its unused cluster now, to join `other`.
 * @param hasPeers whether the other cluster is at an address in PEERS
 */
export function givesUpFor(other: OtherCluster, self: ServerName, hasPeers: boolean): boolean {
  const { servers, mayGiveUp, foundForMillis } = other;
  if (foundForMillis < foundMillisMin) return false;
  const otherGivesUp = mayGiveUp && servers.every((server) => precedes(self, server));
  return !otherGivesUp || (hasPeers && foundForMillis >= peerFirstMillis);
}
