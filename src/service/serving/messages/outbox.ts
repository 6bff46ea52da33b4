/**
 * The messages that this server sends. Each receiver has a stream with a window, as in TCP: only so
 * much is on its way or waits there, and the rest waits here. So a flood slows its sender down, and
 * fills no other server's memory. Nothing is sent twice.
 *
 * Invariants: a receiver that takes nothing holds up the others for at most `stalledMillis`. A
 * message that is lost or dropped leaves a hole in its stream, and a later frame shows that hole.
 */

import type { Clock, Timer } from '../../../core/base/clock.ts';
import { Queue } from '../../../core/base/collections/queue.ts';
import type { Rng } from '../../../core/base/rng.ts';
import type { PeerId } from '../../../core/transport/transport.ts';
import { costOf, type Message } from './envelope-codec.ts';
import { FloodBrake } from './flood-brake.ts';
import { MessageLane } from './message-lane.ts';

/** How often a receiver that has not acknowledged everything is asked to, milliseconds. The last
 * messages or their acknowledgement may have been lost with a link. */
const probeMillis = 250;

/** A receiver that acknowledges nothing for this long misses its messages, milliseconds. Gossip
 * notices a death sooner, so this concerns a member that runs but cannot be served. */
const stalledMillis = 5000;

/** From this cost of waiting messages on, they count as a flood: a thousand small messages. A
 * broadcast counts once for each receiver. */
const floodBytes = 1024 * 1024;

const probe: Message = { sender: '', kind: 'probe', id: 0, topic: '', data: new Uint8Array() };

/** A receiver to which a message was not sent. `stalled`: it takes no messages. `unreachable`:
 * there is no way to it, or it has stopped. */
export interface Miss {
  readonly peer: PeerId;
  readonly reason: 'stalled' | 'unreachable';
}

/** A message to send. */
export interface Outgoing {
  readonly message: Message;
  /** Called once, when the message has left for all its receivers, except for `misses`. */
  readonly done?: (misses: readonly Miss[]) => void;
}

/** Where a message stands in the stream to one of its receivers. */
export interface Place {
  readonly to: PeerId;
  readonly stream: number;
  readonly position: number;
  readonly wantsAck: boolean;
}

interface Item {
  readonly outgoing: Outgoing;
  readonly misses: Miss[];
  /** The number of streams in which the message still waits. */
  waits: number;
}

interface Stream {
  readonly id: number;
  readonly peer: PeerId;
  readonly queue: Queue<Item>;
  /** Positions in the stream: of the next message, of the last acknowledgement, and of the last
   * request for one. */
  sent: number;
  acked: number;
  asked: number;
  /** How long the window has been full without progress, milliseconds. */
  blockedMillis: number;
  timer: Timer | null;
}

export interface OutboxDeps {
  readonly clock: Clock;
  readonly rng: Rng;
  /** Called for each receiver that misses a message. */
  readonly dropped: () => void;
  /** The most cost of unacknowledged messages to one receiver. One message may exceed it. */
  readonly windowBytes: () => number;
  /** Whether the messages for a peer must wait. `resume` is to be called when that changes. */
  readonly isHeld: (peer: PeerId) => boolean;
  /** Hands a message to the network. @returns the receivers to which there is no way */
  readonly transmit: (message: Message, places: readonly Place[]) => readonly PeerId[];
}

export class Outbox {
  readonly #deps: OutboxDeps;
  readonly #streams = new Map<PeerId, Stream>();
  readonly #lane: MessageLane;
  readonly #brake: FloodBrake;
  /** The cost of the messages in all queues. */
  #waitingBytes = 0;
  #lastId: number | null = null;

  constructor(deps: OutboxDeps) {
    this.#deps = deps;
    this.#lane = new MessageLane(deps.clock, () => this.resume());
    this.#brake = new FloodBrake(deps.clock, () => this.resume());
  }

