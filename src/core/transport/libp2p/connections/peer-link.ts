/**
 * The link to one peer: all connections to it, and which of them is used. If both sides dial at the
 * same time, there are two (docs/dev/internals.md). Both sides choose the same one. The side that
 * dialled the other one retires it: it reports this to the peer, and closes the connection once
 * frames in flight have arrived. Nothing is lost, and the transport's user (its "owner") sees one
 * link.
 *
 * Invariant: the owner gets `linkUp` and `linkDown` alternately, `linkUp` first, and frames only in
 * between.
 */

import type { Log } from '../../../base/log.ts';
import type { PeerId } from '../../transport.ts';
import { CopyDetector } from './copy-detector.ts';
import type { PeerConnection } from './peer-connection.ts';
import { StallCounter } from './stall-counter.ts';

/** A duplicate connection that we no longer send on closes after this many milliseconds plus this
 * many round trips. By then its companion connection for large frames has opened, and frames in
 * flight have arrived. */
const retireMillis = 1000;
const retireRoundTrips = 10;

/** What a link needs of the transport. */
export interface PeerLinkDeps {
  readonly self: PeerId;
  readonly log: Log;
  /** A link that neither side wants to keep open is closed after this time, milliseconds. */
  readonly unkeptMillisMax: number;
  readonly linkUp: (peer: PeerId) => void;
  readonly linkDown: (peer: PeerId) => void;
}

export class PeerLink {
  readonly peer: PeerId;
  /** Detects two processes that use the peer's key, and decides which of them is admitted. */
  readonly copies: CopyDetector;
  readonly stalls = new StallCounter();
  readonly #deps: PeerLinkDeps;
  /** All connections to the peer, in the order in which this server saw them open. */
  #connections: PeerConnection[] = [];
  #current: PeerConnection | null = null;
  /** Duplicate connections on which we have stopped sending, each with the milliseconds since
   * then. */
  readonly #retired = new Map<PeerConnection, number>();
  #keeps = false;
  #unkeptMillis = 0;
  #isReportedUp = false;

  constructor(peer: PeerId, deps: PeerLinkDeps) {
    this.peer = peer;
    this.#deps = deps;
    this.copies = new CopyDetector({
      asked: () => deps.log.debug({ peer }, 'a second process uses the same key'),
      proved: (reason) => deps.log.error({ peer, reason }, 'a copy of a data directory is in use'),
    });
  }

  /** The connection on which frames are sent, if any. */
  get current(): PeerConnection | null {
    return this.#current;
  }

  get connections(): readonly PeerConnection[] {
    return this.#connections;
  }

  /** True if the link has no connection, is not wanted, and rejects no copy, so it can be
   * deleted. */
  get isForgettable(): boolean {
    return this.#connections.length === 0 && !this.#keeps && !this.copies.isRejecting;
  }

  /** Sets whether this server wants the link to stay open, and informs the peer. */
  setKeeps(keeps: boolean): void {
    if (this.#keeps === keeps) return;
    this.#keeps = keeps;
    this.#unkeptMillis = 0;
    for (const connection of this.#connections) connection.sendKeeping(keeps);
  }

  add(connection: PeerConnection): void {
    this.#connections.push(connection);
  }

  /** Called when both sides have accepted the handshake on a connection. Calls `linkUp` if the link
   * was down. */
  up(connection: PeerConnection): void {
    connection.sendKeeping(this.#keeps);
    this.choose();
    if (this.#isReportedUp) return;
    this.#isReportedUp = true;
    this.#deps.linkUp(this.peer);
  }

  /** Removes a connection that has ended. Calls `linkDown` if no other connection is up. */
  remove(connection: PeerConnection): void {
    this.#connections = this.#connections.filter((other) => other !== connection);
    this.#retired.delete(connection);
    this.choose();
    if (this.#isReportedUp && !this.#connections.some((other) => other.isUp)) {
      this.#isReportedUp = false;
      this.#deps.linkDown(this.peer);
    }
    // This may admit the peer's next process, so it must come after `linkDown`. Otherwise the
    // transport's user would not see the link go down between the two processes.
    this.copies.ended(connection);
  }

  /** Chooses the connection for sending, and retires (stops using, then closes) the other
   * connections that this server has dialled. */
  choose(): void {
    let best: PeerConnection | null = null;
    for (const connection of this.#connections) {
      if (!connection.isUsable) continue;
      best = best === null ? connection : this.#better(best, connection);
    }
    // The best connection cannot carry large frames yet: its second connection may wait for
    // seconds, behind clients that reconnect after a failover. So the current one stays in use.
    if (best !== null && !best.hasBulk && this.#canWaitFor(best)) return;
    // If the other side has retired the only connection that is up, we still send on it, because
    // the link would otherwise be up without a way to send.
    this.#current = best ?? this.#connections.find((connection) => connection.isUp) ?? null;
    if (best === null) return;
    for (const connection of this.#connections) {
      if (connection === best || !connection.isUsable || !connection.origin.isDialledHere) continue;
      connection.retire();
      this.#retired.set(connection, 0);
    }
  }

  /** Runs the timeouts of all connections, and closes those that are retired or that neither side
   * wants. Called by the transport's periodic timer. */
  tick(elapsedMillis: number): void {
    for (const connection of [...this.#connections]) connection.tick(elapsedMillis);
    this.copies.tick(elapsedMillis);
    for (const [connection, millis] of this.#retired) {
      this.#retired.set(connection, millis + elapsedMillis);
      const inFlightMillis = retireRoundTrips * connection.roundTripMillis;
      if (millis + elapsedMillis < retireMillis + inFlightMillis) continue;
      connection.close('another connection is used');
    }
    const current = this.#current;
    if (this.#keeps || current === null || current.remoteKeeps) {
      this.#unkeptMillis = 0;
      return;
    }
    this.#unkeptMillis += elapsedMillis;
    if (this.#unkeptMillis < this.#deps.unkeptMillisMax) return;
    for (const connection of this.#connections) connection.close('neither side keeps the link');
  }

  /** Whether the current connection works for all channels, so that it can stay in use until `best`
   * has opened its second connection for large frames. */
  #canWaitFor(best: PeerConnection): boolean {
    const current = this.#current;
    return current?.isUsable === true && current.hasBulk && !seemsDead(current, best);
  }

  /** Picks which of two connections to the peer to use. Both sides pick the same, unless one side
   * has noticed that a connection is dead. */
  #better(older: PeerConnection, newer: PeerConnection): PeerConnection {
    if (seemsDead(older, newer)) return newer;
    if (older.origin.isDialledHere === newer.origin.isDialledHere) return newer;
    const lowerDials = this.#deps.self < this.peer;
    return older.origin.isDialledHere === lowerDials ? older : newer;
  }
}

/** Whether the older of two connections to a peer looks dead: the peer has a new incarnation, or is
 * silent only on the older connection. */
function seemsDead(older: PeerConnection, newer: PeerConnection): boolean {
  if (older.remoteHandshake?.incarnation !== newer.remoteHandshake?.incarnation) return true;
  return older.isSilent && !newer.isSilent;
}
