/**
 * Serves gRPC methods as JSON over HTTP, like etcd's gateway: each method is a POST to a path of
 * its own, such as `/v3/kv/range`. The body of a stream may have several requests. A stream's
 * responses are lines of `{"result":…}`. With `?text` after the path, bytes are UTF-8 text instead
 * of base64. Each request is translated to a call of gRPC, so it has the same checks and limits.
 */

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { DescMessage, DescMethod } from '@bufbuild/protobuf';
import { joinBytes } from '../../../core/base/encoding/join-bytes.ts';
import { printable } from '../../../core/base/text/one-line.ts';
import { ProtobufError } from '../../../core/wire/protobuf.ts';
import { descriptors } from '../../proto/descriptors.ts';
import { type GrpcError, statusCode } from '../../proto/grpc/grpc-status.ts';
import type { Headers, Http2Stream, StreamListener } from '../../proto/grpc/http2-stream.ts';
import { messageLength, prefixBytes, prefixOf } from '../../proto/grpc/message-splitter.ts';
import { smallMessageBytes } from '../admission/client-memory.ts';
import { type HostRules, validateHost } from '../auth/foreign-page.ts';
import type { Api } from '../common/api.ts';
import { GrpcCalls, type GrpcOptions } from '../grpc/grpc-calls.ts';
import { checkLogin, isStream, type Method } from '../grpc/methods.ts';
import { ReplyRoom } from '../grpc/reply-room.ts';
import { type Exchange, whenOver } from './http-exchange.ts';
import { bytesOf, type JsonStyle, jsonOf, requestsIn } from './json-messages.ts';

const [jsonType, textType] = ['application/json', 'text/plain; charset=utf-8'];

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

/** What the JSON gateway needs from the front end for gRPC and JSON. */
export interface JsonGatewayDeps extends HostRules, GrpcOptions {
  readonly apis: () => readonly Api[];
}

/** Whether a request is for a JSON method that skips the queue of an overloaded server. */
export function hasPriority({ url = '' }: IncomingMessage, deps: JsonGatewayDeps): boolean {
  const [path = ''] = url.split('?');
  const methodOf = ({ jsonPaths }: Api) => deps.methodAt(`/${jsonPaths[path] ?? ''}`);
  return deps.apis().some((api) => methodOf(api)?.hasPriority);
}

/** Answers one HTTP request for a JSON method or for a page of an API. */
export async function answerJson(exchange: Exchange, deps: JsonGatewayDeps): Promise<void> {
  const { request, response } = exchange;
  const [path = '', search] = (request.url ?? '').split('?');
  const query = new URLSearchParams(search);
  const rejection = validateHost(request.headers, deps, exchange.client.usesTls);
  if (rejection !== null) {
    const { status, message } = rejection;
    return send(response, status, { code: statusCode.permissionDenied, message });
  }
  // HTTP/2 allows a path like `constructor`, which would find a property that all objects have.
  const apis = path.startsWith('/') ? deps.apis() : [];
  const api = apis.find(({ jsonPaths, pages }) => jsonPaths[path] ?? pages?.[path]);
  const page = api?.pages?.[path]?.(query, exchange.client, exchange.request.headers.authorization);
  if (page !== undefined) return send(response, page.status, page.body);
  const name = api?.jsonPaths[path] ?? '';
  const method = deps.methodAt(`/${name}`);
  if (api === undefined || method === undefined) {
    return sendError(response, { code: statusCode.notFound, message: 'Not Found' });
  }
  // Only POST is served, because a web page can send a GET request from an image, without the
  // header `Origin`.
  if (request.method !== 'POST') {
    return sendError(response, { code: statusCode.unimplemented, message: 'Method Not Allowed' });
  }
  const requestBytesMax = 2 * deps.messageBytesMax;
  const body = await bodyOf(exchange, method, requestBytesMax);
  if (typeof body !== 'string') {
    sendError(response, body);
    // The rest of the body is read and dropped, so that the connection can take the next request.
    request.resume();
    return;
  }
  // The idle timeout is turned off, because the answer may take long, and a stream may be silent.
  // Node's server sets its timeout again after the response.
  request.socket.setTimeout(0);
  const bytesAs = query.has('text') ? 'utf8' : 'base64';
  const style = {
    bytesAs,
    isStrict: api.isStrict,
    guardsRanges: api.guardsRanges === true,
  } as const;
  const { input, output } = descriptorOf(name);
  let messages: readonly Uint8Array[];
  try {
    messages = requestsIn(body || '{}').map((json) => bytesOf(input, json, style));
    if (messages.length > 1 && 'handle' in method) {
      throw new ProtobufError('this call has only one request');
    }
  } catch (error) {
    if (!(error instanceof ProtobufError || error instanceof SyntaxError)) throw error;
    return sendError(response, malformed(error.message));
  }
  const options = { ...deps, methodAt: () => ({ ...method, malformed, requestBytesMax }) };
  const calls = new GrpcCalls(options, exchange.client, exchange.account);
  new JsonStream(exchange, { name, output }, style, isStream(method)).serve(calls, messages);
}

