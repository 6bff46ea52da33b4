/**
 * How services describe their methods, and how a method sees a call. A call may arrive by gRPC or
 * as JSON.
 */

import type { RequestMeter } from '../../../core/base/metrics/meters.ts';
import type { ClientPath } from '../../../core/transport/port/client-path.ts';
import type { MessageType, Writable } from '../../../core/wire/protobuf.ts';
import { type GrpcError, statusCode } from '../../proto/grpc/grpc-status.ts';
import type { Account } from '../admission/client-memory.ts';

export type { ClientPath };

/** A gRPC call as the handler of its method sees it. `R` is the type of its response messages. */
export interface Call<R> {
  readonly client: ClientPath;
  /** The value of the call's header `token` or `authorization`. */
  readonly token: string | undefined;
  /** True once the call has ended with a status, or the client has cancelled it. */
  readonly isClosed: boolean;
  /** The bytes of responses that wait for the client to read them. */
  readonly queuedBytes: number;
  /** The bytes of all messages of the call so far, in both directions.
   * @default they are not counted */
  readonly movedBytes?: number;
  /** The bytes that the client has sent in this call. @default they are not counted */
  readonly receivedBytes?: number;
  /** The account that counts the memory of the call's connection.
   * @default the call has no connection */
  readonly account?: Account | undefined;
  /** Whether the handler should send nothing now, because the memory for clients is used up. If so,
   * the callback of `onDrained` is called when there is memory again. */
  mustWait?(): boolean;
  /** Marks that the call has changed something, so that its handler is not called again when there
   * is no memory for the reply. See `UnaryMethod`. */
  wrote?(): void;
  /** True while a part of a request message has arrived, and the rest has not. */
  readonly isReceiving?: boolean;
  /** Calls `then` whenever messages that had to wait have been sent. */
  onDrained(then: () => void): void;
  /** Calls `then` if a call with one request ends early, because the client cancels it or its time
   * limit expires. */
  onCancelled(then: () => void): void;
  /** Sends a response message. The object must not change afterwards, and may be sent to other
   * calls too. */
  send(message: Writable<R>): void;
  /** Ends the call with success. */
  end(): void;
  /** While a call is paused, it receives no messages, and its client must slow down. */
  setPaused(isPaused: boolean): void;
  /** Begins a reply whose long list of items is sent in parts. `message` has all other fields. Then
   * call `sendPart` for each part, and `end`.
   * @param partsBytes the total length of all parts */
  beginReply(message: Writable<R>, partsBytes: number): void;
  /** Sends a part of the reply that `beginReply` has begun: an encoded message with only some items
   * of the list. Protocol Buffers merges concatenated messages. */
  sendPart(part: Uint8Array): void;
  /** Sends the only message, and ends the call. */
  reply(message: Writable<R>): void;
  /** Ends the call with an error. */
  fail(error: GrpcError): void;
}

/** What carries the messages of a stream in both directions. A call of gRPC does, and so do a
 * socket and a stream within the process, which carry only the method Batch. */
export type MessageTransport<R> = Omit<
  Call<R>,
  'onCancelled' | 'reply' | 'beginReply' | 'sendPart' | 'wrote' | 'movedBytes'
>;

/** A method that needs no call of gRPC, but only a transport of messages. */
export type TransportMethod = Omit<StreamMethod, 'open'> &
  MethodOptions & {
    readonly open: (transport: MessageTransport<never>) => MessageReceiver<never>;
  };

/** Whether a call should send nothing more until `onDrained`.
 * @param bytesMax how many bytes may wait for the client to read them */
export function isFull(call: Pick<Call<never>, 'queuedBytes' | 'mustWait'>, bytesMax: number) {
  return call.queuedBytes >= bytesMax || call.mustWait?.() === true;
}

/** Returns a function that tells whether a call is still open. A read that has to wait uses it to
 * skip work for a client that has left. */
export function whileOpen(call: Pick<Call<never>, 'isClosed'>): () => boolean {
  return () => !call.isClosed;
}

/** The error for a request that is rejected because its client has used up its share of the
 * memory. */
export const noMemory: GrpcError = {
  code: statusCode.resourceExhausted,
  message: 'too many requests or responses of this client are waiting: await some of them first',
};

