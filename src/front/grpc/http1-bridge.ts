/**
 * Serves the requests of HTTP/2 that are not gRPC: JSON, metrics and the console. Browsers, curl
 * and proxies all offer both versions of HTTP, and gRPC behind a proxy needs HTTP/2. So each such
 * request is passed to the server for HTTP/1.1, on a connection in memory. Source: docs/adr/0105.
 *
 * Invariant: neither side can make the bridge buffer more than a window of the other.
 */

import { type ClientRequest, type IncomingMessage, request } from 'node:http';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { Clock } from '../../base/clock.js';
import { type HeaderList, headerOf } from '../../http2/hpack.js';
import type { RequestReceiver } from '../../http2/http2-connection.js';
import type { Http2Stream } from '../../http2/http2-stream.js';

/** Estimated memory of a request's two parsers and streams, bytes. */
const requestCost = 64 * 1024;

/** Most open requests of a connection. Browsers and proxies stop at about 100. */
const openRequestsMax = 256;

/** How long a client may take to send a body, milliseconds. */
const bodyMillisMax = 60_000;

/** No more of a response is read while this many bytes of it wait for the client. */
const queuedBytesMax = 64 * 1024;

/** Headers of HTTP/1.1 that HTTP/2 forbids. Source: RFC 9113, section 8.2.2. */
const connectionHeaders = new Set(['connection', 'keep-alive', 'transfer-encoding']);

/** One end of a connection in memory. When it is destroyed, the other one is too. */
class MemorySocket extends Duplex {
  other: MemorySocket = this;
  readonly remoteAddress: string | undefined;
  /** Lets the other end write again. */
  #wanted: (() => void) | null = null;

  constructor(remoteAddress?: string) {
    super();
    this.remoteAddress = remoteAddress;
  }

  /** The bridge has the time limit. */
  setTimeout(): this {
    return this;
  }

  override _read(): void {
    const wanted = this.#wanted;
    this.#wanted = null;
    wanted?.();
  }

  override _write(bytes: Uint8Array, _encoding: string, done: () => void): void {
    // Node's parsers must not be called from their own callbacks.
    queueMicrotask(() => {
      if (this.other.push(bytes)) done();
      else this.other.#wanted = done;
    });
  }

  override _destroy(_error: Error | null, done: () => void): void {
    this.other.destroy();
    done();
  }
}

export interface Http1BridgeDeps {
  readonly clock: Clock;
  /** The IP address of the client. */
  readonly host: string | undefined;
  /** Takes the server's end of a connection in memory. */
  readonly serve: (socket: Socket) => void;
}

/** Passes on the requests of one connection, and their responses back. */
export class Http1Bridge {
  readonly #deps: Http1BridgeDeps;
  #openRequests = 0;

  constructor(deps: Http1BridgeDeps) {
    this.#deps = deps;
  }

  /** See `Http2Owner.request`. */
  open(stream: Http2Stream, headers: HeaderList, isLast: boolean): RequestReceiver {
    if (this.#openRequests >= openRequestsMax) return reject(stream, '429');
    const { clock, host, serve } = this.#deps;
    const [near, far] = [new MemorySocket(), new MemorySocket(host)];
    [near.other, far.other] = [far, near];
    const outgoing = requestOver(near, headers);
    if (outgoing === null) return reject(stream, '400');
    const late = clock.after(bodyMillisMax, () => outgoing.writableEnded || near.destroy());
    this.#openRequests += 1;
    near.once('close', () => {
      this.#openRequests -= 1;
      late.cancel();
    });
    serve(far as unknown as Socket);
    outgoing.on('response', (response) => {
      respond(stream, response);
      response.on('close', () => near.destroy());
    });
    outgoing.on('error', () => stream.reset());
    outgoing.on('drain', () => stream.setPaused(false));
    if (isLast) outgoing.end();
    return {
      get heldBytes() {
        return requestCost + (outgoing.writableNeedDrain ? outgoing.writableLength : 0);
      },
      data: (bytes, isEnd) => {
        if (!outgoing.write(Buffer.from(bytes))) stream.setPaused(true);
        if (isEnd) outgoing.end();
      },
      cancelled: () => near.destroy(),
    };
  }
}

function reject(stream: Http2Stream, status: string): RequestReceiver {
  stream.respond([':status', status], true);
  return { data: () => undefined, cancelled: () => undefined };
}

/** Begins a request of HTTP/1.1; null: it cannot have this method, path or header. */
function requestOver(socket: MemorySocket, list: HeaderList): ClientRequest | null {
  const headers: Record<string, string> = { host: headerOf(list, ':authority') ?? 'localhost' };
  for (let at = 0; at < list.length; at += 2) {
    const name = list[at] as string;
    if (!name.startsWith(':')) headers[name] = list[at + 1] as string;
  }
  // Otherwise Node sends the body of a GET unframed, and the server takes it for a second request.
  if (headers['content-length'] === undefined) headers['transfer-encoding'] = 'chunked';
  const [method, path] = [headerOf(list, ':method'), headerOf(list, ':path')];
  try {
    const outgoing = request({ method, path, headers, createConnection: () => socket });
    // Node checks how the headers fit together only when it writes them.
    outgoing.flushHeaders();
    return outgoing;
  } catch {
    return null;
  }
}

function respond(stream: Http2Stream, response: IncomingMessage): void {
  const headers = Object.entries(response.headers)
    .filter(([name]) => !connectionHeaders.has(name))
    .flatMap(([name, value]) => [name, String(value)]);
  stream.respond([':status', String(response.statusCode), ...headers]);
  stream.onDrained(() => response.resume());
  response.on('data', (bytes: Uint8Array) => {
    stream.send(bytes);
    if (stream.queuedBytes > queuedBytesMax) response.pause();
  });
  response.on('error', () => undefined);
  response.on('close', () => (response.complete ? stream.end() : stream.reset()));
}
