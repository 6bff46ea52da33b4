/**
 * The messages that this server receives: puts them in order, delivers them in slices of time, and
 * acknowledges them to their sender's outbox. Messages overtake each other when their way changes,
 * and are lost when a link breaks. So a gap is waited for briefly, and then skipped.
 *
 * Invariant: the messages of a sender are delivered at most once, and in the order in which they
 * were sent. A message that comes after its gap was skipped is dropped.
 */

import { afterEvents, type Clock, type Timer } from '../../base/clock.ts';
import { Queue } from '../../base/collections/queue.ts';
import { bytesOf, costOf, type MessageEnvelope } from '../../transport/messages/envelope-codec.ts';
import type { PeerId } from '../../transport/transport.ts';
import { MessageLane } from './message-lane.ts';

/** How long a missing message is waited for, milliseconds: more than a relay adds, also between
 * continents. */
const gapMillis = 250;

/** The stream of one sender. A sender that has restarted has a new stream, and is heard at once. */
interface Source {
  readonly stream: number;
  /** The sender's previous stream, whose late messages must not end this one. */
  readonly former: number | null;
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
  readonly deliver: (envelope: MessageEnvelope) => void;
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
  readonly #ready = new Queue<readonly [Source, MessageEnvelope]>();
  readonly #lane: MessageLane;

  constructor(deps: InboxDeps) {
    this.#deps = deps;
    this.#lane = new MessageLane(deps.clock, () => this.#deliver());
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
    this.#deliver();
  }

  /** Forgets the senders for which `isGone` holds. Their waiting messages are still delivered. */
  forget(isGone: (peer: PeerId) => boolean): void {
    for (const [peer, { early }] of this.#sources) {
      if (early.size === 0 && isGone(peer)) this.#sources.delete(peer);
    }
  }

  stop(): void {
    for (const { timer } of this.#sources.values()) timer?.cancel();
    this.#ready.drain();
  }

  /** Null: the envelope is of a stream that has ended. */
  #sourceOf({ from, stream }: MessageEnvelope): Source | null {
    const known = this.#sources.get(from);
    if (known?.stream === stream) return known;
    if (known?.former === stream) return null;
    while (known !== undefined && known.early.size > 0) this.#skipGap(known);
    const former = known?.stream ?? null;
    const source = { stream, former, next: 0, delivered: 0, early: new Map(), timer: null };
    this.#sources.set(from, source);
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
      this.#deliver();
    });
  }

  #skipGap(source: Source): void {
    source.next = source.early.keys().reduce((least, one) => Math.min(least, one));
    this.#accept(source);
  }

  #deliver(): void {
    for (let next = this.#ready.at(0); next !== undefined; next = this.#ready.at(0)) {
      const [source, envelope] = next;
      const cost = costOf(envelope.message);
      if (!this.#lane.take(cost)) return;
      this.#ready.shift();
      this.bytes -= bytesOf(envelope.message);
      source.delivered = envelope.position + cost;
      if (envelope.message.kind !== 'probe') this.#deps.deliver(envelope);
      if (envelope.wantsAck) this.#deps.ack(envelope.from, source.stream, source.delivered);
    }
  }
}
