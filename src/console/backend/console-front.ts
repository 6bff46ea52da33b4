/**
 * Serves the web console: its page at `/`, and under `/console/` its files, its queries, its
 * actions and its event stream. Source: docs/adr/0084.
 *
 * Invariants: the page and its files contain nothing about the cluster, so anyone gets them. All
 * else needs a request from the page's own origin, and an admitted user. Nothing changes unless
 * the console is set to `write`.
 */

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { Authorizer, Credentials } from '../../api/base/authorizer.js';
import { validateOrigin } from '../../api/base/foreign-page.js';
import type { Front } from '../../api/base/front.js';
import { ServerSession } from '../../api/base/server-session.js';
import type { Clock, Timer } from '../../base/clock.js';
import { QuorateError } from '../../base/errors.js';
import type { Log } from '../../base/log.js';
import type { Meters } from '../../base/meters.js';
import type { Usage } from '../../base/usage.js';
import type { ReplicaApi } from '../../replica/api.js';
import { actions } from './actions.js';
import { Args } from './args.js';
import { clusterQueries } from './cluster-queries.js';
import { ConsoleUser } from './console-user.js';
import type { Context, Query } from './context.js';
import { EventStreams, readersMax } from './event-streams.js';
import { keyQueries } from './key-queries.js';
import { leaseQueries } from './lease-queries.js';
import { LoadHistory, sampleMillis } from './load-history.js';
import type { Failure, Followed } from './messages.js';
import {
  jsonOf,
  type PageFile,
  respond,
  sendFailure,
  sendFile,
  sendJson,
  untilSent,
} from './responses.js';
import { streamQueries } from './stream-queries.js';
import { Tickets } from './tickets.js';
import type { Timeline } from './timeline.js';
import { userQueries } from './users.js';
import { znodeSpace } from './znode-space.js';

/** How long a link and a download can be used, and how long a session lasts, milliseconds. */
const linkMillis = 5 * 60_000;
const sessionMillis = 12 * 3_600_000;

/** Most queries and actions whose answer is not sent, and most queries in an event stream. */
const busyMax = 16;
const followedMax = 100;

/** Largest request, bytes. JSON takes up to six for each byte of a value. */
const queryBytesMax = 512 * 1024;
const actionBytesMax = 16 * 1024 * 1024;

/** All queries, by name. */
export const queries: ReadonlyMap<string, Query<unknown>> = new Map(
  Object.entries({
    ...clusterQueries,
    ...keyQueries(znodeSpace),
    ...streamQueries,
    ...leaseQueries,
    ...userQueries,
  }),
);

/** What a plain GET of the event stream follows. */
const overview: readonly Followed[] = [
  ['cluster', {}],
  ['plan', {}],
  ['timeline', { limit: 100 }],
  ['load', { minutes: 15 }],
];

/** A finished backup. Its file has no name any more, so it ends with its stream. */
export interface BackupFile {
  readonly name: string;
  readonly bytes: number;
  readonly content: Readable;
}

export interface ConsoleFrontDeps {
  readonly clock: Clock;
  readonly log: Log;
  readonly meters: Meters;
  readonly timeline: Timeline;
  /** The setting `console`: `off`, `read` or `write`. */
  readonly mode: string;
  readonly hasSecret: boolean;
  readonly hasTls: boolean;
  readonly recordBytesMax: number;
  /** See `validateOrigin`. */
  readonly hostNames: readonly string[];
  /** Null: no client is served now. */
  readonly authorizer: () => Authorizer | null;
  /** The files of the page, by path. */
  readonly files: () => Promise<ReadonlyMap<string, PageFile>>;
  readonly backup: () => Promise<BackupFile>;
}

type Client = Credentials['client'] & { readonly isOnThisHost: boolean };

/** A request of an admitted user. */
interface Visit {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly replica: ReplicaApi;
  readonly consoleUser: ConsoleUser;
  readonly isOnThisHost: boolean;
}

export class ConsoleFront implements Front {
  /** The front for gRPC and JSON counts its connections. */
  readonly clients = 0;
  readonly #deps: ConsoleFrontDeps;
  readonly #load: LoadHistory;
  readonly #streams: EventStreams;
  readonly #links: Tickets<true>;
  readonly #sessions: Tickets<true>;
  readonly #downloads: Tickets<BackupFile>;
  #session: ServerSession | null = null;
  #timer: Timer | null = null;
  #busy = 0;
  /** Ends the backup that is being made, or waits to be fetched; null: there is none. */
  #dropBackup: (() => void) | null = null;

  constructor(deps: ConsoleFrontDeps) {
    const { clock } = deps;
    this.#deps = deps;
    this.#load = new LoadHistory(deps.meters);
    this.#streams = new EventStreams(clock, this.#failureOf);
    this.#links = new Tickets(clock, linkMillis);
    this.#sessions = new Tickets(clock, sessionMillis);
    this.#downloads = new Tickets(clock, linkMillis);
  }

