/**
 * The link to one peer: all connections to it, and which of them is used. If both sides dial at the
 * same time, there are two (docs/dev/libp2p.md). Both sides choose the same one. The side that
 * dialled the other one retires it: it reports this to the peer, and closes the connection once
 * frames in flight have arrived. Nothing is lost, and the owner sees one link.
 *
 * Invariant: the owner gets `linkUp` and `linkDown` alternately, `linkUp` first, and frames only in
 * between.
 */

import type { Log } from '../../../base/log.js';
import type { PeerId } from '../../transport.js';
import { CopyDetector } from './copy-detector.js';
import type { PeerConnection } from './peer-connection.js';

/** A retired connection closes after this many milliseconds plus this many round trips. By then its
 * second connection has opened, and frames in flight have arrived. */
const retireMillis = 1000;
const retireRoundTrips = 10;

/** What a link needs of the transport. */
export interface PeerLinkDeps {
  readonly self: PeerId;
  readonly log: Log;
  /** A link that neither side keeps is closed after this, milliseconds. */
  readonly unkeptMillisMax: number;
  readonly linkUp: (peer: PeerId) => void;
  readonly linkDown: (peer: PeerId) => void;
}

export class PeerLink {
  readonly peer: PeerId;
  /** Decides which run of the peer is admitted. */
  readonly copies: CopyDetector;
  readonly #deps: PeerLinkDeps;
  /** In the order in which they were opened here. */
  #connections: PeerConnection[] = [];
  #current: PeerConnection | null = null;
  /** Connections we retired, and how long ago. */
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

  /** There is no state to keep for this peer. */
  get isForgettable(): boolean {
    return this.#connections.length === 0 && !this.#keeps && !this.copies.isRejecting;
  }

  /** Sets whether this side keeps the link, and informs the peer. */
  setKeeps(keeps: boolean): void {
    if (this.#keeps === keeps) return;
    this.#keeps = keeps;
    this.#unkeptMillis = 0;
    for (const connection of this.#connections) connection.sendKeeping(keeps);
  }

  add(connection: PeerConnection): void {
    this.#connections.push(connection);
  }

  /** A connection is up. Reports the link to the owner if it is the first. */
  up(connection: PeerConnection): void {
    connection.sendKeeping(this.#keeps);
    this.choose();
    if (this.#isReportedUp) return;
    this.#isReportedUp = true;
    this.#deps.linkUp(this.peer);
  }

  /** A connection has ended. */
  remove(connection: PeerConnection): void {
    this.#connections = this.#connections.filter((other) => other !== connection);
    this.#retired.delete(connection);
    this.choose();
    if (this.#isReportedUp && !this.#connections.some((other) => other.isUp)) {
      this.#isReportedUp = false;
      this.#deps.linkDown(this.peer);
    }
    // After `linkDown`: the owner must see the end of one run before the start of the next.
    this.copies.ended(connection);
  }

  /** Chooses the connection for sending, and retires the others that we dialled. */
  choose(): void {
    let best: PeerConnection | null = null;
    for (const connection of this.#connections) {
      if (!connection.isUsable) continue;
      best = best === null ? connection : this.#better(best, connection);
    }
    // Its second connection may wait for seconds, behind clients that reconnect after a failover.
    if (best !== null && !best.hasBulk && this.#canWaitFor(best)) return;
    // If the other side has retired the only connection that is up, it is still used.
    this.#current = best ?? this.#connections.find((connection) => connection.isUp) ?? null;
    if (best === null) return;
    for (const connection of this.#connections) {
      if (connection === best || !connection.isUsable || !connection.origin.isDialledHere) continue;
      connection.retire();
      this.#retired.set(connection, 0);
    }
  }

  /** Called at each tick of the transport. */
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

  /** Whether the current connection carries all channels until a better one does. */
  #canWaitFor(best: PeerConnection): boolean {
    const current = this.#current;
    return current?.isUsable === true && current.hasBulk && !seemsDead(current, best);
  }

  /** Both sides get the same result, unless one of them has noticed that a connection is dead. */
  #better(older: PeerConnection, newer: PeerConnection): PeerConnection {
    if (seemsDead(older, newer)) return newer;
    if (older.origin.isDialledHere === newer.origin.isDialledHere) return newer;
    const lowerDials = this.#deps.self < this.peer;
    return older.origin.isDialledHere === lowerDials ? older : newer;
  }
}

/** The older connection is dead if the peer has a new incarnation, or is silent on it. */
function seemsDead(older: PeerConnection, newer: PeerConnection): boolean {
  if (older.remoteHandshake?.incarnation !== newer.remoteHandshake?.incarnation) return true;
  return older.isSilent && !newer.isSilent;
}
