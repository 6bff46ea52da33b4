/**
 * Serves APIs by gRPC over HTTP/2, and as JSON over both versions of HTTP. The first bytes of a
 * connection show which of them it speaks.
 *
 * Invariant: after `leave` no request reaches the replica any more. Clients are asked to leave
 * first, and resume their watches elsewhere.
 */

import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { gunzipSync } from 'node:zlib';
import type { Clock, Timer } from '../../base/clock.js';
import type { Log } from '../../base/log.js';
import type { Meters } from '../../base/meters.js';
import type { MethodName } from '../../base/tracer.js';
import type { Usage } from '../../base/usage.js';
import { GrpcCalls, type GrpcOptions, isGrpc, rejectCall } from '../../grpc/grpc-calls.js';
import type { ClientPath, Method } from '../../grpc/methods.js';
import { Http2Connection, type Http2Owner, preface } from '../../http2/http2-connection.js';
import type { ReplicaApi } from '../../replica/api.js';
import type { Audit } from '../base/audit.js';
import type { HostRules } from '../base/foreign-page.js';
import type { Front } from '../base/front.js';
import { Gate } from '../base/gate.js';
import { LocalState } from '../base/local-state.js';
import type { LoginOptions } from '../base/logins.js';
import { ServerSession } from '../base/server-session.js';
import type { Api, Backend } from './api.js';
import { Http1Bridge } from './http1-bridge.js';
import { answerJson, type JsonGatewayDeps } from './json-gateway.js';

/** How often connections check their timeouts, milliseconds. */
const tickMillis = 100;

/** A new or JSON connection is closed after this time without data, milliseconds. */
const silentMillisMax = 30_000;

/** A client that is not served has this long to ask and to read why, milliseconds. */
const rejectedMillisMax = 2000;

/** While more bytes wait for a client, we do not read from it. */
const unreadBytesMax = 1024 * 1024;

/** After a read with more new calls, a connection waits for the next turn. */
const callsPerReadMax = 512;

/** The memory for open requests of HTTP/2, and again for unfinished bodies of JSON, bytes. */
const heldBytesDefault = 256 * 1024 * 1024;

/** A call with less memory has received little more than its headers, bytes. */
const smallCallBytes = 4096;

/** Largest message, bytes: etcd's limit of 1.5 MiB, and the 512 KiB that it allows in addition. */
const messageBytesDefault = 2 * 1024 * 1024;
const additionalBytes = 512 * 1024;

/** What the front works with. */
export interface GrpcFrontDeps extends HostRules {
  readonly clock: Clock;
  readonly log: Log;
  /** Creates the APIs for a replica. */
  readonly apis: (backend: Backend) => readonly Api[];
  readonly logins: LoginOptions;
  /** @default there is no audit log */
  readonly audit?: Audit | undefined;
  /** @default calls are not counted */
  readonly meters?: Meters;
  /** Answers requests for pages that belong to no API. @returns false: it is none of them */
  readonly pages?: (
    request: IncomingMessage,
    response: ServerResponse,
    client: ClientPath,
  ) => boolean;
  /** etcd's limit for requests, if it raises that for messages. @default etcd's */
  readonly requestBytesMax?: number;
  /** @default `heldBytesDefault` */
  readonly heldBytesMax?: number;
}

/** The replica in use, and the APIs that use it. */
interface Served extends Backend {
  readonly apis: readonly Api[];
  /** By path, such as `/etcdserverpb.KV/Range`. */
  readonly methods: ReadonlyMap<string, Method>;
}

/** The front end for gRPC and JSON. */
export class GrpcFront implements Front {
  readonly #deps: GrpcFrontDeps;
  readonly #options: GrpcOptions;
  readonly #connections = new Set<GrpcConnection>();
  /** Those with open calls, or with new bytes. The others need no tick. */
  readonly #active = new Set<GrpcConnection>();
  /** The sum of all ticks, milliseconds. */
  #nowMillis = 0;
  readonly #http: Server;
  /** The HTTP/1.1 connections. */
  readonly #sockets = new Map<Socket, ClientPath>();
  #served: Served | null = null;
  #timer: Timer | null = null;
  /** The memory of open requests: as at the last tick, and what has come since. */
  readonly #memory: { used: number; readonly limit: number; overflows: number };

