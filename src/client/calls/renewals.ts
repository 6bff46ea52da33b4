/**
 * Sends the renewals of leases, so that they never wait behind the client's own data. TCP keeps the
 * order of all bytes of a connection. So a renewal that is late, while its connection carries much
 * data, is also sent over a second connection. Source: docs/adr/0039.
 */

import { afterEvents } from '../../base/clock.js';
import { methods } from '../../wire/client/api.js';
import type { ClientCore } from '../core.js';
import { Caller } from './caller.js';

/** A renewal is late after this share of its time to live, and at most after this time. */
const lateShare = 1 / 10;
const lateMillisMax = 250;

/**
 * Renews leases.
 * @param ttlMillis the shortest time to live among them; a later answer would be useless
 * @returns the new time to live of each, milliseconds; 0 if it is gone
 */
export function renew(
  core: ClientCore,
  leases: readonly number[],
  ttlMillis: number,
): Promise<readonly number[]> {
  const request = { leases: leases.map(String) };
  const limits = { timeoutMillis: ttlMillis, signal: undefined };
  const send = async (by: ClientCore): Promise<readonly number[]> => {
    const response = await new Caller(by).ask(methods.renewLeases, request, limits);
    // The two connections may have found different clusters after a restore.
    if (by.binding.clusterId === core.binding.clusterId) return response.ttlMillis;
    throw new Error('another cluster has answered');
  };
  return new Promise((resolve, reject) => {
    const late = afterEvents(core.clock, Math.min(ttlMillis * lateShare, lateMillisMax), () => {
      // The first attempt reports the errors.
      if (core.carriesData) send(core.second()).then(resolve, () => {});
    });
    send(core)
      .then(resolve, reject)
      .then(() => late.cancel(), reject);
  });
}
