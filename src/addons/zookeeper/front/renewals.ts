/**
 * Keeps ZooKeeper sessions alive. Every request of a client is a sign of life, also a read on a
 * follower. About once a second, one command renews the leases of all sessions that have sent this
 * server a request.
 *
 * Invariant: a session counts as renewed only when this server has applied the renewal, and only
 * from the moment at which the renewal was sent. So a server that is cut off or behind stops
 * serving a client before the cluster can end the client's session.
 */

import type { Clock, Timer } from '../../../core/base/clock.ts';
import type { ServerSession } from '../../../service/api/common/server-session.ts';
import type { LeaseId } from '../../../service/model/lease-id.ts';
import { leasesPerCommandMax } from '../../../service/model/limits.ts';
import type { ReplicaApi } from '../../../service/serving/api.ts';

/** How long renewals are collected before they are proposed together, milliseconds. A longer wait
 * would leave a client whose server disappears too little time to reconnect. */
const gatherMillis = 1000;

/** A session with less time left than this is renewed almost at once, milliseconds. */
const urgentMillis = 2 * gatherMillis;

/** The fraction of a session's timeout for which the session is certain to be alive, although the
 * leader's clock may run faster than this server's. */
const certainShare = 0.95;

/** A connection whose session is kept alive by renewals. */
export interface Renewed {
  readonly session: LeaseId;
  /** Until when the session is certain to be alive, monotonic milliseconds. */
  aliveUntil: number;
}

export interface RenewalsDeps {
  readonly clock: Clock;
  readonly session: Pick<ServerSession, 'executeRepeatable'>;
  readonly replica: Pick<ReplicaApi, 'whenApplied'>;
}

/** Extends `aliveUntil` after a command, sent at `sentAt`, has given the session its full timeout
 * again. */
export function renewed(connection: Renewed, sentAt: number, timeoutMillis: number): void {
  connection.aliveUntil = Math.max(connection.aliveUntil, sentAt + timeoutMillis * certainShare);
}

/** Renews the leases of all active sessions of a server, about once a second. */
export class Renewals {
  readonly #deps: RenewalsDeps;
  readonly #active = new Set<Renewed>();
  #timer: Timer | null = null;
  #dueAt = Number.POSITIVE_INFINITY;

  constructor(deps: RenewalsDeps) {
    this.#deps = deps;
  }

  /** Schedules a renewal of the session, because its client has sent something.
   * @param now monotonic milliseconds */
  received(connection: Renewed, now: number): void {
    this.#active.add(connection);
    // Even an urgent renewal waits a little. Otherwise a busy client would cause one command for
    // each request.
    const waitMillis =
      connection.aliveUntil - now < urgentMillis ? gatherMillis / 20 : gatherMillis;
    if (this.#dueAt <= now + waitMillis) return;
    this.#dueAt = now + waitMillis;
    this.#timer?.cancel();
    this.#timer = this.#deps.clock.after(waitMillis, () => this.#renewAll());
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #renewAll(): void {
    this.#dueAt = Number.POSITIVE_INFINITY;
    const all = [...this.#active];
    this.#active.clear();
    while (all.length > 0) this.#renew(all.splice(0, leasesPerCommandMax));
  }

  /** Renews the sessions of these connections with one command. An error needs no handling: the
   * next request of a client causes the next renewal. */
  #renew(connections: readonly Renewed[]): void {
    const { clock, session, replica } = this.#deps;
    const sentAt = clock.monotonicMillis();
    const leases = connections.map((connection) => connection.session);
    session.executeRepeatable({ op: 'renewLeases', leases }, (outcome) => {
      if (!outcome.ok || outcome.value.kind !== 'leasesRenewed') return;
      const { index, ttls } = outcome.value;
      replica.whenApplied(index, (error) => {
        if (error !== null) return;
        for (const [at, each] of connections.entries()) renewed(each, sentAt, ttls[at] ?? 0);
      });
    });
  }
}
