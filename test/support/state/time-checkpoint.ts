/**
 * The command by which a leader reports the time, for tests in which there are no outages.
 */

import type { CommandOf } from '../../../src/service/state/commands/commands.ts';

/** A time checkpoint at which uptime and lease time are both `millis`. */
export function timeCheckpoint(millis: number, term = 1): CommandOf<'expireLeases'> {
  return { op: 'expireLeases', term, uptimeMillis: millis, leaseMillis: millis, graceMillis: 0 };
}
