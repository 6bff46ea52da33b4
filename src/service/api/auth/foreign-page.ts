/**
 * A web page in a browser must not use a cluster on the user's machine or network. So every HTTP
 * endpoint rejects requests from pages of other origins. Each endpoint also rejects host names that
 * this server does not have, because the owner of a page can point the page's name at any address
 * (DNS rebinding).
 */

import { hostOf } from '../../../core/base/encoding/addresses.ts';

/** The headers of a request that show where it comes from. */
interface Source {
  readonly host?: string | undefined;
  readonly origin?: string | undefined;
}

/** Matches a host that is an IPv4 or IPv6 address, in the forms in which browsers write them. */
const ipAddress = /^(?:\d+\.){3}\d+$|:/;

/**
 * Checks the headers `Host` and `Origin`. Returns in one line why the request is rejected, or null.
 * @param names the host names of this server in lower case, besides IP addresses and `localhost`
 */
export function validateOrigin(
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

/** Which host names the JSON gateway and the pages for monitoring serve. */
export interface HostRules {
  /** The host names of this server in lower case, besides IP addresses and `localhost`. */
  readonly hostNames: readonly string[];
  /** etcd's `--host-whitelist`, in lower case; `*` is every name. @default only `hostNames` */
  readonly hostWhitelist?: readonly string[];
}

/**
 * Checks the headers `Host` and `Origin` like `validateOrigin`, but a whitelist replaces the
 * server's own names, as in etcd. Requests of web pages still need one of the server's own names.
 * They are known by `Origin`, which browsers send with every request that reads or writes data.
 * @param isExempt the request came over TLS or to the port for metrics, where etcd allows all names
 * @returns the HTTP status and the reason in one line; null: the request is served
 */
export function validateHost(
  source: Source,
  { hostNames, hostWhitelist = [] }: HostRules,
  isExempt: boolean,
): { readonly status: 403 | 421; readonly message: string } | null {
  if (hostWhitelist.length > 0) {
    const name = hostOf(source.host ?? '').toLowerCase();
    if (!isExempt && !hostWhitelist.includes('*') && !hostWhitelist.includes(name)) {
      return { status: 421, message: `the host "${name}" is not allowed: see --host-whitelist` };
    }
    if (source.origin === undefined) return null;
  }
  const message = validateOrigin(source, hostNames);
  return message === null ? null : { status: 403, message };
}
