/**
 * Users and roles in a snapshot file of etcd (etcd-file.ts). Source: etcd's directory
 * `server/storage/schema`. They have these buckets:
 *
 *     auth       `authEnabled` → a byte, 1 if it is on; `authRevision` → u64, big-endian
 *     authRoles  name → `StoredRole`
 *     authUsers  name → `StoredUser`
 *
 * Invariant: after an import from etcd or an export to etcd, no user may do more than before.
 */

import { randomBytes } from 'node:crypto';
import { invalidInput, type QuorateError } from '../../../core/base/errors.ts';
import { decode, encode } from '../../../core/wire/protobuf.ts';
import { StoredRole, StoredUser } from '../../../proto/generated/etcdstoragepb/storage.ts';
import { tokenKeyBytes } from '../../../service/model/limits.ts';
import {
  type AuthState,
  authNameBytesMax,
  forKeys,
  isPasswordHash,
  isValidRange,
  permissionKeyBytesMax,
} from '../../../service/state/commands/auth-commands.ts';
import type { RowsOf } from '../../../service/state/snapshots/state-rows.ts';
import { etcdPermission, storedPermission } from '../front/permissions.ts';
import type { BoltEntry } from './bolt-format.ts';
import type { BoltReader } from './bolt-reader.ts';

/** The names of the buckets in which etcd stores users, roles and whether authentication is on. */
export const authBucketNames = ['auth', 'authRoles', 'authUsers'] as const;

/** Reads the users and roles of a file. @throws QuorateError if a name or a key is too long */
export function* authRowsOf(reader: BoltReader): Generator<RowsOf<'auth'>> {
  let [revision, isEnabled] = [1, false];
  for (const entry of reader.entries('auth')) {
    const [name, value] = [String(Buffer.from(entry.key)), Buffer.from(entry.value)];
    if (name === 'authEnabled') isEnabled = value[0] === 1;
    if (name === 'authRevision' && value.length === 8) revision = value.readUIntBE(2, 6);
  }
  const roles = byName(reader.entries('authRoles'), (value) => decode(StoredRole, value));
  const users = byName(reader.entries('authUsers'), (value) => decode(StoredUser, value));
  if (revision <= 1 && !isEnabled && roles.length + users.length === 0) return;
  yield {
    kind: 'auth',
    revision: Math.max(2, revision),
    tokenKey: isEnabled ? randomBytes(tokenKeyBytes) : null,
  };
  for (const role of roles) yield* roleRows(role);
  for (const user of users) yield* userRows(user);
}

function* roleRows({ name, keyPermission }: StoredRole): Generator<RowsOf<'auth'>> {
  yield { kind: 'role', name: checkedName(name) };
  for (const permission of keyPermission.map(storedPermission)) {
    // Old versions of etcd stored permissions that allow nothing. Such permissions are skipped.
    if (permission === null || !isValidRange(permission)) continue;
    const length = Math.max(permission.key.length, permission.end?.length ?? 0);
    if (length > permissionKeyBytesMax) throw tooLong('a permission', permissionKeyBytesMax);
    yield { kind: 'permission', ...permission };
  }
}

function* userRows(user: StoredUser): Generator<RowsOf<'auth'>> {
  const { name, password, roles: granted, options } = user;
  const text = Buffer.from(password).toString('latin1');
  const hash = options?.no_password ? null : isPasswordHash(text) ? text : '';
  yield { kind: 'user', name: checkedName(name), hash, passwordIndex: 1 };
  for (const role of granted.toSorted()) {
    if (role !== '') yield { kind: 'userRole', name: checkedName(role) };
  }
}

/** Decodes the users or roles of a bucket, and sorts them by name as the state machine does. Leaves
 * out entries without a name. */
function byName<T extends { readonly name: string }>(
  entries: Iterable<BoltEntry>,
  read: (value: Uint8Array) => T,
): readonly T[] {
  // Each value is copied, so that the decoded entry does not refer to the reader's buffer.
  const all = Array.from(entries, ({ value }) => read(new Uint8Array(value)));
  return all.filter(({ name }) => name !== '').sort((a, b) => (a.name < b.name ? -1 : 1));
}

function checkedName(name: string): string {
  if (Buffer.byteLength(name) <= authNameBytesMax) return name;
  throw tooLong('the name of a user or a role', authNameBytesMax);
}

function tooLong(what: string, bytesMax: number): QuorateError {
  const todo = 'remove it in etcd, and take a new snapshot';
  return invalidInput(`${what} has more than ${bytesMax} bytes: ${todo}`);
}

/** Encodes the users and roles as the buckets of an etcd snapshot file. */
export function authBuckets({
  tokenKey,
  revision,
  roles,
  users,
}: AuthState): Record<(typeof authBucketNames)[number], readonly BoltEntry[]> {
  const counter = Buffer.alloc(8);
  counter.writeBigUInt64BE(BigInt(revision));
  const sorted = (entries: (readonly [string, Uint8Array])[]): readonly BoltEntry[] =>
    entries
      .map(([name, value]) => ({ key: Buffer.from(name), value }))
      .sort((a, b) => a.key.compare(b.key));
  return {
    auth: sorted([
      ['authEnabled', Uint8Array.of(tokenKey === null ? 0 : 1)],
      ['authRevision', counter],
    ]),
    authRoles: sorted(
      Array.from(roles.entries(), ([name, all]) => {
        const keyPermission = forKeys(all).map(etcdPermission);
        return [name, encode(StoredRole, { name, keyPermission })];
      }),
    ),
    authUsers: sorted(
      Array.from(users.entries(), ([name, { hash, roles }]) => {
        const password = {
          password: Buffer.from(hash ?? ''),
          options: { no_password: hash === null },
        };
        return [name, encode(StoredUser, { name, roles, ...password })];
      }),
    ),
  };
}
