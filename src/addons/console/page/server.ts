/**
 * Calls the methods of the server that has served this page. Components say which responses they
 * show (`useLive`), and one stream brings all these responses. The stream is opened again when the
 * set of queries changes.
 *
 * Invariant: every call ends, also if the server hangs.
 */

import { useLayoutEffect, useReducer } from 'preact/hooks';
import { byteText } from '../../../core/base/text/byte-text.ts';
import type { Writable } from '../../../core/wire/protobuf.ts';
import {
  ConsoleDefinition,
  type Query,
  Update,
} from '../../../proto/generated/json/quorate/console/v1/console.ts';
import { QuorateDefinition } from '../../../proto/generated/json/quorate/v1/quorate.ts';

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
        K extends 'status' | 'self' | 'state' | 'written' | 'since' | 'workload'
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

/** The time limit of a call, milliseconds: enough for an election and a slow disk. */
const callMillisMax = 15_000;

/** The calls with other limits. The leader gives a change of members 20 s to begin. A backup takes
 * as long as it takes, and ends when the event stream falls silent. */
const longMillisMax: Partial<Record<Name, number>> = {
  removeMember: 45_000,
  drain: 45_000,
  undrain: 45_000,
  saveBackup: 24 * 3_600_000,
};

/** A call gets one more millisecond for this many characters, which a line of 0.8 Mbit/s sends. */
const charsPerMilli = 100;

/** The calls that change no data, and the codes that leave open what the other calls have done. */
const harmless = /^(?:get|search|sign|logIn|saveBackup)/;
const unsure = /^(?:TIMEOUT|DISCONNECTED|LEADER_CHANGED|CANCELLED)$/;

/** The server's limit of queries in a stream. */
const followedMax = 100;

