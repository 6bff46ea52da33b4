/**
 * Sends clients to other servers when this server cannot serve them:
 *
 * - The server has no leader. A server that led until it lost its quorum is cut off, so its clients
 *   leave early.
 * - Its disk is full. The server applies nothing new until it has space, so clients that follow a
 *   stream or watch keys would receive nothing. All other clients stay, because their requests are
 *   forwarded to the leader. A client that soon comes back has reached no other server, and may
 *   stay.
 * - The server is drained, or lags behind the other members. It still serves, so it only asks
 *   clients to move. It does not ask operators, who may mean this very server.
 *
 * A client stays while it waits for something that another server could not continue.
 *
 * Also tells clients when their choice of a server may be outdated, so that they need not poll.
 */

import type { BaseDeps } from '../../../core/base/base-deps.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import { isFit, ownMember, shouldBeLeft } from '../../../core/wire/status/fit-members.ts';
import type { ClusterStatus } from '../../proto/client/client-messages.ts';
import type { ReplicaApi } from '../../serving/api.ts';

/** How often the cluster's status is checked for reasons to redirect clients, milliseconds. */
const statusCheckMillis = 1000;

/** The most clients that are asked to move at each check of the status. Each moving client costs
 * this server a `Status` call, and another server a handshake. */
const askedMax = 500;

/** A client is sent away for a full disk at most once in this time, milliseconds. */
const redirectPauseMillis = 60_000;

/** A former leader keeps its clients this long, milliseconds, because it may still learn of a new
 * leader. */
const exLeaderMillisMax = 250;

/** A client that connects to a server without a leader is redirected after this time, milliseconds.
 * Without the delay, the clients of a cluster that lost its majority would reconnect in a tight
 * loop. */
const newClientMillisMax = 300;

const fullDisk: ErrorInfo = {
  code: 'DISK_FAILED',
  message:
    'the disk of this server is full, so its data is not up to date: free some space ' + 'there',
};

/** What `Redirects` needs of a client's connection. */
export interface RedirectedClient {
  /** The client's identity, the same for all its connections. */
  readonly clientId: string;
  /** Whether the client has an open follow of a stream or watch of keys. */
  readonly hasReaders: boolean;
  /** Whether the client has called a method that is not one of those for operators
   * (`forOperators`). */
  readonly usesData: boolean;
  /** Whether the client is taking a backup, carries a program's messages, or all its open calls are
   * answered by this server without a leader. After a move such work would begin again, and in an
   * outage never end. */
  readonly needsThisServer: boolean;
  /** Tells the client that the cluster's status has changed, so that it may choose another
   * server. */
  statusChanged(): void;
  /** Asks the client to move as soon as it has found another server. This server still serves
   * it. */
  askToLeave(): void;
  /** Sends the client the addresses of other servers and the reason to leave. With `close`, also
   * closes the connection. */
  goAway(error: ErrorInfo, addresses: readonly string[], close: boolean): void;
}

export interface RedirectsDeps extends BaseDeps {
  readonly replica: ReplicaApi;
  /** How long this server may have no leader before it sends its clients away, milliseconds. */
  readonly leaderlessMillisMax: number;
}

export class Redirects {
  readonly #deps: RedirectsDeps;
  #statusCheckedAt = Number.NEGATIVE_INFINITY;
  /** When each client was sent away for a full disk, monotonic milliseconds by client id, the
   * oldest first. */
  readonly #sentAt = new Map<string, number>();
  #leaderlessSinceMillis: number | null = null;
  #isOutageLogged = false;
  /** The result of `choiceBasisOf` for the last checked status; null: no status was checked yet. */
  #basis: string | null = null;
  /** The clients that were sent away during the current time without a leader. */
  #redirected = new WeakSet<RedirectedClient>();
  /** The clients that were asked to move since this server became drained or began to lag. */
  #asked = new WeakSet<RedirectedClient>();

  constructor(deps: RedirectsDeps) {
    this.#deps = deps;
  }

  /** Redirects the clients that this server cannot serve. Called ten times a second.
   * @param clients each with the time at which it connected, monotonic milliseconds */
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
      if (client.needsThisServer) continue;
      this.#redirected.add(client);
      client.goAway(error, addresses, false);
      sent += 1;
    }
    // The outage is logged only once, because clients keep coming back as long as no server has a
    // leader.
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
      if (!hasReaders || this.#sentAt.has(clientId) || client.needsThisServer) continue;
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

/** The parts of a status by which clients choose their server, as a string that can be compared. */
function choiceBasisOf({ term, leader, configurationIndex, members }: ClusterStatus): string {
  const states = members.map((one) => [one.addresses, one.drained, isFit(one)]);
  return JSON.stringify([term, leader?.memberId, configurationIndex, states]);
}

/** The addresses to which clients that follow or watch are sent when this server's disk is full.
 * Empty if the disk has space, if no other server is fit, or if this server leads, because no other
 * server then has newer data. */
function serversWithSpace(status: ClusterStatus): readonly string[] {
  if (ownMember(status)?.disk !== 'full' || status.self.role === 'leader') return [];
  return status.members.filter(isFit).flatMap(({ addresses }) => addresses);
}
