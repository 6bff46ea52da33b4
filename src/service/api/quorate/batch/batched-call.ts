/**
 * A call that has come over a `BatchConnection`. It is the one object of that call: its handler
 * gets it, and its responses go from it straight into the connection's next message.
 *
 * Invariant: the call tells its connection once that it has ended, and sends no result afterwards.
 */

import type { ErrorInfo } from '../../../../core/base/errors.ts';
import type { RequestMeter } from '../../../../core/base/metrics/meters.ts';
import { type MessageType, ProtobufError } from '../../../../core/wire/protobuf.ts';
import { type GrpcError, GrpcFailure } from '../../../proto/grpc/grpc-status.ts';
import { type Account, smallMessageBytes } from '../../admission/client-memory.ts';
import type { Principal } from '../../auth/authorizer.ts';
import { CheckedCall, type CheckedMethod, causeOf } from '../../auth/checked-call.ts';
import type { ClientPath } from '../../grpc/methods.ts';
import { ReplyRoom } from '../../grpc/reply-room.ts';
import { grpcError, malformed } from '../calls.ts';

/** Which of a client's limits a call counts against. `follows` also has the calls that wait for
 * long, such as for a lock. */
export type CallKind = 'requests' | 'follows' | 'watches';

/** What a call needs of its `BatchConnection`. */
export interface CallOwner {
  readonly client: ClientPath;
  readonly principal: Principal;
  readonly queuedBytes: number;
  readonly receivedBytes: number;
  /** The number of the connection's calls that count against its user's limit of watches. They
   * share one counter, because the check of a new watch adds up all counters of its user. */
  readonly userWatches: { size: number };
  readonly account: Account;
  respond(call: BatchedCall, type: MessageType, message: object): number | null;
  fail(id: number, error: ErrorInfo): void;
  callEnded(call: BatchedCall): void;
}

/** The method of a call, and what the call takes of its client's limits. */
export interface CallInit {
  readonly id: number;
  readonly kind: CallKind;
  readonly checked: CheckedMethod;
  readonly response: MessageType;
  /** Null for follows and watches, whose duration says nothing. */
  readonly meter: RequestMeter | null;
  /** The bytes of responses that the call may send before the client grants more. See
   * `BatchCall.credit` in quorate.proto. */
  readonly credit: number;
  readonly requestBytes: number;
  /** The memory that is reserved for the call and its request, bytes. */
  readonly keptBytes: number;
}

/** Converts the exception for an undecodable or invalid request to the error for its client. Throws
 * all other exceptions. */
export function errorOfRequest(error: unknown): ErrorInfo {
  if (error instanceof GrpcFailure) return causeOf(error.error);
  if (!(error instanceof ProtobufError)) throw error;
  return causeOf(malformed(error.message));
}

/** One call of a `BatchConnection`. */
export class BatchedCall extends CheckedCall {
  readonly id: number;
  readonly kind: CallKind;
  readonly keptBytes: number;
  readonly token = undefined;
  isClosed = false;
  movedBytes: number;
  /** Whether the call has one response, for which this server needs no leader. */
  isLocal = false;
  /** How much the call counts against its connection's limit of concurrent reads; 0: it is no
   * running read. */
  weight = 0;
  /** Until this time the handler may be in a wait that cannot be cancelled, monotonic milliseconds.
   * A call that is cancelled earlier stays counted in the memory budget for a while. */
  waitsUntil = Number.POSITIVE_INFINITY;
  /** Takes a further request. Null: the call's method has only one. */
  receive: ((request: Uint8Array) => void) | null = null;
  /** Whether the handler may run again, after its reply was dropped for lack of memory. */
  isRepeatable = false;
  protected readonly responseType: MessageType;
  readonly #owner: CallOwner;
  #room: ReplyRoom | null = null;
  #credit: number;
  #isWatch = false;

  /** @param request decoded; the call drops it when it ends */
  constructor(owner: CallOwner, init: CallInit, request: never) {
    super(init.checked, owner, init.meter);
    this.id = init.id;
    this.kind = init.kind;
    this.keptBytes = init.keptBytes;
    this.movedBytes = init.requestBytes;
    this.responseType = init.response;
    this.request = request;
    this.#owner = owner;
    this.#credit = init.credit;
  }

  get account(): Account {
    return this.#owner.account;
  }

  /** Counts the whole stream, because a request that has not fully arrived has no call yet. */
  get receivedBytes(): number {
    return this.#owner.receivedBytes;
  }

  get queuedBytes(): number {
    return this.#credit > 0 ? this.#owner.queuedBytes : Number.POSITIVE_INFINITY;
  }

  /** Serves the request, unless the call has ended meanwhile.
   * @param error why the call cannot begin; null: it can */
  start(error: ErrorInfo | null = null): void {
    if (this.isClosed) return;
    if (error === null) this.begin(this.request as never);
    else this.fail(grpcError(error));
  }

  /** Adds flow-control credit: the client accepts this many more bytes of responses. */
  grant(bytes: number): void {
    this.#credit += bytes;
    this.drained();
  }

  /** Tells the handler that it may send again. */
  drained(): void {
    this.drainHandler();
  }

  /** Ends the call because the client has cancelled it or its connection has ended, and tells the
   * handler. */
  cancel(): void {
    if (this.isClosed) return;
    this.close();
    this.cancelled();
  }

  /** Whether a response of this length may be sent now. If not, the read is repeated when there is
   * memory. */
  admits(bytes: number): boolean {
    if (!this.isRepeatable || this.hasWritten || bytes <= smallMessageBytes) return true;
    this.#room ??= new ReplyRoom(this.account, (error) => this.fail(error));
    this.#room.repeat = () => this.start();
    return this.#room.admits(bytes);
  }

  protected countAsWatch(): ErrorInfo | null {
    const { userWatches } = this.#owner;
    const error = this.method.guard.authorizer.limits.validateWatch(this.principal, userWatches);
    this.#isWatch = error === null;
    if (this.#isWatch) userWatches.size += 1;
    return error;
  }

  protected sendMessage(message: never): void {
    this.waitsUntil = Number.NEGATIVE_INFINITY;
    if (this.isClosed) return;
    this.#credit -= this.#owner.respond(this, this.responseType, message) ?? 0;
  }

  protected sendReply(message: never): void {
    const bytes = this.isClosed ? null : this.#owner.respond(this, this.responseType, message);
    if (bytes === null) return;
    this.movedBytes += bytes;
    this.close();
  }

  protected sendError(error: GrpcError): void {
    if (this.isClosed) return;
    this.#owner.fail(this.id, causeOf(error));
    this.close();
  }

  /** Frees what the call takes of its client's limits. */
  protected close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    if (this.#isWatch) this.#owner.userWatches.size -= 1;
    this.#room?.close();
    this.#owner.callEnded(this);
  }
}
