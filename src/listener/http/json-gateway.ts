/**
 * Serves gRPC methods as JSON over HTTP, like etcd's gateway: each method is a POST to a path
 * of its own, such as `/v3/kv/range`. The body of a stream may have several requests. Its responses
 * are lines of `{"result":…}`. With `?text` after the path, bytes are UTF-8 text instead of base64.
 */

import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { DescMessage, DescMethod } from '@bufbuild/protobuf';
import type { Api } from '../../api/base/api.js';
import { type HostRules, validateHost } from '../../api/base/foreign-page.js';
import { type Account, smallMessageBytes } from '../../base/client-memory.js';
import { descriptors } from '../../grpc/descriptors.js';
import { errorName, type GrpcError, GrpcFailure, statusCode } from '../../grpc/grpc-status.js';
import {
  type Call,
  type ClientPath,
  checkLogin,
  type Method,
  type ReplyPart,
} from '../../grpc/methods.js';
import { decodeRequest, encode, ProtobufError } from '../../grpc/protobuf.js';
import { ReplyRoom } from '../../grpc/reply-room.js';
import { type Exchange, whenOver } from './http-exchange.js';
import { bytesOf, type JsonStyle, jsonOf, jsonValues } from './json-messages.js';

const jsonType = { 'content-type': 'application/json' };

const tooLarge: GrpcError = {
  code: statusCode.resourceExhausted,
  message: 'the answer is too large for JSON: ask for less, or use gRPC',
};

/** The HTTP status for each gRPC status, as in etcd's gateway. */
const httpStatus: Readonly<Record<number, number>> = {
  [statusCode.cancelled]: 499,
  [statusCode.invalidArgument]: 400,
  [statusCode.deadlineExceeded]: 504,
  [statusCode.notFound]: 404,
  [statusCode.permissionDenied]: 403,
  [statusCode.resourceExhausted]: 429,
  [statusCode.failedPrecondition]: 400,
  [statusCode.aborted]: 409,
  [statusCode.outOfRange]: 400,
  [statusCode.unimplemented]: 501,
  [statusCode.unavailable]: 503,
  [statusCode.unauthenticated]: 401,
};

/** What the gateway needs from its front. */
export interface JsonGatewayDeps extends HostRules {
  readonly apis: () => readonly Api[];
  readonly methodAt: (path: string) => Method | undefined;
  /** Largest body of a request, bytes. */
  readonly bodyBytesMax: number;
}

/** Answers one request. */
export async function answerJson(exchange: Exchange, deps: JsonGatewayDeps): Promise<void> {
  const { request, response } = exchange;
  const [path = '', search] = (request.url ?? '').split('?');
  const query = new URLSearchParams(search);
  const rejection = validateHost(request.headers, deps, exchange.client.usesTls);
  if (rejection !== null) {
    const { status, message } = rejection;
    send(response, status, errorJson({ code: statusCode.permissionDenied, message }));
    return;
  }
  // Paths begin with a slash, so they never find a property that all objects have.
  const api = deps.apis().find(({ jsonPaths, pages }) => jsonPaths[path] ?? pages?.[path]);
  const page = api?.pages?.[path]?.(query, exchange.client, exchange.request.headers.authorization);
  if (page !== undefined) {
    send(response, page.status, page.body);
    return;
  }
  const name = api?.jsonPaths[path] ?? '';
  const method = deps.methodAt(`/${name}`);
  if (api === undefined || method === undefined) {
    sendError(response, { code: statusCode.notFound, message: 'Not Found' });
    return;
  }
  // A page in a browser can send a GET request from an image, without Origin.
  if (request.method !== 'POST') {
    sendError(response, { code: statusCode.unimplemented, message: 'Method Not Allowed' });
    return;
  }
  const room = new ReplyRoom(exchange.account, (error) => call.fail(error));
  whenOver(exchange, () => room.close());
  const body = await bodyOf(exchange, method, deps.bodyBytesMax, room);
  if (typeof body !== 'string') {
    sendError(response, body);
    // The rest is dropped, so that the connection can take the next request.
    request.resume();
    return;
  }
  // The answer may take long, and a stream may be silent. Afterwards the server sets its time limit
  // for idle connections again.
  request.socket.setTimeout(0);
  const bytesAs = query.has('text') ? 'utf8' : 'base64';
  const style = { bytesAs, isStrict: api.isStrict } as const;
  const { input, output } = descriptorOf(name);
  const call: JsonCall = new JsonCall({ ...exchange, room }, method, output, style);
  try {
    const requests = jsonValues(body || '{}').map((json) =>
      decodeRequest(method.request, bytesOf(input, json, style)),
    );
    serve(method, requests as never[], call);
  } catch (error) {
    if (error instanceof GrpcFailure) call.fail(error.error);
    else if (error instanceof ProtobufError || error instanceof SyntaxError) {
      call.fail({ code: statusCode.invalidArgument, message: error.message });
    } else throw error;
  }
}

