/**
 * Users, roles and permissions, with their formats: the commands that change them, and the
 * permissions that other commands need. All protocols share one set of users. Users and roles
 * behave as in etcd. Source: etcd's files `auth/store.go` and `apply/apply_auth.go`.
 */

import { compareBytes } from '../../../core/base/byte-order.ts';
import type { Fields, UnionOf } from '../../../core/base/encoding/format.ts';
import {
  bytes,
  flag,
  maybe,
  optional,
  record,
  text,
  u64,
  union,
  word,
} from '../../../core/base/encoding/format.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import { utf8Bytes } from '../../../core/base/text/utf8.ts';
import { logPosition } from '../../../core/machine/core-commands.ts';
import type { Index } from '../../../core/raft/types.ts';
import type { KeyRange } from '../../model/data.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import { type CommandTable, sessionTag } from '../command-format.ts';

/** The name of the administrator, and of the role that may do everything. */
export const root = 'root';

/** Longest name of a user or a role, UTF-8 bytes. */
export const authNameBytesMax = 1024;

/** The longest start key and the longest end key of a permission's range, in bytes. Both keys must
 * fit into one row of a snapshot. */
export const permissionKeyBytesMax = 8192;

/** Whether a text is a password hash of bcrypt. */
export function isPasswordHash(text: string): boolean {
  return /^\$2[aby]\$(?:0[4-9]|[12]\d|3[01])\$[./A-Za-z0-9]{53}$/.test(text);
}

/** The authenticated user who makes a request. */
export interface Caller {
  /** The user's name; empty: the client has not logged in. */
  readonly name: string;
  /** The user's `passwordIndex` at the time of the login, so that a new password invalidates the
   * login. 0: a client certificate has proved the name. */
  readonly passwordIndex: Index;
}

/** The user on whose behalf the commands of a client session are applied. */
export interface SessionCaller extends Caller {
  /** True if a server owns the session, and numbers the writes of clients whose protocol has no
   * sessions. @default the client owns the session */
  readonly isHeldByServer?: boolean | undefined;
}

/** A caller who has not logged in. */
export const anonymous: Caller = { name: '', passwordIndex: 0 };

/** The namespaces, besides keys, for which permissions can be granted. The order is part of the
 * stored format. */
export const spaces = ['streams', 'groups', 'znodes', 'actions', 'topics', 'entities'] as const;

/** A namespace for permissions other than keys, such as `streams`. */
export type Space = (typeof spaces)[number];

/** The operator's actions for which a permission can be granted, in the namespace `actions`. Taking
 * a backup is not listed: a backup contains the key that signs tokens, so it needs root. */
export const actions = ['alarms', 'members', 'metrics', 'policy', 'storage'] as const;

/** A range of keys, or of other names as UTF-8. */
export interface NameRange extends KeyRange {
  /** The namespace of the names in the range. @default the range is one of keys */
  readonly space?: Space;
}

/** What a permission can allow. `call` and `host` are for entities, and the others for all other
 * names. The order is part of the stored format. */
export const accesses = ['read', 'write', 'readWrite', 'call', 'host'] as const;

/** In the namespace `entities`, a name is that of a set. The name of a permission to call one
 * method is the set, this mark and the method. */
export const methodMark = '//';

/** What a role may do with a range of names. */
export interface Permission extends NameRange {
  readonly access: (typeof accesses)[number];
}

/** Selects the permissions that are about keys. etcd's API knows no other permissions. */
export function forKeys(all: readonly Permission[]): readonly Permission[] {
  return all.filter(({ space }) => space === undefined);
}

/** Whether a permission may have this range: the range must not be empty. */
export function isValidRange({ key, end }: KeyRange): boolean {
  return key.length > 0 && (end === null || end.length === 0 || compareBytes(key, end) < 0);
}

/** A user. */
export interface User {
  /** The bcrypt hash of the password. Empty: no password matches. Null: the user was created
   * without a password, and can never have one. */
  readonly hash: string | null;
  /** Index of the log entry that set the password; 1 for an imported user. Older logins are not
   * valid. */
  readonly passwordIndex: Index;
  /** The names of the user's roles, sorted. */
  readonly roles: readonly string[];
}

/** The resource limits of one user; 0: unlimited. They apply only while authentication is on. */
export interface Limits {
  /** The most requests a second that the user may send to each server. */
  readonly requestsPerSecond: number;
  /** The most bytes in all keys, streams and znodes for which the user has write permission. */
  readonly storedBytes: number;
  /** The most watches and stream follows that the user may have open at each server. */
  readonly watches: number;
}

