/**
 * A call within a stream of the method Batch. Its handler sees no difference from a separate gRPC
 * call.
 *
 * Invariant: the call tells its `Multiplexer` once that it has ended, and sends no result
 * afterwards.
 */

import { assert } from '../../../base/assert.ts';
import type { ErrorInfo } from '../../../base/errors.ts';
import type { Begun, RequestMeter } from '../../../base/metrics/meters.ts';
import { type GrpcError, GrpcFailure } from '../../../proto/grpc/grpc-status.ts';
import { decodeRequest, type MessageType, ProtobufError } from '../../../proto/protobuf.ts';
import { type Account, smallMessageBytes } from '../../admission/client-memory.ts';
import type { Principal } from '../../auth/authorizer.ts';
import type { CallInBatch } from '../../auth/guarded-calls.ts';
import type { OpenWatches } from '../../auth/user-limits.ts';
import type { Call, ClientPath, StreamMethod, UnaryMethod } from '../../grpc/methods.ts';
import { ReplyRoom } from '../../grpc/reply-room.ts';
import { type BatchTraits, grpcError, malformed } from '../calls.ts';

/** Which of a client's limits a call counts against. `follows` also has the calls that wait for
 * long, such as for a lock. */
export type CallKind = 'requests' | 'follows' | 'watches';

/** A method that can be called within a stream of the method Batch. */
export type BatchMethod = UnaryMethod & BatchTraits & { readonly meter: RequestMeter };

/** Lets a Batch stream carry a method with many requests, whose first one begins the call. */
export function withFurtherRequests({ open, ...method }: StreamMethod): UnaryMethod {
  const handle = (first: never, given: Call<never>): void => {
    const call = given as unknown as BatchedCall;
    const receiver = open(given);
    const take = (request: () => unknown): void => {
      try {
        receiver.message(request() as never);
      } catch (error) {
        call.fail(grpcError(errorOfRequest(error)));
        receiver.cancelled();
      }
    };
    call.onCancelled(() => receiver.cancelled());
    call.receive = (bytes) => take(() => decodeRequest(method.request, bytes));
    take(() => first);
  };
  return { ...method, sendsMany: true, handle };
}

/** Which of a client's limits the calls of a method count against. */
export function kindOf(name: string, { sendsMany, waits }: BatchMethod): CallKind {
  if (['Watch', 'AwaitTurn', 'AwaitRelease', 'Observe'].includes(name)) return 'watches';
  return sendsMany || waits ? 'follows' : 'requests';
}

/** What a call needs of the `Multiplexer` that serves its Batch stream. */
export interface BatchedCallOwner {
  readonly client: ClientPath;
  readonly principal: Principal;
  readonly queuedBytes: number;
  /** The number of the stream's calls that count against its user's limit of watches. */
  readonly userWatches: { size: number };
  readonly account: Account;
  respond(call: BatchedCall, type: MessageType, message: object): number | null;
  fail(id: number, error: ErrorInfo): void;
  callEnded(call: BatchedCall): void;
}

interface BatchedCallInit {
  readonly id: number;
  readonly kind: CallKind;
  /** The bytes of responses that the call may send before the client grants more. See
   * `BatchCall.credit` in quorate.proto. */
  readonly credit: number;
  /** The memory that is reserved for the call and its request, bytes. */
  readonly bytes: number;
  readonly method: BatchMethod;
}

const nothing = (): void => undefined;

/** The Quorate error from which a gRPC error was made; BAD_REQUEST if there is none. */
export function causeOf({ cause, message }: GrpcError): ErrorInfo {
  return cause ?? { code: 'BAD_REQUEST', message };
}

/** Converts the exception for an undecodable or invalid request to the error for its client. Throws
 * all other exceptions. */
export function errorOfRequest(error: unknown): ErrorInfo {
  if (error instanceof GrpcFailure) return causeOf(error.error);
  if (!(error instanceof ProtobufError)) throw error;
  return causeOf(malformed(error.message));
}

