/**
 * Resolves the host names that are dialled. A lookup may take longer than a dial waits, so the next
 * dial shares the pending lookup, or uses its late answer. An answer that came in time is not
 * cached, because a machine may return with another address.
 *
 * Invariant: on Linux, a name that does not resolve delays no other name, and no lookup of the
 * program (name-servers.ts). A lookup ends when nobody waits for it any more.
 */

import type { LookupAddress } from 'node:dns';
import { lookup } from 'node:dns/promises';
import { addAbortListener } from 'node:events';
import type { LookupFunction } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { locks } from 'node:worker_threads';
import {
  askNameServers,
  fullNames,
  inHostsFile,
  nameSources,
  readNameFiles,
} from './name-servers.ts';

/** An answer that takes longer than this is slow: its dial may have gone on without it,
 * milliseconds. */
export const slowLookupMillis = 1000;

/** How long a slow answer is cached, milliseconds: longer than the pauses between dials. */
const keptMillis = 10_000;

interface Lookup {
  readonly answer: Promise<LookupAddress[]>;
  readonly giveUp: AbortController;
  waiters: number;
}

/** Pending lookups, and the cached answers of slow ones, by host name. */
const lookups = new Map<string, Lookup>();

/**
 * The IPv4 and IPv6 addresses of a name.
 * @param signal says that the caller waits no longer. A pending lookup keeps the process alive.
 */
export function lookUp(host: string, signal: AbortSignal): Promise<LookupAddress[]> {
  if (signal.aborted) return Promise.reject(signal.reason);
  const shared = lookups.getOrInsertComputed(host, begin);
  shared.waiters += 1;
  const listener = addAbortListener(signal, () => {
    shared.waiters -= 1;
    if (shared.waiters > 0) return;
    forget(host, shared);
    shared.giveUp.abort();
  });
  return shared.answer.finally(() => listener[Symbol.dispose]());
}

function begin(host: string): Lookup {
  const begunMillis = performance.now();
  const giveUp = new AbortController();
  const begun = { answer: ask(host, giveUp.signal), giveUp, waiters: 0 };
  const end = (keepsAnswer: boolean): void => {
    // Of two sources that were asked, the slower one may still be pending.
    giveUp.abort();
    if (keepsAnswer) setTimeout(forget, keptMillis, host, begun).unref();
    else forget(host, begun);
  };
  begun.answer.then(
    () => end(performance.now() - begunMillis >= slowLookupMillis),
    () => end(false),
  );
  return begun;
}

function forget(host: string, ended: Lookup): void {
  if (lookups.get(host) === ended) lookups.delete(host);
}

async function ask(host: string, signal: AbortSignal): Promise<LookupAddress[]> {
  const files = readNameFiles();
  if (files === null) return askSystem(host);
  const listed = inHostsFile(host, files);
  if (listed.length > 0) return listed;
  const sources = nameSources(files);
  if (!sources.includes('dns')) return askSystemInTurn(host, signal);
  const ofDns = askNameServers(fullNames(host, files), signal);
  if (sources.every((source) => source === 'files' || source === 'dns')) return ofDns;
  // Only the system can ask its other sources, such as mDNS. They need not wait for a silent DNS.
  const ofOthers = Promise.race([ofDns, pause(slowLookupMillis, null, { signal })])
    .catch(() => null)
    .then((found) => found ?? askSystemInTurn(host, signal));
  return Promise.any([ofDns, ofOthers]).catch(() => ofOthers);
}

/** The addresses of a name in the system's order of preference. The lookup may hang, and then
 * blocks one of Node's threads. */
export function askSystem(host: string): Promise<LookupAddress[]> {
  return lookup(host, { all: true, order: 'verbatim' });
}

/** Asks the system for one name at a time in the whole process, which leaves the program a
 * thread. */
function askSystemInTurn(host: string, signal: AbortSignal): Promise<LookupAddress[]> {
  return locks.request('quorate: lookup of a name', { signal }, () => askSystem(host));
}

/** `lookUp` in the form of the option `lookup` of a socket that tries all addresses
 * (`autoSelectFamily`). */
export function socketLookup(signal: AbortSignal): LookupFunction {
  return (host, _options, done) => {
    lookUp(host, signal).then(
      (addresses) => done(null, addresses),
      (error) => done(error, []),
    );
  };
}
