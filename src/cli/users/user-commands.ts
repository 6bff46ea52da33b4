/**
 * What `quorate user`, `role` and `auth` do. Invariant: a password is never an argument, where
 * other users of the machine could see it, and only its hash leaves this process.
 */

import { randomBytes } from 'node:crypto';
import { passwordBytesMax } from '../../base/limits.js';
import { decodeUtf8 } from '../../base/utf8.js';
import type { Client } from '../../client/client.js';
import { spaces } from '../../machine/commands/auth-commands.js';
import {
  type Names,
  namesOfRange,
  rangeOfNames,
  validateNames,
} from '../../machine/commands/permission-names.js';
import { BcryptThread, bcryptCostDefault } from '../../server/auth/bcrypt-thread.js';
import {
  type CommandContext,
  credentialsOf,
  type GlobalOptions,
  print,
  printJson,
} from '../base/context.js';
import { CommandError, UsageError } from '../base/error-text.js';
import { fileBytes } from '../text/input.js';
import { keyOf, shownKey } from '../text/notation.js';
import { printable } from '../text/printable.js';
import { table } from '../text/table.js';

type Change = Parameters<Client['changeAuth']>[0];
type Report = Awaited<ReturnType<Client['auth']>>;
type Permission = Report['roles'][number]['permissions'][number];

const limitNames = ['requestsPerSecond', 'storedBytes', 'watches'] as const;

/** One call of a command. */
interface Run {
  readonly context: CommandContext;
  readonly flags: GlobalOptions &
    Partial<Record<(typeof limitNames)[number], number>> & {
      readonly passwordFile?: string;
      readonly certificateOnly?: true;
      readonly prefix?: true;
      readonly on?: Names['on'];
    };
}

/** The commands by their words. Each gets its arguments. */
export const userCommands = {
  'user add': async (run: Run, user = '') => {
    if (run.flags.certificateOnly) await change(run, { $case: 'addUser', value: { user } });
    else await withPassword(run, 'addUser', user);
  },
  'user password': async (run: Run, user = '') => {
    const { users } = await report(run);
    if (users.some(({ name, hasPassword }) => name === user && !hasPassword)) {
      throw new CommandError('this user has only a certificate: delete it, and add it again');
    }
    await withPassword(run, 'setPassword', user);
  },
  'user grant': (run: Run, user = '', role = '') =>
    change(run, { $case: 'grantRole', value: { user, role } }),
  'user revoke': (run: Run, user = '', role = '') =>
    change(run, { $case: 'revokeRole', value: { user, role } }),
  'user limit': (run: Run, user = '') => {
    const given = limitNames.filter((name) => run.flags[name] !== undefined);
    if (given.length === 0) {
      throw new UsageError('give --requests-per-second, --stored-bytes or --watches');
    }
    const limits = Object.fromEntries(given.map((name) => [name, run.flags[name]]));
    return change(run, { $case: 'setLimits', value: { user, limits } });
  },
  'user delete': (run: Run, user = '') => change(run, { $case: 'deleteUser', value: user }),
  'user list': listUsers,

  'role add': (run: Run, role = '') => change(run, { $case: 'addRole', value: role }),
  'role grant': (run: Run, role = '', word = '', key = '') => {
    const access = word === 'read' || word === 'write' ? word : 'readWrite';
    const names = namesOf(run, key);
    const error = validateNames(names);
    if (error !== null) throw new UsageError(error);
    const permission = { access, ...rangeOfNames(names) } as const;
    return change(run, { $case: 'grantPermission', value: { role, permission } });
  },
  'role revoke': (run: Run, role = '', key = '') => {
    const permission = rangeOfNames(namesOf(run, key));
    return change(run, { $case: 'revokePermission', value: { role, permission } });
  },
  'role delete': (run: Run, role = '') => change(run, { $case: 'deleteRole', value: role }),
  'role list': listRoles,

  'auth enable': enable,
  'auth disable': (run: Run) => change(run, { $case: 'disable', value: {} }),
  'auth status': async (run: Run) => {
    const { isEnabled } = await report(run);
    if (run.context.json) printJson({ enabled: isEnabled });
    else print(`authentication is ${isEnabled ? 'on' : 'off'}`);
  },
} satisfies Record<string, (run: Run, ...args: string[]) => Promise<void>>;

/** For modules that load `userCommands` only when they need it. */
export type UserCommands = typeof userCommands;

function limits({ context }: Run) {
  return { timeoutMillis: context.timeoutMillisEach, signal: undefined };
}