/** The response to a query, or its error. Both are missing while the response is on its way. */
export interface Live<T> {
  readonly value?: T;
  readonly error?: Failure;
  /** Why `value` is not renewed as soon as the data changes, as a sentence. */
  readonly lag?: string;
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

/** What the server asks for before it admits this page: a `link`, a `login`, the role `root`, or
 * `tls`. `nothing`: the user has signed out, and the server has not said. Null: it is admitted. */
export const needed = new Shown<string | null>(null);

/** The latest response to each live query, by the JSON of the query. */
const answers = new Map<string, Shown<Live<unknown>>>();
let stream = new AbortController();
let timer = 0;

/** The timer that ends the wait for the server; null: the page waits for nothing. */
let silence: number | null = null;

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

/** A hook that returns whether the page shows the present. If its server is gone or gets no writes,
 * it shows the last known state, in which locks and leases never end. */
export function useIsCurrent(): boolean {
  const oldBecause = useLive('getOverview').value?.oldBecause;
  return useShown(outage) === null && !oldBecause;
}

/** Calls a method once. Rejects with a `Failure`, which says so if a change may have been made. */
export async function call<N extends Name>(
  name: N,
  request?: RequestOf<N>,
  signal?: AbortSignal,
): Promise<ResponseOf<N>> {
  const body = JSON.stringify(jsonOf(name, request));
  const late = new AbortController();
  const millis = longMillisMax[name] ?? callMillisMax + body.length / charsPerMilli;
  const limit = setTimeout(() => late.abort(), millis);
  const giveUpIfGone = (): void => void (outage.value === gone && late.abort());
  if (name in longMillisMax) outage.listeners.add(giveUpIfGone);
  if (name in longMillisMax && outage.value === gone) setTimeout(giveUpIfGone, callMillisMax);
  try {
    const response = await post(name, body, AbortSignal.any([late.signal, signal ?? late.signal]));
    return received(methods[name].responseType.fromJSON(await response.json())) as ResponseOf<N>;
  } catch (error) {
    const broken = signal?.aborted ? cancelled : late.signal.aborted ? tooLate : gone;
    const { code, message } = error instanceof Error ? broken : (error as Failure);
    const isUnsure = !harmless.test(name) && unsure.test(code);
    const doubt = isUnsure ? '. The change may have been made, or may still be made' : '';
    throw Object.assign(new Error(message + doubt), { code });
  } finally {
    clearTimeout(limit);
    outage.listeners.delete(giveUpIfGone);
  }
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

/** The ticket of the browser's session, which all its windows share; null: there is none. It is
 * kept in local storage, because a cookie would be sent to all ports of the host. */
export function session(): string | null {
  return localStorage.getItem('session');
}

/** Begins a session with the token of a link, or with a password. */
export async function signIn<N extends 'signIn' | 'logIn'>(how: N, proof: RequestOf<N>) {
  const { ticket } = (await call(how, proof)) as ResponseOf<'signIn'>;
  localStorage.setItem('session', ticket);
  followSoon();
}

/** Forgets the session and all that the page has shown, without waiting for the server. Resolves
 * once the server has ended the session too.
 * @param failed called for each attempt that the server has not answered */
export async function signOut(failed: () => void): Promise<void> {
  const ticket = session() ?? '';
  localStorage.removeItem('session');
  sessionChanged();
  while (!(await call('signOut', { ticket }).catch(failed))) {
    await new Promise((later) => setTimeout(later, retryMillis));
  }
}

/** Follows a sign-in or a sign-out, also one in another window. */
export function sessionChanged(): void {
  if (session() === null) lockOut('nothing');
  void follow();
}

function lockOut(need: string): void {
  needed.set(need);
  for (const answer of answers.values()) answer.set({});
}

async function post(name: Name, body: string, signal: AbortSignal) {
  const headers = { 'content-type': 'application/json', 'x-console-session': session() ?? '' };
  // With `keepalive`, the browser sends a sign-out even if the window is closed at once.
  const request = { method: 'POST', headers, body, signal, keepalive: name === 'signOut' };
  const response = await fetch(`/console/${methods[name].name}`, request);
  if (response.ok) return response;
  const { error: code, message } = await response.json();
  return Promise.reject({ code, message });
}

const slow = 'There are many keys to search, so this list may be up to 10 seconds old.';
const gone: Failure = { code: 'DISCONNECTED', message: 'the server does not answer' };
const tooLate: Failure = { code: 'TIMEOUT', message: 'the server did not answer in time' };
const cancelled: Failure = { code: 'CANCELLED', message: 'it was cancelled' };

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
  if (document.hidden) return stopWaiting();
  // Beyond the server's limit, only the first six and the newest queries are subscribed. The
  // directories that were opened first keep their last response.
  const all = [...answers].filter((_, at) => at < 6 || at >= answers.size + 6 - followedMax);
  for (const [, left] of [...answers].slice(6, 6 + answers.size - all.length)) {
    left.set({ ...left.value, lag: 'This is not renewed, because too many directories are open.' });
  }
  // The wait goes on when the stream is opened anew, or a user who keeps clicking would never learn
  // that the server hangs.
  if (silence === null) keepWaiting();
  try {
    const queries = all.map(([id]) => JSON.parse(id));
    const response = await post('subscribe', JSON.stringify({ queries }), own.signal);
    keepWaiting();
    outage.set(null);
    needed.set(null);
    for await (const { at, result, isSlow } of updatesOf(response)) {
      if (!result) continue;
      const value = received(result.value);
      const live = result.$case === 'error' ? { error: value as Failure } : { value };
      all[at]?.[1].set(isSlow ? { ...live, lag: slow } : live);
    }
  } catch (error) {
    const failure = error instanceof Error ? gone : (error as Failure);
    if (stream === own) outage.set(failure);
    if (stream === own && failure.code === 'UNAUTHENTICATED') lockOut(failure.message);
  }
  if (stream === own) stopWaiting();
  if (stream === own && outage.value?.code !== 'UNAUTHENTICATED') followSoon(retryMillis);
}

function keepWaiting(): void {
  stopWaiting();
  silence = window.setTimeout(() => stream.abort(), silentMillisMax);
}

function stopWaiting(): void {
  clearTimeout(silence ?? undefined);
  silence = null;
}

/** Yields the updates of the event stream, one per line of JSON. An error at the end of the stream
 * counts as an empty update: the next request tells its reason. */
async function* updatesOf({ body }: Response): AsyncGenerator<Update> {
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (let part = await reader?.read(); part?.done === false; part = await reader?.read()) {
    keepWaiting();
    const lines = (rest + part.value).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) yield Update.fromJSON(JSON.parse(line).result ?? {});
  }
}
