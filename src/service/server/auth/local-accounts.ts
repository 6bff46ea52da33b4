/**
 * Decides which accounts of its machine a server serves without credentials: its own, root, and
 * those of the setting `local-accounts`. Source: docs/adr/0027; user_namespaces(7).
 *
 * Invariant: a uid that may stand for several accounts is never admitted. In a user namespace, as
 * with systemd's `PrivateUsers`, Linux shows all accounts that it does not map as the overflow uid.
 */

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { promisify } from 'node:util';
import { isLoopbackHost, portOf } from '../../../core/base/encoding/addresses.ts';
import { invalidInput, unlessThrown } from '../../../core/base/errors.ts';
import { type Log, silentLog } from '../../../core/base/log.ts';
import { backgroundClock } from '../../../core/base/node-clock.ts';
import { type Owner, SocketOwners } from '../../../core/transport/network/socket-owners.ts';
import { ownHostOf } from '../../../core/transport/network/socket-path.ts';
import {
  type Admission,
  anyAccount,
  everybody,
  thisMachine,
} from '../../../core/transport/port/admission.ts';
import type { ServerConfig } from '../settings/config.ts';
import { addedSettings } from '../settings/settings.ts';

/** The number of uids of Linux. A namespace that maps them all needs no overflow uid. */
const uidCount = 2 ** 32 - 1;

/** Linux's default of the overflow uid, for a unit that hides /proc/sys. */
const overflowUidDefault = 65_534;

/** How long the look-up of an account's name may take, milliseconds. It may ask a directory. */
const nameMillisMax = 10_000;

/** What a server asks its operating system about accounts. */
export interface AccountSystem {
  readonly owners: Pick<SocketOwners, 'find'>;
  /** Whether a uid stands for exactly one account here. */
  isDistinct(uid: number): boolean;
  /** The uid of this process. A program that embeds a server may change it. */
  ownUid(): number | undefined;
}

/** Builds the rule for whom a server serves without credentials.
 * @throws QuorateError if `local-accounts` names an account that the server cannot recognise */
export async function admissionOf(
  config: ServerConfig,
  log: Log,
  system = thisSystem(),
): Promise<Admission> {
  const isOpenAt = (host: string): boolean => {
    // A client URL for other machines is no reason to let other accounts join at a loopback port
    // for peers, where they would get around all logins.
    const staysClosed = config.isOpenImplied && [config.host, host].every(isLoopbackHost);
    return config.open && config.secret === null && !staysClosed;
  };
  // The warnings about accounts would be wrong for a server that serves everybody.
  const usual = thisMachine(
    await accountsOf(config, isOpenAt(config.host) ? silentLog : log, system),
  );
  const added = addedSettings.flatMap((part) => part.forAnyAccount?.(config) ?? []);
  const forAll = config.localAccounts.length === 0 ? added : [];
  const openPorts = forAll.map(portOf).filter((port) => port !== config.port);
  return (socket, answer) => {
    // The secret is read for each connection, because an empty server may get one later.
    const isForAll =
      isOpenAt(ownHostOf(socket) ?? config.host) || openPorts.includes(socket.localPort ?? 0);
    (isForAll ? anyAccount(config.secret !== null) : usual)(socket, answer);
  };
}