  /** Sends a message to each of `peers`, after all earlier messages to that peer. */
  send(peers: readonly PeerId[], outgoing: Outgoing): void {
    if (peers.length === 0) return outgoing.done?.([]);
    const item = { outgoing, misses: [], waits: peers.length };
    const streams = peers.map((peer) => this.#streams.get(peer) ?? this.#open(peer));
    this.#waitingBytes += peers.length * costOf(outgoing.message);
    for (const stream of streams) stream.queue.push(item);
    for (const stream of streams) this.#flush(stream);
  }

  acked(peer: PeerId, id: number, position: number): void {
    const stream = this.#streams.get(peer);
    if (stream?.id !== id || position <= stream.acked) return;
    stream.acked = position;
    stream.blockedMillis = 0;
    this.#flush(stream);
  }

  /** Ends the streams to the peers for which `isOver` holds, and drops their messages. */
  close(isOver: (peer: PeerId) => boolean): void {
    for (const stream of [...this.#streams.values()].filter(({ peer }) => isOver(peer))) {
      this.#streams.delete(stream.peer);
      stream.timer?.cancel();
      for (const item of stream.queue.drain()) this.#left(item, stream, 'unreachable');
    }
  }

  #open(peer: PeerId): Stream {
    const start = { sent: 0, acked: 0, asked: 0, blockedMillis: 0, timer: null };
    this.#lastId = ((this.#lastId ?? this.#deps.rng.uint32()) + 1) >>> 0;
    const stream = { id: this.#lastId, peer, queue: new Queue<Item>(), ...start };
    this.#streams.set(peer, stream);
    return stream;
  }

  /** Continues with the longest queue. In a fixed order, the first streams could take all turns. */
  resume(): void {
    const streams = [...this.#streams.values()].sort((a, b) => b.queue.length - a.queue.length);
    for (const stream of streams) this.#flush(stream);
  }

  #flush(stream: Stream): void {
    if (this.#deps.isHeld(stream.peer)) return;
    for (let item = stream.queue.at(0); item !== undefined; item = stream.queue.at(0)) {
      if (this.#isFull(stream)) return this.#blocked(stream);
      const { message } = item.outgoing;
      if (this.#brake.isPausing || !this.#lane.take(costOf(message))) return;
      if (this.#waitingBytes >= floodBytes) this.#brake.sent();
      const streams = [stream, ...this.#alsoReady(item, stream)];
      const lost = this.#transmit(message, streams);
      for (const one of streams) one.queue.shift();
      for (const one of streams)
        this.#left(item, one, lost.includes(one.peer) ? 'unreachable' : null);
    }
  }

  /** The streams besides `first` that can send an item now, so that it is encoded only once. */
  #alsoReady(item: Item, first: Stream): readonly Stream[] {
    if (item.waits === 1) return [];
    return [...this.#streams.values()].filter((stream) => {
      const isNext = stream !== first && stream.queue.at(0) === item;
      if (!isNext || this.#isFull(stream) || this.#deps.isHeld(stream.peer)) return false;
      return this.#lane.take(costOf(item.outgoing.message));
    });
  }

  #isFull({ sent, acked }: Stream): boolean {
    return sent - acked >= this.#deps.windowBytes();
  }

  #blocked(stream: Stream): void {
    if (stream.blockedMillis >= stalledMillis) {
      stream.sent += Math.sign(stream.queue.length);
      for (const item of stream.queue.drain()) this.#left(item, stream, 'stalled');
    }
    this.#probeLater(stream);
  }

  #probeLater(stream: Stream): void {
    stream.timer ??= this.#deps.clock.after(probeMillis, () => {
      stream.timer = null;
      if (stream.acked < stream.sent) this.#transmit(probe, [stream]);
      if (!this.#isFull(stream)) return this.#flush(stream);
      stream.blockedMillis += probeMillis;
      this.#blocked(stream);
    });
  }

  /** @returns the peers to which there is no way */
  #transmit(message: Message, streams: readonly Stream[]): readonly PeerId[] {
    const cost = costOf(message);
    const askBytes = message === probe ? 0 : this.#deps.windowBytes() / 2;
    const wantsAck = ({ sent, asked }: Stream): boolean => sent + cost - asked >= askBytes;
    const places = streams.map((one) => {
      return { to: one.peer, stream: one.id, position: one.sent, wantsAck: wantsAck(one) };
    });
    const lost = this.#deps.transmit(message, places);
    for (const stream of streams) {
      const isLost = lost.includes(stream.peer);
      if (!isLost && wantsAck(stream)) stream.asked = stream.sent + cost;
      // The hole of a message that has not left is small, so that it does not fill the window.
      stream.sent += isLost ? Number(message !== probe) : cost;
      this.#probeLater(stream);
    }
    return lost;
  }

  /** Notes that an item has left the queue of a stream. @param reason null: it was sent */
  #left(item: Item, { peer }: Stream, reason: Miss['reason'] | null): void {
    this.#waitingBytes -= costOf(item.outgoing.message);
    if (reason !== null) {
      item.misses.push({ peer, reason });
      this.#deps.dropped();
    }
    if (--item.waits === 0) item.outgoing.done?.(item.misses);
  }
}
