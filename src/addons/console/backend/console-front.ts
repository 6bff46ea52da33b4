/**
 * Serves the web console: its page at `/`, and under `/console/` its files and the methods that it
 * calls. The calls go through the JSON gateway. Source: docs/adr/0033.
 *
 * Invariants: the page and its files contain nothing about the cluster, so anyone gets them. All
 * else needs a request from the page's own origin, and an admitted user. Nothing changes unless
 * the console is set to `write`.
 */

import type { Timer } from '../../../core/base/clock.ts';
import type { ErrorCode, ErrorInfo } from '../../../core/base/errors.ts';
import {
  ConsoleDefinition,
  type Ticket,
  type WaitingServer,
} from '../../../proto/generated/quorate/console/v1/console.ts';
import {
  type AuthenticateRequest,
  QuorateDefinition,
} from '../../../proto/generated/quorate/v1/quorate.ts';
import { type Authorizer, Principal, wrongPassword } from '../../../service/api/auth/authorizer.ts';
import { validateOrigin } from '../../../service/api/auth/foreign-page.ts';
import { serviceOf } from '../../../service/api/auth/guarded-calls.ts';
import type { LoginResult } from '../../../service/api/auth/logins.ts';
import type { Front, FrontDeps } from '../../../service/api/common/front.ts';
import type { Call, Service, UnaryMethod } from '../../../service/api/grpc/methods.ts';
import { type Exchange, isForConsole } from '../../../service/api/http/http-exchange.ts';
import {
  answerJson,
  type JsonGatewayDeps,
  sendError,
} from '../../../service/api/http/json-gateway.ts';
import {
  badRequest,
  failure,
  grpcError,
  malformed,
  orFail,
  shortText,
} from '../../../service/api/quorate/calls.ts';
import { browsing, errorOf } from '../../../service/api/quorate/methods/browsing.ts';
import { memberCall } from '../../../service/api/quorate/methods/member-calls.ts';
import { loginBytesMax } from '../../../service/model/limits.ts';
import type { ReplicaApi } from '../../../service/serving/api.ts';
import { actions, logged } from './action-log.ts';
import { Backups, type SaveBackup } from './backups.ts';
import { consoleMethods, dataBytesOf, type MemberCalls } from './console-methods.ts';
import { deadLetterQueries } from './dead-letter-queries.ts';
import { entityQueries } from './entity-queries.ts';
import { EventStreams } from './event-streams.ts';
import { fleetQueries } from './fleet-queries.ts';
import { leaseQueries } from './lease-queries.ts';
import type { Library } from './library.ts';
import { LoadHistory, sampleMillis } from './load-history.ts';
import { type PageFile, securityHeaders, sendFile } from './responses.ts';
import { Tickets } from './tickets.ts';
import type { Timeline } from './timeline.ts';

/** How long a sign-in link is valid, milliseconds. `sessionMillis` is
 * how long a session lasts. */
const linkMillis = 5 * 60_000;
const sessionMillis = 12 * 3_600_000;

/**
 * The methods that the page may call. `anyone`: before its user is admitted. `read`: afterwards.
 * `write`: only if the console is set to `write`. Each name is a method of the console's own
 * service, or else of quorate.v1.
 */
export const calls = {
  anyone: ['SignIn', 'SignOut', 'LogIn'],
  read: ['Subscribe', 'Get', 'GetZnode', 'Search', 'GetDecoded'],
  write: Object.keys(actions),
};

/** What a signed-in browser may do. Null: all that the cluster's secret allows. Otherwise it is the
 * token of a login, which never leaves the server: a token itself cannot be revoked. */
type Session = { readonly token: string | null };

/** The connection of a request to the console, with the ticket of its session. */
type ConsoleClient = Exchange['client'] & { readonly ticket: string };

export interface ConsoleFrontDeps extends FrontDeps {
  readonly timeline: Timeline;
  /** The setting `console`: `off`, `read` or `write`. */
  readonly mode: string;
  readonly hasSecret: boolean;
  readonly hasTls: boolean;
  /** The files of the page, by path. */
  readonly files: () => Promise<ReadonlyMap<string, PageFile>>;
  readonly backup: SaveBackup;
  readonly library: Library;
  /** The servers that have told this one that they wait for the cluster's secret. */
  readonly waiting: () => readonly WaitingServer[];
}

