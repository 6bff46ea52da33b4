/**
 * Sends clients to other servers when this one cannot serve them:
 *
 * - It has no leader. A server that led until it lost its quorum is cut off, so its clients leave
 *   early.
 * - Its disk is full. It applies nothing new until it has space, so clients that follow or watch
 *   would receive nothing. All others stay, because their requests are passed to the leader. A
 *   client that soon comes back has reached no other server: it may stay.
 * - It is drained, or stays behind the others. It still serves, so it only asks clients to move.
 *   It does not ask operators: they may mean this very server.
 *
 * It also tells clients when their choice of a server may be outdated, so that they need not poll.
 */

import type { Clock } from '../../base/clock.js';
import type { ErrorInfo } from '../../base/errors.js';
import type { Log } from '../../base/log.js';
import type { ClusterStatus } from '../../proto/client/client-messages.js';
import { isFit, ownMember, shouldBeLeft } from '../../proto/client/fit-members.js';
import type { ReplicaApi } from '../../replica/api.js';

/** How often the status is checked, milliseconds. */
const statusCheckMillis = 1000;

/** The most clients that are asked to move at each of these checks. Each costs this server a
 * status, and another server a handshake. */
const askedMax = 500;

/** A client is sent away for a full disk at most once in this time, milliseconds. */
const redirectPauseMillis = 60_000;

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
  /** Whether it has made a call that is not one for operators. */
  readonly usesData: boolean;
  /** Tells it that a new status may change its choice. */
  statusChanged(): void;
  /** Asks it to move when it has found another server. */
  askToLeave(): void;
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
  #statusCheckedAt = Number.NEGATIVE_INFINITY;
  /** When each client was sent away for a full disk, the oldest first. */
  readonly #sentAt = new Map<string, number>();
  #leaderlessSinceMillis: number | null = null;
  #isOutageLogged = false;
  /** `choiceBasisOf` the last status; null: there was none yet. */
  #basis: string | null = null;
  /** The clients that were sent away since there is no leader. */
  #redirected = new WeakSet<RedirectedClient>();
  /** The clients that were asked to move since there is a reason. */
  #asked = new WeakSet<RedirectedClient>();

  constructor(deps: RedirectsDeps) {
    this.#deps = deps;
  }

  /** Called ten times a second. @param clients with when each came, monotonic milliseconds. */
  check(clients: ReadonlyMap<RedirectedClient, number>): void {
    const now = this.#deps.clock.monotonicMillis();
    this.#checkLeader(clients, now);
    if (now - this.#statusCheckedAt < statusCheckMillis) return;
    this.#statusCheckedAt = now;
    const status = this.#deps.replica.status();
    const basis = choiceBasisOf(status);
    if (basis !== this.#basis) for (const client of clients.keys()) client.statusChanged();
    this.#basis = basis;
    this.#checkDisk(clients.keys(), status, now);
    if (shouldBeLeft(status)) this.#askToLeave([...clients.keys()]);
    else this.#asked = new WeakSet();
  }

  #askToLeave(clients: readonly RedirectedClient[]): void {
    const unasked = clients.filter((client) => client.usesData && !this.#asked.has(client));
    for (const client of unasked.slice(0, askedMax)) {
      this.#asked.add(client);
      client.askToLeave();
    }
  }

  #checkLeader(clients: ReadonlyMap<RedirectedClient, number>, now: number): void {
    const { replica, log, leaderlessMillisMax } = this.#deps;
    const leaderless = replica.leaderless();
    if (leaderless === null) {
      this.#leaderlessSinceMillis = null;
      this.#isOutageLogged = false;
      this.#redirected = new WeakSet();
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
    for (const [client, connectedAtMillis] of clients) {
      if (this.#redirected.has(client) || now - connectedAtMillis < newClientMillisMax) continue;
      this.#redirected.add(client);
      client.goAway(error, addresses, false);
      sent += 1;
    }
    // Logged once, because clients come back as long as no server has a leader.
    if (sent > 0 && !this.#isOutageLogged) {
      this.#isOutageLogged = true;
      log.info({ clients: sent }, 'no leader: clients were sent to other servers');
    }
  }

  #checkDisk(clients: Iterable<RedirectedClient>, status: ClusterStatus, now: number): void {
    const { log } = this.#deps;
    for (const [clientId, at] of this.#sentAt) {
      if (now - at < redirectPauseMillis) break;
      this.#sentAt.delete(clientId);
    }
    const addresses = serversWithSpace(status);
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

/** All that clients use of a status to choose their server, for a comparison. */
function choiceBasisOf({ term, leader, configurationIndex, members }: ClusterStatus): string {
  const states = members.map((one) => [one.addresses, one.drained, isFit(one)]);
  return JSON.stringify([term, leader?.memberId, configurationIndex, states]);
}

/** Servers for clients that follow or watch. None if this server has space; if it leads, because no
 * other server has newer data; or if no other server is better off. */
function serversWithSpace(status: ClusterStatus): readonly string[] {
  if (ownMember(status)?.disk !== 'full' || status.self.role === 'leader') return [];
  return status.members.filter(isFit).flatMap(({ addresses }) => addresses);
}
