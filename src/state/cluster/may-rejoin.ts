/**
 * Whether a removed member may rejoin by itself. It may if the planner evicted it (dead for too
 * long, stuck, replaced). It may not if an operator removed it, or if it left by its own request.
 *
 * The configuration's reason ends with a mark if the member may rejoin. No server name can be at
 * that place, so all servers read the same from the log.
 */

const mark = '; it may join again';

/** Returns the reason of a change by which the planner evicts a member. */
export function evictionReason(reason: string): string {
  return reason + mark;
}

/** Whether a member that was removed for this reason may rejoin by itself. */
export function mayRejoin(reason: string): boolean {
  return reason.endsWith(mark);
}
