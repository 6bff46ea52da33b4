/**
 * `quorate zk ls`, `get`, `set`, `rm` and `watch`. They speak ZooKeeper's protocol, so ACLs apply
 * to them, and they also work with ZooKeeper itself.
 */

import { InvalidArgumentError } from 'commander';
import { CommandError } from '../../../core/base/errors.ts';
import { printable } from '../../../core/base/text/one-line.ts';
import { kind, readName, readWhole } from '../../../service/cli/common/arguments.ts';
import { command } from '../../../service/cli/common/command.ts';
import {
  type CommandContext,
  checkedTargets,
  print,
  printJson,
  targetsOf,
  timeLimitOf,
} from '../../../service/cli/common/context.ts';
import { UsageError } from '../../../service/cli/common/error-text.ts';
import { kindOf } from '../../../service/cli/common/parameters.ts';
import { type TlsFlags, tlsOf } from '../../../service/cli/common/tls-flags.ts';
import { counted } from '../../../service/cli/text/folded.ts';
import { dataOptions, givenData } from '../../../service/cli/text/input.ts';
import { jsonBytes } from '../../../service/cli/text/printable.ts';
import { formatZooKeeperId } from '../../../service/model/lease-id.ts';
import { ZnodeError } from '../migrate/znode-error.ts';
import type { ZooKeeperClient } from '../migrate/zookeeper-client.ts';
import { exportZnodes, importZnodes } from './zk-migration.ts';

const anyVersion = -1;

const znodePath = kindOf((text) => {
  if (/^\/$|^(\/[^/]+)+$/.test(readName(text))) return text;
  throw new InvalidArgumentError(
    'Expected a path such as /app/colour, without a slash at its end.',
  );
});

const znodeVersion = kindOf((text) => {
  const version = readWhole(text);
  if (version < 2 ** 31) return version;
  throw new InvalidArgumentError('Expected a version below 2147483648.');
});

const tlsOptions = {
  '--cacert <file>': kind.name("use TLS, and trust this authority's certificate"),
  '--cert <file>': kind.name('use TLS with this client certificate'),
  '--key <file>': kind.name('private key of the client certificate'),
};
const oneZnode = { ...tlsOptions, '<path>': znodePath('the znode') };
const versionHelp = 'only if its data has this version';
const notes = 'To log in, give --user, or set QUORATE_ZK_USER to NAME:PASSWORD.';

const ls = command({
  description: 'list the children of a znode',
  parameters: {
    ...tlsOptions,
    '[path]': znodePath('the znode', { default: '/' }),
    '-r, --recursive': kind.flag('list the paths of all its descendants'),
  },
  notes,
  examples: ['zk ls /app', 'zk ls -r'],
  run: ({ path, recursive = false, ...tls }, context) =>
    withSession(context, tls, (client) => listZnodes(context, client, path, recursive)),
});

const get = command({
  description: 'print the data of a znode',
  parameters: {
    ...oneZnode,
    '--stat': kind.flag('print its versions, zxids, times and owner instead'),
  },
  notes,
  examples: ['zk get /app/colour', 'zk get /app/lock --stat'],
  async run({ path, ...given }, context) {
    const { data, stat } = await withSession(context, given, (client) => client.get(path));
    if (context.json) {
      printJson({ path, ...(data ? jsonBytes('data', data) : { data }), ...statJson(stat) });
    } else if (given.stat) {
      for (const [name, value] of Object.entries(stat)) {
        print(`${name.padEnd(16)}${statText(name, value)}`);
      }
    } else if (data !== null) context.printData(data);
  },
});

/**
 * The command `zk watch`. It fails when the connection ends, because ZooKeeper's protocol cannot
 * report the changes that were missed meanwhile.
 */
const watch = command({
  description: 'print the changes of a znode, until Ctrl-C',
  parameters: {
    ...tlsOptions,
    '<path>': znodePath('the znode; it need not exist'),
    '-r, --recursive': kind.flag('also those of all its descendants'),
  },
  notes,
  examples: ['zk watch /app/colour', 'zk watch -r /app'],
  run: ({ path, recursive = false, ...tls }, context) =>
    withSession(context, tls, async (client) => {
      client.onEvent = (type, changed) =>
        context.report({ type, path: changed }, `${type} ${printable(changed)}`);
      await client.watch(path, recursive);
      process.stderr.write(`watching ${printable(path)}\n`);
      await client.ended.catch(({ message }: Error) => {
        throw new CommandError(`${message}; later changes are not shown, so repeat the command`);
      });
    }),
});

