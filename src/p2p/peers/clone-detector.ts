/**
 * Detects two live processes on copies of one data directory: they have the same key and
 * incarnation, but different runs (wire/peer/handshake.ts). Usually a second run is only a restart,
 * and the end of the old connection has not been noticed yet. So this rule looks for proof:
 *
 *  1. A connection sends a handshake of another run than the admitted one. It has to wait: its
 *     handshake is not checked, so it is not up, and none of its frames are accepted.
 *  2. Each connection of the admitted run is asked a numbered question, and so is the new one.
 *  3. If all of them end, closed or silent for too long, it was a restart: the new run is admitted.
 *  4. If one answers, and the new one too, both runs are alive. One answer is not enough: the
 *     handshake that came last may be a delayed one of the process that has ended.
 *
 * Then the new process is rejected. If it reported that it never had a link, it is certainly the
 * later one and has promised nothing to anyone, so the old process continues. Otherwise nobody can
 * tell whose votes and acknowledgements count, and both are rejected for `rejectedMillis`.
 *
 * Invariant: admitted connections with one incarnation and known runs belong to one run. Only a
 * holder of the peer's key gets this far (Noise), so nobody else can cause its rejection.
 */

import type { Handshake, ServerRun } from '../../wire/peer/handshake.js';

/** How long a duplicate run is rejected, milliseconds: long enough for its process to learn of it
 * and exit, short enough for an operator to wait. */
const rejectedMillis = 10_000;

/** The part of a connection that this rule uses. */
export interface Claimant {
  /** Its latest handshake. */
  readonly remoteHandshake: Handshake | null;
  /** Where it comes from, `host:port`. */
  readonly origin: { readonly remoteAddress: string };
  /** Asks the process at the other end for an answer. */
  ask(question: number): void;
  /** Its handshake may be checked now. */
  letIn(): void;
  /** Rejects it with a reason. */
  rejectClone(reason: string): void;
  /** Reports to it that another process on its data directory was rejected. */
  warnOfClone(reason: string): void;
}

/** What the rule reports to its owner. */
export interface CloneEvents {
  /** Another run sent a handshake: the admitted one is asked. */
  asked(): void;
  /** Two runs are alive. Called once, however often they reconnect while they are rejected. */
  proved(reason: string): void;
}

interface Waiting {
  readonly connection: Claimant;
  /** The rivals asked because of it, with the number of the question. */
  readonly asked: Map<Claimant, number>;
  /** The rivals that have answered it. */
  readonly alive: Set<Claimant>;
  /** The last question that the waiting connection itself has answered. */
  answered: number;
}

interface ErrorInfo {
  readonly reason: string;
  millisLeft: number;
}

/** Decides which run of a peer is admitted. */
export class CloneDetector {
  readonly #events: CloneEvents;
  /** Admitted connections whose run is known. */
  readonly #letIn = new Set<Claimant>();
  #waiting: Waiting[] = [];
  /** Rejected runs, by their words. */
  readonly #rejected = new Map<string, ErrorInfo>();
  /** The number of the last question. */
  #question = 0;

  constructor(events: CloneEvents) {
    this.#events = events;
  }

  /** A run is rejected, so this state must be kept. */
  get isRejecting(): boolean {
    return this.#rejected.size > 0;
  }

  /**
   * A connection sent its first handshake. True: it may be checked at once. False: it waits for
   * `letIn`, or was rejected.
   */
  arrived(connection: Claimant): boolean {
    const run = runOf(connection);
    if (run === null) return true;
    const error = this.#rejected.get(run.word);
    if (error !== undefined) {
      connection.rejectClone(error.reason);
      return false;
    }
    if (this.#rivals(connection).length === 0) {
      this.#letIn.add(connection);
      return true;
    }
    const waiting: Waiting = { connection, asked: new Map(), alive: new Set(), answered: 0 };
    this.#waiting.push(waiting);
    this.#events.asked();
    this.#ask(waiting);
    return false;
  }

