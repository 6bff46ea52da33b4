/**
 * The URL fragment that selects a view of the console, such as `#/keys?key=config/a`. Parameters
 * are strings with one character per byte, because a key need not be text.
 */

import { Shown, useShown } from './server.ts';

/** A view and its parameters. */
export interface Route {
  readonly view: string;
  readonly params: Params;
}

/** The URL parameters of a view. An empty parameter is the same as none. */
export type Params = Readonly<Partial<Record<ParamName, string>>>;

type ParamName =
  | 'key'
  | 'space'
  | 'q'
  | 'stream'
  | 'seq'
  | 'after'
  | 'time'
  | 'from'
  | 'shards'
  | 'set'
  | 'id'
  | 'lease'
  | 'show'
  | 'minutes';

function read(): Route {
  const [, view = '', query = ''] = /^#\/(\w*)\??(.*)/.exec(location.hash) ?? [];
  const pairs = query.split('&').map((pair) => pair.split('=', 2).map(decoded));
  return { view: view || 'cluster', params: Object.fromEntries(pairs) };
}

function decoded(text: string): string {
  return text.replace(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));
}

function encoded(bytes: string): string {
  return bytes.replace(
    /[^\w/.:~-]/g,
    (char) => `%${char.charCodeAt(0).toString(16).padStart(2, '0')}`,
  );
}

const route = new Shown(read());
addEventListener('hashchange', () => route.set(read()));

/** A hook that returns the view and the parameters in the current URL. */
export function useRoute(): Route {
  return useShown(route);
}

/** Parses a URL parameter as a whole number; 0 if the parameter is missing or no such number. */
export function wholeOf(param = ''): number {
  return /^\d{1,15}$/.test(param) ? Number(param) : 0;
}

/** The URL fragment of a view with these parameters. */
export function href(view: string, params: Params = {}): string {
  const pairs = Object.entries(params).filter(([name, value]) => name && value);
  const query = pairs.map(([name, value]) => `${name}=${encoded(value)}`).join('&');
  return `#/${view}${query && `?${query}`}`;
}

/** The URL fragment of the current view, with some parameters replaced. */
export function hrefWith(params: Params): string {
  return href(route.value.view, { ...route.value.params, ...params });
}

/**
 * Changes URL parameters of the current view.
 * @param isStep whether the change adds an entry to the browser's history, so that Back undoes it
 */
export function go(params: Params, isStep = true): void {
  history[isStep ? 'pushState' : 'replaceState'](null, '', hrefWith(params));
  route.set(read());
}
