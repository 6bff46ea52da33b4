/**
 * `quorate user`, `role` and `auth`. Invariant: a password is never an argument, where
 * other users of the machine could see it, and only its hash leaves this process.
 */

import { CommandError, hasCode } from '../../../core/base/errors.ts';
import { nodeClock } from '../../../core/base/node-clock.ts';
import { printable } from '../../../core/base/text/one-line.ts';
import { decodeUtf8 } from '../../../core/base/text/utf8.ts';
import type { Client } from '../../client/client.ts';
import { passwordBytesMax } from '../../model/limits.ts';
import { spaces } from '../../state/commands/auth-commands.ts';
import {
  includesName,
  type Names,
  namesOfRange,
  permissionKinds,
  rangeOfNames,
  validateAccess,
  validateNames,
} from '../../state/commands/permission-names.ts';
import { kind, readSize } from '../common/arguments.ts';
import { command } from '../common/command.ts';
import { type CommandContext, print, printJson, warn } from '../common/context.ts';
import { UsageError } from '../common/error-text.ts';
import { kindOf, oneOf, type Values } from '../common/parameters.ts';
import { fileBytes } from '../text/input.ts';
import { keyOf, shownKey } from '../text/notation.ts';
import { table } from '../text/table.ts';
import { administer, keepRootPassword } from './root-password.ts';

type Change = Parameters<Client['changeAuth']>[0];
type Report = Awaited<ReturnType<Client['auth']>>;
type Keep = (password: string) => void;
type Permission = Report['roles'][number]['permissions'][number];

const size = kindOf((text) => readSize(text, 0));
const userName = { '<name>': kind.name('name of the user') };
const userAndRole = {
  ...userName,
  '<role>': kind.name('name of the role; root may do everything'),
};
const roleName = { '<role>': kind.name('name of the role') };
const passwordOption = {
  '--password-file <file>': kind.name('read the password from it; "-" is standard input', {
    conflicts: ['certificateOnly'],
  }),
};
const isOff = 'authentication is off, so users limit nobody: run "quorate auth enable"';
const forAll = 'for all names use --all';
const nameParameters = {
  '[name]': kind.text('a key or another name, or with --prefix its beginning'),
  '--prefix': kind.flag('all names that begin like this'),
  '--all': kind.flag('all names of this kind', { conflicts: ['prefix'] }),
  '--on <kind>': oneOf(permissionKinds)('the kind of name', { default: 'keys' }),
  '--methods <names>': kind.name('for entities: only these methods, separated by commas', {
    conflicts: ['prefix', 'all'],
  }),
};

const user = command({
  description: 'add and change the users of all protocols',
  subcommands: {
    add: command({
      description: 'add a user, print a new password, and turn authentication on',
      parameters: {
        ...userName,
        ...passwordOption,
        '--certificate-only': kind.flag(
          'the user gets no password, and needs a client certificate',
        ),
      },
      examples: ['user add ann', 'user add app --certificate-only'],
      notes:
        'Adding the user root does not turn authentication on. Add root first to choose its password.',
      async run({ name, certificateOnly, passwordFile: file }, context) {
        const { isEnabled } = await authReport(context);
        if (certificateOnly) await send(context, { $case: 'addUser', value: { user: name } });
        else await withPassword(context, 'addUser', name, { file });
        if (isEnabled) return;
        if (name === 'root') return warn(isOff);
        const client = await context.connect();
        await enable(context, (password) => {
          const kept = keepRootPassword(client, password);
          warn(`the password of the new user root is ${kept ? `in ${kept}` : password}`);
        });
        warn('authentication is on now: clients without the secret must log in');
      },
    }),
    password: command({
      description: 'replace the password, and end all logins',
      parameters: { ...userName, ...passwordOption },
      examples: ['user password ann'],
      async run({ name, passwordFile }, context) {
        const { users, isEnabled } = await authReport(context);
        if (users.some((each) => each.name === name && !each.hasPassword)) {
          throw new CommandError('this user has only a certificate: delete it, and add it again');
        }
        await withPassword(context, 'setPassword', name, { file: passwordFile });
        if (!isEnabled) warn(isOff);
      },
    }),
    grant: command({
      description: 'give a role to a user',
      parameters: userAndRole,
      examples: ['user grant ann shop'],
      run: ({ name, role }, context) =>
        change(context, { $case: 'grantRole', value: { user: name, role } }),
    }),
    revoke: command({
      description: 'take a role from a user',
      parameters: userAndRole,
      examples: ['user revoke ann shop'],
      run: ({ name, role }, context) =>
        change(context, { $case: 'revokeRole', value: { user: name, role } }),
    }),
    limit: command({
      description: 'limit what a user may use; 0 removes a limit',
      parameters: {
        ...userName,
        '--requests-per-second <n>': kind.whole('requests at each server'),
        '--stored-bytes <size>': size('size of all data that the user may write'),
        '--watches <n>': kind.whole('open watches and follows at each server'),
      },
      examples: [
        'user limit ann --requests-per-second 500 --stored-bytes 100MB',
        'user limit ann --watches 0',
      ],
      run({ name, ...limits }, context) {
        if (Object.keys(limits).length === 0) {
          throw new UsageError('give --requests-per-second, --stored-bytes or --watches');
        }
        return change(context, { $case: 'setLimits', value: { user: name, limits } });
      },
    }),
    delete: command({
      description: 'delete a user',
      parameters: userName,
      examples: ['user delete ann'],
      run: ({ name }, context) => change(context, { $case: 'deleteUser', value: name }),
    }),
    list: command({
      description: 'list the users with their roles and limits',
      examples: ['user list'],
      run: (_given, context) => listUsers(context),
    }),
  },
});

