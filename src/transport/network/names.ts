/**
 * Resolves host names with the system's resolver. If the first nameserver is dead, each lookup
 * takes five seconds, which is longer than a dial waits. So the next dial shares the pending
 * lookup, or uses its late answer. Lookups cannot be cancelled, and would otherwise also queue up
 * for Node's few threads. An answer that came in time is not cached.
 */

import type { LookupAddress } from 'node:dns';
import { lookup } from 'node:dns/promises';
import type { LookupFunction } from 'node:net';

/** A DNS answer that took longer than this is cached, because its dial may have timed out already,
 * milliseconds. */
const slowMillis = 1000;

/** How long a slow DNS answer is cached, milliseconds: longer than the pauses between dials. */
const keptMillis = 10_000;

/** Pending DNS lookups, and the cached answers of slow ones, by host name. */
const lookups = new Map<string, Promise<LookupAddress[]>>();

/** The IPv4 and IPv6 addresses of a name, in the resolver's order. */
export function lookUp(host: string): Promise<LookupAddress[]> {
  const known = lookups.get(host);
  if (known !== undefined) return known;
  const begun = performance.now();
  const asked = lookup(host, { all: true, verbatim: true });
  lookups.set(host, asked);
  const forget = (): void => void lookups.delete(host);
  asked.then(() => {
    if (performance.now() - begun < slowMillis) forget();
    else setTimeout(forget, keptMillis).unref();
  }, forget);
  return asked;
}

/** `lookUp` in the form of the option `lookup` of a socket that tries all addresses
 * (`autoSelectFamily`). */
export const socketLookup: LookupFunction = (host, _options, done) => {
  lookUp(host).then(
    (addresses) => done(null, addresses),
    (error) => done(error, []),
  );
};