export class ConsoleFront implements Front {
  readonly #deps: ConsoleFrontDeps;
  readonly #load: LoadHistory;
  readonly #streams: EventStreams;
  readonly #links: Tickets<true>;
  readonly #sessions: Tickets<Session>;
  readonly #backups: Backups;
  /** The console's own methods. Built at the first call, and dropped when the replica stops. */
  #service: Service | null = null;
  #ask: MemberCalls | null = null;
  #timer: Timer | null = null;

  constructor(deps: ConsoleFrontDeps) {
    const { clock, log } = deps;
    this.#deps = deps;
    this.#load = new LoadHistory(deps.meters);
    const stamp = () => `${deps.authorizer()?.replica.appliedIndex} ${this.#load.stamp}`;
    this.#streams = new EventStreams({ clock, log, stamp });
    this.#links = new Tickets(clock, linkMillis);
    this.#sessions = new Tickets(clock, sessionMillis);
    this.#backups = new Backups(clock, deps.backup);
  }

  serve(replica: ReplicaApi): void {
    this.leave();
    const { clock, timeline, waiting } = this.#deps;
    const { getLoad, getTimeline } = ConsoleDefinition.methods;
    // These member calls are served even if this server's console is off, because the consoles of
    // other servers show the load and the events of all members.
    this.#ask = {
      load: memberCall(replica, getLoad, ({ minutes, step }) => {
        this.#noteMembers(replica);
        return {
          ...this.#load.coverage(clock.monotonicMillis()),
          samples: this.#load.recent(minutes, step),
          server: replica.serverHello().server,
        };
      }),
      timeline: memberCall(replica, getTimeline, ({ limit }) => {
        const { self, members } = replica.status();
        return { events: timeline.report(limit, self.name, members.length), waiting: waiting() };
      }),
    };
    timeline.status = () => replica.status();
    this.#sampleLater(replica, 0);
  }

  leave(): void {
    this.#streams.stop();
    this.#service = null;
    this.#timer?.cancel();
    this.#backups.discard();
    this.#deps.library.close();
  }

  /**
   * The URL of the console, with `{address}` for the client to fill in (the request `consoleLink`);
   * null: the console is off.
   * @param hasToken whether the client has proved the cluster's secret, so that the link may sign
   * it in
   */
  link(hasToken: boolean): string | null {
    const { mode, hasSecret, hasTls } = this.#deps;
    if (mode === 'off') return null;
    const token = hasSecret && hasToken ? `#token=${this.#links.issue(true)}` : '';
    return `${hasTls ? 'https' : 'http'}://{address}/${token}`;
  }

  /**
   * Answers an HTTP request if its path belongs to the console.
   * @returns false if the request is not for the console, and was not answered
   */
  answers(exchange: Exchange, gateway: JsonGatewayDeps): boolean {
    const { request, response } = exchange;
    if (!isForConsole(request)) return false;
    const [path = ''] = (request.url ?? '').split('?', 1);
    for (const [name, value] of Object.entries(securityHeaders)) response.setHeader(name, value);
    this.#answer(path, exchange, gateway).catch((error: unknown) => {
      // A client may leave before it has sent its whole request, and then no error can be sent.
      if (request.socket.destroyed || response.headersSent) response.destroy();
      else sendError(response, errorOf(error, this.#deps.log));
    });
    return true;
  }

  /** Samples the load, the status and the round-trip times periodically. This must go on while the
   * console is off: other servers' consoles and the metrics show the samples.
   * @param wasCutOff whether the running server had no leader at the last sample, so that it may
   * still be catching up at this one */
  #sampleLater(replica: ReplicaApi, millis: number, wasCutOff = false): void {
    const { clock, timeline, meters } = this.#deps;
    this.#timer = clock.after(millis, () => {
      const { revision, appliedIndex } = replica;
      const times = { time: clock.wallMillis(), monotonicMillis: clock.monotonicMillis() };
      const isStarting = this.#deps.authorizer()?.local.isCatchingUp !== false;
      const isCutOff = !isStarting && replica.leaderless() !== null;
      const isCurrent = !isStarting && !isCutOff && !wasCutOff;
      this.#load.add({
        ...times,
        revision,
        appliedIndex,
        dataBytes: dataBytesOf(replica),
        isCurrent,
      });
      this.#noteMembers(replica);
      timeline.observe(replica.status());
      meters.sampleRoundTrips(replica.details().peers);
      this.#sampleLater(replica, sampleMillis, isCutOff);
    });
  }

  /** A server that catches up passes through old memberships, which say nothing about now. */
  #noteMembers(replica: ReplicaApi): void {
    if (replica.isBehindJoin) return;
    this.#load.noteMembers(replica.status().members, this.#deps.clock.monotonicMillis());
  }

  async #answer(path: string, exchange: Exchange, gateway: JsonGatewayDeps): Promise<void> {
    const { headers } = exchange.request;
    const error = validateOrigin(headers, gateway.hostNames);
    if (error !== null) reject('PERMISSION_DENIED', error);
    if (this.#deps.mode === 'off') {
      reject('NOT_FOUND', 'the console is off: start the server with --console read');
    }
    const file = /^\/$|\./.test(path) ? (await this.#deps.files()).get(path) : undefined;
    if (file !== undefined) return sendFile(exchange.response, file);
    // Requests for images and links from other sites have no Origin header, so the check of the
    // origin alone would let them through.
    if (headers['sec-fetch-site']?.endsWith('-site')) {
      reject('PERMISSION_DENIED', 'other pages may not use this server');
    }
    const [, , name = '', ticket = ''] = path.split('/');
    if (name === 'download') return this.#backups.send(exchange.response, ticket);
    if (!Object.values(calls).flat().includes(name))
      reject('NOT_FOUND', 'the console has no such path');
    // A form on another site cannot send this content type, so the check prevents cross-site
    // request forgery.
    if (exchange.request.method !== 'POST' || headers['content-type'] !== 'application/json') {
      throw badRequest('send JSON by POST');
    }
    await this.#call(name, exchange, gateway);
  }

  async #call(name: string, exchange: Exchange, gateway: JsonGatewayDeps): Promise<void> {
    const { request, response, account } = exchange;
    const { mode, log } = this.#deps;
    const authorizer = this.#deps.authorizer() ?? reject('STOPPING', 'the server stops');
    const [sessions, ticket] = [this.#sessions, String(request.headers['x-console-session'])];
    const client = {
      ...exchange.client,
      ticket,
      isConsole: true as const,
      /** The session of a link gives the same rights as the cluster's secret, until the session
       * ends. */
      get isRoot(): boolean {
        return sessions.find(ticket)?.token === null;
      },
    };
    const login = sessions.find(ticket)?.token;
    if (login) request.headers.authorization = login;
    if (!calls.anyone.includes(name)) {
      const token = request.headers.authorization;
      const principal = new Principal(authorizer, 'console', { client, token });
      const denial = this.#denial(authorizer, principal);
      if (denial !== null) throw failure(authorizer.decide(principal, name, denial) ?? denial);
      account.authenticate();
    }
    if (calls.write.includes(name)) {
      const todo = 'start the server with --console write';
      if (mode !== 'write') reject('PERMISSION_DENIED', `the console is read-only: ${todo}`);
      response.once('finish', () => this.#streams.refresh());
    }
    this.#service ??= this.#serviceOf(authorizer, gateway);
    const { fullName } = name in this.#service ? ConsoleDefinition : QuorateDefinition;
    const jsonPaths = { [`/console/${name}`]: `${fullName}/${name}` };
    const apis = () => [{ services: {}, jsonPaths, isStrict: true }];
    const method = this.#methodOf(name, gateway);
    const methodAt = () => (calls.write.includes(name) ? logged(method, name, log) : method);
    await answerJson({ ...exchange, client }, { ...gateway, hostWhitelist: [], apis, methodAt });
  }

  /**
   * Why a principal may not use the console; null: it may.
   *  - A session from a link of `quorate console` may. Only a server with a secret makes links.
   *  - While authentication is on, a user with the role root may.
   *  - While authentication is off, any admitted client may if the cluster has no secret. Its
   *    other APIs serve that client, too.
   * The message tells the page what is needed: a `link`, a `login`, the role `root`, or `tls`
   * before it may ask for a password.
   */
  #denial({ hasUsers }: Authorizer, principal: Principal): ErrorInfo | null {
    const [error, code] = [principal.denial(() => 'root'), 'UNAUTHENTICATED' as const];
    if (principal.isRoot || error?.code === 'NO_LEADER') return error;
    if (this.#deps.hasSecret && !hasUsers) return { code, message: 'link' };
    if (!hasUsers) return error;
    if (error !== null && principal.exposure !== null) return { code, message: 'tls' };
    return error && { code, message: error.code === 'PERMISSION_DENIED' ? 'root' : 'login' };
  }

  #methodOf(name: string, { methodAt }: JsonGatewayDeps): UnaryMethod {
    const method = this.#service?.[name] ?? methodAt(`/${QuorateDefinition.fullName}/${name}`);
    return method as UnaryMethod;
  }

  /** Builds the console's own gRPC service. Only the console serves these methods, so no other
   * client reaches them. */
  #serviceOf(authorizer: Authorizer, gateway: JsonGatewayDeps): Service {
    const { clock, log, library, mode } = this.#deps;
    const deps = { authorizer, clock, log, library, load: this.#load, mayWrite: mode === 'write' };
    const guard = { authorizer, protocol: 'console', errorOf: grpcError, malformed } as const;
    return serviceOf(guard, ConsoleDefinition, {
      ...consoleMethods(deps, this.#ask as MemberCalls),
      ...leaseQueries(deps),
      ...fleetQueries(deps),
      ...entityQueries(deps),
      ...deadLetterQueries(deps),
      signIn: {
        rule: 'anyone',
        handle: ({ ticket }, call) => {
          if (this.#links.redeem(ticket) !== true) reject('UNAUTHENTICATED', badLink);
          this.#begin(call, { token: null });
        },
      },
      logIn: { rule: 'anyone', handle: (login, call) => this.#logIn(authorizer, login, call) },
      signOut: {
        rule: 'anyone',
        handle: ({ ticket }, call) => {
          this.#sessions.redeem(ticket);
          call.reply({});
        },
      },
      // Unless the request is stale, `browsing` first brings this server's copy up to date.
      saveBackup: {
        ...browsing(deps, 'root', async (_, _view, call) => ({
          ticket: await this.#backups.make(call),
        })),
        savesCopy: ({ stale }) => stale,
      },
      getBackupProgress: browsing(deps, 'user', () => ({ bytes: this.#backups.bytes })),
      subscribe: {
        rule: 'user',
        handle: ({ queries }, call) => {
          const { ticket } = call.client as ConsoleClient;
          const session = this.#sessions.find(ticket);
          // Each check makes a new principal, which counts as a use of the login token. A token
          // that is not used expires.
          const isAdmitted = () =>
            this.#sessions.find(ticket) === session &&
            this.#denial(authorizer, new Principal(authorizer, 'console', call)) === null;
          const methodOf = (name: string) => this.#methodOf(name, gateway);
          this.#streams.add({ call, isAdmitted, methodOf }, queries);
        },
      },
    })[ConsoleDefinition.fullName] as Service;
  }

  #logIn(authorizer: Authorizer, login: AuthenticateRequest, call: Call<Ticket>): void {
    for (const [field, text] of Object.entries(login)) shortText(field, text, loginBytesMax);
    const answer = orFail(call, (result: LoginResult) => {
      if (!('token' in result)) return call.fail(grpcError(wrongPassword));
      // Only root gets a session. Other users could otherwise push all sessions out.
      const user = { client: { ...call.client, isRoot: false }, token: result.token };
      const denial = new Principal(authorizer, 'console', user).decide('LogIn', 'root');
      if (denial === null) this.#begin(call, result);
      else call.fail(grpcError(denial.code === 'PERMISSION_DENIED' ? notRoot : denial));
    });
    authorizer.logins.logIn(login, call.client, answer);
  }

  /** Begins a session, and ends the browser's former one, which no sign-out could reach any
   * more. */
  #begin(call: Call<Ticket>, session: Session): void {
    this.#sessions.redeem((call.client as ConsoleClient).ticket);
    call.reply({ ticket: this.#sessions.issue(session) });
  }
}

const badLink =
  'this link was used already, is older than five minutes, or is from before a restart of the server';

const notRoot: ErrorInfo = {
  code: 'PERMISSION_DENIED',
  message: 'this user does not have the role root',
};

function reject(code: ErrorCode, message: string): never {
  throw failure({ code, message });
}
