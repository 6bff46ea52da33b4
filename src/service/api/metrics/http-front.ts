/**
 * HTTP pages for monitoring: etcd's health checks, `/ready` for tools that start and replace
 * servers, `/metrics` for Prometheus, `/status` for programs. They are read-only and contain no
 * keys, values or records. While authentication is on, `/metrics` and `/status` need the permission
 * for the action `metrics`. Without it, strangers get no `/status`, which has the addresses and
 * settings of all members. The pages have a port of their own. `/metrics` is also served on the
 * ports for clients.
 *
 * Invariant: the number of open sockets is limited, and only the method and path of a request are
 * kept.
 */

import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo, Server, Socket } from 'node:net';
import { assert } from '../../../core/base/assert.ts';
import { formatAddress, hostOf, portOf } from '../../../core/base/encoding/addresses.ts';
import { type ErrorInfo, invalidInput } from '../../../core/base/errors.ts';
import type { Usage } from '../../../core/base/metrics/usage.ts';
import { listenAt } from '../../../core/transport/network/listen.ts';
import { type ClientPath, isForwarded } from '../../../core/transport/port/client-path.ts';
import type { ReplicaApi } from '../../serving/api.ts';
import { action, toRead } from '../../state/commands/auth-commands.ts';
import { type Credentials, Principal } from '../auth/authorizer.ts';
import { type HostRules, validateHost } from '../auth/foreign-page.ts';
import { type Page as ApiPage, statusFor } from '../common/api.ts';
import type { Front, FrontDeps } from '../common/front.ts';
import { countShards } from './shard-counts.ts';

/** The most open connections to the port for monitoring. */
const connectionsMax = 64;

/** The most unanswered requests on one connection to the port for monitoring. The limit is needed
 * because no memory budget counts their responses. */
const pipelinedMax = 4;

/** A request that is not complete after this time is dropped, milliseconds. */
const requestMillisMax = 5000;

const limits = {
  handshakeTimeout: requestMillisMax,
  requestTimeout: requestMillisMax,
  headersTimeout: requestMillisMax,
  maxHeaderSize: 8192,
};

const toMonitor = [toRead(action('metrics'))];

/** The HTTP status for a denied request, by the code of the error. @default 401 */
const statusOf: Partial<Record<ErrorInfo['code'], number>> = {
  PERMISSION_DENIED: 403,
  OVERLOADED: 429,
  NO_LEADER: 503,
  STOPPING: 503,
};

type Client = Partial<ClientPath> & { readonly isOnOwnPort?: true };

/** The HTTP response for a monitoring page. `code` is its status, and `type` its content type. */
interface Page {
  readonly code: number;
  readonly type: string;
  readonly body: string | Buffer;
}

/** TLS for the port that serves metrics, health and status. */
export interface MetricsTls {
  /** Makes an HTTPS server with these limits. */
  createServer(options: typeof limits): Server;
  /** Identifies the client of a socket whose TLS handshake is complete. */
  clientOf(socket: Socket): ClientPath;
}

export interface HttpFrontDeps extends FrontDeps, HostRules {
  /** TLS for the port for monitoring. @default the port has no TLS */
  readonly tls?: MetricsTls;
  /** Addresses that do not use `tls`. @default none */
  readonly plainAddresses?: readonly string[];
  /** Finds out whether a client is served without credentials. */
  readonly admission: (
    socket: Socket,
    answer: (isAdmitted: boolean, isOpen?: boolean) => void,
  ) => void;
  /** Whether a socket leads to a program of this machine. */
  readonly staysOnThisHost: (socket: Socket) => boolean;
  /** Answers one of etcd's health checks as the ports for clients would; undefined: there is no
   * such check now. */
  readonly healthPage: (path: string, query: URLSearchParams) => ApiPage | undefined;
  /** How much of each limit of the server is used. */
  readonly usages: () => readonly Usage[];
}

export class HttpFront implements Front {
  readonly #deps: HttpFrontDeps;
  #replica: ReplicaApi | null = null;
  /** The open ports for monitoring, by their addresses. */
  readonly #servers = new Map<string, Server>();
  /** The page of metrics that is about to be built; null: none is. All requests of one turn of the
   * event loop share it, because there may be thousands. */
  #nextMetrics: Promise<Page> | null = null;
  /** The connections to the port for monitoring, including those in their TLS handshake. */
  readonly #sockets = new Set<Socket>();

  constructor(deps: HttpFrontDeps) {
    this.#deps = deps;
  }

  serve(replica: ReplicaApi): void {
    this.#replica = replica;
  }

  /** No effect: the pages show the old replica until `serve` brings a new replica. */
  leave(): void {}

