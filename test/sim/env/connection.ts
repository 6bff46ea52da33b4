/**
 * A connection of the simulated network: two ends, with packets in order in each direction, as with
 * TCP. Packets in transit are lost when the connection breaks. Each end is notified at its own
 * time.
 */

import type { Handshake } from '../../../src/core/transport/messages/handshake.ts';
import type { Channel } from '../../../src/core/transport/transport.ts';
import type { SimProcess } from './sim-process.ts';

/** A packet: frames of one channel, or a step of the handshake. */
export type Packet =
  | {
      readonly kind: 'frames';
      readonly channel: Channel | 'client';
      readonly frames: readonly Uint8Array[];
      readonly bytes: number;
    }
  | {
      readonly kind: 'handshake';
      readonly peer: string;
      readonly handshake: Handshake;
      /** The expected peer id, if the dialler has it. */
      readonly wanted: string | null;
    }
  | { readonly kind: 'serverHello' | 'again'; readonly peer: string; readonly handshake: Handshake }
  | { readonly kind: 'accepted' }
  /** Asks whether the process at the other end is alive, or confirms it (copy-detector.ts). */
  | { readonly kind: 'ask' | 'answer'; readonly question: number }
  /** A publication; `number` identifies it. */
  | { readonly kind: 'published'; readonly number: number; readonly content: Uint8Array }
  | {
      readonly kind: 'rejected';
      readonly reason: string;
      readonly peer: string;
      /** Of the sender, unless it has sent one before. */
      readonly handshake: Handshake | undefined;
    };

/** Handles the events of an end. */
export interface EndEvents {
  packet(packet: Packet): void;
  /** Called once, when this end notices that the connection has ended. */
  /** Called before `closed`, if only the large frames of a running peer have stopped. */
  stalled?(timeoutMillis: number): void;
  closed(reason: string): void;
}

const deaf: EndEvents = { packet: () => {}, closed: () => {} };

/** One end of a connection, with the packets it has in transit. */
export class ConnectionEnd {
  readonly host: number;
  readonly process: SimProcess;
  readonly connection: Connection;
  events: EndEvents = deaf;
  isOpen = true;
  /** Arrival time of the last packet sent from here. */
  lastArrivalMillis = 0;
  /** The same for gossip, which must not affect other packets. */
  lastGossipMillis = 0;
  /** The same for large frames, which use a separate connection. */
  lastBulkMillis = 0;
  /** Packets sent from here that wait because the link is blocked. */
  readonly stalled: Packet[] = [];

  constructor(connection: Connection, host: number, process: SimProcess) {
    this.connection = connection;
    this.host = host;
    this.process = process;
  }

  get other(): ConnectionEnd {
    const { near, far } = this.connection;
    return near === this ? far : near;
  }
}

/** A host, and the process on it that communicates. */
export interface Party {
  readonly host: number;
  readonly process: SimProcess;
}

/** A connection with its two ends. */
export class Connection {
  /** The end that dialled. */
  readonly near: ConnectionEnd;
  readonly far: ConnectionEnd;
  /** The peer id of the accepting server. */
  readonly answerer: string;
  /** Time without any packet after which an end closes, milliseconds. */
  readonly silenceMillis: number;
  /** Half-open: nothing arrives any more, but no end was notified. */
  isDead = false;

  constructor(near: Party, far: Party & { readonly self: string }, silenceMillis: number) {
    this.answerer = far.self;
    this.near = new ConnectionEnd(this, near.host, near.process);
    this.far = new ConnectionEnd(this, far.host, far.process);
    this.silenceMillis = silenceMillis;
  }
}
