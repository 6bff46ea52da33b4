/**
 * `quorate zk ls`, `get`, `set`, `rm` and `watch`. They speak ZooKeeper's protocol, so ACLs apply
 * to them, and they also work with ZooKeeper itself.
 */

import { formatZooKeeperId } from '../../base/lease-id.js';
import {
  checkedTargets,
  type GlobalOptions,
  print,
  printJson,
  targetsOf,
  timeLimitOf,
} from '../base/context.js';
import { CommandError, UsageError } from '../base/error-text.js';
import { unlessAborted } from '../base/interruptible.js';
import { loginOf } from '../base/login.js';
import { type TlsFlags, tlsOf } from '../base/tls-flags.js';
import { jsonBytes, printable, terminalText } from '../text/printable.js';
import { ZnodeError, ZooKeeperClient } from './zookeeper-client.js';

/** The options of these commands. */
export interface ZnodeFlags extends GlobalOptions, TlsFlags {
  readonly recursive?: true;
  readonly stat?: true;
  readonly ifVersion?: number;
}

const anyVersion = -1;

/** What people read for ZooKeeper's errors, after the path. */
const errorTexts: Readonly<Record<string, string>> = {
  noNode: 'does not exist; quorate zk ls lists znodes',
  noAuth:
    'is protected by an ACL or by roles; give --user or QUORATE_ZK_USER, and check the password ' +
    'and the permissions',
  badVersion: 'has another version; quorate zk get --stat shows it',
  notEmpty: 'has children; add --recursive to delete them too',
  noChildrenForEphemerals: 'cannot be created, because its parent is ephemeral',
  badArguments: 'is reserved, or has a character that ZooKeeper forbids',
  quotaExceeded: 'would exceed a quota or the limit of the data; delete other znodes first',
};

