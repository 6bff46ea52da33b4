/**
 * Messages of etcd's Auth service, with the names and numbers of etcd 3.6, and the translation of
 * its permissions. Source: its files `rpc.proto` and `auth.proto`.
 */

import {
  bool,
  bytes,
  enumeration,
  int,
  MessageType,
  message,
  repeated,
  string,
  type ValueOf,
} from '../../grpc/protobuf.js';
import type { Permission as StoredPermission } from '../../machine/commands/auth-commands.js';
import type { KeyRange } from '../../machine/commands/key-commands.js';
import { ResponseHeader } from './etcd-messages.js';

const header = message(1, ResponseHeader);

export const Permission = new MessageType({
  permType: enumeration(1, ['READ', 'WRITE', 'READWRITE']),
  key: bytes(2),
  range_end: bytes(3),
});

export const UserOptions = new MessageType({ no_password: bool(1) });

export const AuthStatusResponse = new MessageType({
  header,
  enabled: bool(2),
  authRevision: int(3),
});

export const AuthenticateRequest = new MessageType({ name: string(1), password: string(2) });

export const AuthenticateResponse = new MessageType({ header, token: string(2) });

/** Request of UserGet, UserDelete and RoleAdd. */
export const NameRequest = new MessageType({ name: string(1) });

/** Request of RoleGet and RoleDelete. */
export const RoleRequest = new MessageType({ role: string(1) });

export const UserAddRequest = new MessageType({
  name: string(1),
  password: string(2),
  options: message(3, UserOptions),
});

export const UserChangePasswordRequest = new MessageType({
  name: string(1),
  password: string(2),
  hashedPassword: string(3),
});

export const UserGrantRoleRequest = new MessageType({ user: string(1), role: string(2) });

export const UserRevokeRoleRequest = new MessageType({ name: string(1), role: string(2) });

export const RoleGrantPermissionRequest = new MessageType({
  name: string(1),
  perm: message(2, Permission),
});

export const RoleRevokePermissionRequest = new MessageType({
  role: string(1),
  key: bytes(2),
  range_end: bytes(3),
});

/** Response of UserGet and RoleList. */
export const RolesResponse = new MessageType({ header, roles: repeated(string(2)) });

export const UserListResponse = new MessageType({ header, users: repeated(string(2)) });

export const RoleGetResponse = new MessageType({ header, perm: repeated(message(2, Permission)) });

const accesses = ['read', 'write', 'readWrite'] as const;

/** The range of a permission. Unlike that of a request, it keeps an end that is too low. */
export function permittedRange(key: Uint8Array, rangeEnd: Uint8Array): KeyRange {
  if (rangeEnd.length === 0) return { key, end: null };
  return { key, end: rangeEnd.length === 1 && rangeEnd[0] === 0 ? new Uint8Array(0) : rangeEnd };
}

/** A permission of etcd as the machine stores it; null: its type is unknown. */
export function storedPermission(given: ValueOf<typeof Permission>): StoredPermission | null {
  const access = accesses[given.permType];
  return access === undefined ? null : { access, ...permittedRange(given.key, given.range_end) };
}

/** A permission in etcd's format. */
export function etcdPermission({ access, key, end }: StoredPermission): ValueOf<typeof Permission> {
  const range_end = end?.length === 0 ? Uint8Array.of(0) : (end ?? new Uint8Array(0));
  return { permType: accesses.indexOf(access), key, range_end };
}
