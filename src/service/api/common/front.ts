/**
 * The server's interface to a front end, which serves one protocol for clients. A front end exists
 * as long as the server: its port stays open when the replica behind it is replaced, as after an
 * eviction.
 */

import type { BaseDeps } from '../../../core/base/base-deps.ts';
import type { Meters } from '../../../core/base/metrics/meters.ts';
import type { UsageSource } from '../../../core/base/metrics/usage.ts';
import type { ReplicaApi } from '../../serving/api.ts';
import type { Authorizer } from '../auth/authorizer.ts';

/** What the server gives to each front end that has no authorizer of its own. */
export interface FrontDeps extends BaseDeps {
  readonly meters: Meters;
  /** Returns the authorizer of the replica that serves clients; null: no replica does now. */
  readonly authorizer: () => Authorizer | null;
}

/** A front end: the part of a server that serves one protocol to clients. */
export interface Front extends Partial<UsageSource> {
  /** The number of clients that are connected now.
   * @default none, or another front end counts their connections */
  readonly clients?: number;
  /** Serves clients from this replica from now on. */
  serve(replica: ReplicaApi): void;
  /** Called before a stop in order. Resolves when the clients have had the time to move.
   * @default its clients move only at `leave` */
  askToLeave?(): Promise<unknown>;
  /** Called when the replica is about to stop. Sends the clients to other servers, and serves no
   * client until the next `serve`. Does not wait for requests in progress. */
  leave(): void;
}
