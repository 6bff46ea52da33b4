/**
 * The sources of peers for networks without multicast: DNS SRV records, and a command that prints
 * addresses. cluster/discovery/seeds.ts decides when they are asked.
 *
 * Invariant: an answer has at least one address. A lookup that is aborted leaves nothing that keeps
 * this process alive.
 */

import { spawn } from 'node:child_process';
import { Resolver } from 'node:dns/promises';
import {
  formatAddress,
  parseAddress,
  parseTypedAddress,
} from '../../../core/base/encoding/addresses.ts';
import { formatSize } from '../../../core/base/text/units.ts';
import type { SeedSource } from '../../../core/cluster/discovery/seeds.ts';
import { portDefault } from './setting-kinds.ts';
import type { SettingValues } from './settings.ts';

/** The first timeout for a name server, milliseconds, and how often each name server is asked. */
const resolverOptions = { timeout: 2000, tries: 2 };

/** The most that a command may print, bytes: enough for thousands of addresses. */
const outputBytesMax = 65_536;

/** How much of the end of a command's standard error is kept, characters. */
const errorCharsMax = 1000;

const tooSlow = 'it does not answer in time';

/** The usual errors of a resolver, in words. */
const dnsErrors: Readonly<Record<string, string>> = {
  ENOTFOUND: 'the name does not exist',
  ENODATA: 'the name has no SRV records',
  ETIMEOUT: 'the DNS server does not answer',
  ECONNREFUSED: 'the DNS server cannot be reached',
  ECANCELLED: tooSlow,
};

type PeerSettings = Pick<SettingValues, 'peers' | 'peersSrv' | 'peersCommand'>;

/** Whether the settings say where the other servers are. */
export function hasPeers(settings: PeerSettings): boolean {
  return settings.peers.length > 0 || seedSources(settings).length > 0;
}

/** The sources of peer addresses that the settings name: DNS SRV records, and a shell command. */
export function seedSources({ peersSrv, peersCommand }: PeerSettings): readonly SeedSource[] {
  const sources: SeedSource[] = [];
  if (peersSrv.length > 0) {
    sources.push({ name: 'peers-srv', ask: (giveUp) => srvAddresses(peersSrv, giveUp) });
  }
  if (peersCommand !== null) {
    const ask = (giveUp: AbortSignal) => outputOf(peersCommand, giveUp).then(addressesIn);
    sources.push({ name: 'peers-command', ask });
  }
  return sources;
}

/** Resolves the SRV records of all names to `host:port`. As in etcd, it is enough if one of the
 * names has records. */
async function srvAddresses(names: readonly string[], giveUp: AbortSignal): Promise<string[]> {
  // Each lookup gets a new resolver, which reads the system's settings again, and can be cancelled
  // without affecting other lookups.
  const resolver = new Resolver(resolverOptions);
  giveUp.addEventListener('abort', () => resolver.cancel());
  const answers = await Promise.allSettled(names.map((name) => resolver.resolveSrv(name)));
  const addresses = answers
    .flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []))
    // An empty target means that there is no such service (RFC 2782).
    .filter(({ name, port }) => name !== '' && port > 0)
    .map(({ name, port }) => formatAddress({ host: name.toLowerCase(), port }))
    .filter((address) => parseAddress(address).ok);
  if (addresses.length > 0) return addresses;
  const reasons = answers.map((answer, at) => {
    if (answer.status === 'fulfilled') return `${names[at]}: no record names a server`;
    return `${names[at]}: ${dnsErrors[answer.reason.code] ?? answer.reason.message}`;
  });
  throw new Error(reasons.join(', '));
}

/** Parses the addresses that `peers-command` has printed. One invalid word rejects the whole
 * output, since that may be an error message. */
function addressesIn(output: string): string[] {
  const words = output.split(/[\s,]+/).filter((word) => word !== '');
  if (words.length === 0) throw new Error('it prints no address');
  return words.map((word) => {
    const parsed = parseTypedAddress(word, { port: portDefault });
    // A word needs a dot or a colon. Tools print `None` or `null` for a missing value, and these
    // would be valid host names.
    if (parsed.ok && /[.:]/.test(word)) return formatAddress(parsed.address);
    throw new Error(`it prints ${JSON.stringify(word.slice(0, 40))}, which is not host:port`);
  });
}

/** Runs a command in the shell. Rejects if it fails, prints too much, or is given up. */
function outputOf(command: string, giveUp: AbortSignal): Promise<string> {
  return new Promise((resolve, reject) => {
    // The command gets a process group of its own, so that all parts of a pipeline can be killed.
    const detached = process.platform !== 'win32';
    const child = spawn(command, { shell: true, detached, stdio: ['ignore', 'pipe', 'pipe'] });
    child.on('error', (error) => reject(new Error(`it cannot be started: ${error.message}`)));
    const { pid } = child;
    if (pid === undefined) return;
    const end = (reason: string): void => {
      reject(new Error(reason));
      child.stdout.destroy();
      child.stderr.destroy();
      child.unref();
      try {
        process.kill(detached ? -pid : pid, 'SIGKILL');
      } catch {
        // The command has ended already, so there is nothing to kill.
      }
    };
    const abort = (): void => end(tooSlow);
    giveUp.addEventListener('abort', abort);
    process.on('exit', abort);
    let output = '';
    let errors = '';
    child.stdout.setEncoding('latin1').on('data', (text: string) => {
      output += text;
      if (output.length > outputBytesMax) end(`it prints more than ${formatSize(outputBytesMax)}`);
    });
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      errors = (errors + text).slice(-errorCharsMax);
    });
    child.on('close', (code, signal) => {
      giveUp.removeEventListener('abort', abort);
      process.off('exit', abort);
      if (code === 0) return resolve(output);
      const lastLine = errors.trim().split('\n').at(-1);
      reject(new Error(`it ends with ${signal ?? `code ${code}`}${lastLine && `: ${lastLine}`}`));
    });
  });
}
