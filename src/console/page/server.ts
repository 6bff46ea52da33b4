/**
 * Talks to the server that has served this page. Components say which answers they show
 * (`useLive`), and one event stream brings all of them. It is opened again when these change.
 */

import { useLayoutEffect, useReducer } from 'preact/hooks';
import type { Actions, Failure, Followed, Queries, Update } from '../backend/messages.js';

/** The server writes at least every few seconds. After this time it counts as gone. */
const silentMillisMax = 6000;
const retryMillis = 1000;

/** The server's limit of queries in a stream. */
const followedMax = 100;

/** An answer, or why there is none. Both are missing while it is on its way. */
export interface Live<T> {
  readonly value?: T;
  readonly error?: Failure;
}

/** A value that components can show. */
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

/** Returns a value, and draws the component again when it changes. */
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

/** Why there is no event stream; null: there is one, or the first is being opened. */
export const outage = new Shown<Failure | null>(null);

/** By the JSON of the query. */
const answers = new Map<string, Shown<Live<unknown>>>();
let stream = new AbortController();
let timer = 0;

/** The newest answer to a query. */
export function useLive<Name extends keyof Queries>(
  name: Name,
  args: Queries[Name][0],
): Live<Queries[Name][1]> {
  const id = JSON.stringify([name, args]);
  const answer = answers.get(id) ?? new Shown({});
  answers.set(id, answer);
  return useShown(answer, followSoon) as Live<Queries[Name][1]>;
}

/** Asks once. Rejects with a `Failure`. */
export async function ask<Name extends keyof Queries>(
  name: Name,
  args: Queries[Name][0],
  signal: AbortSignal | null = null,
): Promise<Queries[Name][1]> {
  return (await post(`/console/ask/${name}`, args, signal)).json();
}

/** Has the server do something. Rejects with a `Failure`. */
export async function act<Name extends keyof Actions>(
  name: Name,
  args: Actions[Name],
): Promise<string> {
  return (await post(`/console/do/${name}`, args)).json();
}

/** Exchanges the token of a link for a session. Cookies would go to all ports of the host. */
export async function signInByLink(token: string): Promise<void> {
  localStorage.setItem('session', await (await post('/console/sign-in', { token })).json());
  followSoon();
}

/** Logs in as a user, like a client of etcd. */
export async function signInAsUser(name: string, password: string): Promise<void> {
  sessionStorage.removeItem('token');
  const { token } = await (await post('/v3/auth/authenticate', { name, password })).json();
  sessionStorage.setItem('token', token);
  followSoon();
}

/** Ends the session, and forgets all that the page has shown. */
export async function signOut(): Promise<void> {
  await post('/console/sign-out', {}).catch(() => undefined);
  localStorage.removeItem('session');
  sessionStorage.removeItem('token');
  location.reload();
}

async function post(path: string, body: unknown, signal: AbortSignal | null = null) {
  const [session, token] = [localStorage.getItem('session'), sessionStorage.getItem('token')];
  const headers = {
    'content-type': 'application/json',
    ...(session !== null && { 'x-console-session': session }),
    ...(token !== null && { authorization: token }),
  };
  const request = { method: 'POST', headers, body: JSON.stringify(body), signal };
  const response = await fetch(path, request).catch(() => Promise.reject(gone));
  return response.ok ? response : Promise.reject(await response.json());
}

const gone: Failure = { code: 'DISCONNECTED', message: 'the server does not answer' };

function followSoon(millis = 0): void {
  clearTimeout(timer);
  timer = window.setTimeout(() => void follow(), millis);
}

// A hidden page costs the server nothing, and leaves the browser's few connections to others.
document.addEventListener('visibilitychange', () => followSoon());

/** Opens the event stream now, for all answers that are shown. */
export async function follow(): Promise<void> {
  clearTimeout(timer);
  stream.abort();
  const own = new AbortController();
  stream = own;
  for (const [id, { listeners }] of answers) if (listeners.size === 0) answers.delete(id);
  if (document.hidden) return;
  // Beyond the limit, the directories that were opened first keep what they show.
  const all = [...answers].filter((_, at) => at < 5 || at >= answers.size + 5 - followedMax);
  let silence = 0;
  const heard = (): void => {
    clearTimeout(silence);
    silence = window.setTimeout(() => own.abort(), silentMillisMax);
  };
  try {
    heard();
    const followed = all.map(([id]): Followed => JSON.parse(id));
    const response = await post('/console/events', followed, own.signal);
    outage.set(null);
    await readEvents(response, heard, ({ at, ...live }) => all[at]?.[1].set(live));
  } catch (error) {
    if (stream === own) outage.set(error instanceof Error ? gone : (error as Failure));
  }
  clearTimeout(silence);
  if (stream === own && outage.value?.code !== 'UNAUTHENTICATED') followSoon(retryMillis);
}

async function readEvents(
  { body }: Response,
  heard: () => void,
  take: (update: Update) => void,
): Promise<void> {
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (let part = await reader?.read(); part?.done === false; part = await reader?.read()) {
    heard();
    const events = (rest + part.value).split('\n\n');
    rest = events.pop() ?? '';
    for (const event of events) if (event.startsWith('data: ')) take(JSON.parse(event.slice(6)));
  }
}