/** @param name such as `etcdserverpb.KV/Put` */
function descriptorOf(name: string): DescMethod {
  const [service = '', method] = name.split('/');
  const methods = descriptors().getService(service)?.methods;
  return methods?.find((each) => each.name === method) as DescMethod;
}

function serve(method: Method, requests: readonly never[], call: JsonCall): void {
  if ('handle' in method) {
    if (requests.length > 1) throw new ProtobufError('this call has only one request');
    call.room.repeat = () => method.handle(requests[0] as never, call);
    call.room.repeat();
    return;
  }
  const receiver = method.open(call);
  call.onCancelled(() => receiver.cancelled());
  call.room.close();
  call.deliver([
    ...requests.map((request) => () => receiver.message(request)),
    () => receiver.ended(),
  ]);
}

/** Reads a body. A large one needs a login, and waits for its memory. */
async function bodyOf(
  exchange: Exchange,
  method: Method,
  bytesMax: number,
  room: ReplyRoom,
): Promise<string | GrpcError> {
  const { request, client, account } = exchange;
  const sender = { client, token: request.headers.authorization };
  const announced = Math.min(Number(request.headers['content-length'] ?? bytesMax), bytesMax);
  let body = Buffer.allocUnsafe(Math.min(announced, smallMessageBytes));
  let length = 0;
  // The client should get the error, so the request outlasts the loop.
  for await (const part of request.iterator({ destroyOnReturn: false })) {
    if (length + part.length > bytesMax) {
      const message = `the request has more than ${bytesMax} bytes`;
      return { code: statusCode.resourceExhausted, message };
    }
    if (length + part.length > body.length) {
      const error = await new Promise<GrpcError | null>((answer) => {
        if (method.login?.isValid(sender)) answer(null);
        else checkLogin(method, sender, undefined, answer);
      });
      if (error !== null) return error;
      account.authenticate();
      await new Promise<void>((reserved) => room.reserve(announced, reserved));
      body = Buffer.concat([body], announced);
    }
    length += part.copy(body, length);
    account.progress(part.length);
  }
  return body.toString('utf8', 0, length);
}

function send(response: ServerResponse, status: number, value: string | object): void {
  const isText = typeof value === 'string';
  const body = `${isText ? value : JSON.stringify(value)}\n`;
  response.writeHead(status, {
    'content-type': isText ? 'text/plain; charset=utf-8' : 'application/json',
    'content-length': Buffer.byteLength(body),
  });
  response.end(body);
}

/** Answers with an error, and its HTTP status. */
export function sendError(response: ServerResponse, error: GrpcError): void {
  send(response, httpStatus[error.code] ?? 500, errorJson(error));
}

function errorJson({ code, message, details }: GrpcError): object {
  return { code, message, ...details };
}

/** A call whose messages are JSON. */
class JsonCall implements Call<never> {
  readonly client: ClientPath;
  readonly token: string | undefined;
  readonly account: Account;
  readonly room: ReplyRoom;
  readonly #response: ServerResponse;
  readonly #method: Method;
  readonly #output: DescMessage;
  readonly #style: JsonStyle;
  #left: () => void = () => undefined;
  #drained: () => void = () => undefined;
  readonly #socket: Socket;
  /** What a reply in parts lacks to be complete. */
  #closing: '' | '}\n' | ']}\n' = '';
  /** See `deliver`. The next one is the last. */
  #steps: (() => void)[] = [];
  #isPaused = false;
  /** See `#waitsForTurn`. */
  #onTurn: () => void = () => undefined;
  /** Counts the end of the call; null: that is done. */
  #counted: ((code: number) => void) | null;

