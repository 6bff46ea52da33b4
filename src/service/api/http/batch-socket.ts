/**
 * A TLS connection of our own library. It has no HTTP/2: the messages of the method Batch follow
 * each other on the socket, each with gRPC's prefix, and go straight to their `BatchConnection`.
 * Source: docs/adr/0023.
 *
 * Invariant: an error in our code ends only the connection, not the server.
 */

import type { Socket } from 'node:net';
import type { Departures } from '../../../core/base/departures.ts';
import type { Begun } from '../../../core/base/metrics/meters.ts';
import { statusFrameOf } from '../../proto/grpc/batch-headers.ts';
import { errorName, type GrpcError, statusCode } from '../../proto/grpc/grpc-status.ts';
import type { Account, ClientMemory } from '../admission/client-memory.ts';
import type { GrpcOptions } from '../grpc/grpc-calls.ts';
import { MessageReader } from '../grpc/message-reader.ts';
import { MessageWriter } from '../grpc/message-writer.ts';
import {
  type ClientPath,
  type MessageReceiver,
  type MessageTransport,
  noMemory,
  replyDropped,
  stopping,
  type TransportMethod,
} from '../grpc/methods.ts';
import { ReplyRoom } from '../grpc/reply-room.ts';
import { BodyStream, lingerMillis } from './body-stream.ts';

/** Estimated memory of a connection without its calls, bytes. */
const connectionBytes = 4096;

/** What all sockets of the library share. */
export interface BatchSocketDeps extends Pick<GrpcOptions, 'clock' | 'messageBytesMax' | 'gunzip'> {
  readonly method: TransportMethod;
  readonly memory: ClientMemory;
  readonly departures: Departures;
}

const nothing = (): void => undefined;

/** The server's end of a connection of the library. A client that closes its sending side has
 * cancelled its calls, because the end of its process looks the same. */
export class BatchSocket implements MessageTransport<never> {
  readonly client: ClientPath;
  readonly account: Account;
  readonly token = undefined;
  isClosed = false;
  receivedBytes = 0;
  readonly #socket: Socket;
  readonly #deps: BatchSocketDeps;
  readonly #body: BodyStream;
  readonly #writer: MessageWriter;
  readonly #room: ReplyRoom;
  readonly #begun: Begun;
  /** Both are null until the connection is served, and after it has ended. */
  #reader: MessageReader | null = null;
  #receiver: MessageReceiver<never> | null = null;
  #isPaused = false;
  #drained = nothing;

  constructor(socket: Socket, client: ClientPath, deps: BatchSocketDeps) {
    const account = deps.memory.open(() => socket.destroy());
    this.client = client;
    this.account = account;
    this.#socket = socket;
    this.#deps = deps;
    this.#body = new BodyStream(socket, (handle) => account.guard(handle));
    this.#body.listener = this;
    this.#writer = new MessageWriter(this.#body, account, deps.method.response);
    this.#room = new ReplyRoom(account, (error) => this.fail(error));
    this.#begun = deps.method.meter?.begin() ?? 0;
  }

  /** Serves the socket until it closes. */
  listen(): void {
    const [socket, { account }] = [this.#socket, this];
    socket.on('data', (bytes: Buffer) => account.guard(() => this.#data(bytes)));
    // Left to Node, the socket would stay until the client has read all responses.
    socket.allowHalfOpen = true;
    socket.once('end', () => this.#deps.departures.run(() => socket.destroy()));
    socket.once('close', () => {
      account.guard(() => this.#closed());
      account.close();
    });
    account.guard(() => this.#open());
    socket.resume();
  }

  #open(): void {
    const { account, client } = this;
    const { method, messageBytesMax, gunzip } = this.#deps;
    const { rejection: message } = client;
    if (message !== undefined) return this.fail({ code: statusCode.permissionDenied, message });
    if (method.login?.isValid(this)) account.authenticate();
    if (!account.tryReserveKept(connectionBytes)) return this.fail(noMemory);
    const receiver = method.open(this);
    if (this.isClosed) return;
    const [stream, bytesMax] = [this.#body, method.requestBytesMax ?? messageBytesMax];
    const deps = { stream, account, method, call: this, receiver, bytesMax, gunzip };
    this.#receiver = receiver;
    this.#reader = new MessageReader(deps);
  }

  #data(bytes: Uint8Array): void {
    this.receivedBytes += bytes.length;
    this.#reader?.data(bytes);
  }

  get isReceiving(): boolean {
    return this.#reader?.isReceiving ?? false;
  }

  get queuedBytes(): number {
    return this.#writer.queuedBytes;
  }

  mustWait(): boolean {
    return this.#room.mustWait(this.#drained);
  }

  onDrained(then: () => void): void {
    this.#drained = then;
  }

  setPaused(isPaused: boolean): void {
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    this.#updatePause();
  }

  #updatePause(): void {
    this.#reader?.setPaused(this.#isPaused || this.#writer.isUnread);
  }

  send(message: never): void {
    if (this.isClosed) return;
    if (!this.#writer.write(message)) this.#abort(replyDropped);
    else if (this.#writer.isUnread) this.#updatePause();
  }

  /** Called when this many bytes have been written to the socket. */
  sent(bytes: number): void {
    const wasUnread = this.#writer.isUnread;
    this.#writer.sent(bytes);
    if (wasUnread) this.#updatePause();
    this.#drained();
  }

  /** Closes the connection after its queued messages. */
  end(): void {
    this.#endWith(statusCode.ok);
  }

  /** Like `end`. The client learns the error only if it has got no message before. */
  fail(error: GrpcError): void {
    if (this.isClosed) return;
    if (this.#writer.writtenBytes === 0) this.#socket.write(statusFrameOf(error));
    this.#endWith(error.code);
  }

  /** Ends the connection because this server stops. It is cut if the client reads nothing. */
  leave(): void {
    this.#abort(stopping);
    this.#cutLater();
  }

  #abort(error: GrpcError): void {
    const receiver = this.#receiver;
    this.fail(error);
    receiver?.cancelled();
  }

  #endWith(code: number): void {
    if (this.isClosed) return;
    this.#finish(code);
    this.#body.afterBody(() => {
      this.#socket.end();
      this.#cutLater();
    });
  }

  /** Closes the connection after `lingerMillis`, unless the client closes it first. */
  #cutLater(): void {
    const socket = this.#socket;
    if (socket.destroyed) return;
    const late = this.#deps.clock.after(lingerMillis, () => socket.destroy());
    socket.once('close', () => late.cancel());
  }

  #closed(): void {
    const receiver = this.#receiver;
    this.#writer.close();
    if (!this.isClosed) this.#finish(statusCode.cancelled);
    receiver?.cancelled();
  }

  #finish(code: number): void {
    this.isClosed = true;
    this.#deps.method.meter?.end(this.#begun, errorName(code));
    this.#reader?.close();
    this.#room.close();
    this.#reader = null;
    this.#receiver = null;
    this.#drained = nothing;
  }
}
