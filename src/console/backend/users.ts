/**
 * Shows and changes users and roles for the console, as `quorate user` and `quorate role` do.
 *
 * Invariants: no answer contains a hash or the key for tokens. No password enters the log.
 */

import type { Writer } from '../../api/base/authorizer.js';
import type { LoginOptions } from '../../api/base/logins.js';
import { QuorateError } from '../../base/errors.js';
import { passwordBytesMax } from '../../base/limits.js';
import {
  type AuthChange,
  authErrorMessages,
  authNameBytesMax,
  authReport,
  type NameRange,
  type Permission,
  permissionKeyBytesMax,
  spaces,
} from '../../machine/commands/auth-commands.js';
import { textBytes } from '../../machine/commands/byte-text.js';
import type { Reply } from '../../machine/commands/commands.js';
import {
  namesOfRange,
  permissionKinds,
  rangeOfNames,
  validateNames,
} from '../../machine/commands/permission-names.js';
import type { Args } from './args.js';
import { type Answers, charsOf, outcomeOf, storedOf } from './context.js';
import type { PermissionRow } from './messages.js';

/** What a change works with. */
export interface UserContext {
  readonly session: Writer;
  readonly logins: Pick<LoginOptions, 'hash'>;
}

/** By their names. */
export const userQueries: Answers<'users'> = {
  users: {
    stamp: ({ replica }) => replica.auth?.state,
    answer: (_, context) => {
      const { isEnabled, users, roles } = authReport(storedOf(context).auth.state);
      const rows = roles.map(({ name, permissions }) => {
        return { name, permissions: permissions.map(permissionRow) };
      });
      return { isEnabled, users, roles: rows, kinds: permissionKinds };
    },
  },
};

function permissionRow(permission: Permission): PermissionRow {
  const { access, space = 'keys', key, end } = permission;
  const names = namesOfRange(permission);
  return {
    access,
    names: names && { ...names, name: charsOf(names.name) },
    range: { space, key: charsOf(key), end: end && charsOf(end) },
  };
}

/** Makes one change. Resolves with a line for the operator, or rejects with QuorateError. */
export async function changeUsers(args: Args, context: UserContext): Promise<string> {
  const [change, line] = await changeOf(args, context);
  const reply = await outcomeOf<Reply>((answer) => {
    context.session.execute({ op: 'changeAuth', change }, answer);
  });
  if (reply.kind !== 'authChanged' || reply.error === null) return line;
  throw new QuorateError('BAD_REQUEST', authErrorMessages[reply.error]);
}

async function changeOf(args: Args, context: UserContext): Promise<readonly [AuthChange, string]> {
  const user = (): string => args.text('user', authNameBytesMax);
  const role = (): string => args.text('role', authNameBytesMax);
  const kind = args.text('kind');
  switch (kind) {
    case 'addUser': {
      const hash = args.isNull('password') ? null : await hashOf(args, context);
      return [{ kind, user: user(), hash }, 'the user is added'];
    }
    case 'setPassword':
      return [{ kind, user: user(), hash: await hashOf(args, context) }, 'the password is changed'];
    case 'deleteUser':
      return [{ kind, user: user() }, 'the user is deleted'];
    case 'grantRole':
      return [{ kind, user: user(), role: role() }, 'the role is granted'];
    case 'revokeRole':
      return [{ kind, user: user(), role: role() }, 'the role is revoked'];
    case 'addRole':
      return [{ kind, role: role() }, 'the role is added'];
    case 'deleteRole':
      return [{ kind, role: role() }, 'the role is deleted'];
    case 'grantPermission':
      return [{ kind, role: role(), permission: permissionOf(args) }, 'the permission is granted'];
    case 'revokePermission':
      return [{ kind, role: role(), range: rangeOf(args) }, 'the permission is revoked'];
    default:
      throw new QuorateError('BAD_REQUEST', 'kind must be a change of a user or a role');
  }
}

function hashOf(args: Args, { logins }: UserContext): Promise<string> {
  const password = args.text('password');
  if (password === '' || Buffer.byteLength(password) > passwordBytesMax) {
    throw new QuorateError('BAD_REQUEST', `a password has 1 to ${passwordBytesMax} bytes of UTF-8`);
  }
  return outcomeOf((answer) => logins.hash(password, answer));
}

function permissionOf(args: Args): Permission {
  const name = textBytes(args.bytes('name', permissionKeyBytesMax));
  const isPrefix = args.oneOf('isPrefix', [true, false]);
  const names = { on: args.oneOf('on', permissionKinds), name, isPrefix };
  const error = validateNames(names);
  if (error !== null) throw new QuorateError('BAD_REQUEST', error);
  return { access: args.oneOf('access', ['read', 'write', 'readWrite']), ...rangeOfNames(names) };
}

function rangeOf(args: Args): NameRange {
  const bytes = (name: string) => textBytes(args.bytes(name, permissionKeyBytesMax));
  const space = args.oneOf('space', ['keys', ...spaces]);
  const end = args.isNull('end') ? null : bytes('end');
  return { key: bytes('key'), end, ...(space !== 'keys' && { space }) };
}