  /** Serves the pages only at these addresses. @throws QuorateError if an address is not
   * available; the pages then stay where they were. */
  async listen(addresses: readonly string[]): Promise<void> {
    const before = [...this.#servers.keys()];
    const moveTo = async (all: readonly string[]): Promise<void> => {
      await this.close();
      for (const address of new Set(all)) await this.#open(address);
    };
    try {
      await moveTo(addresses);
    } catch (error) {
      await moveTo(before);
      throw error;
    }
  }

  /** Serves `/metrics` on a port for clients.
   * @returns false: the request is for another path, and was not answered */
  answers(request: IncomingMessage, response: ServerResponse, client: Client): boolean {
    if (request.url?.split('?', 1)[0] !== '/metrics') return false;
    void this.#answer(request, response, client);
    return true;
  }

  /** Closes the ports and every socket. */
  async close(): Promise<void> {
    const closed = [...this.#servers.values()].map((one) => new Promise((done) => one.close(done)));
    this.#servers.clear();
    for (const socket of this.#sockets) socket.destroy();
    await Promise.all(closed);
  }

  async #open(address: string): Promise<void> {
    const { plainAddresses, log } = this.#deps;
    const tls = plainAddresses?.includes(address) ? undefined : this.#deps.tls;
    const server: Server = tls?.createServer(limits) ?? createServer(limits);
    const tlsClients = new WeakMap<Socket, ClientPath | undefined>();
    server.on('connection', (socket) => {
      this.#sockets.add(socket);
      socket.once('close', () => this.#sockets.delete(socket));
    });
    server.prependListener('secureConnection', (socket) => {
      tlsClients.set(socket, tls?.clientOf(socket));
    });
    const unanswered = new WeakMap<Socket, Set<ServerResponse>>();
    server.on('request', (request: IncomingMessage, response: ServerResponse) => {
      const open = unanswered.get(request.socket) ?? new Set();
      if (open.size === pipelinedMax) return void request.socket.destroy();
      unanswered.set(request.socket, open.add(response));
      response.once('finish', () => open.delete(response));
      void this.#answer(request, response, {
        host: request.socket.remoteAddress?.replace(/^::ffff:/, ''),
        isOnThisHost: this.#deps.staysOnThisHost(request.socket),
        ...tlsClients.get(request.socket),
        isOnOwnPort: true,
      });
    });
    server.maxConnections = connectionsMax;
    const where = await listening(server, address);
    this.#servers.set(address, server);
    const fields = { address: where, tls: tls !== undefined };
    log.info(fields, 'serving metrics, health and status over HTTP');
  }

  get #served(): ReplicaApi {
    assert(this.#replica !== null, 'a replica is served before the port is open');
    return this.#replica;
  }

  async #answer(request: IncomingMessage, response: ServerResponse, client: Client): Promise<void> {
    const { code, type, body } = await this.#page(request, client).catch(this.#error);
    response.writeHead(code, {
      'content-type': type,
      'content-length': Buffer.byteLength(body),
      'cache-control': 'no-store',
      'x-content-type-options': 'nosniff',
      ...(code === 401 && { 'www-authenticate': 'Basic realm="Quorate", charset="UTF-8"' }),
      ...(code === 405 && { allow: 'GET, HEAD' }),
    });
    response.end(request.method === 'HEAD' ? undefined : body);
  }

