/**
 * Asks the system for the addresses of names. If the first nameserver is dead, each answer takes
 * five seconds, which is longer than a dial waits. So the next dial uses the same question, or its
 * answer. Questions cannot be cancelled, and would otherwise also queue up for Node's few threads.
 * An answer that came in time is not kept.
 */

import type { LookupAddress } from 'node:dns';
import { lookup } from 'node:dns/promises';
import type { LookupFunction } from 'node:net';

/** An answer that took longer may have come after its dial had ended, milliseconds. */
const slowMillis = 1000;

/** How long a slow answer is kept, milliseconds: longer than the pauses between dials. */
const keptMillis = 10_000;

/** Questions that are not answered yet, and slow answers. */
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

/** The same for the option `lookup` of a socket that tries all addresses (`autoSelectFamily`). */
export const socketLookup: LookupFunction = (host, _options, done) => {
  lookUp(host).then(
    (addresses) => done(null, addresses),
    (error) => done(error, []),
  );
};