function change(run: Run, change: Change): Promise<void> {
  return run.context.client.changeAuth(change, limits(run));
}

function report(run: Run): Promise<Report> {
  return run.context.client.auth(limits(run));
}

function namesOf({ flags }: Run, argument: string): Names {
  return { on: flags.on ?? 'keys', name: keyOf(argument), isPrefix: flags.prefix === true };
}

/** Sets the password of a file. Without a file, it makes one and prints it. */
async function withPassword(
  run: Run,
  $case: 'addUser' | 'setPassword',
  user: string,
): Promise<void> {
  const file = run.flags.passwordFile;
  const password = file === undefined ? randomBytes(16).toString('hex') : await read(run, file);
  const hash = await new Promise<string>((resolve, reject) => {
    new BcryptThread().hash(password, bcryptCostDefault, (result) => {
      if (typeof result === 'string') resolve(result);
      else reject(result);
    });
  });
  await change(run, { $case, value: { user, hash } });
  if (file !== undefined) return;
  if (run.context.json) printJson({ user, password });
  else print(`password of ${printable(user)}, shown only now: ${password}`);
}

async function read({ flags }: Run, file: string): Promise<string> {
  const password = decodeUtf8(await fileBytes(file, flags))?.replace(/\r?\n$/, '') ?? '';
  if (password !== '' && Buffer.byteLength(password) <= passwordBytesMax) return password;
  throw new UsageError(`a password has 1 to ${passwordBytesMax} bytes of UTF-8`);
}

async function enable(run: Run): Promise<void> {
  const { users } = await report(run);
  if (!users.some(({ name }) => name === 'root')) {
    await withPassword(run, 'addUser', 'root');
  }
  await change(run, { $case: 'grantRole', value: { user: 'root', role: 'root' } });
  await change(run, { $case: 'enable', value: {} });
  const { secret, tls } = await credentialsOf(run.flags);
  if (secret !== undefined || tls !== undefined) return;
  process.stderr.write('without a secret, anyone can join the cluster: see quorate secret new\n');
}

async function listUsers(run: Run): Promise<void> {
  const { users } = await report(run);
  if (run.context.json) {
    for (const { limits, storedBytes, ...user } of users) {
      printJson({
        ...user,
        ...(limits && { limits }),
        ...(storedBytes !== null && { storedBytes }),
      });
    }
    return;
  }
  const hasLimits = users.some(({ limits }) => limits !== null);
  const rows = users.map((user) => {
    const cells = [user.name, user.hasPassword ? 'password' : 'certificate', user.roles.join(', ')];
    return [...cells.map(printable), ...(hasLimits ? [limitsText(user)] : [])];
  });
  print(await table(['USER', 'LOGIN', 'ROLES', ...(hasLimits ? ['LIMITS'] : [])], rows));
}

function limitsText({ limits, storedBytes }: Report['users'][number]): string {
  return [
    limits?.requestsPerSecond && `${limits.requestsPerSecond} requests/s`,
    limits?.storedBytes && `${storedBytes} of ${limits.storedBytes} bytes`,
    limits?.watches && `${limits.watches} watches`,
  ]
    .filter(Boolean)
    .join(', ');
}

async function listRoles(run: Run): Promise<void> {
  const roles = (await report(run)).roles.map(({ name, permissions }) => {
    return { name, permissions: permissions.map(shown) };
  });
  if (run.context.json) return roles.forEach(printJson);
  const rows = roles.flatMap(({ name, permissions }) => {
    const lines = permissions.map(({ access, on, ...keys }) => [
      access,
      on,
      Object.entries(keys).flat().join(' '),
    ]);
    return (lines.length === 0 ? [['', '', '']] : lines).map((line) => [printable(name), ...line]);
  });
  print(await table(['ROLE', 'ACCESS', 'ON', 'NAMES'], rows));
}

function shown(permission: Permission): Record<'access' | 'on', string> & Record<string, string> {
  const access = permission.access.toLowerCase();
  const { key, end } = permission;
  const space = spaces.find((each) => each === permission.space);
  const names = namesOfRange({ key, end, ...(space && { space }) });
  if (names !== null) {
    const name = names.name.length === 0 ? '' : shownKey(names.name);
    return { access, on: names.on, [names.isPrefix ? 'prefix' : 'name']: name };
  }
  return {
    access,
    on: space ?? 'keys',
    from: shownKey(key),
    ...(end?.length && { to: shownKey(end) }),
  };
}
