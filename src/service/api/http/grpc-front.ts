/**
 * Serves APIs by gRPC over HTTP/2, and as JSON over both versions of HTTP. The first bytes of a
 * connection show which version the client speaks. Our library selects its own protocol by ALPN in
 * the TLS handshake.
 *
 * Invariant: after `leave` no request reaches the replica any more. Clients are asked to leave
 * first, and resume their watches elsewhere.
 */

import { createServer, type Server } from 'node:http';
import type { Socket } from 'node:net';
import { gunzipSync } from 'node:zlib';
import type { BaseDeps } from '../../../core/base/base-deps.ts';
import { Departures } from '../../../core/base/departures.ts';
import { formatAddress } from '../../../core/base/encoding/addresses.ts';
import { unlessThrown } from '../../../core/base/errors.ts';
import type { Meters } from '../../../core/base/metrics/meters.ts';
import type { MethodName } from '../../../core/base/metrics/tracer.ts';
import type { Usage } from '../../../core/base/metrics/usage.ts';
import { batchProtocol, senderOf } from '../../../core/transport/port/client-path.ts';
import { batchHeaders } from '../../proto/grpc/batch-headers.ts';
import type { Http2Stream, StreamListener } from '../../proto/grpc/http2-stream.ts';
import type { ReplicaApi } from '../../serving/api.ts';
import type { Account, ClientMemory } from '../admission/client-memory.ts';
import { Reader } from '../admission/read-turns.ts';
import type { Audit } from '../auth/audit.ts';
import { Authorizer, Principal } from '../auth/authorizer.ts';
import type { HostRules } from '../auth/foreign-page.ts';
import type { LoginOptions } from '../auth/logins.ts';
import type { Api, Backend } from '../common/api.ts';
import type { Front } from '../common/front.ts';
import { LocalState } from '../common/local-state.ts';
import { ServerSession } from '../common/server-session.ts';
import { GrpcCalls } from '../grpc/grpc-calls.ts';
import type { ClientPath, Method, TransportMethod } from '../grpc/methods.ts';
import { BatchSocket } from './batch-socket.ts';
import { holdHandshake } from './held-handshake.ts';
import { admit, type Exchange, isForConsole } from './http-exchange.ts';
import { Http2Session } from './http2-session.ts';
import { answerJson, hasPriority, type JsonGatewayDeps } from './json-gateway.ts';
import { joinReads, readInTurns, sessionValve, streamValve } from './socket-reads.ts';

/** After this time without data, TCP keepalive probes whether the client is still there,
 * milliseconds. */
const keepAliveMillis = 60_000;

/** A connection that has sent nothing yet, or that speaks HTTP/1.1, is closed after this time
 * without data, milliseconds. */
const silentMillisMax = 30_000;

/** A rejected client has this long to send a request and to read the reason, milliseconds. Then its
 * connection is closed. */
const rejectedMillisMax = 2000;

/** A server that is catching up holds back HTTP/2 handshakes. After this time without a leader,
 * milliseconds, it accepts calls anyway, so that their errors can say what it waits for. */
const searchMillisMax = 10_000;

/** The most bytes that Node reads from a socket at once. */
const socketReadBytes = 64 * 1024;

/** The default for the largest gRPC message, bytes: etcd's request limit of 1.5 MiB, plus the
 * 512 KiB that etcd allows in addition. */
const messageBytesDefault = 2 * 1024 * 1024;
const additionalBytes = 512 * 1024;