/** One call within a stream of the method Batch. */
export class BatchedCall implements Call<object>, CallInBatch {
  readonly id: number;
  readonly kind: CallKind;
  readonly bytes: number;
  readonly token = undefined;
  isClosed = false;
  hasWritten = false;
  /** Whether the call has one response, for which this server needs no leader. */
  isLocal = false;
  movedBytes = 0;
  /** How much the call counts against its stream's limit of concurrent reads; 0: it is no running
   * read. */
  weight = 0;
  /** Until this time the handler may be in a wait that cannot be cancelled, monotonic milliseconds.
   * A call that is cancelled earlier stays counted in the memory budget for a while. */
  waitsUntil = Number.POSITIVE_INFINITY;
  /** The callback that tells the handler that it may send again. */
  drained: () => void = nothing;
  /** Takes a further request. Null: the call's method has only one. */
  receive: ((request: Uint8Array) => void) | null = null;
  /** Runs the handler of a read again, after its reply was dropped for lack of memory. Null: the
   * call cannot be repeated. */
  repeat: (() => void) | null = null;
  #room: ReplyRoom | null = null;
  readonly #owner: BatchedCallOwner;
  readonly #method: BatchMethod;
  /** The start of the call, for the metrics. Null for follows and watches, whose duration says
   * nothing. */
  readonly #begun: Begun | null;
  #credit: number;
  #isWatch = false;
  #cancelHandler: () => void = nothing;
  #resume: (error: ErrorInfo | null) => void = nothing;

  constructor(owner: BatchedCallOwner, { id, kind, credit, bytes, method }: BatchedCallInit) {
    this.id = id;
    this.kind = kind;
    this.bytes = bytes;
    this.#owner = owner;
    this.#credit = credit;
    this.#method = method;
    this.#begun = kind === 'requests' ? method.meter.begin() : null;
  }

  get client(): ClientPath {
    return this.#owner.client;
  }

  get account(): Account {
    return this.#owner.account;
  }

  /** The login of the Batch stream, which all its calls share. */
  get principal(): Principal {
    return this.#owner.principal;
  }

  get queuedBytes(): number {
    return this.#credit > 0 ? this.#owner.queuedBytes : Number.POSITIVE_INFINITY;
  }

  countAsWatch(check: (all: OpenWatches) => ErrorInfo | null): ErrorInfo | null {
    const error = check(this.#owner.userWatches);
    this.#isWatch = error === null;
    if (this.#isWatch) this.#owner.userWatches.size += 1;
    return error;
  }

  /** Wraps `resume` for a wait that cannot be cancelled. The wrapper drops `resume` when the call
   * ends. Otherwise the wait would keep the request in memory, although no account counts it any
   * more. */
  whileOpen(resume: (error: ErrorInfo | null) => void): (error: ErrorInfo | null) => void {
    this.#resume = resume;
    return (error) => this.#resume(error);
  }

  /** Adds flow-control credit: the client accepts this many more bytes of responses. */
  grant(bytes: number): void {
    this.#credit += bytes;
    this.drained();
  }

  /** Ends the call because the client has cancelled it or its Batch stream has ended, and tells the
   * handler. */
  cancel(): void {
    if (this.#finish('DISCONNECTED')) this.#cancelHandler();
  }

  onDrained(then: () => void): void {
    this.drained = then;
  }

  onCancelled(then: () => void): void {
    this.#cancelHandler = then;
  }

  wrote(): void {
    this.hasWritten = true;
    this.repeat = null;
  }

  /** Whether a response of this length may be sent now. If not, the read is repeated when there is
   * memory. */
  admits(bytes: number): boolean {
    const { account } = this.#owner;
    if (this.repeat === null || bytes <= smallMessageBytes) return true;
    this.#room ??= new ReplyRoom(account, (error) => this.fail(error));
    this.#room.repeat = this.repeat;
    return this.#room.admits(bytes);
  }

  send(message: object): void {
    this.waitsUntil = Number.NEGATIVE_INFINITY;
    if (!this.isClosed)
      this.#credit -= this.#owner.respond(this, this.#method.response, message) ?? 0;
  }

  reply(message: object): void {
    const bytes = this.isClosed ? null : this.#owner.respond(this, this.#method.response, message);
    if (bytes === null) return;
    this.movedBytes += bytes;
    this.#finish(null);
  }

  fail(error: GrpcError): void {
    if (this.isClosed) return;
    const cause = causeOf(error);
    this.#owner.fail(this.id, cause);
    this.#finish(cause.code);
  }

  /** These members of `Call` are never used: no method of Quorate's service ends without a response
   * or an error, or replies in parts. */
  readonly end = unused;
  readonly beginReply = unused;
  readonly sendPart = unused;

  /** No effect: the whole Batch stream pauses while its client does not read. */
  setPaused(): void {}

  #finish(code: string | null): boolean {
    if (this.isClosed) return false;
    this.isClosed = true;
    this.#resume = nothing;
    this.repeat = null;
    if (this.#isWatch) this.#owner.userWatches.size -= 1;
    this.#room?.close();
    if (this.#begun !== null) this.#method.meter.end(this.#begun, code);
    this.#owner.callEnded(this);
    return true;
  }
}

/** A placeholder for a member of `Call` that no handler uses with this kind of call. Calling it
 * fails an assertion. */
export function unused(): never {
  assert(false, 'the method does not use this member of its call');
}