async function accountsOf(
  config: ServerConfig,
  log: Log,
  system: AccountSystem,
): Promise<Admission> {
  const { localAccounts: names } = config;
  if (names.includes('all')) return everybody;
  if (names.includes('none')) return (_, answer) => answer(false);
  if (config.hidesAccounts) {
    const result = 'every client needs the secret, a certificate or a login: see local-accounts';
    if (!config.open) log.info({}, `this system does not tell accounts apart, so ${result}`);
    // Only an open server has no secret on such a system (`needsSecret`).
    return (_, answer) => answer(config.open && config.secret === null);
  }
  const uids = await Promise.all(names.map(uidOf));
  const hidden = names.find((_, at) => !system.isDistinct(uids[at] as number));
  if (hidden !== undefined) {
    const why = `this server cannot tell "${hidden}" from other accounts in its user namespace`;
    throw invalidInput(`local-accounts: ${why}: with systemd, set PrivateUsers=no`);
  }
  if (isOwnAccountHidden(system)) {
    const todo = 'use a secret, or see local-accounts';
    log.warn({}, `this server cannot tell its own account from others in its namespace: ${todo}`);
  }
  const admits = (uid: number): boolean =>
    system.isDistinct(uid) && (uid === 0 || uid === system.ownUid() || uids.includes(uid));
  return (socket, answer) =>
    system.owners.find(socket, (owner) => {
      // After a rejection a client gives up, but after a closed connection it tries again.
      if (owner instanceof Error) socket.destroy();
      answer(typeof owner === 'number' && admits(owner));
    });
}

/** The uid of an account, by its name or number. `id` also knows accounts outside /etc/passwd. */
async function uidOf(name: string): Promise<number> {
  if (/^\d+$/.test(name)) return Number(name);
  try {
    const { stdout } = await promisify(execFile)('id', ['-u', name], { timeout: nameMillisMax });
    return Number.parseInt(stdout, 10);
  } catch {
    throw invalidInput(`local-accounts: no account "${name}" was found: give its name or its uid`);
  }
}

/** Whether the account of this process looks like other accounts, in its user namespace. */
export function isOwnAccountHidden(system = thisSystem()): boolean {
  return !system.isDistinct(system.ownUid() ?? 0);
}

/** Asks the system on which this process runs. */
function thisSystem(): AccountSystem {
  const overflowUid = textOf('/proc/sys/kernel/overflowuid');
  return {
    owners: new SocketOwners(backgroundClock),
    isDistinct: distinctUids(textOf('/proc/self/uid_map'), overflowUid),
    ownUid: () => process.geteuid?.(),
  };
}

/** Tells which uids stand for exactly one account.
 * @param uidMap the text of /proc/self/uid_map; null: the system has no user namespaces */
export function distinctUids(
  uidMap: string | null,
  overflowUid: string | null,
): (uid: number) => boolean {
  const ranges = [...(uidMap ?? `0 0 ${uidCount}`).matchAll(/(\d+) +\d+ +(\d+)/g)].map(
    ([, first, count]) => ({ first: Number(first), count: Number(count) }),
  );
  const mapsAll = ranges.reduce((sum, { count }) => sum + count, 0) === uidCount;
  const shared = mapsAll ? null : Number(overflowUid ?? overflowUidDefault);
  return (uid) =>
    uid !== shared && ranges.some(({ first, count }) => uid >= first && uid < first + count);
}

/** Whether the system tells who owns a socket, by a trial within this process. The name of the
 * system is not enough: WSL 1 and Android count as Linux, but their tables are empty or hidden. */
export async function tellsOwners({ owners } = thisSystem()): Promise<boolean> {
  if (process.platform !== 'linux') return false;
  const listener = createServer((socket) => socket.on('error', () => undefined).resume());
  try {
    await once(listener.listen({ host: '127.0.0.1', port: 0, exclusive: true }), 'listening');
    const { port } = listener.address() as AddressInfo;
    const socket = connect(port, '127.0.0.1');
    await once(socket, 'connect');
    const hosts = { localAddress: '127.0.0.1', remoteAddress: socket.localAddress };
    const ends = { ...hosts, localPort: port, remotePort: socket.localPort };
    const owner = await new Promise<Owner>((found) => owners.find(ends, found));
    socket.destroy();
    return owner !== null;
  } catch {
    // A trial that could not be made must not open the server to all accounts.
    return true;
  } finally {
    listener.close();
  }
}

function textOf(path: string): string | null {
  return unlessThrown(() => readFileSync(path, 'latin1'));
}