/** A map that is sorted by name. */
interface ByName<Value> {
  readonly size: number;
  get(name: string): Value | undefined;
  keys(): Iterable<string>;
  entries(): Iterable<[string, Value]>;
}

/** All users and roles at one moment. The object is immutable: each change creates a new object. */
export interface AuthState {
  /** The key that signs tokens; null: authentication is off. */
  readonly tokenKey: Uint8Array | null;
  /** Counts the changes of users and roles as etcd does: from 1, and without counting the enabling
   * of authentication. */
  readonly revision: number;
  readonly users: ByName<User>;
  /** The resource limits by user name. Users without any limit are absent. */
  readonly limits: ByName<Limits>;
  /** The permissions of each role, sorted by their first key. */
  readonly roles: ByName<readonly Permission[]>;
}

/** Users and roles as an operator sees them: without hashes, and without the key for tokens. */
export interface AuthReport {
  readonly isEnabled: boolean;
  readonly users: readonly {
    readonly name: string;
    readonly hasPassword: boolean;
    /** The user's resource limits. @default the user has none */
    readonly limits?: Limits;
    /** The bytes that count towards the user's limit of stored bytes. @default the user has no such
     * limit */
    readonly storedBytes?: number;
    readonly roles: readonly string[];
  }[];
  readonly roles: readonly { readonly name: string; readonly permissions: readonly Permission[] }[];
}

/** Lists users and roles for an operator, without secrets.
 * @param storedBytesOf returns the bytes that count towards a user's limit; null: no limit */
export function authReport(
  { tokenKey, users, roles, limits: all }: AuthState,
  storedBytesOf?: AuthView['storedBytesOf'],
): AuthReport {
  return {
    isEnabled: tokenKey !== null,
    users: Array.from(users.entries(), ([name, user]) => {
      const [limits, storedBytes] = [all.get(name), storedBytesOf?.(name) ?? null];
      const limited = { ...(limits && { limits }), ...(storedBytes !== null && { storedBytes }) };
      return { name, hasPassword: user.hash !== null, roles: user.roles, ...limited };
    }),
    roles: Array.from(roles.entries(), ([name, permissions]) => ({ name, permissions })),
  };
}

/** Access to a range of names, to the keys of a lease, or to the keys of all leases. */
export type Access = { readonly access: 'read' | 'write' } & (
  | { readonly range: NameRange }
  | { readonly lease: LeaseId | 'all' }
);

/** The authorization that a request needs: the role root, a permission for any topic, or a login
 * plus every access in a list. */
export type Need = 'root' | 'anyTopic' | readonly Access[];

/** Read-only access to users and roles, with the check of permissions. */
export interface AuthView {
  readonly state: AuthState;
  /** Returns the bytes that count towards a user's `Limits.storedBytes`; null: the user has no such
   * limit. */
  readonly storedBytesOf: (name: string) => number | null;
  /** Why a caller may not do something: UNAUTHENTICATED, LOGIN_EXPIRED or PERMISSION_DENIED. Null:
   * the caller may, or authentication is off. */
  denial(caller: Caller, need: Need): ErrorInfo | null;
}

/** The byte format of the name of a user or a role. */
export const authName = text(authNameBytesMax, 'name');

/** The byte format of a bcrypt password hash. */
export const passwordHash = text(60, 'password hash');

/** The byte format of the secret key that signs login tokens. */
export const tokenKey = bytes(64, 'token key');

/** The format of a caller. */
export const caller = record<Caller>({ name: authName, passwordIndex: u64 });

/** The format of the caller of a session. */
export const sessionCaller = record<SessionCaller>({
  name: authName,
  passwordIndex: u64,
  isHeldByServer: maybe(flag),
});

const key = bytes(permissionKeyBytesMax, 'key');
const range: Fields<NameRange> = { key, end: optional(key), space: maybe(word(spaces)) };

/** The format of a permission. */
export const permission = record<Permission>({
  access: word(accesses),
  ...range,
});

const someLimits = record<Partial<Limits>>({
  requestsPerSecond: maybe(u64),
  storedBytes: maybe(u64),
  watches: maybe(u64),
});

