/**
 * The client library: one method for each call to the cluster. Writes take effect exactly once and
 * in the order of the calls, even if servers fail in between. Reads are repeated until they are
 * answered. The calls are in calls/*-calls.ts, one class for each group. They all use
 * calls/caller.ts.
 */

import { AuthCalls } from './calls/auth-calls.js';

/**
 * A client of one cluster. Its methods fail with a `QuorateError`. Each names the codes that are
 * special to it. These are the most frequent others:
 *
 * - BAD_REQUEST, TOO_LARGE: an argument is wrong.
 * - NO_LEADER: nothing was done, because no server served in time.
 * - TIMEOUT: the time limit has passed, and the outcome of a write is unknown.
 * - SESSION_EXPIRED: the outcome of a write will stay unknown.
 * - OVERLOADED, STATE_FULL, PERMISSION_DENIED: a limit, the quota or a role forbids the call.
 */
export class Client extends AuthCalls {
  /** Address of the server in use. */
  get address(): string {
    return this.core.link.address;
  }

  /**
   * Closes the client and revokes its leases. Pending calls reject: writes that were sent with
   * DISCONNECTED, as they may still take effect, unsent writes with STOPPING. Loops over `follow`,
   * `watch` and `observe` end without an error, and so does `consume`.
   * @example
   * process.once('SIGTERM', () => void client.close());
   */
  async close(): Promise<void> {
    const consumers = this.closeConsumers();
    if (consumers !== null) await consumers;
    await this.core.end(this.keeper.end());
  }

  /** Same as `close`, for `await using client = await connect(…)`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}