function malformed(message: string): GrpcError {
  return { code: statusCode.invalidArgument, message };
}

/** The protobuf descriptor of a method. @param name such as `etcdserverpb.KV/Put` */
function descriptorOf(name: string): DescMethod {
  const [service = '', method] = name.split('/');
  const methods = descriptors().getService(service)?.methods;
  return methods?.find((each) => each.name === method) as DescMethod;
}

/** Reads the body of a request as text, or returns why it is rejected. A large body needs a login,
 * and waits until there is memory for it. */
async function bodyOf(
  exchange: Exchange,
  method: Method,
  bytesMax: number,
): Promise<string | GrpcError> {
  const { request, client, account } = exchange;
  const room = new ReplyRoom(account, () => undefined);
  whenOver(exchange, () => room.close());
  const sender = { client, token: request.headers.authorization };
  const announced = Math.min(Number(request.headers['content-length'] ?? bytesMax), bytesMax);
  let body = Buffer.allocUnsafe(Math.min(announced, smallMessageBytes));
  let length = 0;
  // Leaving the loop early must not destroy the request, or the client would not get the error.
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
  // The body's reservation ends here, because the gRPC call counts the memory of its messages
  // itself.
  room.close();
  return body.toString('utf8', 0, length);
}

/** Sends a whole response. A value that is not text is sent as JSON. */
function send(
  response: ServerResponse,
  status: number,
  value: string | object,
  type = textType,
): void {
  if (typeof value !== 'string')
    return send(response, status, printable(JSON.stringify(value)), jsonType);
  const body = Buffer.from(`${value}\n`);
  response.writeHead(status, { 'content-type': type, 'content-length': body.length });
  response.end(body);
}

/** Answers with a gRPC error as JSON, under the matching HTTP status. */
export function sendError(response: ServerResponse, error: GrpcError): void {
  send(response, httpStatus[error.code] ?? 500, errorJson(error));
}

function errorJson({ code, message, details }: GrpcError): object {
  return { code, message, ...details };
}

/** Acts as the HTTP/2 stream of a gRPC call, and sends the call's messages and status as JSON. */
class JsonStream implements Http2Stream {
  readonly headers: Headers;
  readonly rawHeaders: readonly string[];
  readonly #exchange: Exchange;
  readonly #textOf: (message: Uint8Array) => string;
  readonly #sendsMany: boolean;
  /** The gRPC call that gets the stream's events; null before `serve`, and after `closed`. */
  #listener: StreamListener | null = null;
  /** The encoded length of the messages that wait for the response's `drain` event, bytes. */
  #unsentBytes = 0;
  /** The text that completes the JSON of a reply that is sent in parts; empty: the reply has no
   * parts. */
  #closing: '' | '}\n' | ']}\n' = '';
  #onTurn = (): void => undefined;

