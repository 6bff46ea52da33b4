/**
 * The address of a view, such as `#/keys?key=config/a`. Its parameters are bytes, one character
 * each, because a key need not be text.
 */

import { Shown, useShown } from './server.js';

/** A view and its parameters. */
export interface Route {
  readonly view: string;
  readonly params: Params;
}

/** An empty parameter is the same as none. */
export type Params = Readonly<Partial<Record<ParamName, string>>>;

type ParamName = 'key' | 'space' | 'q' | 'stream' | 'seq' | 'time' | 'from' | 'show' | 'minutes';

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

/** The view that the address shows. */
export function useRoute(): Route {
  return useShown(route);
}

/** The whole number in a parameter; 0: it has none. */
export function wholeOf(param = ''): number {
  return /^\d{1,15}$/.test(param) ? Number(param) : 0;
}

/** The address of a view. */
export function href(view: string, params: Params = {}): string {
  const pairs = Object.entries(params).filter(([name, value]) => name && value);
  const query = pairs.map(([name, value]) => `${name}=${encoded(value)}`).join('&');
  return `#/${view}${query && `?${query}`}`;
}

/** The address of this view with some other parameters. */
export function hrefWith(params: Params): string {
  return href(route.value.view, { ...route.value.params, ...params });
}

/** Changes parameters of this view. @param isStep whether the browser's Back returns from it */
export function go(params: Params, isStep = true): void {
  history[isStep ? 'pushState' : 'replaceState'](null, '', hrefWith(params));
  route.set(read());
}