  /** The process at the other end of `connection` answered a question. */
  answered(connection: Claimant, question: number): void {
    const proved: [rival: Claimant, newer: Claimant][] = [];
    for (const waiting of this.#waiting) {
      const { connection: newer, asked, alive } = waiting;
      if (connection === newer) waiting.answered = question;
      // The answer to an earlier question may have been sent before the new process started.
      else if (question >= (asked.get(connection) ?? Number.NaN)) alive.add(connection);
      const rival = this.#rivals(newer).find((each) => {
        return alive.has(each) && waiting.answered >= (asked.get(each) as number);
      });
      if (rival !== undefined) proved.push([rival, newer]);
    }
    for (const [rival, newer] of proved) this.#proved(rival, newer);
    this.#settle();
  }

  /** A connection has ended. */
  ended(connection: Claimant): void {
    this.#letIn.delete(connection);
    this.#waiting = this.#waiting.filter((waiting) => waiting.connection !== connection);
    this.#settle();
  }

  /** Called at each tick of the transport. */
  tick(elapsedMillis: number): void {
    for (const [word, error] of this.#rejected) {
      error.millisLeft -= elapsedMillis;
      if (error.millisLeft <= 0) this.#rejected.delete(word);
    }
  }

  #rivals(connection: Claimant): readonly Claimant[] {
    return [...this.#letIn].filter((other) => isRival(other, connection));
  }

  /** Asks the rivals that were not yet asked because of this connection. */
  #ask({ connection, asked }: Waiting): void {
    const unasked = this.#rivals(connection).filter((rival) => !asked.has(rival));
    if (unasked.length === 0) return;
    this.#question += 1;
    for (const rival of unasked) {
      asked.set(rival, this.#question);
      rival.ask(this.#question);
    }
    connection.ask(this.#question);
  }

  /** Admits connections that have no rival left. Each may be a rival of the next. */
  #settle(): void {
    for (const waiting of [...this.#waiting]) {
      const { connection } = waiting;
      if (this.#rivals(connection).length > 0) {
        this.#ask(waiting);
        continue;
      }
      this.#waiting = this.#waiting.filter((other) => other !== waiting);
      this.#letIn.add(connection);
      connection.letIn();
    }
  }

  #proved(rival: Claimant, newer: Claimant): void {
    const [first, second] = [runOf(rival), runOf(newer)];
    if (first === null || second === null) return;
    const isNews = !this.isRejecting;
    const reason = reasonOf(rival, newer);
    if (isNews) this.#events.proved(reason);
    this.#reject(second, reason);
    if (second.heard) this.#reject(first, reason);
    else if (isNews) rival.warnOfClone(reason);
  }

  #reject({ word }: ServerRun, reason: string): void {
    this.#rejected.set(word, { reason, millisLeft: rejectedMillis });
    const isOne = (connection: Claimant): boolean => runOf(connection)?.word === word;
    const waiting = this.#waiting.map(({ connection }) => connection);
    this.#waiting = this.#waiting.filter(({ connection }) => !isOne(connection));
    for (const connection of [...this.#letIn, ...waiting].filter(isOne)) {
      this.#letIn.delete(connection);
      connection.rejectClone(reason);
    }
  }
}

/** Null: the handshake contains no run. */
function runOf({ remoteHandshake }: Claimant): ServerRun | null {
  return remoteHandshake?.run ?? null;
}

function isRival(one: Claimant, other: Claimant): boolean {
  // Another incarnation is another member or a new server: the owner checks its handshake.
  if (one.remoteHandshake?.incarnation !== other.remoteHandshake?.incarnation) return false;
  return runOf(one)?.word !== runOf(other)?.word;
}

function reasonOf(rival: Claimant, newer: Claimant): string {
  const { name, memberId } = newer.remoteHandshake as Handshake;
  const whose = memberId === null ? name : `member ${memberId} (${name})`;
  return (
    `a copy of the data directory of ${whose} is in use, at ${placeOf(rival)} and at ` +
    `${placeOf(newer)}; stop one of them`
  );
}

/** Where it listens, if it reports an address on its host; otherwise where it dialled from. */
function placeOf({ remoteHandshake, origin }: Claimant): string {
  const host = origin.remoteAddress.slice(0, origin.remoteAddress.lastIndexOf(':') + 1);
  const listens = remoteHandshake?.addresses.find((address) => address.startsWith(host));
  return listens ?? origin.remoteAddress;
}
