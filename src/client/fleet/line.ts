/**
 * One call of Join, on a connection of its own. There messages do not wait behind data, and the
 * server does not send the program away for want of a leader. A line is never opened again:
 * lines.ts replaces it.
 */

import type { ErrorInfo } from '../../base/errors.ts';
import { topicBytesMax } from '../../base/limits.ts';
import type { TurnBatcher } from '../../base/turn-batcher.ts';
import { methods, responseOf } from '../../proto/client/api.ts';
import { itemBytes, joinBatcher } from '../../proto/client/join-batcher.ts';
import * as v1 from '../../proto/generated/quorate/v1/quorate.ts';
import { type Decoded, encode, type Writable } from '../../proto/protobuf.ts';
import type { Receiver, Reply } from '../connection/connection.ts';
import { Link, type LinkDeps } from '../connection/link.ts';
import type { ClientSettings } from '../options.ts';

/** The most bytes of events that are on their way, or wait for the program. */
const windowBytes = 1024 * 1024;

/** What a program tells its server. */
export type Step = NonNullable<Writable<v1.JoinRequest_Step>['step']>;

/** What a server tells its program. */
export type LineEvent = NonNullable<Decoded<v1.JoinResponse_Event>['event']>;

/** What a line reports to its owner. */
export interface LineHandlers {
  /** The connection is open, and takes the first steps. */
  opened(line: Line): void;
  received(line: Line, event: LineEvent, bytes: number): void;
  drained(): void;
  askedToLeave(line: Line): void;
  /** Called once, unless the owner has closed the line. @param error why the server refuses */
  ended(line: Line, error: ErrorInfo | null): void;
}

export class Line implements Receiver {
  readonly kind = 'follow';
  readonly link: Link;
  /** The owner's ticks since the server last sent something. */
  silentTicks = 0;
  hasBroadcast = false;
  readonly #handlers: LineHandlers;
  readonly #steps: TurnBatcher<{ readonly step: Step }>;
  /** The id of the call; 0: no step was sent yet. */
  #id = 0;
  #usedBytes = 0;
  #isClosed = false;

  constructor(settings: ClientSettings, deps: LinkDeps, handlers: LineHandlers) {
    this.#handlers = handlers;
    this.#steps = joinBatcher(deps.clock, (steps) => this.link.postNow(() => this.#post(steps)));
    this.link = new Link(settings, deps, {
      opened: () => handlers.opened(this),
      closed: () => this.#end(null),
      drained: () => handlers.drained(),
      askedToLeave: () => handlers.askedToLeave(this),
      rejected: (error) => this.#end(error),
      isNeeded: () => !this.#isClosed,
      moved: () => {},
      statusChanged: () => {},
    });
  }

  /** Sends a step. Without a connection it is dropped: the first steps tell the present state. */
  send(step: Step): void {
    const dataBytes = step.$case === 'message' ? (step.value.data?.length ?? 0) : 0;
    const bytes =
      step.$case === 'topics' ? topicBytesMax * (step.value.topics?.length ?? 0) : dataBytes;
    if (this.link.isOpen) this.#steps.add({ step }, itemBytes + bytes);
  }

  replied({ error, response }: Reply): void {
    if (error !== null) return this.#end(error);
    const { events } = responseOf(methods.join.responseType, response);
    this.silentTicks = 0;
    for (const [at, { event }] of events.entries()) {
      const bytes = at === events.length - 1 ? response.length : 0;
      if (event !== null && !this.#isClosed) this.#handlers.received(this, event, bytes);
    }
  }

  /** Lets the server send more, because an event of this size is dealt with. */
  grant(bytes: number): void {
    this.#usedBytes += bytes;
    if (this.#usedBytes < windowBytes / 2) return;
    this.link.post({ id: this.#id, credit: this.#usedBytes });
    this.#usedBytes = 0;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#steps.flush();
    if (this.#id !== 0) this.link.post({ id: this.#id, cancel: true });
    this.link.end();
  }

  #post(steps: readonly { readonly step: Step }[]): void {
    const [{ link }, request] = [this, encode(v1.JoinRequest, { steps })];
    if (this.#id !== 0) return link.post({ id: this.#id, request });
    this.#id = link.expect(this);
    link.post({ id: this.#id, method: methods.join.name, request, credit: windowBytes });
  }

  #end(error: ErrorInfo | null): void {
    if (this.#isClosed) return;
    this.close();
    this.#handlers.ended(this, error);
  }
}
