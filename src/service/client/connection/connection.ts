/**
 * One stream to one server. It sends all requests of one turn of the event loop together, and knows
 * who waits for their replies. link.ts decides which connection a client uses.
 *
 * Invariant: a connection that has ended sends nothing, and has no receivers.
 */

import type { Clock } from '../../../core/base/clock.ts';
import { ByteParts, isLong, type Payload } from '../../../core/base/encoding/byte-parts.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import type { ClientStream } from '../../../core/transport/transport.ts';
import { embedded, encode, type Writable } from '../../../core/wire/protobuf.ts';
import * as v1 from '../../../proto/generated/quorate/v1/quorate.ts';
import { Progress, type ReplyKind } from './progress.ts';

/** A message takes no further call when it has this many bytes, or this many calls. */
const messageLimits = { bytes: 1024 * 1024, calls: 4096 };

/** The numbers of the fields `BatchRequest.calls` and `BatchCall.request` in quorate.proto. */
const fields = { calls: 1, request: 3 };

/** The result of one call, as the server sent it. `BatchResult` in quorate.proto has the fields. */
export interface Reply extends Pick<v1.BatchResult, 'response' | 'isApplied' | 'isSkipped'> {
  readonly error: ErrorInfo | null;
}

/** Receives the replies to a request. */
export interface Receiver {
  /**
   * Which replies the receiver expects. Send a `write` or a `request` only if the congestion window
   * has room.
   */
  readonly kind: ReplyKind;
  /** When the request's caller gives up, monotonic milliseconds. @default never */
  readonly deadlineMillis?: number;
  /**
   * Called for each reply. `id` may be that of an earlier request than the receiver's last one.
   * @throws ProtobufError if the reply cannot be decoded, before changing any state. The client
   *   then leaves the server.
   */
  replied(reply: Reply, id: number): void;
}

/** Where a connection leads. */
export interface Dialled {
  readonly address: string;
  /** How long the server took to accept the connection, milliseconds; 0 without a socket. */
  readonly connectMillis: number;
}

/** One stream to one server. */
export class Connection implements Dialled {
  readonly address: string;
  readonly connectMillis: number;
  readonly progress: Progress;
  /** By the ids of their requests. */
  readonly receivers = new Map<number, Receiver>();
  /** Set once the server has asked the client to move. A server asks each connection only once. */
  askedToLeave: { readonly isStopping: boolean } | null = null;
  readonly #stream: ClientStream;
  readonly #clock: Clock;
  /** Calls that are not encoded yet, and encoded messages that are not sent yet. */
  #calls: Writable<v1.BatchCall>[] = [];
  #callsBytes = 0;
  #out: Payload[] = [];
  #willFlush = false;
  #isBlocked = false;
  #isEnded = false;

  constructor(stream: ClientStream, { address, connectMillis }: Dialled, clock: Clock) {
    this.address = address;
    this.connectMillis = connectMillis;
    this.progress = new Progress(stream, clock);
    this.#stream = stream;
    this.#clock = clock;
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** Whether a request would be sent now, because the stream's queue has space. */
  get isWritable(): boolean {
    return !this.#isEnded && !this.#isBlocked;
  }

  /** Queues the first message. It has no calls: before a login, a server takes only small
   * messages. */
  begin(first: Pick<Writable<v1.BatchRequest>, 'seenIndex' | 'login'>): void {
    this.#out.push(encode(v1.BatchRequest, { ...first, clientId: this.#stream.clientId }));
  }

  /** Queues a request. All requests of one turn of the event loop are sent together. */
  post(call: Writable<v1.BatchCall>): void {
    if (this.#isEnded) return;
    this.#add(call);
    if (this.#willFlush) return;
    this.#willFlush = true;
    this.#clock.afterTurn(() => {
      this.#willFlush = false;
      this.flush();
    });
  }

  /** Sends the requests that `work` posts at once, which saves `post` from scheduling that. */
  postNow(work: () => void): void {
    const willFlush = this.#willFlush;
    this.#willFlush = true;
    try {
      work();
    } finally {
      this.#willFlush = willFlush;
    }
    this.flush();
  }

  /** Sends the queued requests now, without waiting for the end of this turn of the event loop. */
  flush(): void {
    this.#endMessage();
    if (this.#isBlocked || this.#out.length === 0) return;
    if (this.#stream.send(this.#out)) this.#out = [];
    else this.#isBlocked = true;
  }

  /** Called when the stream's queue has space again. */
  drained(): void {
    this.#isBlocked = false;
    this.flush();
  }

  /** Forgets all requests. The stream stays open until `close`. */
  end(): void {
    this.#isEnded = true;
    this.receivers.clear();
    this.#calls = [];
    this.#out = [];
  }

  close(): void {
    this.end();
    this.#stream.close();
  }

  #add(call: Writable<v1.BatchCall>): void {
    const { request } = call;
    if (request !== undefined && isLong(request)) {
      this.#endMessage();
      this.#out.push(messageOfLong(call, request));
      return;
    }
    this.#callsBytes += request?.length ?? 0;
    const isFull = this.#calls.push(call) >= messageLimits.calls;
    if (isFull || this.#callsBytes >= messageLimits.bytes) this.#endMessage();
  }

  #endMessage(): void {
    if (this.#calls.length === 0) return;
    this.#out.push(encode(v1.BatchRequest, { calls: this.#calls }));
    this.#calls = [];
    this.#callsBytes = 0;
  }
}

/** A message with one call, whose long request is not copied. The server need not copy it either,
 * because the request fills its message. */
function messageOfLong(call: Writable<v1.BatchCall>, request: Uint8Array): ByteParts {
  const others = encode(v1.BatchCall, { ...call, request: undefined });
  const { parts } = embedded(fields.request, request);
  return embedded(fields.calls, new ByteParts([others, ...parts]));
}
