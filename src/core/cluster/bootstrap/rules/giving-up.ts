/**
 * Decides when the only server of an unused cluster gives that cluster up (docs/adr/0007).
 * Afterwards the server decides as if its data directory were empty.
 *
 * Invariant: a server whose PEERS name another server never acknowledges a write in a cluster that
 * it created alone, unless that cluster was used before its start, or it has LEADER.
 */

import { precedes, type ServerName } from './first-start.ts';

/** What the command of a server says about other servers. */
export interface StartCommand {
  /** Whether its PEERS name another server. A source of peers, such as DNS, always may. */
  readonly namesOthers: boolean;
  /** The setting LEADER. */
  readonly leader: boolean;
}

/** Whether a server gives up its unused cluster before it opens its network. */
export function givesUpAtStart({ namesOthers, leader }: StartCommand): boolean {
  return namesOthers && !leader;
}

/** A server of another cluster that mDNS has found. */
export interface OtherServer extends ServerName {
  /** Whether its cluster is unused too, so that it may give that up by the same rule. */
  readonly mayGiveUp: boolean;
}

/** Whether this server gives up its unused cluster for that of `other`. Of two unused clusters,
 * that of the first server by name remains. */
export function givesUpFor(other: OtherServer, self: ServerName): boolean {
  return !other.mayGiveUp || precedes(other, self);
}