/** The dependencies and settings of the front end for gRPC and JSON. */
export interface GrpcFrontDeps extends BaseDeps, HostRules {
  /** Creates the APIs for a replica. */
  readonly apis: (backend: Backend) => readonly Api[];
  readonly logins: LoginOptions;
  readonly memory: ClientMemory;
  /** The audit log, for changes and rejected requests. @default there is no audit log */
  readonly audit?: Audit | undefined;
  /** Counts calls and connections for the metrics. @default nothing is counted */
  readonly meters?: Meters;
  /** Answers HTTP requests for pages that belong to no API, such as the metrics.
   * @returns false: the request is for no such page */
  readonly pages?: (exchange: Exchange, gateway: JsonGatewayDeps) => boolean;
  /** The configured limit for etcd requests, bytes. It can only raise the limit for gRPC messages.
   * @default etcd's default */
  readonly requestBytesMax?: number;
  /** Whether to accept the invalid `:authority` of old etcd clients. @default false */
  readonly repairsAuthority?: boolean;
}

/** The replica in use, and the APIs that use it. */
interface Served extends Backend {
  readonly apis: readonly Api[];
  /** The methods of all APIs by their gRPC path, such as `/etcdserverpb.KV/Range`. */
  readonly methods: ReadonlyMap<string, Method>;
}

/** What the front end needs in order to close a connection that carries gRPC calls. */
export interface Http2Connection {
  /** Sends GOAWAY, and closes the connection after the queued responses. */
  leave(): void;
  destroy(): void;
}

/** Serves the gRPC calls of one connection. */
export interface CallServer {
  readonly account: Account;
  open(stream: Http2Stream): StreamListener;
  /** Ends the calls and frees their memory. Call this when the connection has closed. */
  closed(): void;
}

/** The front end for gRPC and JSON. */
export class GrpcFront implements Front {
  readonly #deps: GrpcFrontDeps;
  readonly #departures: Departures;
  readonly #options: JsonGatewayDeps;
  readonly #connections = new Map<Http2Connection, GrpcCalls>();
  readonly #batchSockets = new Set<BatchSocket>();
  readonly #http: Server;
  /** The HTTP/1.1 connections. */
  readonly #sockets = new Map<Socket, Pick<Exchange, 'client' | 'account'>>();
  /** The HTTP/1.1 connections that were opened while this server was drained. Their clients may
   * know no other server, so these connections are not closed after a response. */
  readonly #cameDrained = new WeakSet<Socket>();
  #served: Served | null = null;