  constructor(
    exchange: Exchange,
    { name, output }: { readonly name: string; readonly output: DescMessage },
    style: JsonStyle,
    sendsMany: boolean,
  ) {
    this.headers = { ':path': `/${name}`, authorization: exchange.request.headers.authorization };
    this.rawHeaders = exchange.request.rawHeaders;
    this.#exchange = exchange;
    // Bytes as text are meant for people, who read them on a terminal.
    const escaped = style.bytesAs === 'utf8' ? printable : (json: string) => json;
    this.#textOf = (message) => escaped(JSON.stringify(jsonOf(output, message, style)));
    this.#sendsMany = sendsMany;
  }

  get #isClosed(): boolean {
    const { request, response } = this.#exchange;
    return response.writableEnded || response.destroyed || request.socket.destroyed;
  }

  /** Opens the gRPC call, and passes it these encoded requests. */
  serve(calls: GrpcCalls, messages: readonly Uint8Array[]): void {
    const { response } = this.#exchange;
    const listener = calls.open(this);
    this.#listener = listener;
    response.once('socket', () => process.nextTick(() => this.#isClosed || this.#onTurn()));
    response.on('drain', () => {
      const bytes = this.#unsentBytes;
      this.#unsentBytes = 0;
      this.#listener?.sent(bytes);
    });
    whenOver(this.#exchange, () => {
      this.#listener = null;
      listener.closed();
    });
    listener.data(joinBytes(messages.flatMap((message) => [prefixOf(message.length), message])));
    listener.ended();
  }

  respond({ ':status': _status, 'content-type': _type, ...status }: Headers, isLast: boolean) {
    if (isLast) this.end(status);
  }

  /** Sends a response as JSON.
   * @param bytes an encoded message with its prefix, or a part of a reply */
  send(bytes: Uint8Array): void {
    if (this.#isClosed) return;
    try {
      if (!this.#write(bytes)) this.#unsentBytes += bytes.length;
      else process.nextTick(() => this.#listener?.sent(bytes.length));
    } catch (error) {
      // The JSON of one revision's changes can exceed the longest string that V8 allows.
      if (!(error instanceof RangeError)) throw error;
      this.#fail(tooLarge);
    }
  }

  end({ 'grpc-status': code, 'grpc-message': text = '', ...rest }: Headers): void {
    const details = rest as Readonly<Record<string, string>>;
    if (this.#isClosed) return;
    if (code === '0') this.#exchange.response.end(this.#closing);
    else this.#fail({ code: Number(code), message: decodeURIComponent(text), details });
  }

  /** No effect: the whole body of the request has been read already. */
  setPaused(): void {}

  widen(): void {}

  waitsForTurn(then: () => void): boolean {
    this.#onTurn = then;
    return this.#exchange.response.socket === null;
  }

  /** Converts a message or a part of a reply to JSON, and writes it.
   * @returns false: the call must wait for `drain` */
  #write(bytes: Uint8Array): boolean {
    const { response } = this.#exchange;
    if (this.#closing !== '') return this.#writePart(this.#textOf(bytes));
    const text = this.#textOf(bytes.subarray(prefixBytes));
    const hasParts = messageLength(bytes) > bytes.length - prefixBytes;
    if (!this.#sendsMany && !hasParts) {
      send(response, 200, text, jsonType);
      return true;
    }
    if (!response.headersSent) response.writeHead(200, { 'content-type': jsonType });
    if (hasParts) this.#closing = '}\n';
    return response.write(hasParts ? text.slice(0, -1) : `{"result":${text}}\n`);
  }

  /** Appends the items of one part of a reply to the list in the response.
   * @param text the part as `{"name":[…]}`, or `{}` if its list is empty */
  #writePart(text: string): boolean {
    if (text === '{}') return true;
    const start = this.#closing === '}\n' ? 1 : text.indexOf('[') + 1;
    this.#closing = ']}\n';
    return this.#exchange.response.write(Buffer.from(`,${text.slice(start, -2)}`));
  }

  #fail(error: GrpcError): void {
    const { response } = this.#exchange;
    if (!response.headersSent) sendError(response, error);
    else if (this.#closing !== '') response.destroy();
    else response.end(`${printable(JSON.stringify({ error: errorJson(error) }))}\n`);
  }
}