  constructor(
    exchange: Exchange & { readonly room: ReplyRoom },
    method: Method,
    output: DescMessage,
    style: JsonStyle,
  ) {
    const { request, response, client, account } = exchange;
    this.account = account;
    this.room = exchange.room;
    this.client = client;
    this.token = request.headers.authorization;
    this.#response = response;
    this.#method = method;
    this.#output = output;
    this.#style = style;
    const begun = method.meter?.begin(request.rawHeaders) ?? 0;
    this.#counted = (code) => {
      this.#counted = null;
      method.meter?.end(begun, errorName(code));
    };
    this.#socket = request.socket;
    response.on('drain', () => this.#drained());
    response.once('socket', () => process.nextTick(() => this.isClosed || this.#onTurn()));
    whenOver(exchange, () => {
      this.#counted?.(statusCode.cancelled);
      if (!response.writableEnded) this.#left();
    });
  }

  get isClosed(): boolean {
    return this.#response.writableEnded || this.#response.destroyed || this.#socket.destroyed;
  }

  get queuedBytes(): number {
    return this.#response.writableLength;
  }

  onDrained(then: () => void): void {
    this.#drained = then;
  }

  mustWait(): boolean {
    return this.#waitsForTurn(this.#drained) || this.room.mustWait(this.#drained);
  }

  wrote(): void {
    this.room.repeat = null;
  }

  onCancelled(then: () => void): void {
    this.#left = then;
  }

  /** Passes the requests of a stream and their end to the method, whenever it is not paused. */
  deliver(steps: readonly (() => void)[]): void {
    this.#steps = steps.toReversed();
    this.setPaused(false);
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    while (!this.#isPaused && !this.isClosed && this.#steps.length > 0) this.#steps.pop()?.();
  }

  send(message: never): void {
    const text = this.#text(message);
    if (text === null) return this.#left();
    if (!this.#response.headersSent) this.#response.writeHead(200, jsonType);
    this.#response.write(`{"result":${text}}\n`);
  }

  end(): void {
    if (this.isClosed) return;
    this.#counted?.(statusCode.ok);
    this.#response.end(this.#closing);
  }

  /** Returns the beginning of the list, and its items. */
  encodePart(part: never): ReplyPart {
    const text = this.#text(part);
    if (text === null || text === '{}') return [];
    // The text is `{"name":[…]}`.
    const items = text.indexOf('[') + 1;
    return [Buffer.from(`,${text.slice(1, items)}`), Buffer.from(text.slice(items, -2))];
  }

  /** @param message has at least one field */
  beginReply(message: never): void {
    const text = this.#text(message);
    if (text === null) return;
    this.room.close();
    this.#response.writeHead(200, jsonType);
    this.#response.write(text.slice(0, -1));
    this.#closing = '}\n';
  }

  sendPart([opening, items]: ReplyPart): void {
    if (items === undefined || this.isClosed) return;
    this.#response.write(this.#closing === '}\n' ? opening : ',');
    this.#response.write(items);
    this.#closing = ']}\n';
  }

  reply(message: never): void {
    // The conversion takes long, so the length is estimated before it: as that of base64.
    const text = this.#text(message, (bytes) => this.#admits(Math.ceil((bytes * 4) / 3)));
    if (text === null) return;
    const body = Buffer.from(`${text}\n`);
    this.#response.writeHead(200, { ...jsonType, 'content-length': body.length });
    this.#counted?.(statusCode.ok);
    this.#response.end(body);
  }

  fail(error: GrpcError): void {
    if (this.isClosed) return;
    this.#counted?.(error.code);
    if (!this.#response.headersSent) sendError(this.#response, error);
    else if (this.#closing !== '') this.#response.destroy();
    else this.#response.end(`${JSON.stringify({ error: errorJson(error) })}\n`);
  }

  #admits(bytes: number): boolean {
    const { room } = this;
    const canWait = bytes > smallMessageBytes && room.repeat !== null;
    return !(canWait && this.#waitsForTurn(() => room.retry())) && room.admits(bytes);
  }

  /** Whether it is behind another response of HTTP/1.1, whose memory it must not take. If so,
   * `then` is called when it is the first. */
  #waitsForTurn(then: () => void): boolean {
    this.#onTurn = then;
    return this.#response.socket === null;
  }

  /** A message as JSON; null: the call is over, or its encoded length is not admitted. */
  #text(message: never, admits?: (bytes: number) => boolean): string | null {
    if (this.isClosed) return null;
    try {
      const bytes = encode(this.#method.response, message);
      if (admits?.(bytes.length) === false) return null;
      return JSON.stringify(jsonOf(this.#output, bytes, this.#style));
    } catch (error) {
      // The changes of one revision can be longer than the longest string.
      if (!(error instanceof RangeError)) throw error;
      this.fail(tooLarge);
      return null;
    }
  }
}
