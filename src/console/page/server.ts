/**
 * Calls the methods of the server that has served this page. Components say which responses they
 * show (`useLive`), and one stream brings all these responses. The stream is opened again when the
 * set of queries changes.
 */

import { useLayoutEffect, useReducer } from 'preact/hooks';
import { byteText } from '../../base/text/byte-text.js';
import {
  ConsoleDefinition,
  type Query,
  Update,
} from '../../proto/generated/json/quorate/console/v1/console.js';
import { QuorateDefinition } from '../../proto/generated/json/quorate/v1/quorate.js';
import type { Writable } from '../../proto/protobuf.js';

const methods = { ...QuorateDefinition.methods, ...ConsoleDefinition.methods };

type Name = keyof typeof methods;
type MessageOf<Codec> = Codec extends { fromJSON(json: never): infer Message } ? Message : never;

/** The request of a method. Fields with their defaults may be omitted. */
export type RequestOf<N extends Name> = Writable<MessageOf<(typeof methods)[N]['requestType']>>;

/** The response of a method. */
export type ResponseOf<N extends Name> = Received<MessageOf<(typeof methods)[N]['responseType']>>;

/**
 * A protobuf message as the page holds it. Byte fields become strings with one character per byte,
 * which can be compared and searched. The fields named in this type are never null, because the
 * server always sets them.
 */
type Received<T> = T extends Uint8Array
  ? string
  : {
      readonly [K in keyof T]-?: Received<
        K extends 'status' | 'self' | 'state' | 'written' | 'since'
          ? NonNullable<T[K]>
          : Exclude<T[K], undefined>
      >;
    };

/** The cluster, as this server sees it. */
export type Overview = ResponseOf<'getOverview'>;

/** The error of a call to the server, or of the connection. */
export interface Failure {
  readonly code: string;
  readonly message: string;
}

/** After this time without data on the event stream, the server counts as gone, milliseconds. A
 * running server writes at least every few seconds. */
const silentMillisMax = 6000;
const retryMillis = 1000;

/** The server's limit of queries in a stream. */
const followedMax = 100;

/** The response to a query, or its error. Both are missing while the response is on its way. */
export interface Live<T> {
  readonly value?: T;
  readonly error?: Failure;
}

/** An observable value. Components that read it with `useShown` are rendered again when it
 * changes. */
export class Shown<T> {
  readonly listeners = new Set<() => void>();
  value: T;

  constructor(value: T) {
    this.value = value;
  }

  set(value: T): void {
    if (value === this.value) return;
    this.value = value;
    for (const listener of this.listeners) listener();
  }
}

/**
 * A hook that returns an observable's value, and renders the component again when the value
 * changes.
 * @param onUse called when the component starts and stops using the value
 */
export function useShown<T>(shown: Shown<T>, onUse?: () => void): T {
  const [, draw] = useReducer((count: number, _: undefined) => count + 1, 0);
  useLayoutEffect(() => {
    const listener = (): void => draw(undefined);
    shown.listeners.add(listener);
    onUse?.();
    return () => {
      shown.listeners.delete(listener);
      onUse?.();
    };
  }, [shown]);
  return shown.value;
}

/** Why the event stream from the server is down; null: the stream is open, or is being opened for
 * the first time. */
export const outage = new Shown<Failure | null>(null);

/** The latest response to each live query, by the JSON of the query. */
const answers = new Map<string, Shown<Live<unknown>>>();
let stream = new AbortController();
let timer = 0;

/** A hook that subscribes to a query, and returns its newest response. */
export function useLive<N extends NonNullable<Query['query']>['$case']>(
  name: N,
  request?: RequestOf<N>,
): Live<ResponseOf<N>> {
  const id = JSON.stringify({ [name]: jsonOf(name, request) });
  const answer = answers.get(id) ?? new Shown({});
  answers.set(id, answer);
  return useShown(answer, followSoon) as Live<ResponseOf<N>>;
}

/** Calls a method once. Rejects with a `Failure`. */
export async function call<N extends Name>(
  name: N,
  request?: RequestOf<N>,
  signal: AbortSignal | null = null,
): Promise<ResponseOf<N>> {
  const response = await post(name, jsonOf(name, request), signal);
  return received(methods[name].responseType.fromJSON(await response.json())) as ResponseOf<N>;
}