const role = command({
  description: 'add roles, and give them permissions',
  subcommands: {
    add: command({
      description: 'add a role without permissions',
      parameters: roleName,
      examples: ['role add shop'],
      run: ({ role }, context) => change(context, { $case: 'addRole', value: role }),
    }),
    grant: command({
      description: 'allow a role to read or write, or to call or host entities',
      parameters: {
        ...roleName,
        '<access>': oneOf(['read', 'write', 'readwrite', 'call', 'host'])('what it allows'),
        ...nameParameters,
      },
      examples: [
        'role grant shop readwrite --prefix shop/',
        'role grant shop write orders --on streams',
        'role grant shop readwrite --prefix /shop --on znodes',
        'role grant app call orders --on entities --methods balance',
        'role grant shop host orders --on entities',
        'role grant monitor read metrics --on actions',
        'role grant auditor read --all',
      ],
      async run({ role, ...given }, context) {
        const names = namesOf(given);
        const error = given.all ? null : validateNames(names);
        const advice = names.name.length === 0 ? `: perhaps a variable is not set; ${forAll}` : '';
        if (error !== null) throw new UsageError(error + advice);
        const access = given.access === 'readwrite' ? 'readWrite' : given.access;
        const all = rangesOf(names, given.methods).map((range) => ({ access, ...range }) as const);
        for (const permission of all) {
          const error = validateAccess(permission);
          const lacksKind = ['call', 'host'].includes(access) && names.on !== 'entities';
          if (error !== null)
            throw new UsageError(lacksKind ? `${error}: add --on entities` : error);
        }
        const grants = all.map((permission) => ({ role, permission }));
        await change(
          context,
          ...grants.map((value) => ({ $case: 'grantPermission', value }) as const),
        );
        if (given.methods !== undefined) await warnOfAllMethods(context, role, names);
      },
    }),
    revoke: command({
      description: 'take a permission from a role',
      parameters: { ...roleName, ...nameParameters },
      examples: ['role revoke shop --prefix shop/', 'role revoke app orders --on entities'],
      notes:
        'For entities, it revokes both call and host. With --methods, it revokes only those methods.',
      run({ role, ...given }, context) {
        const all = rangesOf(namesOf(given), given.methods).map((permission) => ({
          role,
          permission,
        }));
        return change(
          context,
          ...all.map((value) => ({ $case: 'revokePermission', value }) as const),
        );
      },
    }),
    delete: command({
      description: 'delete a role, and take it from all users',
      parameters: roleName,
      examples: ['role delete shop'],
      run: ({ role }, context) => change(context, { $case: 'deleteRole', value: role }),
    }),
    list: command({
      description: 'list the roles with their permissions',
      examples: ['role list'],
      run: (_given, context) => listRoles(context),
    }),
  },
});

const auth = command({
  description: 'turn authentication on or off',
  subcommands: {
    enable: command({
      description: 'require a login; adds the user root if it is missing',
      examples: ['auth enable'],
      run: (_given, context) => enable(context),
    }),
    disable: command({
      description: 'let the clients that need no login do everything again',
      examples: ['auth disable'],
      run: (_given, context) => change(context, { $case: 'disable', value: {} }),
    }),
    'new-key': command({
      description: 'replace the key that signs tokens, so that all clients log in again',
      examples: ['auth new-key'],
      run: (_given, context) => change(context, { $case: 'newKey', value: {} }),
    }),
    status: command({
      description: 'show whether authentication is on',
      examples: ['auth status'],
      async run(_given, context) {
        const { isEnabled } = await authReport(context);
        context.report({ enabled: isEnabled }, `authentication is ${isEnabled ? 'on' : 'off'}`);
      },
    }),
  },
});

export const userCommands = { user, role, auth };

/** Makes changes, and warns if they have no effect on clients. */
async function change(context: CommandContext, ...changes: readonly Change[]): Promise<void> {
  // The change may take the right to ask from this client.
  const { isEnabled, users } = await authReport(context);
  for (const change of changes) await send(context, change);
  if (!isEnabled && users.length > 0 && changes[0]?.$case !== 'disable') warn(isOff);
}

function send(context: CommandContext, change: Change): Promise<void> {
  return administer(context, (client) => client.changeAuth(change, context.limits()));
}

