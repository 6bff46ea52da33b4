/**
 * Users, roles and permissions, with their formats: the commands that change them, and what other
 * commands need. One set of users counts for all protocols. They behave as in etcd. Source: its
 * files `auth/store.go` and `apply/apply_auth.go`.
 */

import type { KeyRange } from '../../base/data.js';
import type { Fields, UnionOf } from '../../base/encoding/format.js';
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
} from '../../base/encoding/format.js';
import type { ErrorInfo } from '../../base/errors.js';
import type { LeaseId } from '../../base/lease-id.js';
import { utf8Bytes } from '../../base/text/utf8.js';
import type { Index } from '../../raft/types.js';
import { type CommandTable, logPosition, sessionTag } from '../command-format.js';
import { compareBytes } from './byte-order.js';

/** The name of the administrator, and of the role that may do everything. */
export const root = 'root';

/** Longest name of a user or a role, UTF-8 bytes. */
export const authNameBytesMax = 1024;

/** Longest first key and end of a permission, bytes. Both must fit into one row of a snapshot. */
export const permissionKeyBytesMax = 8192;

/** Whether a text is a password hash of bcrypt. */
export function isPasswordHash(text: string): boolean {
  return /^\$2[aby]\$(?:0[4-9]|[12]\d|3[01])\$[./A-Za-z0-9]{53}$/.test(text);
}

/** Who makes a request. */
export interface Caller {
  /** Empty: nobody has logged in. */
  readonly name: string;
  /** `User.passwordIndex` at the login. 0: a certificate has proved the name. */
  readonly passwordIndex: Index;
}

/** The caller of a session. */
export interface SessionCaller extends Caller {
  /** A server numbers its writes, for clients without sessions. @default the client does */
  readonly isHeldByServer?: boolean | undefined;
}

/** A caller who has not logged in. */
export const anonymous: Caller = { name: '', passwordIndex: 0 };

/** What has permissions besides keys. Each has its own names. The order is part of the format. */
export const spaces = ['streams', 'groups', 'znodes', 'actions'] as const;

/** One of `spaces`. */
export type Space = (typeof spaces)[number];

/** The names in the space `actions`: what operators do. A backup is none of them. It contains the
 * key that signs tokens, so it needs root. */
export const actions = ['alarms', 'members', 'metrics', 'policy', 'storage'] as const;

/** A range of keys, or of other names as UTF-8. */
export interface NameRange extends KeyRange {
  /** @default they are keys */
  readonly space?: Space;
}

/** What a role may do with a range of names. */
export interface Permission extends NameRange {
  readonly access: 'read' | 'write' | 'readWrite';
}

/** The permissions for keys. etcd knows no others. */
export function forKeys(all: readonly Permission[]): readonly Permission[] {
  return all.filter(({ space }) => space === undefined);
}

/** Whether a permission may have this range: it must contain a key. */
export function isValidRange({ key, end }: KeyRange): boolean {
  return key.length > 0 && (end === null || end.length === 0 || compareBytes(key, end) < 0);
}

/** A user. */
export interface User {
  /** The bcrypt hash of the password. Empty: none fits. Null: the user can never have one. */
  readonly hash: string | null;
  /** The log entry that set the password; 1 if it was imported. Older logins are not valid. */
  readonly passwordIndex: Index;
  /** Sorted. */
  readonly roles: readonly string[];
}

/** What one user may use; 0: any amount. They count while authentication is on. */
export interface Limits {
  /** At each server. */
  readonly requestsPerSecond: number;
  /** The size of all keys, streams and znodes that the user may write. */
  readonly storedBytes: number;
  /** Open watches and follows at each server. */
  readonly watches: number;
}

/** A map that is sorted by name. */
interface ByName<Value> {
  readonly size: number;
  get(name: string): Value | undefined;
  keys(): Iterable<string>;
  entries(): Iterable<[string, Value]>;
}

