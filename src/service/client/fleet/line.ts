/**
 * A line: one call of Join, on a connection of its own. There messages do not wait behind data, and
 * the server does not send the program away for want of a leader. A line only carries steps and
 * events. The link judges its connection, and lines.ts replaces it.
 */

import type { Clock } from '../../../core/base/clock.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import type { TurnBatcher } from '../../../core/base/turn-batcher.ts';
import { type Decoded, encode, type Writable } from '../../../core/wire/protobuf.ts';
import * as v1 from '../../../proto/generated/quorate/v1/quorate.ts';
import { topicBytesMax } from '../../model/limits.ts';
import { methods, responseOf } from '../../proto/client/api.ts';
import { itemBytes, joinBatcher } from '../../proto/client/join-batcher.ts';
import type { Connection, Receiver, Reply } from '../connection/connection.ts';
import type { Link } from '../connection/link.ts';

/** The most bytes of events that are on their way, or wait for the program. */
const windowBytes = 1024 * 1024;

/** What a program tells its server. */
export type Step = NonNullable<Writable<v1.JoinRequest_Step>['step']>;

/** What a server tells its program. */
export type LineEvent = NonNullable<Decoded<v1.JoinResponse_Event>['event']>;

/** What a line works with. */
export interface LineDeps {
  readonly link: Pick<Link, 'expect'>;
  readonly clock: Clock;
  /** Gets each event. @param bytes to `grant` when the event is dealt with */
  readonly received: (line: Line, event: LineEvent, bytes: number) => void;
  /** Called when the server has ended the call. */
  readonly refused: (line: Line, error: ErrorInfo) => void;
}

/** One call of Join. */
export class Line implements Receiver {
  readonly kind = 'follow';
  readonly connection: Connection;
  readonly #deps: LineDeps;
  readonly #steps: TurnBatcher<{ readonly step: Step }>;
  /** The id of the call; 0: no step was sent yet. */
  #id = 0;
  #usedBytes = 0;

  constructor(connection: Connection, deps: LineDeps) {
    this.connection = connection;
    this.#deps = deps;
    this.#steps = joinBatcher(deps.clock, (steps) => connection.postNow(() => this.#post(steps)));
  }

  /** Sends a step. After the end of the connection it is dropped. */
  send(step: Step): void {
    const dataBytes = step.$case === 'message' ? (step.value.data?.length ?? 0) : 0;
    const bytes =
      step.$case === 'topics' ? topicBytesMax * (step.value.topics?.length ?? 0) : dataBytes;
    // The server owes a pong for these steps, so its silence counts in the test of life.
    if (step.$case === 'hello' || step.$case === 'ping') this.connection.progress.sent('probe', 0);
    this.#steps.add({ step }, itemBytes + bytes);
  }

  replied({ error, response }: Reply): void {
    const { clock, received, refused } = this.#deps;
    if (error !== null) return refused(this, error);
    const { events } = responseOf(methods.join.responseType, response);
    for (const [at, { event }] of events.entries()) {
      if (event === null || this.connection.isEnded) continue;
      if (event.$case === 'pong') {
        this.connection.progress.replied('probe', 0, clock.monotonicMillis());
      }
      received(this, event, at === events.length - 1 ? response.length : 0);
    }
  }

  /** Lets the server send more, because an event of this size is dealt with. */
  grant(bytes: number): void {
    this.#usedBytes += bytes;
    if (this.#usedBytes < windowBytes / 2) return;
    this.connection.post({ id: this.#id, credit: this.#usedBytes });
    this.#usedBytes = 0;
  }

  /** Sends the queued steps, and ends the call. An open call would keep the server from closing its
   * side of the connection. */
  cancel(): void {
    this.#steps.flush();
    if (this.#id !== 0) this.connection.post({ id: this.#id, cancel: true });
    this.connection.flush();
  }

  #post(steps: readonly { readonly step: Step }[]): void {
    const { connection } = this;
    if (connection.isEnded) return;
    const request = encode(v1.JoinRequest, { steps });
    if (this.#id !== 0) return connection.post({ id: this.#id, request });
    this.#id = this.#deps.link.expect(this, connection);
    connection.post({ id: this.#id, method: methods.join.name, request, credit: windowBytes });
  }
}