  serve(replica: ReplicaApi): void {
    this.leave();
    if (this.#deps.mode === 'off') return;
    this.#session = new ServerSession(replica, this.#deps.clock);
    this.#deps.timeline.status = () => replica.status();
    this.#sampleLater(replica, 0);
  }

  leave(): void {
    this.#streams.stop();
    this.#session?.stop();
    this.#session = null;
    this.#timer?.cancel();
    this.#dropBackup?.();
  }

  usages(): readonly Usage[] {
    return [];
  }

  /** See the request `consoleLink`; null: the console is off.
   * @param hasToken the client has the secret, so the link signs it in */
  link(hasToken: boolean): string | null {
    const { mode, hasSecret, hasTls } = this.#deps;
    if (mode === 'off') return null;
    const token = hasSecret && hasToken ? `#token=${this.#links.issue(true)}` : '';
    return `${hasTls ? 'https' : 'http'}://{address}/${token}`;
  }

  /** Answers a request. @returns false: it is not for the console. */
  answers(request: IncomingMessage, response: ServerResponse, client: Client): boolean {
    const [path = ''] = (request.url ?? '').split('?', 1);
    if (path !== '/' && !path.startsWith('/console/')) return false;
    this.#answer(path, response, client).catch((error: unknown) => {
      sendFailure(response, this.#failureOf(error));
    });
    return true;
  }

