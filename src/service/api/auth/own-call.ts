/**
 * A checked call that has a request of HTTP to itself, by gRPC or as JSON. Only such a call can
 * have a stream of requests, each of which is checked, or a reply in parts.
 */

import type { ErrorInfo } from '../../../core/base/errors.ts';
import type { GrpcError } from '../../proto/grpc/grpc-status.ts';
import { type Account, smallMessageBytes } from '../admission/client-memory.ts';
import type { Call, MessageReceiver } from '../grpc/methods.ts';
import { Principal } from './authorizer.ts';
import { CheckedCall, type CheckedMethod } from './checked-call.ts';

/** A call of a method with one request. */
export class OwnCall extends CheckedCall {
  /** The call of gRPC. It is counted for its method there, because it can fail before it has a
   * request. */
  protected readonly call: Call<never>;

  constructor(method: CheckedMethod, call: Call<never>) {
    const principal = new Principal(method.guard.authorizer, method.guard.protocol, call);
    super(method, { principal, client: call.client }, null);
    this.call = call;
  }

  override begin(request: never): void {
    this.call.onCancelled(() => this.cancelled());
    super.begin(request);
  }

  get token(): string | undefined {
    return this.call.token;
  }

  get isClosed(): boolean {
    return this.call.isClosed;
  }

  get queuedBytes(): number {
    return this.call.queuedBytes;
  }

  get account(): Account | undefined {
    return this.call.account;
  }

  get movedBytes(): number {
    return this.call.movedBytes ?? 0;
  }

  override wrote(): void {
    super.wrote();
    this.call.wrote?.();
  }

  override onDrained(then: () => void): void {
    super.onDrained(then);
    this.call.onDrained(then);
  }

  override setPaused(isPaused: boolean): void {
    this.call.setPaused(isPaused);
  }

  override beginReply(message: never, partsBytes: number): void {
    if (this.mayAnswer()) this.call.beginReply(message, partsBytes);
  }

  /** Sends a part of a large reply without a new check of permissions: all parts show the state
   * from before `beginReply`, which has checked. */
  override sendPart(part: Uint8Array): void {
    this.call.sendPart(part);
  }

  override end(): void {
    this.call.end();
    this.ended(null);
  }

  protected sendMessage(message: never): void {
    this.call.send(message);
  }

  protected sendReply(message: never): void {
    this.call.reply(message);
  }

  protected sendError(error: GrpcError): void {
    this.call.fail(error);
  }

  protected override lacksMemory(): boolean {
    return this.call.mustWait?.() === true;
  }

  protected countAsWatch(): ErrorInfo | null {
    const { call } = this;
    let size = 0;
    const own = {
      get size(): number {
        return call.isClosed ? 0 : size;
      },
    };
    const error = this.method.guard.authorizer.limits.validateWatch(this.principal, own);
    size = 1;
    return error;
  }
}

/** A call whose client sends a stream of requests. */
export class OwnStreamCall extends OwnCall {
  #receiver: MessageReceiver<never> | null = null;
  /** Whether the handler has paused the stream of requests. */
  #isPaused = false;
  /** Whether a request waits for its check of permissions, and whether the stream was paused for
   * that. */
  #isWaiting = false;
  #isHeld = false;
  /** Whether the client has ended its requests during such a wait. */
  #hasEnded = false;

  /** Opens the handler's receiver. @returns the receiver that checks each request first */
  open(open: (call: Call<never>) => MessageReceiver<never>): MessageReceiver<never> {
    this.checkAtChanges();
    const receiver = open(this);
    this.#receiver = receiver;
    this.onCancelled(() => receiver.cancelled());
    return {
      message: (request, bytes = 0) => this.#message(request, bytes),
      ended: () => {
        if (this.#isWaiting) this.#hasEnded = true;
        else receiver.ended();
      },
      cancelled: () => this.cancelled(),
    };
  }

  override setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    this.call.setPaused(isPaused || this.#isWaiting);
  }

  #message(request: never, bytes: number): void {
    // After the first write, the handler checks permissions itself, so that it can answer the
    // requests in their order.
    if (this.hasWritten) {
      this.request = request;
      return this.admitUnchecked();
    }
    this.#isWaiting = true;
    this.admit(request);
    this.#isHeld = this.#isWaiting;
    if (this.#isHeld) this.call.setPaused(true);
    // The message reader has released the request's memory, but the request may still wait for
    // the leader. Uncounted, many such requests would fill the heap.
    const isKept = (this.#isHeld || this.#isPaused) && bytes > smallMessageBytes;
    if (isKept) this.account?.reserveAbandoned({ transit: bytes, kept: 0 });
  }

  protected override serve(request: never): void {
    const wasHeld = this.#isHeld;
    this.#isWaiting = false;
    this.#isHeld = false;
    this.#receiver?.message(request);
    this.count(false, 0);
    if (this.hasWritten || typeof this.method.rule === 'string') this.request = undefined;
    if (this.#hasEnded && !this.isClosed) this.#receiver?.ended();
    if (wasHeld) this.setPaused(this.#isPaused);
  }
}
