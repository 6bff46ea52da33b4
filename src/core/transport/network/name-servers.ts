/**
 * Looks a host name up as Linux does, in the hosts file and then in DNS, but without one of Node's
 * threads. Node has two threads for the lookups of a whole process, and cannot take one back from a
 * lookup that hangs. So two dead names would block all others, also those of a program that embeds
 * a server. Node's `Resolver` (c-ares) has no such limit, but knows neither the hosts file nor the
 * search domains. This file adds them. Sources: hosts(5), resolv.conf(5), nsswitch.conf(5).
 *
 * Invariant: the files are read for each lookup, so a change takes effect at once.
 */

import type { LookupAddress } from 'node:dns';
import { Resolver } from 'node:dns/promises';
import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { hostname } from 'node:os';

/** The first timeout of a name server, milliseconds, and how often it is asked. The timeout doubles
 * each time. Together they give about the ten seconds of the system's resolver. */
const resolverOptions = { timeout: 1500, tries: 3 };

/** The answers by which a name server says that a name has no address. */
const denials: readonly string[] = ['ENOTFOUND', 'ENODATA', 'EBADNAME'];

/** The texts of the files that configure lookups. */
export interface NameFiles {
  readonly hosts: string;
  readonly resolvConf: string;
  readonly nsswitchConf: string;
}

/** Reads the files of this machine; null: only the system knows how it resolves names. */
export function readNameFiles(): NameFiles | null {
  if (process.platform !== 'linux') return null;
  try {
    return {
      hosts: textOf('/etc/hosts'),
      resolvConf: textOf('/etc/resolv.conf'),
      nsswitchConf: textOf('/etc/nsswitch.conf'),
    };
  } catch {
    // `node --permission` may forbid these files, but does not restrict the system's resolver.
    return null;
  }
}

function textOf(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return '';
    throw error;
  }
}

/** The words of each line, without comments. */
function linesOf(text: string): string[][] {
  return text.split('\n').map((line) => line.replace(/#.*/, '').match(/\S+/g) ?? []);
}

/** The addresses that the hosts file gives a name. */
export function inHostsFile(host: string, { hosts }: NameFiles): LookupAddress[] {
  const name = host.toLowerCase();
  // Hosts files that block advertisements have a hundred thousand lines.
  const likely = hosts.split('\n').filter((line) => line.toLowerCase().includes(name));
  return linesOf(likely.join('\n')).flatMap(([address = '', ...names]) => {
    const family = isIP(address);
    const isNamed = names.some((one) => one.toLowerCase() === name);
    return family !== 0 && isNamed ? { address, family } : [];
  });
}

/** Where the system looks names up, such as `files`, `dns` or `mdns4_minimal`. */
export function nameSources({ nsswitchConf }: NameFiles): readonly string[] {
  const listed = /^\s*hosts:([^#\n]*)/m.exec(nsswitchConf)?.[1] ?? 'files dns';
  return listed.replace(/\[.*?\]/g, ' ').match(/\S+/g) ?? [];
}

/** The full names that a name may stand for, in the order in which they are tried. */
export function fullNames(host: string, { resolvConf }: NameFiles): readonly string[] {
  if (host.endsWith('.')) return [host];
  // biome-ignore lint/style/noProcessEnv: these are settings of the system's resolver, not ours.
  const { LOCALDOMAIN, RES_OPTIONS = '' } = process.env;
  const lines = linesOf(resolvConf);
  const listed = lines.findLast(([key]) => key === 'search' || key === 'domain')?.slice(1);
  const ownDomain = /\.(.+)/.exec(hostname())?.slice(1) ?? [];
  const domains = LOCALDOMAIN?.match(/\S+/g) ?? listed ?? ownDomain;
  const searched = domains.map((domain) => (domain === '.' ? host : `${host}.${domain}`));
  const options = [...lines.filter(([key]) => key === 'options'), ...linesOf(RES_OPTIONS)].flat();
  const dotsMin = Number(options.findLast((one) => one.startsWith('ndots:'))?.slice(6) ?? 1);
  const isLikelyFull = host.split('.').length > dotsMin;
  return [...new Set(isLikelyFull ? [host, ...searched] : [...searched, host])];
}

/**
 * Asks the name servers for the addresses of the first of these names that has any.
 * @throws an error with the code that the system's resolver has for the same failure
 */
export async function askNameServers(
  names: readonly string[],
  signal: AbortSignal,
): Promise<LookupAddress[]> {
  const resolver = new Resolver(resolverOptions);
  signal.addEventListener('abort', () => resolver.cancel());
  let code = 'ENOTFOUND';
  for (const name of names) {
    signal.throwIfAborted();
    const answers = await Promise.allSettled([resolver.resolve4(name), resolver.resolve6(name)]);
    const found = answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []));
    if (found.length > 0) return found.map((address) => ({ address, family: isIP(address) }));
    const failed = answers.filter((answer) => answer.status === 'rejected');
    if (failed.some(({ reason }) => !denials.includes(reason.code))) code = 'EAI_AGAIN';
  }
  throw Object.assign(new Error(`${names[0]} does not resolve (${code})`), { code });
}
