/**
 * Tells a slow server or line from a dead one. A stream makes progress if replies arrive, if data
 * that the server has sent or acknowledged moves, or if the server has announced a wait in its
 * queue. What the client has only written to its socket does not count. Source: docs/adr/0039.
 */

import type { Clock } from '../../base/clock.js';
import { progressBytes } from '../../base/limits.js';
import type * as v1 from '../../proto/generated/quorate/v1/quorate.js';
import type { ClientStream } from '../../transport/transport.js';

/**
 * What a call expects of the server:
 * - `write`, `request`, `priority`: one reply.
 * - `probe`: one reply, which does not show that other calls are served.
 * - `follow`: any number of replies, at any time.
 */
export type ReplyKind = 'write' | 'request' | 'priority' | 'probe' | 'follow';

/** For how long a stream has been without progress, milliseconds; 0: no reply is due. */
export interface Waits {
  /** Not a byte has arrived. */
  readonly silentMillis: number;
  /** No call was answered, and no data has moved. */
  readonly replyMillis: number;
  /** The same for writes. A server that cannot pass them on may still answer reads. */
  readonly writeMillis: number;
}

/** The progress of one stream. */
export class Progress {
  readonly #stream: ClientStream;
  readonly #clock: Clock;
  /** Calls without their reply, and the writes among them. */
  #calls = 0;
  #writes = 0;
  /** The last reply to each of these, or when the first one was sent. All times are monotonic. */
  #callsSinceMillis = 0;
  #writesSinceMillis = 0;
  /** The id of the last write, and that of a write that has waited since `#writesSinceMillis`. */
  #lastWriteId = 0;
  #awaitedWriteId = 0;
  /** A later call was answered before that write, so the write does not wait for the line. */
  #isWriteOvertaken = false;
  #acknowledgedBytes = 0;
  /** The bytes in both directions when they last counted as progress, and that moment. */
  #movedBytes = 0;
  #movedAtMillis = Number.NEGATIVE_INFINITY;
  /** The wait that the last message has announced, and the latest end of any such wait. */
  #quietMillis = 0;
  #quietUntilMillis = Number.NEGATIVE_INFINITY;

  constructor(stream: ClientStream, clock: Clock) {
    this.#stream = stream;
    this.#clock = clock;
  }

  /** Whether a reply is due. */
  get isWaiting(): boolean {
    return this.#calls > 0;
  }

  /** Whether the server has announced a wait that is not over. */
  get isOverloaded(): boolean {
    return this.#clock.monotonicMillis() < this.#quietUntilMillis;
  }

  /** How long nothing has arrived, without the wait that was announced; milliseconds. */
  get silentMillis(): number {
    return Math.max(0, this.#stream.silentMillis - this.#quietMillis);
  }

  /** How long ago much data last moved, milliseconds. */
  get sinceDataMillis(): number {
    const nowMillis = this.#clock.monotonicMillis();
    const bytes = this.#stream.receivedBytes + this.#acknowledgedBytes;
    if (bytes - this.#movedBytes >= progressBytes) {
      this.#movedBytes = bytes;
      this.#movedAtMillis = nowMillis;
    }
    return nowMillis - this.#movedAtMillis;
  }

  /** @param id greater than those of earlier calls */
  sent(kind: ReplyKind, id: number): void {
    if (kind === 'follow') return;
    if (this.#calls++ === 0) this.#callsSinceMillis = this.#clock.monotonicMillis();
    if (kind !== 'write') return;
    this.#lastWriteId = id;
    if (this.#writes++ === 0) this.#awaitWrites(this.#clock.monotonicMillis());
  }

  /** A message has arrived. Its results are reported by `replied`. */
  received(message: Pick<v1.BatchResponse, 'quietMillis' | 'receivedBytes'>, nowMillis: number) {
    const { quietMillis, receivedBytes } = message;
    this.#acknowledgedBytes = Math.max(this.#acknowledgedBytes, receivedBytes);
    this.#quietMillis = quietMillis;
    if (quietMillis === 0) return;
    this.#quietUntilMillis = Math.max(this.#quietUntilMillis, nowMillis + quietMillis);
  }

  replied(kind: ReplyKind, id: number, nowMillis: number): void {
    if (kind !== 'follow') this.#calls -= 1;
    if (kind !== 'probe') this.#callsSinceMillis = nowMillis;
    if (kind === 'write') {
      this.#writes -= 1;
      this.#awaitWrites(nowMillis);
    } else if (id > this.#awaitedWriteId) this.#isWriteOvertaken = true;
  }

  waits(nowMillis: number): Waits {
    const sinceQuietMillis = nowMillis - this.#quietUntilMillis;
    const mostMillis = Math.min(this.sinceDataMillis, sinceQuietMillis);
    const callMillis = this.#calls === 0 ? 0 : nowMillis - this.#callsSinceMillis;
    const writeMillis = this.#writes === 0 ? 0 : nowMillis - this.#writesSinceMillis;
    return {
      silentMillis: Math.min(callMillis, this.silentMillis),
      replyMillis: Math.min(callMillis, mostMillis),
      writeMillis: Math.min(writeMillis, this.#isWriteOvertaken ? sinceQuietMillis : mostMillis),
    };
  }

  #awaitWrites(nowMillis: number): void {
    this.#writesSinceMillis = nowMillis;
    this.#awaitedWriteId = this.#lastWriteId;
    this.#isWriteOvertaken = false;
  }
}