  constructor(deps: GrpcFrontDeps) {
    this.#deps = deps;
    this.#memory = { used: 0, limit: deps.heldBytesMax ?? heldBytesDefault, overflows: 0 };
    const methodAt = (path: string): Method | undefined => this.#served?.methods.get(path);
    const raised = (deps.requestBytesMax ?? 0) + additionalBytes;
    const messageBytesMax = Math.max(messageBytesDefault, raised);
    const leaderlessMillis = (): number | null =>
      this.#served?.replica.leaderless()?.millis ?? null;
    this.#options = { methodAt, leaderlessMillis, messageBytesMax, gunzip };
    const gateway: JsonGatewayDeps = {
      apis: () => this.apis,
      methodAt,
      bodyBytesMax: 2 * messageBytesMax,
      bodies: { bytesLeft: this.#memory.limit },
      hostNames: deps.hostNames,
      hostWhitelist: deps.hostWhitelist ?? [],
    };
    this.#http = createServer((request, response) => {
      const client = this.#sockets.get(request.socket);
      if (client?.rejection !== undefined) {
        const headers = { 'content-type': 'text/plain; charset=utf-8', connection: 'close' };
        return void response.writeHead(403, headers).end(`${client.rejection}\n`);
      }
      if (client === undefined || deps.pages?.(request, response, client)) return;
      answerJson({ request, response, client }, gateway).catch((error: Error) => {
        // A client may leave before it has sent its whole request.
        if (request.complete) {
          deps.log.error(
            { error: error.stack ?? error.message },
            'a request could not be answered',
          );
        }
        response.destroy();
      });
    });
  }

  get clients(): number {
    return this.#connections.size + this.#sockets.size;
  }

  /** Decides what the clients of this port may do; null: none is served now. */
  get gate(): Gate | null {
    return this.#served?.gate ?? null;
  }

  /** The APIs that are served now. */
  get apis(): readonly Api[] {
    return this.#served?.apis ?? [];
  }

  serve(replica: ReplicaApi): void {
    const { clock, log, logins, audit } = this.#deps;
    const session = new ServerSession(replica, clock);
    const local = new LocalState(replica, session, clock);
    const parts = { replica, clock, session, local };
    const backend = { ...parts, gate: new Gate({ ...parts, log, audit }, logins) };
    // Scripts that start etcd wait for these words.
    local.start(() => log.info({}, 'ready to serve client requests'));
    const apis = this.#deps.apis(backend);
    const methods = new Map<string, Method>();
    for (const [service, ofService] of apis.flatMap(({ services }) => Object.entries(services))) {
      for (const [name, method] of Object.entries(ofService)) {
        const type = typeOf(method);
        const meter = this.#deps.meters?.method({ protocol: 'grpc', service, method: name, type });
        methods.set(`/${service}/${name}`, meter === undefined ? method : { ...method, meter });
      }
    }
    this.#served = { ...backend, apis, methods };
  }

  /** Clients resume their watches at another server. */
  leave(): void {
    for (const api of this.apis) api.leave?.();
    this.#served?.session.stop();
    this.#served?.local.stop();
    this.#served?.gate.stop();
    this.#served = null;
    this.#timer?.cancel();
    this.#timer = null;
    for (const connection of this.#connections) connection.leave();
    this.#connections.clear();
    this.#active.clear();
    for (const socket of this.#sockets.keys()) socket.destroy();
  }

  usages(): readonly Usage[] {
    const ofApis = this.apis.flatMap((api) => api.usages?.() ?? []);
    return [{ name: 'grpc-requests', unit: 'bytes', ...this.#memory }, ...ofApis];
  }

  /** Serves a connection until it closes. Its TLS handshake, if any, is complete. */
  accept(socket: Socket, client: ClientPath): void {
    socket.on('error', () => undefined);
    const isServed = client.rejection === undefined;
    const limitMillis = isServed ? silentMillisMax : rejectedMillisMax;
    const late = this.#deps.clock.after(limitMillis, () => socket.destroy());
    socket.once('close', () => late.cancel());
    socket.once('data', (first) => {
      if (isServed) late.cancel();
      if (this.#served === null) socket.destroy();
      else if (preface.startsWith(String(first.subarray(0, 4))))
        this.#acceptHttp2(socket, client, first);
      else this.#acceptHttp1(socket, client, first);
    });
    socket.resume();
  }

  #acceptHttp1(socket: Socket, client: ClientPath, first: Uint8Array): void {
    socket.pause();
    socket.unshift(first);
    this.#serveHttp1(socket, client);
    // Otherwise Node's parser reads by itself, and floods of tiny reads are not seen.
    socket.on('data', () => undefined);
    socket.setTimeout(silentMillisMax);
    socket.resume();
  }

  #serveHttp1(socket: Socket, client: ClientPath): void {
    this.#sockets.set(socket, client);
    // Each open request listens for its end.
    socket.setMaxListeners(0);
    socket.once('close', () => this.#sockets.delete(socket));
    this.#http.emit('connection', socket);
  }

  #acceptHttp2(socket: Socket, client: ClientPath, first: Uint8Array): void {
    const calls = new GrpcCalls(this.#options, client);
    const { host, rejection } = client;
    const serve = (inner: Socket): void => this.#serveHttp1(inner, client);
    const bridge = new Http1Bridge({ clock: this.#deps.clock, host, serve });
    const request: Http2Owner['request'] = (stream, headers, isLast) => {
      if (!isGrpc(headers)) return bridge.open(stream, headers, isLast);
      if (rejection !== undefined) return rejectCall(stream, rejection);
      return calls.open(stream, headers, isLast);
    };
    const connection = new GrpcConnection(socket, this.#deps, calls, request);
    this.#connections.add(connection);
    socket.once('close', () => this.#connections.delete(connection));
    const receive = (bytes: Uint8Array): void => {
      if (connection.isIdle) {
        connection.advance(this.#nowMillis);
        this.#active.add(connection);
      }
      const before = connection.heldBytes;
      connection.receive(bytes);
      this.#memory.used += connection.heldBytes - before;
      if (this.#memory.used > this.#memory.limit) this.#freeMemory();
    };
    socket.on('data', receive);
    receive(first);
    this.#tick();
  }

  #tick(): void {
    if (this.#timer !== null || this.#connections.size === 0) return;
    this.#timer = this.#deps.clock.after(tickMillis, () => {
      this.#timer = null;
      this.#memory.used = 0;
      this.#nowMillis += tickMillis;
      for (const connection of this.#active) {
        connection.advance(this.#nowMillis);
        if (connection.isIdle) this.#active.delete(connection);
        this.#memory.used += connection.heldBytes;
      }
      this.#tick();
    });
  }

  /** Closes the connections that hold the most, and those that hold nearly as much in small
   * calls. Otherwise each of an attacker's other connections would fill the memory again, and small
   * calls take much time to fill it. */
  #freeMemory(): void {
    const memory = this.#memory;
    // Calls may have ended since the last tick.
    memory.used = [...this.#active].reduce((sum, { heldBytes }) => sum + heldBytes, 0);
    if (memory.used <= memory.limit) return;
    const sorted = [...this.#active].sort((a, b) => b.heldBytes - a.heldBytes);
    const manyBytes = (sorted[0]?.heldBytes ?? 0) / 2;
    for (const connection of sorted) {
      const isAlike = connection.heldBytes >= manyBytes && connection.hasSmallCalls;
      if (memory.used <= memory.limit && !isAlike) continue;
      memory.used -= connection.heldBytes;
      memory.overflows += 1;
      connection.cut();
    }
  }
}

function typeOf(method: Method): MethodName['type'] {
  if ('open' in method) return 'bidi_stream';
  return method.sendsMany ? 'server_stream' : 'unary';
}

function gunzip(bytes: Uint8Array, maxOutputLength: number): Uint8Array | null {
  try {
    return gunzipSync(bytes, { maxOutputLength });
  } catch {
    return null;
  }
}

class GrpcConnection {
  readonly #socket: Socket;
  readonly #log: Log;
  readonly #clock: Clock;
  readonly #http2: Http2Connection;
  readonly #calls: GrpcCalls;
  #willFlush = false;
  #nowMillis = 0;

  constructor(
    socket: Socket,
    { clock, log }: GrpcFrontDeps,
    calls: GrpcCalls,
    request: Http2Owner['request'],
  ) {
    this.#socket = socket;
    this.#log = log;
    this.#clock = clock;
    this.#calls = calls;
    this.#http2 = new Http2Connection({
      request,
      hasOutput: () => {
        if (this.#willFlush) return;
        this.#willFlush = true;
        clock.afterTurn(this.#flush);
      },
    });
    socket.setNoDelay(true);
    socket.on('drain', this.#flush);
    socket.on('error', () => undefined);
    socket.on('close', () => this.#http2.closed());
  }

  /** An error in our code ends only the connection, not the server. */
  receive(bytes: Uint8Array): void {
    try {
      const { streamCount, heldBytes } = this.#http2;
      this.#http2.receive(bytes);
      if (this.#http2.wasFlooded) {
        // Its client may not read the reason, and would then go on sending.
        this.#flush();
        this.cut(heldBytes);
      } else if (this.#http2.streamCount - streamCount > callsPerReadMax) this.#yield();
    } catch (error) {
      this.#log.error({ error: (error as Error).stack }, 'a request could not be answered');
      this.#socket.destroy();
    }
  }

  get isIdle(): boolean {
    return this.#http2.streamCount === 0;
  }

  advance(nowMillis: number): void {
    const elapsedMillis = nowMillis - this.#nowMillis;
    if (elapsedMillis === 0) return;
    this.#nowMillis = nowMillis;
    this.#http2.tick(elapsedMillis);
    this.#calls.tick(elapsedMillis);
  }

  get heldBytes(): number {
    return this.#http2.heldBytes;
  }

  get hasSmallCalls(): boolean {
    return this.heldBytes < smallCallBytes * this.#http2.streamCount;
  }

  /** Ends it at once, as a flood. */
  cut(heldBytes = this.heldBytes): void {
    this.#http2.closed();
    this.#socket.emit('flood', heldBytes);
    this.#socket.destroy();
  }

  leave(): void {
    this.#http2.leave();
    this.#http2.closed();
    this.#flush();
  }

  /** Lets other connections go first. Node would read up to 2 MiB in one turn. */
  #yield(): void {
    this.#socket.pause();
    this.#clock.afterTurn(() => {
      if (this.#socket.writableLength <= unreadBytesMax) this.#socket.resume();
      else this.#socket.once('drain', () => this.#socket.resume());
    });
  }

  readonly #flush = (): void => {
    this.#willFlush = false;
    const socket = this.#socket;
    if (socket.destroyed || !socket.writable) return;
    const chunks = this.#http2.takeOutput(socket.writableLength);
    socket.cork();
    for (const chunk of chunks) socket.write(chunk);
    socket.uncork();
    if (this.#http2.isOver) socket.destroySoon();
    else if (socket.writableLength > unreadBytesMax && !socket.isPaused()) {
      // Headers have no flow control: a client that reads nothing may also ask nothing more.
      socket.pause();
      socket.once('drain', () => socket.resume());
    }
  };
}
