/**
 * Sends clients to other servers when this one cannot serve them:
 *
 * - It has no leader. A server that led until it lost its quorum is cut off, so its clients leave
 *   early.
 * - Its disk is full. It applies nothing new until it has space, so clients that follow or watch
 *   would receive nothing. All others stay, because their requests are passed to the leader. A
 *   client that soon comes back has reached no other server: it may stay.
 */

import type { Clock } from '../../base/clock.js';
import type { ErrorInfo } from '../../base/errors.js';
import type { Log } from '../../base/log.js';
import type { ReplicaApi } from '../../replica/api.js';
import type { ClusterStatus } from '../../wire/client/client-messages.js';

/** How often the disk is checked, milliseconds. */
const diskLookMillis = 1000;

/** A client is sent away for a full disk at most once in this time, milliseconds. */
const againMillis = 60_000;

/** A server that led keeps its clients this long, milliseconds: it may learn the new leader. */
const exLeaderMillisMax = 250;

/** A client that comes to a server without a leader is sent on after this, milliseconds. Not at
 * once, or clients of a cluster that lost its majority would only come and go. */
const newClientMillisMax = 300;

const fullDisk: ErrorInfo = {
  code: 'DISK_FAILED',
  message:
    'the disk of this server is full, so its data is not up to date: free some space ' + 'there',
};

/** A client's connection, as far as it matters here. */
export interface RedirectedClient {
  /** The client's identity, the same for all its connections. */
  readonly clientId: string;
  /** Whether it follows or watches. */
  readonly hasReaders: boolean;
  /** Names other servers and the reason; with `close`, also closes the connection. */
  goAway(error: ErrorInfo, addresses: readonly string[], close: boolean): void;
}

export interface RedirectsDeps {
  readonly replica: ReplicaApi;
  readonly clock: Clock;
  readonly log: Log;
  /** How long this server may have no leader before it sends its clients away, milliseconds. */
  readonly leaderlessMillisMax: number;
}

export class Redirects {
  readonly #deps: RedirectsDeps;
  #diskLookedAt = Number.NEGATIVE_INFINITY;
  /** When each client was sent away for a full disk, the oldest first. */
  readonly #sentAt = new Map<string, number>();
  #leaderlessSinceMillis: number | null = null;
  #isOutageLogged = false;
  /** The clients that were sent away since there is no leader. */
  #sentOn = new WeakSet<RedirectedClient>();

  constructor(deps: RedirectsDeps) {
    this.#deps = deps;
  }

  /** Called ten times a second. @param clients with when each came, monotonic milliseconds. */
  check(clients: ReadonlyMap<RedirectedClient, number>): void {
    const now = this.#deps.clock.monotonicMillis();
    this.#checkLeader(clients, now);
    if (now - this.#diskLookedAt < diskLookMillis) return;
    this.#diskLookedAt = now;
    this.#checkDisk(clients.keys(), now);
  }

  #checkLeader(clients: ReadonlyMap<RedirectedClient, number>, now: number): void {
    const { replica, log, leaderlessMillisMax } = this.#deps;
    const leaderless = replica.leaderless();
    if (leaderless === null) {
      this.#leaderlessSinceMillis = null;
      this.#isOutageLogged = false;
      this.#sentOn = new WeakSet();
      return;
    }
    this.#leaderlessSinceMillis ??= now;
    const leaderlessMillis = now - this.#leaderlessSinceMillis;
    if (leaderlessMillis < Math.min(exLeaderMillisMax, leaderlessMillisMax)) return;
    if (leaderlessMillis < leaderlessMillisMax) {
      const hasLed = leaderless.lastLeader === replica.status().self.name;
      if (!hasLed) return;
    }
    const addresses = replica.otherAddresses();
    if (addresses.length === 0) return;
    const error = replica.noLeader();
    let sent = 0;
    for (const [client, cameAtMillis] of clients) {
      if (this.#sentOn.has(client) || now - cameAtMillis < newClientMillisMax) continue;
      this.#sentOn.add(client);
      client.goAway(error, addresses, false);
      sent += 1;
    }
    // Logged once, because clients come back as long as no server has a leader.
    if (sent > 0 && !this.#isOutageLogged) {
      this.#isOutageLogged = true;
      log.info({ clients: sent }, 'no leader: clients were sent to other servers');
    }
  }

  #checkDisk(clients: Iterable<RedirectedClient>, now: number): void {
    const { replica, log } = this.#deps;
    for (const [clientId, at] of this.#sentAt) {
      if (now - at < againMillis) break;
      this.#sentAt.delete(clientId);
    }
    const addresses = serversWithSpace(replica.status());
    if (addresses.length === 0) return;
    let sent = 0;
    for (const client of clients) {
      const { clientId, hasReaders } = client;
      if (!hasReaders || this.#sentAt.has(clientId)) continue;
      this.#sentAt.set(clientId, now);
      sent += 1;
      client.goAway(fullDisk, addresses, false);
    }
    if (sent === 0) return;
    log.info(
      { clients: sent },
      'the disk is full: clients that follow or watch were sent to other servers',
    );
  }
}

/** Servers for clients that follow or watch. None if this server has space; if it leads, because no
 * other server has newer data; or if no other server is better off. */
function serversWithSpace({ self, members }: ClusterStatus): readonly string[] {
  const own = members.find(({ memberId }) => memberId === self.memberId);
  if (own?.disk !== 'full' || self.role === 'leader') return [];
  return members.flatMap(({ health, role, disk, addresses }) => {
    const isWell = health === 'alive' && disk !== 'full' && disk !== 'failed';
    // A learner may be far behind, too.
    return isWell && role !== 'learner' ? addresses : [];
  });
}
