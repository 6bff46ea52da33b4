/**
 * The byte formats of users and roles: commands, replies and snapshot rows. Fields are encoded in
 * the order in which they are listed.
 */

import {
  bytes,
  type Fields,
  maybe,
  optional,
  record,
  text,
  u64,
  union,
  type Variants,
  word,
} from '../../encoding/format.js';
import { type CommandFormats, place, type RowFormats, sessionTag } from '../command-format.js';
import {
  type AuthChange,
  type AuthReply,
  authErrors,
  authNameBytesMax,
  type Caller,
  type ChangeAuth,
  type Limits,
  type NameRange,
  type Permission,
  permissionKeyBytesMax,
  spaces,
} from '../commands/auth-commands.js';
import type { AuthRow } from '../snapshot/state-rows.js';

const name = text(authNameBytesMax, 'name');
const hash = text(60, 'password hash');
const tokenKey = bytes(64, 'token key');
const key = bytes(permissionKeyBytesMax, 'key');
const range: Fields<NameRange> = { key, end: optional(key), space: maybe(word(spaces)) };
const permission: Fields<Permission> = {
  access: word(['read', 'write', 'readWrite'] as const),
  ...range,
};

const limits: Fields<Limits> = { requestsPerSecond: u64, storedBytes: u64, watches: u64 };

/** Who makes a request. */
export const caller = record<Caller>({ name, passwordIndex: u64 });

const changes: Variants<AuthChange, 'kind'> = {
  enable: { code: 1, body: record({ tokenKey }) },
  disable: { code: 2, body: record({}) },
  addUser: { code: 3, body: record({ user: name, hash: optional(hash) }) },
  deleteUser: { code: 4, body: record({ user: name }) },
  setPassword: { code: 5, body: record({ user: name, hash }) },
  grantRole: { code: 6, body: record({ user: name, role: name }) },
  revokeRole: { code: 7, body: record({ user: name, role: name }) },
  addRole: { code: 8, body: record({ role: name }) },
  deleteRole: { code: 9, body: record({ role: name }) },
  grantPermission: { code: 10, body: record({ role: name, permission: record(permission) }) },
  revokePermission: { code: 11, body: record({ role: name, range: record(range) }) },
  setLimits: {
    code: 12,
    body: record({
      user: name,
      limits: record({
        requestsPerSecond: maybe(u64),
        storedBytes: maybe(u64),
        watches: maybe(u64),
      }),
    }),
  },
};

const adding: readonly AuthChange['kind'][] = [
  'addUser',
  'grantRole',
  'addRole',
  'grantPermission',
];

const commands: CommandFormats<ChangeAuth> = {
  changeAuth: {
    code: 50,
    // An operator must be able to lock out the user who has filled the disk.
    weight: ({ change }) => (adding.includes(change.kind) ? 'adds' : 'frees'),
    body: record({ tag: sessionTag, change: union('kind', changes, 'a change of users') }),
  },
};

const replies: Variants<AuthReply, 'kind'> = {
  authChanged: { code: 50, body: record({ ...place, error: optional(word(authErrors)) }) },
};

const rows: RowFormats<AuthRow> = {
  auth: { code: 50, body: record({ revision: u64, tokenKey: optional(tokenKey) }) },
  role: { code: 51, body: record({ name }) },
  permission: { code: 52, place: 'among', body: record(permission) },
  user: { code: 53, body: record({ name, hash: optional(hash), passwordIndex: u64 }) },
  userLimits: { code: 95, place: 'among', body: record(limits) },
  userRole: { code: 54, place: 'among', body: record({ name }) },
};

/** Encodes and decodes the commands, replies and rows of users and roles. */
export const authFormat = { commands, replies, rows };