/** The error for a write whose reply was dropped for lack of memory. `noMemory` would be wrong
 * here, because its status means that nothing was done. */
export const replyDropped: GrpcError = {
  code: statusCode.deadlineExceeded,
  message: `the request may be applied, but its response was dropped; ${noMemory.message}`,
};

/** The error for the calls of a server that stops. */
export const stopping: GrpcError = {
  code: statusCode.unavailable,
  message: 'this server is stopping',
};

/** A gRPC method with one request. `handle` may throw GrpcFailure. If there is no memory for the
 * reply and the call has not written, the reply is dropped, and `handle` is called again when
 * memory is free. */
export interface UnaryMethod {
  readonly request: MessageType;
  readonly response: MessageType;
  /** True if the method answers with a stream of messages, by `call.send`.
   * @default it answers once, by `call.reply` */
  readonly sendsMany?: true;
  /** Serves the request, and answers now or later through `call`. */
  readonly handle: (request: never, call: Call<never>) => void;
}

/** Receives the messages of a client. `message` may throw GrpcFailure. */
export interface MessageReceiver<T> {
  /** The client's `Principal`, if the login comes in a message instead of a header. Pause the call
   * while such a login is checked. */
  readonly principal?: object;
  /** Receives the next request.
   * @param bytes the length of the encoded message, all of which any view in `value` keeps in
   *   memory */
  message(value: T, bytes?: number): void;
  /** Called when the client has ended its stream of requests. */
  ended(): void;
  /** Called when the call has ended early. Nothing can be sent any more. */
  cancelled(): void;
}

/** A method in which both sides may send many messages. */
export interface StreamMethod {
  readonly request: MessageType;
  readonly response: MessageType;
  readonly open: (call: Call<never>) => MessageReceiver<never>;
}

/** The parts of a call that show who has made it: the connection and the token. */
export type Sender = Pick<Call<never>, 'client' | 'token'>;

/** Tells whether the sender of a call has logged in, or needs no login. */
export interface LoginCheck {
  /** Whether the login is valid, as far as this server knows now. */
  isValid(sender: Sender, receiver?: MessageReceiver<never>): boolean;
  /** Checks the login after catching up with the cluster.
   * @param answer gets null if the login is valid */
  check(
    sender: Sender,
    receiver: MessageReceiver<never> | undefined,
    answer: (error: GrpcError | null) => void,
  ): void;
}

/** Checks the sender's login before a large message is read. A method without a login check accepts
 * only small messages. */
export function checkLogin({ login }: Method, ...args: Parameters<LoginCheck['check']>): void {
  const message = 'this method takes only small messages';
  if (login === undefined) args[2]({ code: statusCode.resourceExhausted, message });
  else login.check(...args);
}

/** A method of a gRPC service: its handler, its message types and its options. */
export type Method = (UnaryMethod | StreamMethod) & MethodOptions;

interface MethodOptions {
  /** Counts the method's calls for the metrics. @default they are not counted */
  readonly meter?: RequestMeter;
  /** The error for a request that cannot be decoded. @default INTERNAL, as in gRPC's libraries */
  readonly malformed?: ((reason: string) => GrpcError) | undefined;
  /** Checks whether a sender has logged in, and so may send large messages.
   * @default no sender counts as logged in */
  readonly login?: LoginCheck;
  /** True if the method's small messages skip the queue of an overloaded server.
   * @default they wait */
  readonly hasPriority?: boolean;
  /** The largest request message, bytes. @default the server's limit for all methods */
  readonly requestBytesMax?: number;
}

/** Whether a method answers with many messages. */
export function isStream(method: Method): boolean {
  return 'open' in method || method.sendsMany === true;
}

/** The methods of a service by their names. */
export type Service = Readonly<Record<string, Method>>;

/** The description of a method that ts-proto generates from a `.proto` file. */
export interface MethodDefinition {
  readonly name: string;
  readonly requestType: MessageType;
  readonly requestStream: boolean;
  readonly responseType: MessageType;
  readonly responseStream: boolean;
}

/** The description of a service that ts-proto generates from a `.proto` file. */
export interface ServiceDefinition {
  readonly fullName: string;
  readonly methods: Readonly<Record<string, MethodDefinition>>;
}
