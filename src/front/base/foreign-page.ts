/**
 * A web page in a browser must not use a cluster on the user's machine or network. So every HTTP
 * endpoint refuses requests from pages of other origins. It also refuses host names that this
 * server does not have, because the owner of a page can point the page's name at any address (DNS
 * rebinding).
 */

import { hostOf } from '../../wire/bytes/addresses.js';

/** The headers of a request that show where it comes from. */
interface Source {
  readonly host?: string | undefined;
  readonly origin?: string | undefined;
}

/** Browsers write each IP address in one of these forms. */
const ipAddress = /^(?:\d+\.){3}\d+$|:/;

/**
 * Returns in one line why a request is refused, or null.
 * @param names of this server in lower case, besides IP addresses and `localhost`
 */
export function foreignPageFault(
  { host = 'localhost', origin }: Source,
  names: readonly string[],
): string | null {
  const name = hostOf(host).toLowerCase();
  if (name !== 'localhost' && !ipAddress.test(name) && !names.includes(name)) {
    return `this server is not called ${name}: use its address, or start it with --allow-host`;
  }
  const isOwn = origin === undefined || origin.replace(/^https?:\/\//, '') === host;
  return isOwn ? null : `pages of ${origin} may not use this server`;
}
