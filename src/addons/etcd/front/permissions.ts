/**
 * Translates etcd's permissions to the permissions of Quorate's state machine, and back.
 */

import type { Permission } from '../../../proto/generated/etcdserverpb/auth.ts';
import type { KeyRange } from '../../../service/model/data.ts';
import type { Permission as StoredPermission } from '../../../service/state/commands/auth-commands.ts';

const accesses = ['read', 'write', 'readWrite'] as const;

/** Translates `key` and `range_end` of a permission into a range. Unlike `keyRange` for requests,
 * this keeps an end that is not above the key. */
export function permittedRange(key: Uint8Array, rangeEnd: Uint8Array): KeyRange {
  if (rangeEnd.length === 0) return { key, end: null };
  return { key, end: rangeEnd.length === 1 && rangeEnd[0] === 0 ? new Uint8Array(0) : rangeEnd };
}

/** Converts a permission of etcd to the form that the state machine stores; null if its type is
 * unknown. */
export function storedPermission(given: Permission): StoredPermission | null {
  const access = accesses[given.permType];
  return access === undefined ? null : { access, ...permittedRange(given.key, given.range_end) };
}

/** Converts a stored permission to etcd's message `Permission`. */
export function etcdPermission({ access, key, end }: StoredPermission): Permission {
  const range_end = end?.length === 0 ? Uint8Array.of(0) : (end ?? new Uint8Array(0));
  return { permType: accesses.indexOf(access as never) as Permission['permType'], key, range_end };
}