/** Users and roles at one moment. It never changes: each change creates a new one. */
export interface AuthState {
  /** The key that signs tokens; null: authentication is off. */
  readonly tokenKey: Uint8Array | null;
  /** Counts changes as etcd does: from 1, and without those that turn authentication on. */
  readonly revision: number;
  readonly users: ByName<User>;
  /** Of the users who have any. */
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
    /** @default none */
    readonly limits?: Limits;
    /** The present use of that limit. @default the user has no such limit */
    readonly storedBytes?: number;
    readonly roles: readonly string[];
  }[];
  readonly roles: readonly { readonly name: string; readonly permissions: readonly Permission[] }[];
}

/** Makes the report of a state. @param storedBytesOf see `AuthView` */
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

/** What a request needs: the role root, or a login and each access of a list. */
export type Need = 'root' | readonly Access[];

/** The read-only part of users and roles. */
export interface AuthView {
  readonly state: AuthState;
  /** See `Limits`; null: the user has no such limit. */
  readonly storedBytesOf: (name: string) => number | null;
  /** Why a caller may not do something: UNAUTHENTICATED, LOGIN_EXPIRED or PERMISSION_DENIED. Null:
   * the caller may, or authentication is off. */
  denial(caller: Caller, need: Need): ErrorInfo | null;
}

/** The name of a user or a role. */
export const authName = text(authNameBytesMax, 'name');

/** See `User.hash`. */
export const passwordHash = text(60, 'password hash');

/** See `AuthState.tokenKey`. */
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
  access: word(['read', 'write', 'readWrite'] as const),
  ...range,
});

const someLimits = record<Partial<Limits>>({
  requestsPerSecond: maybe(u64),
  storedBytes: maybe(u64),
  watches: maybe(u64),
});

const changes = {
  /** No effect if it is on already. */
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
  /** The other limits stay as they are. */
  setLimits: { code: 12, body: record({ user: authName, limits: someLimits }) },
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
    // An operator must be able to lock out the user who has filled the disk.
    weight: ({ change }: { change: AuthChange }) =>
      adding.includes(change.kind) ? 'adds' : 'frees',
    body: record({ tag: sessionTag, change }),
  },
} satisfies CommandTable;

/** Changes users or roles. Reply: `authChanged`. */
export type ChangeAuth = UnionOf<'op', typeof authCommands>;

/** Why a change was not made, in one line for an operator. The order is part of the format. */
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

/** One of the names of `authErrorMessages`. */
export type AuthError = keyof typeof authErrorMessages;

const authError = word(Object.keys(authErrorMessages) as AuthError[]);

/** The reply to `ChangeAuth`. Without an error, the change was made. */
export const authReplies = {
  authChanged: { code: 50, body: record({ ...logPosition, error: optional(authError) }) },
};

/** One of `authReplies`. */
export type AuthReply = UnionOf<'kind', typeof authReplies>;

/** What a request is mainly about: the first keys, stream or znodes that it writes, or else that it
 * reads. */
export function mainRangeOf(need: Need): NameRange | undefined {
  let read: NameRange | undefined;
  for (const one of need === 'root' ? [] : need) {
    if (!('range' in one) || one.range.space === 'groups' || one.range.space === 'actions')
      continue;
    if (one.access === 'write') return one.range;
    read ??= one.range;
  }
  return read;
}

/** The need to read a range. */
export function toRead(range: NameRange): Access {
  return { access: 'read', range };
}

/** The need to write a range. */
export function toWrite(range: NameRange): Access {
  return { access: 'write', range };
}

/** The range of one name. */
export function named(space: Exclude<Space, 'actions'>, name: string): NameRange {
  return { space, key: utf8Bytes(name), end: null };
}

/** The range of one action. */
export function action(name: (typeof actions)[number]): NameRange {
  return { space: 'actions', key: utf8Bytes(name), end: null };
}

/** The need to renew or revoke a lease, or to attach a key to it. */
export function toUseLease(lease: LeaseId): Access {
  return { access: 'write', lease };
}

/** The need to add or remove members, or to move the leadership. */
export function toChangeMembers(): Need {
  return [toWrite(action('members'))];
}