  constructor(deps: GrpcFrontDeps) {
    this.#deps = deps;
    this.#departures = new Departures(deps.clock);
    const raised = (deps.requestBytesMax ?? 0) + additionalBytes;
    this.#options = {
      clock: deps.clock,
      apis: () => this.apis,
      methodAt: (path) => this.#served?.methods.get(path),
      leaderlessMillis: () => this.#served?.replica.leaderless()?.millis ?? null,
      messageBytesMax: Math.max(messageBytesDefault, raised),
      gunzip,
      hostNames: deps.hostNames,
      hostWhitelist: deps.hostWhitelist ?? [],
    };
    this.#http = createServer((request, response) => {
      const connection = this.#sockets.get(request.socket);
      const readAheadBytes = request.method === 'POST' ? socketReadBytes : 0;
      if (this.#isDrained() && !this.#cameDrained.has(request.socket)) {
        response.setHeader('connection', 'close');
      }
      if (connection) this.#answer({ request, response, ...connection }, readAheadBytes);
    });
  }

  get clients(): number {
    return this.#connections.size + this.#batchSockets.size + this.#sockets.size;
  }

  /** Decides what the clients of this port may do; null: no replica is served now. */
  get authorizer(): Authorizer | null {
    return this.#served?.authorizer ?? null;
  }

  /** The APIs that are served now. */
  get apis(): readonly Api[] {
    return this.#served?.apis ?? [];
  }

  serve(replica: ReplicaApi): void {
    const { clock, log, logins, audit, memory } = this.#deps;
    const session = new ServerSession(replica, clock, { memory });
    const local = new LocalState(replica, session, clock);
    const parts = { replica, clock, session, local };
    const backend = { ...parts, authorizer: new Authorizer({ ...parts, log, audit }, logins) };
    // Scripts that start etcd wait for exactly this log message.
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

  askToLeave(): Promise<unknown> {
    return Promise.all(this.apis.map((api) => api.askToLeave?.()));
  }

  /** Stops serving the replica, and asks all clients to leave. They resume their watches at another
   * server. */
  leave(): void {
    for (const api of this.apis) api.leave?.();
    this.#served?.session.stop();
    this.#served?.local.stop();
    this.#served?.authorizer.stop();
    this.#served = null;
    for (const [connection, calls] of this.#connections) {
      calls.leave();
      connection.leave();
    }
    this.#connections.clear();
    for (const socket of this.#batchSockets) socket.leave();
    this.#batchSockets.clear();
    for (const socket of this.#sockets.keys()) socket.destroy();
  }

  usages(): readonly Usage[] {
    return [this.#deps.memory.usage(), ...this.apis.flatMap((api) => api.usages?.() ?? [])];
  }

  /** Serves a connection until it closes. Its TLS handshake, if any, is complete. */
  accept(socket: Socket, path: ClientPath): void {
    const address = formatAddress({ host: path.host ?? 'unknown', port: socket.remotePort ?? 0 });
    const disconnect = (): void => void socket.destroy();
    // A destroyed socket may have emitted `close` already, so its meter would never be closed.
    const activity = socket.destroyed ? undefined : this.#deps.meters?.activity;
    const meter = activity?.open({ address, disconnect, socket, isHttp: true });
    const client = { ...path, meter };
    socket.once('close', () => meter?.close());
    socket.on('error', () => undefined);
    // A watch may be silent for ever, so only TCP keepalive can find out that the client's machine
    // is gone.
    socket.setKeepAlive(true, keepAliveMillis);
    const isBatch = 'alpnProtocol' in socket && socket.alpnProtocol === batchProtocol;
    if (isBatch) return this.#acceptBatch(socket, client);
    const isServed = client.rejection === undefined || client.mayOpenConsole === true;
    const limitMillis = isServed ? silentMillisMax : rejectedMillisMax;
    const late = this.#deps.clock.after(limitMillis, () => socket.destroy());
    socket.once('close', () => late.cancel());
    socket.once('data', (first: Buffer) => {
      if (isServed) late.cancel();
      socket.pause();
      socket.unshift(first);
      const isHttp2 = 'PRI '.startsWith(String(first.subarray(0, 4)));
      const isHeld = (): boolean => isHttp2 && isServed && this.#isCatchingUp();
      holdHandshake(socket, { clock: this.#deps.clock, isHeld }, () => {
        if (this.#served === null) socket.destroy();
        else if (isHttp2) this.#acceptHttp2(socket, client);
        else this.#acceptHttp1(socket, client);
      });
    });
    socket.resume();
  }

  /** Serves gRPC on a connection of any implementation of HTTP/2. */
  acceptCalls(connection: Http2Connection, client: ClientPath): CallServer {
    const account = this.#deps.memory.open(() => connection.destroy());
    const calls = new GrpcCalls(this.#options, client, account);
    this.#connections.set(connection, calls);
    return {
      account,
      open: (stream) => calls.open(stream),
      closed: () => {
        this.#connections.delete(connection);
        calls.leave();
        account.close();
      },
    };
  }

  #isDrained(): boolean {
    return this.#served?.replica.isDrained === true;
  }

  /** Whether calls would wait or fail, only because this server lacks data that others have. */
  #isCatchingUp(): boolean {
    if (this.#served === null || !this.#served.local.isCatchingUp) return false;
    return (this.#served.replica.leaderless()?.millis ?? 0) < searchMillisMax;
  }

  #acceptHttp1(socket: Socket, client: ClientPath): void {
    if (this.#isDrained()) this.#cameDrained.add(socket);
    const account = this.#deps.memory.open(() => socket.destroy());
    this.#sockets.set(socket, { client, account });
    // Each open request listens for the socket's `close`, and Node would warn of more than ten
    // listeners.
    socket.setMaxListeners(0);
    socket.once('close', () => {
      this.#sockets.delete(socket);
      account.close();
    });
    this.#http.emit('connection', socket);
    account.reader = readInTurns(this.#deps.memory.reads, socket);
    // Without a `data` listener, Node's HTTP parser reads from the socket directly, and the
    // detection of floods does not see tiny reads.
    socket.on('data', () => undefined);
    socket.setTimeout(silentMillisMax);
    socket.resume();
  }

  #acceptBatch(socket: Socket, client: ClientPath): void {
    const { clock, messageBytesMax, methodAt } = this.#options;
    const { memory } = this.#deps;
    const method = methodAt(batchHeaders[':path'] as string) as TransportMethod | undefined;
    // A destroyed socket may have emitted `close` already, so its account would never be closed.
    if (method === undefined || socket.destroyed) return void socket.destroy();
    const deps = { clock, messageBytesMax, gunzip, method, memory, departures: this.#departures };
    const batch = new BatchSocket(socket, client, deps);
    this.#batchSockets.add(batch);
    socket.once('close', () => this.#batchSockets.delete(batch));
    readInTurns(memory.reads, socket);
    batch.listen();
  }

  #acceptHttp2(socket: Socket, client: ClientPath): void {
    const { clock, memory, repairsAuthority = false } = this.#deps;
    const valve = repairsAuthority ? streamValve(socket) : sessionValve(socket, clock);
    const reader = new Reader(valve, false);
    joinReads(memory.reads, socket, reader);
    const session: Http2Session = new Http2Session(socket, {
      clock,
      guard: (handle) => server.account.guard(handle),
      repairsAuthority,
      shouldBeLeft: () => this.#isDrained() || this.#isCatchingUp(),
      reads: memory.reads,
      reader,
      call: (stream) => server.open(stream),
      request: (request, response) => {
        const exchange = { request, response, client, account: server.account } as unknown;
        this.#answer(
          exchange as Exchange,
          request.stream.endAfterHeaders ? 0 : session.windowBytes,
        );
      },
    });
    const server: CallServer = this.acceptCalls(session, client);
    server.account.reader = reader;
    socket.once('close', () => server.account.guard(server.closed));
  }

  /** Answers an HTTP request that is not gRPC, as soon as `admit` has found memory for it. */
  #answer(received: Exchange, readAheadBytes: number): void {
    const path = senderOf(received.client, received.request.headers);
    const isExempt = path.mayOpenConsole && isForConsole(received.request);
    const exchange = { ...received, client: isExempt ? { ...path, rejection: undefined } : path };
    const { request, response, client, account } = exchange;
    const { log, pages } = this.#deps;
    const { authorizer } = this;
    if (authorizer === null) return void response.destroy();
    if (client.meter) client.meter.transport ??= 'json';
    const sender = { client, token: request.headers.authorization };
    if (!account.isAuthenticated && new Principal(authorizer, 'quorate.v1', sender).isLoggedIn) {
      account.authenticate();
    }
    admit(exchange, { readAheadBytes, hasPriority: hasPriority(request, this.#options) }, () => {
      if (pages?.(exchange, this.#options)) return;
      answerJson(exchange, this.#options).catch((error: Error) => {
        // A client may leave before it has sent its whole request, which is no error worth logging.
        if (!request.socket.destroyed) {
          log.error({ error: error.stack ?? error.message }, 'a request could not be answered');
        }
        response.destroy();
      });
    });
  }
}

function typeOf(method: Method): MethodName['type'] {
  if ('open' in method) return 'bidi_stream';
  return method.sendsMany ? 'server_stream' : 'unary';
}

function gunzip(bytes: Uint8Array, maxOutputLength: number): Uint8Array | null {
  return unlessThrown(() => gunzipSync(bytes, { maxOutputLength }));
}
