/**
 * Sends the renewals of leases, so that they never wait behind the client's own data. TCP keeps the
 * order of all bytes of a connection. So a late renewal is also sent over a second connection, if
 * the first one carries much data or may be dead. Source: docs/adr/0039.
 */

import { afterEvents, type Timer } from '../../../core/base/clock.ts';
import { methods } from '../../proto/client/api.ts';
import type { ClientCore } from '../core.ts';
import { Caller } from './caller.ts';

/**
 * A renewal counts as late after this share of the lease's time to live, or after `lateMillisMax`.
 */
const lateShare = 1 / 10;
const lateMillisMax = 250;

/** A connection counts as possibly dead after a silence of this share of a lease's time to live. */
const silentShare = 1 / 4;

/**
 * Renews leases.
 * @param ttlMillis the shortest time to live among the leases; a later answer would be useless
 * @returns the new time to live of each, milliseconds; 0 if it is gone
 */
export function renew(
  core: ClientCore,
  leases: readonly number[],
  ttlMillis: number,
  signal: AbortSignal,
): Promise<readonly number[]> {
  const request = { leases: leases.map(String) };
  const limits = { timeoutMillis: ttlMillis, signal };
  const send = async (by: ClientCore): Promise<readonly number[]> => {
    const response = await new Caller(by).ask(methods.renewLeases, request, limits);
    // The two connections may have found different clusters after a restore.
    if (by.binding.clusterId === core.binding.clusterId) return response.ttlMillis;
    throw new Error('another cluster has answered');
  };
  return new Promise((resolve, reject) => {
    let isLate = false;
    const checkLater = (): Timer =>
      afterEvents(core.clock, Math.min(ttlMillis * lateShare, lateMillisMax), () => {
        isLate = true;
        const waits = core.link.progress?.waits(core.runningClock.monotonicMillis());
        const mayBeDead = (waits?.silentMillis ?? 0) >= ttlMillis * silentShare;
        // Errors of the second connection are ignored: the request on the first one reports its
        // own.
        if (core.carriesData || mayBeDead) send(core.second()).then(resolve, () => {});
        else check = checkLater();
      });
    let check = checkLater();
    const ended = (): void => check.cancel();
    const answered = (ttls: readonly number[]): void => {
      if (!isLate) core.endSecond();
      resolve(ttls);
    };
    send(core).finally(ended).then(answered, reject);
  });
}