const set = command({
  description: 'write a znode; create it and its parents if necessary',
  parameters: {
    ...oneZnode,
    '[data]': kind.data('the data; "-" is standard input'),
    ...dataOptions,
    '--if-version <n>': znodeVersion(versionHelp),
  },
  notes,
  examples: ['zk set /app/colour blue', 'zk set /app/cert - < cert.pem'],
  async run({ path, ifVersion, ...given }, context) {
    const data = await givenData('data', given.data, given, context);
    const stat = await withSession(context, given, async (client) => {
      const set = () => client.set(path, data, ifVersion ?? anyVersion);
      if (ifVersion !== undefined) return set();
      return (await unless('noNode', set())) ?? (await create(client, path, data)) ?? set();
    });
    context.report({ path, ...statJson(stat) }, `version ${stat.version}`);
  },
});

const rm = command({
  description: 'delete a znode',
  parameters: {
    ...oneZnode,
    '-r, --recursive': kind.flag('first delete its descendants, one by one'),
    '--if-version <n>': znodeVersion(versionHelp, { conflicts: ['recursive'] }),
  },
  notes,
  examples: ['zk rm /app/colour', 'zk rm -r /app'],
  async run({ path, recursive, ifVersion, ...tls }, context) {
    // These znodes cannot be deleted. Without this check, a recursive deletion would fail only at
    // its last step, after all descendants are gone.
    if (['/', '/zookeeper', '/zookeeper/quota'].includes(path)) {
      throw new CommandError(`${path} cannot be deleted; name one of its children`);
    }
    let count = 0;
    const remove = async (client: ZooKeeperClient, top: string): Promise<void> => {
      for (const name of recursive ? await client.children(top) : []) {
        await unless('noNode', remove(client, childOf(top, name)));
      }
      await client.delete(top, ifVersion ?? anyVersion);
      count += 1;
    };
    await withSession(context, tls, (client) => remove(client, path));
    context.report({ path, count }, `deleted ${counted(count, 'znode')}`);
  },
});

/** The commands for ZooKeeper's data. */
export const zk = command({
  description: "use ZooKeeper's nodes (znodes), import them and export them",
  examples: ['zk ls /', 'zk get /app/colour', 'zk import /var/lib/zookeeper'],
  subcommands: { ls, get, watch, set, rm, import: importZnodes, export: exportZnodes },
});

/** Opens a ZooKeeper session, runs `use`, and ends the session. */
async function withSession<T>(
  { options, ownOptions, signal }: CommandContext,
  flags: TlsFlags,
  use: (client: ZooKeeperClient) => Promise<T>,
): Promise<T> {
  if (ownOptions.clusterId !== undefined) {
    throw new UsageError("ZooKeeper's protocol has no cluster id: omit --cluster-id");
  }
  const { loginOf } = await import('../../../service/cli/common/login.ts');
  const { unlessAborted } = await import('../../../service/cli/common/interruptible.ts');
  const { ZooKeeperClient } = await import('../migrate/zookeeper-client.ts');
  const tls = await tlsOf(flags);
  // Only an explicit --user logs in, not QUORATE_USER or the shell's user: without TLS, ZooKeeper's
  // protocol sends the password as plain text.
  const { user, password } = ownOptions.user === undefined ? {} : await loginOf(ownOptions);
  const owner = (user === undefined && process.env['QUORATE_ZK_USER']) || null;
  const isHttps = targetsOf(options).some((target) => /^https:\/\//i.test(target));
  const client = await ZooKeeperClient.connect({
    targets: await checkedTargets(targetsOf(options)),
    timeoutMillis: timeLimitOf(options),
    tls: Object.keys(tls).length > 0 || isHttps ? tls : null,
    user: user === undefined ? owner : `${user}:${password}`,
    isPrivate: owner !== null,
  });
  try {
    return await (signal === undefined ? use(client) : unlessAborted(use(client), signal));
  } finally {
    await client.close();
  }
}

/** Prints the names of the children, or the paths of all descendants. If a descendant is protected,
 * it lists the others, and fails at the end. */
async function listZnodes(
  context: CommandContext,
  client: ZooKeeperClient,
  path: string,
  isRecursive: boolean,
): Promise<void> {
  let rejection: ZnodeError | null = null;
  for (const name of await client.children(path)) {
    const child = childOf(path, name);
    context.report({ path: child }, printable(isRecursive ? child : name));
    if (!isRecursive) continue;
    try {
      await unless('noNode', listZnodes(context, client, child, true));
    } catch (error) {
      if (!(error instanceof ZnodeError && error.reason === 'noAuth')) throw error;
      rejection ??= error;
    }
  }
  if (rejection !== null) throw rejection;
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

/** The result of a ZooKeeper call; null if it fails with this reason, such as `noNode`. */
async function unless<T>(reason: string, call: Promise<T>): Promise<T | null> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof ZnodeError && error.reason === reason) return null;
    throw error;
  }
}
