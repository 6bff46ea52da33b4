/**
 * How services describe their methods, and how a method sees a call. A call may arrive by gRPC or
 * as JSON.
 */

import type { RequestMeter } from '../../base/metrics/meters.js';
import type { ClientPath } from '../../proto/client/client-path.js';
import { type GrpcError, statusCode } from '../../proto/grpc/grpc-status.js';
import type { MessageType, Writable } from '../../proto/protobuf.js';
import type { Account } from '../admission/client-memory.js';

export type { ClientPath };

/** A call as its method sees it. `R` is the type of its response messages. */
export interface Call<R> {
  readonly client: ClientPath;
  /** The value of its header `token` or `authorization`. */
  readonly token: string | undefined;
  /** The call has a status, or the client has cancelled it. */
  readonly isClosed: boolean;
  /** Bytes of messages that wait for the client. */
  readonly queuedBytes: number;
  /** Bytes of all its messages so far, in both directions. @default they are not counted */
  readonly movedBytes?: number;
  /** The bytes among them that its client has sent. @default they are not counted */
  readonly receivedBytes?: number;
  /** The memory of its connection. @default it has no connection */
  readonly account?: Account | undefined;
  /** Whether the memory for clients is used up. If so, `onDrained` tells when that has ended. */
  mustWait?(): boolean;
  /** It has changed something, so its method must not be called again. See `UnaryMethod`. */
  wrote?(): void;
  /** A part of a message has arrived, and the rest has not. */
  readonly isReceiving?: boolean;
  /** Calls `then` whenever messages that had to wait have been sent. */
  onDrained(then: () => void): void;
  /** Calls `then` if a call with one request ends early: by the client, or by its time limit. */
  onCancelled(then: () => void): void;
  /** Sends a message. It must not change afterwards, and may be sent to other calls too. */
  send(message: Writable<R>): void;
  /** Ends the call with success. */
  end(): void;
  /** While a call is paused, it receives no messages, and its client must slow down. */
  setPaused(isPaused: boolean): void;
  /** Begins a large reply without its list. Then call `sendPart` for each part, and `end`.
   * @param partsBytes the length of all parts */
  beginReply(message: Writable<R>, partsBytes: number): void;
  /** Sends an encoded message that has only a part of that list. Protocol Buffers join them. */
  sendPart(part: Uint8Array): void;
  /** Sends the only message, and ends the call. */
  reply(message: Writable<R>): void;
  /** Ends the call with an error. */
  fail(error: GrpcError): void;
}

/** Whether a call should send nothing more until `onDrained`.
 * @param bytesMax how much may wait for its client */
export function isFull(call: Pick<Call<never>, 'queuedBytes' | 'mustWait'>, bytesMax: number) {
  return call.queuedBytes >= bytesMax || call.mustWait?.() === true;
}

/** For a read that may wait: tells whether its call still wants the answer. */
export function whileOpen(call: Pick<Call<never>, 'isClosed'>): () => boolean {
  return () => !call.isClosed;
}

/** The error for what can neither wait nor be held. */
export const noMemory: GrpcError = {
  code: statusCode.resourceExhausted,
  message: 'too many requests or responses of this client are waiting: await some of them first',
};

/** The same for the reply to a write. The status of `noMemory` means that nothing was done. */
export const replyDropped: GrpcError = {
  code: statusCode.deadlineExceeded,
  message: `the request may be applied, but its response was dropped; ${noMemory.message}`,
};

/** A method with one request. `handle` may throw GrpcFailure. If there is no memory for its reply
 * and it has not written, the reply is dropped, and `handle` is called again when there is. */
export interface UnaryMethod {
  readonly request: MessageType;
  readonly response: MessageType;
  /** It answers with many messages, by `call.send`. @default it answers with `call.reply` */
  readonly sendsMany?: true;
  /** Answers now or later. */
  readonly handle: (request: never, call: Call<never>) => void;
}

/** Receives the messages of a client. `message` may throw GrpcFailure. */
export interface MessageReceiver<T> {
  /** Its `Principal`, if the login is in a message. Pause the call while that is checked. */
  readonly principal?: object;
  /** @param bytes the length of the message, which any view in `value` keeps in memory */
  message(value: T, bytes?: number): void;
  /** The client sends no more messages. */
  ended(): void;
  /** The call has ended early. Nothing can be sent any more. */
  cancelled(): void;
}

/** A method in which both sides may send many messages. */
export interface StreamMethod {
  readonly request: MessageType;
  readonly response: MessageType;
  readonly open: (call: Call<never>) => MessageReceiver<never>;
}

/** What shows the login of a call. */
export type Sender = Pick<Call<never>, 'client' | 'token'>;

/** Tells whether the sender of a call has logged in, or needs no login. */
export interface LoginCheck {
  /** As far as this server knows now. */
  isValid(sender: Sender, receiver?: MessageReceiver<never>): boolean;
  /** By the newest state of the cluster. @param answer gets null if it is valid */
  check(
    sender: Sender,
    receiver: MessageReceiver<never> | undefined,
    answer: (error: GrpcError | null) => void,
  ): void;
}

/** Checks the login before a large message. A method without a check gets only small ones. */
export function checkLogin({ login }: Method, ...args: Parameters<LoginCheck['check']>): void {
  const message = 'this method takes only small messages';
  if (login === undefined) args[2]({ code: statusCode.resourceExhausted, message });
  else login.check(...args);
}

/** A method of a service. */
export type Method = (UnaryMethod | StreamMethod) & {
  /** @default its calls are not counted */
  readonly meter?: RequestMeter;
  /** The error for a request that cannot be decoded. @default INTERNAL, as in gRPC's libraries */
  readonly malformed?: ((reason: string) => GrpcError) | undefined;
  /** @default no sender counts as logged in */
  readonly login?: LoginCheck;
  /** Its small messages do not wait in the queue of an overloaded server. @default they do */
  readonly hasPriority?: boolean;
  /** Largest request, bytes. @default that of all methods */
  readonly requestBytesMax?: number;
};

/** Whether a method answers with many messages. */
export function isStream(method: Method): boolean {
  return 'open' in method || method.sendsMany === true;
}

/** The methods of a service by their names. */
export type Service = Readonly<Record<string, Method>>;

/** The generated description of a method. */
export interface MethodDefinition {
  readonly name: string;
  readonly requestType: MessageType;
  readonly requestStream: boolean;
  readonly responseType: MessageType;
  readonly responseStream: boolean;
}

/** The generated description of a service. */
export interface ServiceDefinition {
  readonly fullName: string;
  readonly methods: Readonly<Record<string, MethodDefinition>>;
}