/** Opens a session, runs `command`, and ends the session. */
export async function withSession(
  flags: ZnodeFlags,
  command: (client: ZooKeeperClient) => Promise<void>,
): Promise<void> {
  if (flags.clusterId !== undefined) {
    throw new UsageError("ZooKeeper's protocol has no cluster id: omit --cluster-id");
  }
  const tls = await tlsOf(flags);
  // Not by QUORATE_USER: without TLS, this protocol sends the password as plain text.
  const { user, password } = flags.user === undefined ? {} : await loginOf(flags);
  const owner = (user === undefined && process.env['QUORATE_ZK_USER']) || null;
  const isHttps = targetsOf(flags).some((target) => /^https:\/\//i.test(target));
  const client = await ZooKeeperClient.connect({
    targets: await checkedTargets(targetsOf(flags)),
    timeoutMillis: timeLimitOf(flags),
    tls: Object.keys(tls).length > 0 || isHttps ? tls : null,
    user: user === undefined ? owner : `${user}:${password}`,
    isPrivate: owner !== null,
  });
  try {
    const work = command(client);
    await (flags.shell === undefined ? work : unlessAborted(work, flags.shell.signal));
  } catch (error) {
    if (!(error instanceof ZnodeError && error.reason in errorTexts)) throw error;
    throw new CommandError(`${printable(error.path)} ${errorTexts[error.reason]}`);
  } finally {
    await client.close();
  }
}

/** Prints the names of the children, or the paths of all descendants. If a descendant is protected,
 * it lists the others, and fails at the end. */
export async function listZnodes(
  client: ZooKeeperClient,
  path: string,
  flags: ZnodeFlags,
): Promise<void> {
  let rejection: ZnodeError | null = null;
  for (const name of await client.children(path)) {
    const child = childOf(path, name);
    if (flags.json) printJson({ path: child });
    else print(printable(flags.recursive ? child : name));
    if (!flags.recursive) continue;
    try {
      await unless('noNode', listZnodes(client, child, flags));
    } catch (error) {
      if (!(error instanceof ZnodeError && error.reason === 'noAuth')) throw error;
      rejection ??= error;
    }
  }
  if (rejection !== null) throw rejection;
}

/** Prints the data of a znode, or its Stat. */
export async function getZnode(
  client: ZooKeeperClient,
  path: string,
  flags: ZnodeFlags,
): Promise<void> {
  const { data, stat } = await client.get(path);
  if (flags.json)
    return printJson({ path, ...(data ? jsonBytes('data', data) : { data }), ...statJson(stat) });
  if (flags.stat) {
    for (const [name, value] of Object.entries(stat)) {
      print(`${name.padEnd(16)}${statText(name, value)}`);
    }
  } else if (data === null) return;
  else if (process.stdout.isTTY || flags.shell !== undefined) print(terminalText(data));
  else process.stdout.write(data);
}

/** Writes a znode. Without `ifVersion`, it creates what is missing. */
export async function setZnode(
  client: ZooKeeperClient,
  path: string,
  { data, ifVersion, json }: ZnodeFlags & { readonly data: Uint8Array },
): Promise<void> {
  const set = () => client.set(path, data, ifVersion ?? anyVersion);
  const stat =
    (await (ifVersion === undefined ? unless('noNode', set()) : set())) ??
    (await create(client, path, data)) ??
    (await set());
  if (json) printJson({ path, ...statJson(stat) });
  else print(`version ${stat.version}`);
}

/** Creates a znode and its parents. @returns null if somebody else has created it meanwhile */
async function create(client: ZooKeeperClient, path: string, data: Uint8Array) {
  const attempt = () => unless('nodeExists', client.create(path, data));
  try {
    return await attempt();
  } catch (error) {
    const parent = path.slice(0, path.lastIndexOf('/'));
    if (!(error instanceof ZnodeError && error.reason === 'noNode') || parent === '') throw error;
    await create(client, parent, new Uint8Array(0));
    return attempt();
  }
}

/** Deletes a znode, and with `recursive` its descendants. */
export async function deleteZnode(
  client: ZooKeeperClient,
  path: string,
  { recursive, ifVersion, json }: ZnodeFlags,
): Promise<void> {
  // Only the last step would fail, after everything else is gone.
  if (['/', '/zookeeper', '/zookeeper/quota'].includes(path)) {
    throw new CommandError(`${path} cannot be deleted; name one of its children`);
  }
  let count = 0;
  const remove = async (top: string): Promise<void> => {
    for (const name of recursive ? await client.children(top) : []) {
      await unless('noNode', remove(childOf(top, name)));
    }
    await client.delete(top, ifVersion ?? anyVersion);
    count += 1;
  };
  await remove(path);
  if (json) printJson({ path, count });
  else print(`deleted ${count} znode${count === 1 ? '' : 's'}`);
}

/** Prints events. It fails when the connection ends, because ZooKeeper's protocol cannot tell what
 * has happened since. */
export async function watchZnode(
  client: ZooKeeperClient,
  path: string,
  { recursive, json }: ZnodeFlags,
): Promise<void> {
  client.onEvent = (type, changed) => {
    if (json) printJson({ type, path: changed });
    else print(`${type} ${printable(changed)}`);
  };
  await client.watch(path, recursive === true);
  process.stderr.write(`watching ${printable(path)}\n`);
  await client.ended.catch(({ message }: Error) => {
    throw new CommandError(`${message}; later changes are not shown, so repeat the command`);
  });
}

/** A field of a Stat, with ids as ZooKeeper's own tools write them. */
function statText(name: string, value: number | bigint): string {
  if (name.endsWith('time')) return new Date(Number(value)).toISOString();
  return /zxid|Owner/.test(name) ? formatZooKeeperId(value) : String(value);
}

function statJson(stat: { readonly ephemeralOwner: number | bigint }): object {
  return { ...stat, ephemeralOwner: formatZooKeeperId(stat.ephemeralOwner) };
}

function childOf(path: string, name: string): string {
  return `${path === '/' ? '' : path}/${name}`;
}

/** The result of a call; null if it fails for this reason. */
async function unless<T>(reason: string, call: Promise<T>): Promise<T | null> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof ZnodeError && error.reason === reason) return null;
    throw error;
  }
}