  #sampleLater(replica: ReplicaApi, millis: number): void {
    const { clock, timeline } = this.#deps;
    this.#timer = clock.after(millis, () => {
      const { revision, appliedIndex } = replica;
      const dataBytes = replica.usages().find(({ name }) => name === 'state')?.used ?? null;
      const times = { time: clock.wallMillis(), monotonicMillis: clock.monotonicMillis() };
      this.#load.add({ ...times, revision, appliedIndex, dataBytes });
      timeline.look(replica.status());
      this.#sampleLater(replica, sampleMillis);
    });
  }

  async #answer(path: string, response: ServerResponse, client: Client): Promise<void> {
    const { req: request } = response;
    const { headers } = request;
    const error = validateOrigin(headers, this.#deps.hostNames);
    if (error !== null) throw new QuorateError('PERMISSION_DENIED', error);
    if (this.#deps.mode === 'off') {
      throw new QuorateError(
        'NOT_FOUND',
        'the console is off: start the server with --console read',
      );
    }
    const file = /^\/$|\./.test(path) ? (await this.#deps.files()).get(path) : undefined;
    if (file !== undefined) return sendFile(response, file);
    // Images and links of other pages send no Origin.
    if (headers['sec-fetch-site']?.endsWith('-site')) {
      throw new QuorateError('PERMISSION_DENIED', 'other pages may not use this server');
    }
    const [, , kind, name = ''] = path.split('/');
    if (kind === 'download') return this.#download(response, name);
    if (kind === 'sign-in') return this.#signIn(response);
    const visit = this.#admit(response, client, path.slice('/console/'.length));
    if (kind === 'events') return this.#follow(visit);
    if (kind === 'sign-out')
      return sendJson(response, this.#sessions.redeem(ticketOf(request)) ?? false);
    if (this.#busy >= busyMax)
      throw new QuorateError('OVERLOADED', 'the console is busy: try again');
    this.#busy += 1;
    try {
      sendJson(response, await (kind === 'do' ? this.#act(visit, name) : this.#ask(visit, name)));
      await untilSent(response);
    } finally {
      this.#busy -= 1;
    }
  }

  #admit(response: ServerResponse, client: Client, operation: string): Visit {
    const { req: request } = response;
    const [authorizer, session] = [this.#deps.authorizer(), this.#session];
    if (authorizer === null || session === null)
      throw new QuorateError('STOPPING', 'the server stops');
    const access = {
      authorizer,
      session,
      sessions: this.#sessions,
      hasSecret: this.#deps.hasSecret,
    };
    const credentials = { client, token: request.headers.authorization };
    const consoleUser = new ConsoleUser(access, credentials, ticketOf(request));
    const denial = consoleUser.decide(operation);
    if (denial !== null) throw denial;
    return {
      request,
      response,
      replica: authorizer.replica,
      consoleUser,
      isOnThisHost: client.isOnThisHost,
    };
  }

  async #signIn(response: ServerResponse): Promise<void> {
    const token = new Args(await jsonOf(response.req, 1024)).text('token');
    if (this.#links.redeem(token) !== true) throw new QuorateError('UNAUTHENTICATED', 'link');
    sendJson(response, this.#sessions.issue(true));
  }

  /** @throws QuorateError if the user may not get the answer now */
  #contextFor({ replica, consoleUser, isOnThisHost }: Visit, isAboutServers = false): Context {
    const denial = consoleUser.denial();
    if (denial !== null) throw denial;
    if (!isAboutServers && !consoleUser.maySeeData) {
      const message = 'this server shows data only after it has heard from a leader';
      throw new QuorateError('NO_LEADER', message);
    }
    const { clock, timeline, mode } = this.#deps;
    const access = { mayWrite: mode === 'write', isSignedIn: consoleUser.isSignedIn, isOnThisHost };
    return { replica, clock, timeline, load: this.#load, ...access };
  }

  async #ask(visit: Visit, name: string): Promise<unknown> {
    const query = queryOf(name);
    const args = new Args(await jsonOf(visit.request, queryBytesMax));
    if (!query.isAboutServers) await visit.consoleUser.untilCaughtUp();
    const answer = await query.answer(args, this.#contextFor(visit, query.isAboutServers));
    // The access may have ended during the wait.
    this.#contextFor(visit, query.isAboutServers);
    return answer;
  }

  async #follow(visit: Visit): Promise<void> {
    const { request, response, consoleUser } = visit;
    const given = request.method === 'GET' ? overview : await jsonOf(request, queryBytesMax);
    const followed = new Args({ given }).list('given', followedMax).map((one) => {
      const [name, args] = Array.isArray(one) ? one : [];
      if (name === 'search' || name === 'pairs' || name === 'value') throw notFound();
      return [queryOf(name), new Args(args)] as const;
    });
    if (this.#streams.size >= readersMax) {
      throw new QuorateError('OVERLOADED', `${readersMax} pages are open here: use another server`);
    }
    if (request.httpVersionMajor === 1) response.setHeader('connection', 'close');
    respond(response, 200, { 'content-type': 'text/event-stream' });
    this.#streams.add({
      response,
      followed,
      isAdmitted: () => consoleUser.denial() === null,
      contextFor: ({ isAboutServers }) => this.#contextFor(visit, isAboutServers),
    });
  }

  async #act(visit: Visit, name: string): Promise<string> {
    const { request, consoleUser } = visit;
    const { mode, log, recordBytesMax } = this.#deps;
    if (mode !== 'write') {
      const message = 'the console is read-only: start the server with --console write';
      throw new QuorateError('PERMISSION_DENIED', message);
    }
    if (!Object.hasOwn(actions, name)) throw notFound();
    const args = new Args(await jsonOf(request, actionBytesMax));
    await consoleUser.untilCaughtUp();
    this.#contextFor(visit);
    // A change of members or a backup may take longer than a connection may be silent.
    request.socket.setTimeout(0);
    const from = request.socket.remoteAddress;
    log.info({ action: name, from }, 'an operator uses the console');
    const { session, logins, isSignedIn } = consoleUser;
    const backup = this.#backup;
    const context = { replica: consoleUser, session, logins, isSignedIn, recordBytesMax, backup };
    const line = await actions[name as keyof typeof actions](args, context);
    this.#streams.refresh();
    return line;
  }

  readonly #backup = async (): Promise<string> => {
    if (this.#dropBackup !== null) {
      throw new QuorateError('OVERLOADED', 'another backup is in progress: try again later');
    }
    this.#dropBackup = () => undefined;
    try {
      const file = await this.#deps.backup();
      const drop = (): void => void file.content.destroy();
      const late = this.#deps.clock.after(this.#session === null ? 0 : linkMillis, drop);
      this.#dropBackup = drop;
      file.content.once('resume', () => late.cancel());
      file.content.once('close', () => {
        late.cancel();
        this.#dropBackup = null;
      });
      return `/console/download/${this.#downloads.issue(file)}`;
    } catch (error) {
      this.#dropBackup = null;
      throw new QuorateError('CHANGE_REFUSED', `the backup failed: ${(error as Error).message}`);
    }
  };

  /** A browser sends no headers of the page with a download, so the path itself is the proof. */
  async #download(response: ServerResponse, ticket: string): Promise<void> {
    const file = this.#downloads.redeem(ticket);
    if (file === undefined) throw notFound();
    respond(response, 200, {
      'content-type': 'application/octet-stream',
      'content-length': file.bytes,
      'content-disposition': `attachment; filename="${file.name}"`,
    });
    await pipeline(file.content, response).catch(() => response.destroy());
  }

  /** An error in our code fails only its request. */
  readonly #failureOf = (error: unknown): Failure => {
    if (error instanceof QuorateError) return { code: error.code, message: error.message };
    this.#deps.log.error({ error: (error as Error).stack }, 'a request of the console failed');
    return { code: 'INTERNAL', message: 'internal error: see the log of the server' };
  };
}

function ticketOf({ headers }: IncomingMessage): string {
  return String(headers['x-console-session'] ?? '');
}

function queryOf(name: string): Query<unknown> {
  const query = queries.get(name);
  if (query === undefined) throw notFound();
  return query;
}

function notFound(): QuorateError {
  return new QuorateError('NOT_FOUND', 'the console has no such path');
}
