/**
 * The server's interface to a front end, which serves one protocol for clients. A front end exists
 * as long as the server: its port stays open when the replica behind it is replaced, as after an
 * eviction.
 */

import type { UsageSource } from '../../base/metrics/usage.js';
import type { ReplicaApi } from '../../replica/api.js';

/** A protocol that clients speak with this server. */
export interface Front extends UsageSource {
  /** Clients that are connected now. */
  readonly clients: number;
  /** Serves clients from this replica from now on. */
  serve(replica: ReplicaApi): void;
  /** The replica is about to end: sends its clients to other servers, and serves none until the
   * next `serve`. It does not wait for requests in progress. */
  leave(): void;
}