  /** Why a request for `/status` or `/metrics` is denied; null: it is allowed. The check needs no
   * leader, since metrics matter most while there is none.
   * @param token the header `authorization`: a token, or a name and a password (RFC 7617) */
  async #denial(path: string, { client, token }: Credentials): Promise<ErrorInfo | null> {
    const authorizer = this.#deps.authorizer();
    if (authorizer === null) {
      const isOff = this.#served.auth?.state.tokenKey == null && !this.#served.isAuthPending();
      const isOpen = isOff && !client.needsLogin;
      return isOpen ? null : { code: 'STOPPING', message: 'this server is stopping' };
    }
    const [, basic] = /^Basic (.*)$/i.exec(token ?? '') ?? [];
    const principal = new Principal(authorizer, 'metrics', {
      client,
      token: basic === undefined ? token : undefined,
    });
    const [name = '', ...parts] = String(Buffer.from(basic ?? '', 'base64')).split(':');
    const failure = await new Promise<ErrorInfo | null>((resolve) => {
      if (basic === undefined) resolve(null);
      else principal.logIn(name, parts.join(':'), resolve);
    });
    return authorizer.decide(principal, path, failure ?? principal.denial(() => toMonitor));
  }

  #isStranger({ socket, headers }: IncomingMessage, { isCertified }: Client): Promise<boolean> {
    return new Promise((resolve) => {
      if (isCertified) return resolve(false);
      this.#deps.admission(socket, (isAdmitted, isOpen) => {
        resolve(!isOpen && (!isAdmitted || isForwarded(headers)));
      });
    });
  }

  async #page(request: IncomingMessage, client: Client): Promise<Page> {
    const { method, url = '', headers, socket: requester } = request;
    if (client.rejection !== undefined) return plain(403, client.rejection);
    const isExempt = client.isOnOwnPort ?? client.usesTls ?? false;
    const rejection = validateHost(headers, this.#deps, isExempt);
    if (rejection !== null) return plain(rejection.status, rejection.message);
    if (method !== 'GET' && method !== 'HEAD') return plain(405, 'only GET is allowed');
    const [path = '', query] = url.split('?');
    if (path === '/status' || path === '/metrics') {
      const needsLogin =
        client.needsLogin || (path === '/status' && (await this.#isStranger(request, client)));
      const denial = await this.#denial(path, {
        client: { ...client, needsLogin },
        token: headers.authorization,
      });
      if (denial !== null) return plain(statusOf[denial.code] ?? 401, denial.message);
    }
    const isCheck = /^\/(?:health|livez|readyz)\b/.test(path);
    const check = isCheck ? this.#deps.healthPage(path, new URLSearchParams(query)) : undefined;
    if (check !== undefined) return pageOf(check.status, check.body);
    switch (path) {
      // etcd's health checks get this far only while no replica serves clients. The process is
      // alive then, but not ready.
      case '/livez':
        return plain(200, 'ok');
      case '/health':
      case '/readyz':
        return plain(503, 'this server serves no clients now');
      case '/ready':
        return this.#ready();
      case '/status': {
        const isOnThisHost = requester.remoteAddress === requester.localAddress;
        return pageOf(200, statusFor(this.#served, { isOnThisHost }));
      }
      case '/metrics':
        this.#nextMetrics ??= this.#metricsPage();
        return this.#nextMetrics;
      default:
        return plain(404, 'not found: use /health, /livez, /ready, /status or /metrics');
    }
  }

  async #metricsPage(): Promise<Page> {
    await new Promise<void>((later) => this.#deps.clock.afterTurn(later));
    this.#nextMetrics = null;
    // The module is loaded only now, because many servers are never asked for metrics.
    const { metricsText, metricsType } = await import('./metrics.ts');
    const replica = this.#served;
    const body = await metricsText({
      shards: await countShards(replica),
      status: replica.status(),
      details: replica.details(),
      revision: replica.revision,
      usages: this.#deps.usages(),
      meters: this.#deps.meters,
    });
    return { code: 200, type: metricsType, body: Buffer.from(body) };
  }

  /** Logs an exception of a page, and makes a response of it, so that the exception does not end
   * the server. */
  readonly #error = (error: Error): Page => {
    this.#deps.log.error({ error: error.stack ?? error.message }, 'an HTTP request failed');
    return plain(500, 'internal error: see the log of the server');
  };

  /** The page `/ready`. A server is ready if it can serve clients now and has a vote or could take
   * one, or if it is a bootstrap member that waits for the other bootstrap members to start. */
  #ready(): Page {
    if (this.#served.isStopping) return plain(503, 'not ready: it is stopping');
    if (this.#served.isDrained) {
      return plain(503, 'not ready: it is drained until "quorate members undrain"');
    }
    const { leader, members, self } = this.#served.status();
    // A server with a new disk is not ready while its former member votes. Otherwise an operator
    // who kills one server after another, and replaces its disk, would end with a majority of
    // voters that never come back.
    const old = members.find(({ name, memberId, role, health }) => {
      const isFormer = name === self.name && memberId < (self.memberId ?? 0);
      return isFormer && role === 'voter' && health !== 'alive';
    });
    if (old !== undefined) {
      return plain(503, `not ready: it has not replaced its former member ${old.memberId} yet`);
    }
    // A new member's log begins with configurations from before its admission, so it may know a
    // leader without being in the configuration yet.
    const own = members.find(({ memberId }) => memberId === self.memberId);
    if (leader !== null && own !== undefined) {
      if (own.role === 'learner' && own.problem !== null) {
        return plain(503, `not ready: it could not take a vote (${own.problem})`);
      }
      // While it catches up, the server holds back gRPC handshakes, so a rolling restart must not
      // go on.
      if (this.#deps.authorizer()?.local.isCatchingUp) {
        return plain(503, 'not ready: it is catching up');
      }
      return plain(200, `ready: ${leader.name} leads`);
    }
    const line = `waits for ${self.waitingFor ?? (leader === null ? 'its start' : 'its log')}`;
    if (this.#served.isEarly) return plain(200, `ready to be found by others: ${line}`);
    return plain(503, `not ready: ${line}`);
  }
}

/** Opens the port. @returns the address in use, `host:port`. */
async function listening(server: Server, where: string): Promise<string> {
  await new Promise<void>((resolve, reject) => {
    const failed = ({ code, message }: NodeJS.ErrnoException): void => {
      const why = code === 'EADDRINUSE' ? 'the port is taken: choose another' : message;
      reject(invalidInput(`metrics-listen: cannot listen at ${where}: ${why}`));
    };
    server.once('error', failed);
    listenAt(server, { host: hostOf(where), port: portOf(where) }, () => {
      server.off('error', failed);
      resolve();
    });
  });
  const { address, port: actual } = server.address() as AddressInfo;
  return formatAddress({ host: address, port: actual });
}

function pageOf(code: number, body: object | string): Page {
  if (typeof body === 'string') return plain(code, body);
  return { code, type: 'application/json; charset=utf-8', body: `${JSON.stringify(body)}\n` };
}

function plain(code: number, line: string): Page {
  return { code, type: 'text/plain; charset=utf-8', body: `${line}\n` };
}
