/**
 * Whether a removed member may rejoin by itself. The member may if the leader evicted it
 * automatically (dead for too long, stuck, replaced). The member may not if an operator removed it,
 * or if it was asked to leave.
 *
 * The reason in the configuration entry ends with a mark if the member may rejoin. No server name
 * can be at that place in the text, so all servers derive the same answer from the log.
 */

const mark = '; it may join again';

/** Marks the reason of a configuration change as an automatic eviction, after which the member may
 * rejoin. */
export function evictionReason(reason: string): string {
  return reason + mark;
}

/** Whether a member that was removed for this reason may rejoin by itself. */
export function mayRejoin(reason: string): boolean {
  return reason.endsWith(mark);
}