function authReport(context: CommandContext): Promise<Report> {
  return administer(context, (client) => client.auth(context.limits()));
}

/** @throws UsageError unless there is either a name or `--all` */
function namesOf({ name, on, prefix = false, all = false }: Values<typeof nameParameters>): Names {
  if (all && name !== undefined) throw new UsageError('give either a name or --all');
  if (!all && name === undefined) throw new UsageError(`the name is missing; ${forAll}`);
  return { on, name: keyOf(name ?? ''), isPrefix: prefix || all };
}

/** The range of some names, or one range for each of their methods. @throws UsageError */
function rangesOf(names: Names, methods: string | undefined) {
  if (methods === undefined) return [rangeOfNames(names)];
  if (names.on !== 'entities') throw new UsageError('--methods needs --on entities');
  const distinct = new Set(methods.split(',').map((method) => method.trim()));
  return Array.from(distinct, (method) => rangeOfNames({ ...names, method }));
}

/** A grant takes nothing away, although one for some methods may look as if it did. */
async function warnOfAllMethods(context: CommandContext, role: string, { name }: Names) {
  const { permissions = [] } =
    (await authReport(context)).roles.find((one) => one.name === role) ?? {};
  const coversSet = ({ space, key, end }: Permission) =>
    space === 'entities' && includesName({ key, end }, name);
  if (permissions.some(coversSet))
    warn('this role may still call all methods: see "quorate role list"');
}

/**
 * Adds a user or changes its password. The password is read from `file`; without a file, a random
 * one is generated, and printed or given to `keep`.
 */
async function withPassword(
  context: CommandContext,
  $case: 'addUser' | 'setPassword',
  user: string,
  { file, keep }: { readonly file?: string | undefined; readonly keep?: Keep | undefined },
): Promise<void> {
  const { randomBytes } = await import('node:crypto');
  const { BcryptThread, bcryptCostDefault } = await import('../../server/auth/bcrypt-thread.ts');
  const password = file === undefined ? randomBytes(16).toString('hex') : await read(context, file);
  const hash = await new Promise<string>((resolve, reject) => {
    new BcryptThread().hash(password, bcryptCostDefault, (result) => {
      if (typeof result === 'string') resolve(result);
      else reject(result);
    });
  });
  const show = (when: string): void => {
    if (file !== undefined || keep) return keep?.(password);
    context.report({ user, password }, `password of ${printable(user)}, ${when}: ${password}`);
  };
  try {
    await send(context, { $case, value: { user, hash } });
  } catch (error) {
    // If users change their own password and the answer is lost, the repeated request fails to log
    // in with the old password. So UNAUTHENTICATED does not prove that nothing was changed.
    const isLoggedOut = $case === 'setPassword' && hasCode(error, 'UNAUTHENTICATED');
    const isInDoubt = isLoggedOut || hasCode(error, 'TIMEOUT') || hasCode(error, 'SESSION_EXPIRED');
    if (isInDoubt) show('if it was set despite the error');
    throw error;
  }
  show('shown only now');
}

async function read(context: CommandContext, file: string): Promise<string> {
  const password = decodeUtf8(await fileBytes(file, context))?.replace(/\r?\n$/, '') ?? '';
  if (password !== '' && Buffer.byteLength(password) <= passwordBytesMax) return password;
  throw new UsageError(`a password has 1 to ${passwordBytesMax} bytes of UTF-8`);
}

/** Turns authentication on. @param keep gets the password if root is added. @default prints it */
async function enable(context: CommandContext, keep?: Keep): Promise<void> {
  const hasRoot = async () => (await authReport(context)).users.some(({ name }) => name === 'root');
  if (!(await hasRoot())) {
    await withPassword(context, 'addUser', 'root', { keep }).catch(async (error) => {
      // Another command may have added root meanwhile.
      if (!hasCode(error, 'BAD_REQUEST') || !(await hasRoot())) throw error;
    });
  }
  await send(context, { $case: 'grantRole', value: { user: 'root', role: 'root' } });
  await send(context, { $case: 'enable', value: {} });
  const { address } = await context.connect();
  const { greetAll } = await import('../../../core/transport/network/greeting.ts');
  const [server] = await greetAll(address === null ? [] : [address], nodeClock);
  if (server?.greeting.isOpen !== true) return;
  warn('without a secret, others can pose as servers of the cluster: see quorate secret new');
}

async function listUsers(context: CommandContext): Promise<void> {
  const { users } = await authReport(context);
  if (context.json) {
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

async function listRoles(context: CommandContext): Promise<void> {
  const roles = (await authReport(context)).roles.map(({ name, permissions }) => {
    return { name, permissions: permissions.map(shown) };
  });
  if (context.json) return roles.forEach(printJson);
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
    const method = names.method && { method: printable(names.method) };
    return { access, on: names.on, [names.isPrefix ? 'prefix' : 'name']: name, ...method };
  }
  return {
    access,
    on: space ?? 'keys',
    from: shownKey(key),
    ...(end?.length && { to: shownKey(end) }),
  };
}
