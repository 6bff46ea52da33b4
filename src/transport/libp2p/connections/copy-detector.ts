/**
 * Detects two live processes on copies of one data directory: they have the same key and
 * incarnation, but different runs (transport/messages/handshake.ts). Usually a second run is only a restart,
 * and the end of the old connection has not been noticed yet. So this rule looks for proof:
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

import type { Handshake, ServerRun } from '../../messages/handshake.js';

/** How long a duplicate run is rejected, milliseconds: long enough for its process to learn of it
 * and exit, short enough for an operator to wait. */
const rejectedMillis = 10_000;

/** The part of a connection that this rule uses. */
export interface RunConnection {
  /** Its latest handshake. */
  readonly remoteHandshake: Handshake | null;
  /** Where it comes from, `host:port`. */
  readonly origin: { readonly remoteAddress: string };
  /** Asks the process at the other end for an answer. */
  ask(ping: number): void;
  /** Its handshake may be checked now. */
  admit(): void;
  /** Rejects it with a reason. */
  rejectAsCopy(reason: string): void;
  /** Reports to it that another process on its data directory was rejected. */
  warnOfCopy(reason: string): void;
}

/** What the rule reports to its owner. */
export interface CopyEvents {
  /** Another run sent a handshake: the admitted one is asked. */
  asked(): void;
  /** Two runs are alive. Called once, however often they reconnect while they are rejected. */
  proved(reason: string): void;
}

interface Waiting {
  readonly connection: RunConnection;
  /** The rivals asked because of it, with the number of the ping. */
  readonly asked: Map<RunConnection, number>;
  /** The rivals that have answered it. */
  readonly alive: Set<RunConnection>;
  /** The last ping that the waiting connection itself has answered. */
  answered: number;
}

interface Rejection {
  readonly reason: string;
  millisLeft: number;
}

/** Decides which run of a peer is admitted. */
export class CopyDetector {
  readonly #events: CopyEvents;
  /** Admitted connections whose run is known. */
  readonly #admitted = new Set<RunConnection>();
  #waiting: Waiting[] = [];
  /** Rejected runs, by their ids. */
  readonly #rejected = new Map<string, Rejection>();
  /** The number of the last ping. */
  #ping = 0;

  constructor(events: CopyEvents) {
    this.#events = events;
  }

  /** A run is rejected, so this state must be kept. */
  get isRejecting(): boolean {
    return this.#rejected.size > 0;
  }

  /**
   * A connection sent its first handshake. True: it may be checked at once. False: it waits for
   * `admit`, or was rejected.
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
      // The answer to an earlier ping may have been sent before the new process started.
      else if (ping >= (asked.get(connection) ?? Number.NaN)) alive.add(connection);
      const rival = this.#rivals(newer).find((each) => {
        return alive.has(each) && waiting.answered >= (asked.get(each) as number);
      });
      if (rival !== undefined) proved.push([rival, newer]);
    }
    for (const [rival, newer] of proved) this.#proved(rival, newer);
    this.#admitWaiting();
  }

  /** A connection has ended. */
  ended(connection: RunConnection): void {
    this.#admitted.delete(connection);
    this.#waiting = this.#waiting.filter((waiting) => waiting.connection !== connection);
    this.#admitWaiting();
  }

  /** Called at each tick of the transport. */
  tick(elapsedMillis: number): void {
    for (const [id, rejection] of this.#rejected) {
      rejection.millisLeft -= elapsedMillis;
      if (rejection.millisLeft <= 0) this.#rejected.delete(id);
    }
  }

  #rivals(connection: RunConnection): readonly RunConnection[] {
    return [...this.#admitted].filter((other) => isRival(other, connection));
  }

  /** Asks the rivals that were not yet asked because of this connection. */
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

  /** Admits connections that have no rival left. Each may be a rival of the next. */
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

/** Null: the handshake contains no run. */
function runOf({ remoteHandshake }: RunConnection): ServerRun | null {
  return remoteHandshake?.run ?? null;
}

function isRival(one: RunConnection, other: RunConnection): boolean {
  // Another incarnation is another member or a new server: the owner checks its handshake.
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

/** Where it listens, if it reports an address on its host; otherwise where it dialled from. */
function addressOf({ remoteHandshake, origin }: RunConnection): string {
  const host = origin.remoteAddress.slice(0, origin.remoteAddress.lastIndexOf(':') + 1);
  const listens = remoteHandshake?.addresses.find((address) => address.startsWith(host));
  return listens ?? origin.remoteAddress;
}
