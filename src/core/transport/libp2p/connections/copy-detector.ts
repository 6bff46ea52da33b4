/**
 * Detects two live processes on copies of one data directory: they have the same key and
 * incarnation, but different run ids, which are random for each start of a process
 * (transport/messages/handshake.ts). Usually a second run is only a restart, and the end of the old
 * connection has not been noticed yet. So this rule looks for proof:
 *
 *  1. A connection sends a handshake of another run than the admitted one. It has to wait: its
 *     handshake is not checked, so it is not up, and none of its frames are accepted.
 *  2. Each connection of the admitted run gets a numbered ping, and so does the new one.
 *  3. If all of them end, closed or silent for too long, it was a restart: the new run is admitted.
 *  4. If one answers, and the new one too, both runs are alive. One answer is not enough: the
 *     handshake that came last may be a delayed one of the process that has ended.
 *
 * Then the new process is rejected. If it reported that it never had a link, it is certainly the
 * later one and has promised nothing to anyone, so the old process continues. Otherwise nobody can
 * tell whose votes and acknowledgements count, and both are rejected for `rejectedMillis`. A
 * rejected process ends itself (server/data-directory).
 *
 * Invariant: admitted connections with one incarnation and known runs belong to one run. Only a
 * holder of the peer's key gets this far (Noise), so nobody else can cause its rejection.
 */

import type { Handshake, ServerRun } from '../../messages/handshake.ts';

/** How long a process on a copied data directory is rejected, milliseconds: long enough for the
 * process to learn of the rejection and exit, short enough for an operator to wait. */
const rejectedMillis = 10_000;

/** The part of a peer connection that the detector of copied data directories uses. */
export interface RunConnection {
  /** The latest handshake that the other end has sent; null: none yet. */
  readonly remoteHandshake: Handshake | null;
  /** The address of the other end of the connection, `host:port`. */
  readonly origin: { readonly remoteAddress: string };
  /** Sends a ping with this number, to find out whether the process at the other end is alive. */
  ask(ping: number): void;
  /** Lets the connection go on to check the handshake that had to wait. */
  admit(): void;
  /** Tells the other end that it runs on a copied data directory, and closes the connection. */
  rejectAsCopy(reason: string): void;
  /** Tells the other end that another process on a copy of its data directory was rejected. */
  warnOfCopy(reason: string): void;
}

/** What the detector of copied data directories reports, for the log. */
export interface CopyEvents {
  /** A second process with the peer's key has sent a handshake, so the admitted process is
   * pinged. */
  asked(): void;
  /** Two processes with one key are both alive. Called once, however often they reconnect while
   * they are rejected. */
  proved(reason: string): void;
}

interface Waiting {
  readonly connection: RunConnection;
  /** The rivals (admitted connections of another process with the same key) that were pinged
   * because this connection arrived, each with the number of its ping. */
  readonly asked: Map<RunConnection, number>;
  /** The rivals (admitted connections of another process) that have answered their ping. */
  readonly alive: Set<RunConnection>;
  /** The number of the last ping that the waiting connection itself has answered; 0: none. */
  answered: number;
}

interface Rejection {
  readonly reason: string;
  millisLeft: number;
}

/** Decides which process of a peer is admitted, if several use the peer's key. */
export class CopyDetector {
  readonly #events: CopyEvents;
  /** The admitted connections, except those whose handshake has no run id. */
  readonly #admitted = new Set<RunConnection>();
  #waiting: Waiting[] = [];
  /** The processes that are rejected as copies at the moment, by their run ids. */
  readonly #rejected = new Map<string, Rejection>();
  /** The number of the last ping. */
  #ping = 0;

  constructor(events: CopyEvents) {
    this.#events = events;
  }

  /** True while a process is rejected as a copy. The detector must not be discarded meanwhile, or
   * that process would be admitted when it reconnects. */
  get isRejecting(): boolean {
    return this.#rejected.size > 0;
  }

  /**
   * Called when a connection has sent its first handshake.
   * @returns true: the handshake may be checked at once; false: the connection must wait for a call
   * of its `admit`, or was rejected
   */
  arrived(connection: RunConnection): boolean {
    const run = runOf(connection);
    if (run === null) return true;
    const rejection = this.#rejected.get(run.id);
    if (rejection !== undefined) {
      connection.rejectAsCopy(rejection.reason);
      return false;
    }
    if (this.#rivals(connection).length === 0) {
      this.#admitted.add(connection);
      return true;
    }
    const waiting: Waiting = { connection, asked: new Map(), alive: new Set(), answered: 0 };
    this.#waiting.push(waiting);
    this.#events.asked();
    this.#ask(waiting);
    return false;
  }

