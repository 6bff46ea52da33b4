/**
 * A call within a batch. Its method sees no difference from a call of its own.
 *
 * Invariant: its multiplexer is told once that it has ended, and gets no result afterwards.
 */

import { assert } from '../../base/assert.js';
import type { ErrorInfo } from '../../base/errors.js';
import type { Begun, RequestMeter } from '../../base/metrics/meters.js';
import { type GrpcError, GrpcFailure } from '../../proto/grpc/grpc-status.js';
import { type MessageType, ProtobufError } from '../../proto/protobuf.js';
import { type Account, smallMessageBytes } from '../admission/client-memory.js';
import type { Principal } from '../auth/authorizer.js';
import type { CallInBatch } from '../auth/guarded-calls.js';
import type { OpenWatches } from '../auth/user-limits.js';
import type { Call, ClientPath, UnaryMethod } from '../grpc/methods.js';
import { ReplyRoom } from '../grpc/reply-room.js';
import { type BatchTraits, malformed } from './calls.js';

/** What a call counts as, for the limits of a client. */
export type CallKind = 'requests' | 'follows' | 'watches';

/** A method that a batch can carry. */
export type BatchMethod = UnaryMethod & BatchTraits & { readonly meter: RequestMeter };

/** The kind of the calls of a method. */
export function kindOf(name: string, { sendsMany, waits }: BatchMethod): CallKind {
  if (['Watch', 'AwaitTurn', 'AwaitRelease', 'Observe'].includes(name)) return 'watches';
  return sendsMany || waits ? 'follows' : 'requests';
}

/** What a call needs of its multiplexer. */
export interface BatchedCallOwner {
  readonly client: ClientPath;
  readonly principal: Principal;
  readonly queuedBytes: number;
  /** Its calls that count for the limit of watches of its user. */
  readonly userWatches: { size: number };
  readonly account: Account;
  respond(call: BatchedCall, type: MessageType, message: object): number | null;
  fail(id: number, error: ErrorInfo): void;
  callEnded(call: BatchedCall): void;
}

interface BatchedCallInit {
  readonly id: number;
  readonly kind: CallKind;
  /** See `BatchCall.credit` in quorate.proto. */
  readonly credit: number;
  /** The memory of its request. */
  readonly bytes: number;
  readonly method: BatchMethod;
}

const nothing = (): void => undefined;

/** An error of the service as it was before gRPC's status was chosen for it. */
export function causeOf({ cause, message }: GrpcError): ErrorInfo {
  return cause ?? { code: 'BAD_REQUEST', message };
}

/** The error for a request that could not be read or is wrong. Throws all other exceptions. */
export function errorOfRequest(error: unknown): ErrorInfo {
  if (error instanceof GrpcFailure) return causeOf(error.error);
  if (!(error instanceof ProtobufError)) throw error;
  return causeOf(malformed(error.message));
}

/** One call. */
export class BatchedCall implements Call<object>, CallInBatch {
  readonly id: number;
  readonly kind: CallKind;
  readonly bytes: number;
  readonly token = undefined;
  isClosed = false;
  hasWritten = false;
  movedBytes = 0;
  /** Its share of the reads that may run at once. */
  weight = 0;
  /** Until then it may be in a wait that cannot be cancelled, monotonic milliseconds. */
  waitsUntil = Number.POSITIVE_INFINITY;
  /** Tells the method that it may send again. */
  drained: () => void = nothing;
  /** Of a read: see `ReplyRoom`. */
  repeat: (() => void) | null = null;
  #room: ReplyRoom | null = null;
  readonly #owner: BatchedCallOwner;
  readonly #method: BatchMethod;
  /** Null: it is not counted, because its duration says nothing. */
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

  /** All calls of a batch have its login. */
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

  /** Returns a function that calls `resume`, for a wait that cannot be cancelled. When the call has
   * ended, no account counts its request, so that function must not keep it. */
  whileOpen(resume: (error: ErrorInfo | null) => void): (error: ErrorInfo | null) => void {
    this.#resume = resume;
    return (error) => this.#resume(error);
  }

  /** The client accepts this many more bytes. */
  grant(bytes: number): void {
    this.#credit += bytes;
    this.drained();
  }

  /** The client, or its stream, has ended the call. */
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

  /** Whether a response of this length may be sent now. If not, the read is repeated later. */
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

  /** No method of the service ends without a response or an error, or replies in parts. */
  readonly end = unused;
  readonly beginReply = unused;
  readonly sendPart = unused;

  /** It has only one request. */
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

/** Stands for a member of `Call` that no method of the service uses with such a call. */
export function unused(): never {
  assert(false, 'the method does not use this member of its call');
}