const changes = {
  /** Turns authentication on. No effect if authentication is on already. */
  enable: { code: 1, body: record({ tokenKey }) },
  disable: { code: 2, body: record({}) },
  addUser: { code: 3, body: record({ user: authName, hash: optional(passwordHash) }) },
  deleteUser: { code: 4, body: record({ user: authName }) },
  setPassword: { code: 5, body: record({ user: authName, hash: passwordHash }) },
  grantRole: { code: 6, body: record({ user: authName, role: authName }) },
  revokeRole: { code: 7, body: record({ user: authName, role: authName }) },
  addRole: { code: 8, body: record({ role: authName }) },
  deleteRole: { code: 9, body: record({ role: authName }) },
  grantPermission: { code: 10, body: record({ role: authName, permission }) },
  revokePermission: { code: 11, body: record({ role: authName, range: record<NameRange>(range) }) },
  /** Sets some limits of a user. Limits that are not given stay as they are. */
  setLimits: { code: 12, body: record({ user: authName, limits: someLimits }) },
  /** Replaces the key that signs tokens. No effect while authentication is off. */
  newKey: { code: 13, body: record({ tokenKey }) },
};

/** A change of users or roles. */
export type AuthChange = UnionOf<'kind', typeof changes>;

const change = union<AuthChange, 'kind'>('kind', changes, 'a change of users');

const adding: readonly AuthChange['kind'][] = [
  'addUser',
  'grantRole',
  'addRole',
  'grantPermission',
];

/** The command about users and roles. */
export const authCommands = {
  changeAuth: {
    code: 50,
    // Changes that add nothing count as `frees`, so that they are accepted when the disk is full.
    // Otherwise an operator could not lock out the user who has filled the disk.
    weight: ({ change }: { change: AuthChange }) =>
      adding.includes(change.kind) ? 'adds' : 'frees',
    since: ({ change }: { change: AuthChange }) => {
      const range = 'permission' in change ? change.permission : 'range' in change && change.range;
      if (range && range.space === 'entities') return 4;
      return change.kind === 'newKey' || (range && range.space === 'topics') ? 3 : 1;
    },
    body: record({ tag: sessionTag, change }),
  },
} satisfies CommandTable;

/** Changes users or roles. Reply: `authChanged`. */
export type ChangeAuth = UnionOf<'op', typeof authCommands>;

/** The reasons for which a change of users or roles can fail, each with a message for the operator.
 * The order is part of the stored format. */
export const authErrorMessages = {
  noRootUser: 'there is no user root: add it first',
  noRootRole: 'the user root does not have the role root: grant it first',
  rootIsNeeded: 'the user root and its role are needed while authentication is on',
  emptyUser: 'a user needs a name',
  userExists: 'this user exists already',
  userNotFound: 'there is no such user: quorate user list shows all',
  emptyRole: 'a role needs a name',
  roleExists: 'this role exists already',
  roleNotFound: 'there is no such role: quorate role list shows all',
  roleNotGranted: 'the user does not have this role',
  invalidRange: 'this range has no keys',
  permissionNotGranted: 'the role has no permission for exactly these names',
};

/** The reason why a change of users or roles has failed: a key of `authErrorMessages`. */
export type AuthError = keyof typeof authErrorMessages;

const authError = word(Object.keys(authErrorMessages) as AuthError[]);

/** The reply to `ChangeAuth`. Without an error, the change was made. */
export const authReplies = {
  authChanged: { code: 50, body: record({ ...logPosition, error: optional(authError) }) },
};

/** The reply to a change of users or roles. */
export type AuthReply = UnionOf<'kind', typeof authReplies>;

/** Returns what a request is mainly about, given the permissions that it needs: the first range of
 * keys, streams or znodes that the request writes, or else the first range that it reads. */
export function mainRangeOf(need: Need): NameRange | undefined {
  let read: NameRange | undefined;
  for (const one of typeof need === 'string' ? [] : need) {
    if (!('range' in one) || one.range.space === 'groups' || one.range.space === 'actions')
      continue;
    if (one.access === 'write') return one.range;
    read ??= one.range;
  }
  return read;
}

/** The access that a request needs in order to read a range of names. */
export function toRead(range: NameRange): Access {
  return { access: 'read', range };
}

/** The access that a request needs in order to write a range of names. */
export function toWrite(range: NameRange): Access {
  return { access: 'write', range };
}

/** The range that contains only the given name, in a namespace such as `streams`. */
export function named(space: Exclude<Space, 'actions'>, name: string): NameRange {
  return { space, key: utf8Bytes(name), end: null };
}

/** The permission range that stands for one operator's action, such as `members`. */
export function action(name: (typeof actions)[number]): NameRange {
  return { space: 'actions', key: utf8Bytes(name), end: null };
}

/** The access that a request needs to renew or revoke a lease, or to attach a key to the lease. */
export function toUseLease(lease: LeaseId): Access {
  return { access: 'write', lease };
}

/** The permissions that a request needs to add or remove members, or to transfer the leadership. */
export function toChangeMembers(): Need {
  return [toWrite(action('members'))];
}