  /** The process at the other end of `connection` answered a ping. */
  answered(connection: RunConnection, ping: number): void {
    const proved: [rival: RunConnection, newer: RunConnection][] = [];
    for (const waiting of this.#waiting) {
      const { connection: newer, asked, alive } = waiting;
      if (connection === newer) waiting.answered = ping;
      // Only an answer to this ping or a later one counts. The answer to an earlier ping may have
      // been sent before the new process started, and would make a restart look like a copy.
      else if (ping >= (asked.get(connection) ?? Number.NaN)) alive.add(connection);
      const rival = this.#rivals(newer).find((each) => {
        return alive.has(each) && waiting.answered >= (asked.get(each) as number);
      });
      if (rival !== undefined) proved.push([rival, newer]);
    }
    for (const [rival, newer] of proved) this.#proved(rival, newer);
    this.#admitWaiting();
  }

  /** Forgets a connection that has ended, and admits the connections that waited only for its
   * end. */
  ended(connection: RunConnection): void {
    this.#admitted.delete(connection);
    this.#waiting = this.#waiting.filter((waiting) => waiting.connection !== connection);
    this.#admitWaiting();
  }

  /** Ends the rejections whose time is over. Called by the transport's periodic timer. */
  tick(elapsedMillis: number): void {
    for (const [id, rejection] of this.#rejected) {
      rejection.millisLeft -= elapsedMillis;
      if (rejection.millisLeft <= 0) this.#rejected.delete(id);
    }
  }

  #rivals(connection: RunConnection): readonly RunConnection[] {
    return [...this.#admitted].filter((other) => isRival(other, connection));
  }

  /** Pings a waiting connection and those of its rivals (admitted connections of another process
   * with the same key) that were not yet pinged because of it. */
  #ask({ connection, asked }: Waiting): void {
    const unasked = this.#rivals(connection).filter((rival) => !asked.has(rival));
    if (unasked.length === 0) return;
    this.#ping += 1;
    for (const rival of unasked) {
      asked.set(rival, this.#ping);
      rival.ask(this.#ping);
    }
    connection.ask(this.#ping);
  }

  /** Admits the waiting connections that no longer conflict with an admitted process. It admits
   * them one by one, because each may conflict with the next. */
  #admitWaiting(): void {
    for (const waiting of [...this.#waiting]) {
      const { connection } = waiting;
      if (this.#rivals(connection).length > 0) {
        this.#ask(waiting);
        continue;
      }
      this.#waiting = this.#waiting.filter((other) => other !== waiting);
      this.#admitted.add(connection);
      connection.admit();
    }
  }

  #proved(rival: RunConnection, newer: RunConnection): void {
    const [first, second] = [runOf(rival), runOf(newer)];
    if (first === null || second === null) return;
    const isFirstDetection = !this.isRejecting;
    const reason = reasonOf(rival, newer);
    if (isFirstDetection) this.#events.proved(reason);
    this.#reject(second, reason);
    if (second.wasLinked) this.#reject(first, reason);
    else if (isFirstDetection) rival.warnOfCopy(reason);
  }

  #reject({ id }: ServerRun, reason: string): void {
    this.#rejected.set(id, { reason, millisLeft: rejectedMillis });
    const isOfRun = (connection: RunConnection): boolean => runOf(connection)?.id === id;
    const waiting = this.#waiting.map(({ connection }) => connection);
    this.#waiting = this.#waiting.filter(({ connection }) => !isOfRun(connection));
    for (const connection of [...this.#admitted, ...waiting].filter(isOfRun)) {
      this.#admitted.delete(connection);
      connection.rejectAsCopy(reason);
    }
  }
}

/** The run (one start of a process) that the connection's handshake names; null: it names none. */
function runOf({ remoteHandshake }: RunConnection): ServerRun | null {
  return remoteHandshake?.run ?? null;
}

function isRival(one: RunConnection, other: RunConnection): boolean {
  // A process with another incarnation is another member or a new server, not a copy. The
  // transport's user decides about such a server when it checks the handshake.
  if (one.remoteHandshake?.incarnation !== other.remoteHandshake?.incarnation) return false;
  return runOf(one)?.id !== runOf(other)?.id;
}

function reasonOf(rival: RunConnection, newer: RunConnection): string {
  const { name, memberId } = newer.remoteHandshake as Handshake;
  const whose = memberId === null ? name : `member ${memberId} (${name})`;
  return (
    `a copy of the data directory of ${whose} is in use, at ${addressOf(rival)} and at ` +
    `${addressOf(newer)}; stop one of them`
  );
}

/** The address to name in a message about a copy: where the process listens, if its handshake has
 * an address on the host of the connection; otherwise where it dialled from. */
function addressOf({ remoteHandshake, origin }: RunConnection): string {
  const host = origin.remoteAddress.slice(0, origin.remoteAddress.lastIndexOf(':') + 1);
  const listens = remoteHandshake?.addresses.find((address) => address.startsWith(host));
  return listens ?? origin.remoteAddress;
}
