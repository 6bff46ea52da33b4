/**
 * Tells a slow server or network from a dead one. A stream makes progress if replies arrive, if
 * data that the server has sent or acknowledged moves, or if the server has announced a wait in its
 * queue. What the client has only written to its socket does not count. Source: docs/adr/0039.
 */

import type { Clock } from '../../../core/base/clock.ts';
import type { ClientStream } from '../../../core/transport/transport.ts';
import type * as v1 from '../../../proto/generated/quorate/v1/quorate.ts';
import { progressBytes } from '../../model/limits.ts';

/**
 * What a call expects of the server:
 * - `write`, `request`, `priority`: one reply.
 * - `probe`: one reply, which does not show that other calls are served.
 * - `follow`: any number of replies, at any time.
 */
export type ReplyKind = 'write' | 'request' | 'priority' | 'probe' | 'follow';

/** For how long a stream has been without progress, milliseconds; 0: no reply is due. */
export interface Waits {
  /** For how long no byte has arrived from the server. */
  readonly silentMillis: number;
  /** For how long no call was answered and no data has moved. */
  readonly replyMillis: number;
  /**
   * For how long no write was answered. A server that cannot forward writes may still answer reads.
   */
  readonly writeMillis: number;
}

/** Measures for how long one stream to a server has been without progress. */
export class Progress {
  readonly #stream: ClientStream;
  readonly #clock: Clock;
  /** How many calls await their reply. `#writes` counts the writes among them. */
  #calls = 0;
  #writes = 0;
  /**
   * Since when calls have waited: the time of the last reply, or when the first call was sent.
   * `#writesSinceMillis` is the equivalent for writes. All times are monotonic.
   */
  #callsSinceMillis = 0;
  #writesSinceMillis = 0;
  /**
   * The id of the last write that was sent. `#awaitedWriteId` is its value at `#writesSinceMillis`.
   */
  #lastWriteId = 0;
  #awaitedWriteId = 0;
  /**
   * True if a call sent after write `#awaitedWriteId` was answered first. That write has then
   * reached the server, so a slow network does not explain its delay.
   */
  #isWriteOvertaken = false;
  #acknowledgedBytes = 0;
  /**
   * The total of bytes moved in both directions when that last counted as progress, and the time.
   */
  #movedBytes = 0;
  #movedAtMillis = Number.NEGATIVE_INFINITY;
  /**
   * For how long the server's last message has announced that replies may be delayed, and the
   * latest end of any such delay.
   */
  #quietMillis = 0;
  #quietUntilMillis = Number.NEGATIVE_INFINITY;

  constructor(stream: ClientStream, clock: Clock) {
    this.#stream = stream;
    this.#clock = clock;
  }

  /** Whether any call awaits its reply. */
  get isWaiting(): boolean {
    return this.#calls > 0;
  }

  /** Whether the server has announced a delay of its replies that is not over yet. */
  get isOverloaded(): boolean {
    return this.#clock.monotonicMillis() < this.#quietUntilMillis;
  }

  /**
   * For how long nothing has arrived, minus the delay that the server has announced; milliseconds.
   */
  get silentMillis(): number {
    return Math.max(0, this.#stream.silentMillis - this.#quietMillis);
  }

  /**
   * Milliseconds since another `progressBytes` were last received, or acknowledged by the server.
   */
  get sinceDataMillis(): number {
    const nowMillis = this.#clock.monotonicMillis();
    const bytes = this.#stream.receivedBytes + this.#acknowledgedBytes;
    if (bytes - this.#movedBytes >= progressBytes) {
      this.#movedBytes = bytes;
      this.#movedAtMillis = nowMillis;
    }
    return nowMillis - this.#movedAtMillis;
  }

  /** Notes that a call was sent. @param id greater than the ids of all earlier calls */
  sent(kind: ReplyKind, id: number): void {
    if (kind === 'follow') return;
    if (this.#calls++ === 0) this.#callsSinceMillis = this.#clock.monotonicMillis();
    if (kind !== 'write') return;
    this.#lastWriteId = id;
    if (this.#writes++ === 0) this.#awaitWrites(this.#clock.monotonicMillis());
  }

  /** Notes that a message of the server has arrived. Call `replied` for each result in it. */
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