/** Encodes a request as JSON. Reads are marked as stale, so that they work without a leader. */
function jsonOf(name: Name, request: unknown): unknown {
  const { fromPartial, toJSON } = methods[name].requestType;
  return toJSON(fromPartial({ stale: true, ...(request as object) } as never) as never);
}

function received(value: unknown): unknown {
  if (value instanceof Uint8Array) return byteText(value);
  if (Array.isArray(value)) return value.map(received);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, received(one)]));
}

/** Exchanges the token of a sign-in link for a session. The session is kept in local storage,
 * because a cookie would be sent to all ports of the host. */
export async function signInByLink(ticket: string): Promise<void> {
  localStorage.setItem('session', (await call('signIn', { ticket })).ticket);
  followSoon();
}

/** Logs in as a user. */
export async function signInAsUser(name: string, password: string): Promise<void> {
  sessionStorage.removeItem('token');
  sessionStorage.setItem('token', (await call('authenticate', { name, password })).token);
  followSoon();
}

/** Ends the session, and forgets all that the page has shown. */
export async function signOut(): Promise<void> {
  await call('signOut', { ticket: localStorage.getItem('session') ?? '' }).catch(() => undefined);
  localStorage.removeItem('session');
  sessionStorage.removeItem('token');
  location.reload();
}

async function post(name: Name, body: unknown, signal: AbortSignal | null) {
  const [session, token] = [localStorage.getItem('session'), sessionStorage.getItem('token')];
  const headers = {
    'content-type': 'application/json',
    ...(session !== null && { 'x-console-session': session }),
    ...(token !== null && { authorization: token }),
  };
  const request = { method: 'POST', headers, body: JSON.stringify(body), signal };
  const response = await fetch(`/console/${methods[name].name}`, request).catch(() =>
    Promise.reject(gone),
  );
  if (response.ok) return response;
  const { error: code, message } = await response.json();
  return Promise.reject({ code, message });
}

const gone: Failure = { code: 'DISCONNECTED', message: 'the server does not answer' };

function followSoon(millis = 0): void {
  clearTimeout(timer);
  timer = window.setTimeout(() => void follow(), millis);
}

// A hidden page closes its stream, so that it costs the server nothing, and leaves the browser's
// few connections to other pages.
document.addEventListener('visibilitychange', () => followSoon());

/** Opens the event stream anew, for all queries whose responses are shown. Reconnects after a
 * failure. */
export async function follow(): Promise<void> {
  clearTimeout(timer);
  stream.abort();
  const own = new AbortController();
  stream = own;
  for (const [id, { listeners }] of answers) if (listeners.size === 0) answers.delete(id);
  if (document.hidden) return;
  // Beyond the server's limit, only the first six and the newest queries are subscribed. The
  // directories that were opened first keep their last response.
  const all = [...answers].filter((_, at) => at < 6 || at >= answers.size + 6 - followedMax);
  let silence = 0;
  const keepWaiting = (): void => {
    clearTimeout(silence);
    silence = window.setTimeout(() => own.abort(), silentMillisMax);
  };
  try {
    keepWaiting();
    const queries = all.map(([id]) => JSON.parse(id));
    const response = await post('subscribe', { queries }, own.signal);
    outage.set(null);
    for await (const { at, result } of updatesOf(response, keepWaiting)) {
      const value = received(result?.value);
      if (result)
        all[at]?.[1].set(result.$case === 'error' ? { error: value as Failure } : { value });
    }
  } catch (error) {
    if (stream === own) outage.set(error instanceof Error ? gone : (error as Failure));
  }
  clearTimeout(silence);
  if (stream === own && outage.value?.code !== 'UNAUTHENTICATED') followSoon(retryMillis);
}

/** Yields the updates of the event stream, one per line of JSON. An error at the end of the stream
 * counts as an empty update: the next request tells its reason. */
async function* updatesOf({ body }: Response, keepWaiting: () => void): AsyncGenerator<Update> {
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (let part = await reader?.read(); part?.done === false; part = await reader?.read()) {
    keepWaiting();
    const lines = (rest + part.value).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) yield Update.fromJSON(JSON.parse(line).result ?? {});
  }
}
