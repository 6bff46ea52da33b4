/**
 * The messages that this server receives: puts them in order, delivers them in slices of time, and
 * acknowledges them to their sender's outbox. Messages overtake each other when their way changes,
 * and are lost when a link breaks. So a gap is waited for briefly, and then skipped.
 *
 * Invariant: the messages of a sender are delivered at most once, and in the order in which they
 * were sent. A skipped gap is reported in its place, and a message that comes later is dropped.
 */

import { afterEvents, type Clock, type Timer } from '../../../core/base/clock.ts';
import { Queue } from '../../../core/base/collections/queue.ts';
import type { PeerId } from '../../../core/transport/transport.ts';
import { bytesOf, costOf, type Message, type MessageEnvelope } from './envelope-codec.ts';
import { MessageLane } from './message-lane.ts';

/** How long a missing message is waited for, milliseconds: more than a relay adds, also between
 * continents. */
const gapMillis = 250;

/** A process numbers its streams from a random start, and has fewer than this many. So an id that
 * is just below the present one is of an older stream, and any other is of a newer one. */
const streamsMax = 2 ** 16;

/** The stream of one sender. A sender that has restarted has a new stream, and is heard at once. */
interface Source {
  readonly stream: number;
  readonly peer: PeerId;
  /** The positions of the next message to accept, and of the next to deliver. */
  next: number;
  delivered: number;
  /** The messages behind a gap, by position. */
  readonly early: Map<number, MessageEnvelope>;
  timer: Timer | null;
}

export interface InboxDeps {
  readonly clock: Clock;
  /** The most memory of waiting messages. The senders' windows normally keep it far lower. */
  readonly bytesMax: number;
  readonly deliver: (from: PeerId, message: Message) => void;
  /** Called in the place of messages that are missing, or may be because a new stream begins. */
  readonly lost: (from: PeerId, isNewStream: boolean) => void;
  /** Whether nothing may be delivered now. `resume` is to be called when that changes. */
  readonly isHeld: () => boolean;
  readonly ack: (peer: PeerId, stream: number, position: number) => void;
  readonly dropped: () => void;
}

export class Inbox {
  /** The memory of all messages that wait. */
  bytes = 0;
  /** How many messages were dropped because of `bytesMax`. */
  overflows = 0;
  readonly #deps: InboxDeps;
  readonly #sources = new Map<PeerId, Source>();
  readonly #ready = new Queue<readonly [Source, MessageEnvelope | 'gap' | 'newStream']>();
  readonly #lane: MessageLane;
  #isDelivering = false;

  constructor(deps: InboxDeps) {
    this.#deps = deps;
    this.#lane = new MessageLane(deps.clock, () => this.resume());
  }

  received(envelope: MessageEnvelope): void {
    const { from, stream, position, message } = envelope;
    const source = this.#sourceOf(envelope);
    if (source === null || position < source.next || source.early.has(position)) {
      return this.#deps.dropped();
    }
    // The sender of a probe wants to know at once whether a long queue still moves.
    if (message.kind === 'probe') this.#deps.ack(from, stream, source.delivered);
    if (this.bytes >= this.#deps.bytesMax) {
      this.overflows += 1;
      return this.#deps.dropped();
    }
    this.bytes += bytesOf(message);
    source.early.set(position, envelope);
    this.#accept(source);
    this.resume();
  }

  /** Delivers what is ready, as far as this turn of the event loop has time. */
  resume(): void {
    // A delivery may lead here again.
    if (this.#isDelivering) return;
    this.#isDelivering = true;
    try {
      while (this.#ready.length > 0 && !this.#deps.isHeld() && this.#deliverNext());
    } finally {
      this.#isDelivering = false;
    }
  }

  /** Forgets the senders for which `isGone` holds. Their waiting messages are still delivered. */
  forget(isGone: (peer: PeerId) => boolean): void {
    for (const [peer, { early }] of this.#sources) {
      if (early.size === 0 && isGone(peer)) this.#sources.delete(peer);
    }
  }

  stop(): void {
    this.#ready.drain();
  }

  /** Null: the envelope is of a stream that has ended. */
  #sourceOf({ from, stream }: MessageEnvelope): Source | null {
    const known = this.#sources.get(from);
    if (known?.stream === stream) return known;
    if (known !== undefined && (known.stream - stream) >>> 0 < streamsMax) return null;
    while (known !== undefined && known.early.size > 0) this.#skipGap(known);
    const source = { stream, peer: from, next: 0, delivered: 0, early: new Map(), timer: null };
    this.#sources.set(from, source);
    if (known !== undefined) this.#ready.push([source, 'newStream']);
    return source;
  }

  /** Makes the messages ready that are next in order, and starts the wait for a gap behind them. */
  #accept(source: Source): void {
    const { early } = source;
    for (let next = early.get(source.next); next !== undefined; next = early.get(source.next)) {
      early.delete(source.next);
      source.next += costOf(next.message);
      this.#ready.push([source, next]);
      source.timer?.cancel();
      source.timer = null;
    }
    if (early.size === 0) return;
    source.timer ??= afterEvents(this.#deps.clock, gapMillis, () => {
      this.#skipGap(source);
      this.resume();
    });
  }

  #skipGap(source: Source): void {
    source.next = source.early.keys().reduce((least, one) => Math.min(least, one));
    this.#ready.push([source, 'gap']);
    this.#accept(source);
  }

  /** @returns false: this turn has no time left */
  #deliverNext(): boolean {
    const [source, next] = this.#ready.at(0) as [Source, MessageEnvelope | 'gap' | 'newStream'];
    if (typeof next !== 'string' && !this.#lane.take(costOf(next.message))) return false;
    this.#ready.shift();
    if (typeof next === 'string') {
      this.#deps.lost(source.peer, next === 'newStream');
      return true;
    }
    const { message, position, wantsAck } = next;
    this.bytes -= bytesOf(message);
    source.delivered = position + costOf(message);
    if (message.kind !== 'probe') this.#deps.deliver(source.peer, message);
    if (wantsAck) this.#deps.ack(source.peer, source.stream, source.delivered);
    return true;
  }
}
