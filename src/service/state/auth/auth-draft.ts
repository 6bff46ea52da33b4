/**
 * Users and roles while they are changed: a copy of an earlier state, which shares its memory. This
 * file has the rules for each kind of change. Source: etcd's file `auth/store.go`.
 *
 * Invariant: while authentication is on, the user root exists and has the role root.
 */

import sortedBTree from 'sorted-btree';
import { unreachable } from '../../../core/base/assert.ts';
import { compareBytes } from '../../../core/base/byte-order.ts';
import { byteText } from '../../../core/base/text/byte-text.ts';
import type { Index } from '../../../core/raft/types.ts';
import {
  type AuthChange,
  type AuthError,
  type AuthState,
  isValidRange,
  type Limits,
  methodMark,
  type NameRange,
  type Permission,
  root,
  type User,
} from '../commands/auth-commands.ts';

type Tree<Value> = InstanceType<typeof sortedBTree.default<string, Value>>;

type Change<Kind> = Extract<AuthChange, { readonly kind: Kind }>;

/** Estimated bytes in V8 of a user, a role or a permission, without names and keys. */
const entryCost = 300;

/** A changeable copy of the users and roles, which validates each change. */
export class AuthDraft implements AuthState {
  tokenKey: Uint8Array | null;
  revision: number;
  readonly users: Tree<User>;
  readonly limits: Tree<Limits>;
  readonly roles: Tree<readonly Permission[]>;
  /** The estimated memory of all users and roles, in bytes. */
  bytes: number;

  /** @param from the state to copy. @default a state without users and roles */
  constructor(from?: AuthDraft) {
    this.tokenKey = from?.tokenKey ?? null;
    this.revision = from?.revision ?? 1;
    this.users = from?.users.clone() ?? new sortedBTree.default();
    this.limits = from?.limits.clone() ?? new sortedBTree.default();
    this.roles = from?.roles.clone() ?? new sortedBTree.default();
    this.bytes = from?.bytes ?? 0;
  }

  /** Adds or replaces a user, or deletes the user if `user` is undefined. */
  setUser(name: string, user: User | undefined): void {
    this.bytes += userBytes(name, user) - userBytes(name, this.users.get(name));
    if (user === undefined) this.users.delete(name);
    else this.users.set(name, user);
  }

  /** Changes the given limits of a user. @param changes null: removes all limits of the user */
  setLimits(name: string, changes: Partial<Limits> | null): void {
    const old = changes && this.limits.get(name);
    const limits: Limits = {
      requestsPerSecond: changes?.requestsPerSecond ?? old?.requestsPerSecond ?? 0,
      storedBytes: changes?.storedBytes ?? old?.storedBytes ?? 0,
      watches: changes?.watches ?? old?.watches ?? 0,
    };
    if (Object.values(limits).some((limit) => limit > 0)) this.limits.set(name, limits);
    else this.limits.delete(name);
  }

  /** Sets the permissions of a role, or deletes the role if `permissions` is undefined. */
  setRole(name: string, permissions: readonly Permission[] | undefined): void {
    this.bytes += roleBytes(name, permissions) - roleBytes(name, this.roles.get(name));
    if (permissions === undefined) this.roles.delete(name);
    else this.roles.set(name, permissions);
  }

  /** Why authentication cannot be on: the user root is missing, or lacks the role root. Null: it
   * can. */
  get rootError(): AuthError | null {
    const roles = this.users.get(root)?.roles;
    if (roles === undefined) return 'noRootUser';
    return roles.includes(root) ? null : 'noRootRole';
  }

  /** Applies a change of users or roles. After an error, the draft must be discarded.
   * @param index the index of the change's log entry */
  change(change: AuthChange, index: Index): AuthError | null {
    const isOn = this.tokenKey !== null;
    const error = this.#change(change, index);
    if (!isOn) return error;
    // Deleting the role root is refused with this error even if the role was never added, because
    // the user root can have that role without its being added.
    const deletesRootRole = change.kind === 'deleteRole' && change.role === root;
    return deletesRootRole || this.rootError !== null ? 'rootIsNeeded' : error;
  }

  #change(change: AuthChange, index: Index): AuthError | null {
    switch (change.kind) {
      case 'enable':
        this.tokenKey ??= new Uint8Array(change.tokenKey);
        return this.rootError;
      case 'newKey':
        this.tokenKey &&= new Uint8Array(change.tokenKey);
        return null;
      case 'disable':
        if (this.tokenKey === null) return null;
        this.tokenKey = null;
        return this.#changed();
      case 'addUser':
        if (change.user === '') return 'emptyUser';
        if (this.users.has(change.user)) return 'userExists';
        this.setUser(change.user, { hash: change.hash, passwordIndex: index, roles: [] });
        return this.#changed();
      case 'addRole':
        if (change.role === '') return 'emptyRole';
        if (this.roles.has(change.role)) return 'roleExists';
        this.setRole(change.role, []);
        return this.#changed();
      case 'deleteRole':
        return this.#deleteRole(change.role);
      case 'grantPermission':
        return this.#grant(change);
      case 'revokePermission':
        return this.#revoke(change);
      default:
        return this.#changeUser(change, index);
    }
  }

  #changeUser(
    change: Change<'deleteUser' | 'setPassword' | 'grantRole' | 'revokeRole' | 'setLimits'>,
    index: Index,
  ): AuthError | null {
    const user = this.users.get(change.user);
    if (user === undefined) return 'userNotFound';
    switch (change.kind) {
      case 'deleteUser':
        this.setUser(change.user, undefined);
        this.setLimits(change.user, null);
        break;
      case 'setLimits':
        this.setLimits(change.user, change.limits);
        break;
      case 'setPassword': {
        const hash = user.hash === null ? null : change.hash;
        this.setUser(change.user, { ...user, hash, passwordIndex: index });
        break;
      }
      case 'grantRole':
        if (change.role !== root && !this.roles.has(change.role)) return 'roleNotFound';
        if (user.roles.includes(change.role)) return null;
        this.setUser(change.user, { ...user, roles: [...user.roles, change.role].sort() });
        break;
      case 'revokeRole':
        if (!user.roles.includes(change.role)) return 'roleNotGranted';
        this.setUser(change.user, without(user, change.role));
        break;
      default:
        unreachable(change);
    }
    return this.#changed();
  }

  #deleteRole(role: string): AuthError | null {
    if (!this.roles.has(role)) return 'roleNotFound';
    this.setRole(role, undefined);
    for (const [name, user] of this.users.toArray()) {
      if (user.roles.includes(role)) this.setUser(name, without(user, role));
    }
    return this.#changed();
  }

  #grant({ role, permission }: Change<'grantPermission'>): AuthError | null {
    if (!isValidRange(permission)) return 'invalidRange';
    const all = this.roles.get(role);
    if (all === undefined) return 'roleNotFound';
    // As in etcd, only the first permission that begins at this key can be replaced. `call`
    // does not replace `host`, because a role may need both in any order.
    const isRival = ({ access }: Permission) =>
      permission.space !== 'entities' || access === permission.access;
    const first = all.find((each) => haveSameStart(each, permission) && isRival(each));
    const own = copyOf(permission);
    const changed =
      first !== undefined && isSameRange(first, own)
        ? all.with(all.indexOf(first), own)
        : [...all, own].sort((a, b) => compareBytes(a.key, b.key));
    this.setRole(role, changed);
    return this.#changed();
  }

  #revoke({ role, range }: Change<'revokePermission'>): AuthError | null {
    const all = this.roles.get(role);
    if (all === undefined) return 'roleNotFound';
    const left = all.filter((each) => !isSameRange(each, range) && !isMethodOf(each, range));
    if (left.length === all.length) return 'permissionNotGranted';
    this.setRole(role, left);
    return this.#changed();
  }

  #changed(): null {
    this.revision += 1;
    return null;
  }
}

/** Copies a permission, so that it does not keep the buffer of a log entry or snapshot in
 * memory. */
export function copyOf({ access, key, end, space }: Permission): Permission {
  const range = { key: new Uint8Array(key), end: end && new Uint8Array(end) };
  return { access, ...range, ...(space && { space }) };
}

function haveSameStart(a: NameRange, b: NameRange): boolean {
  return a.space === b.space && compareBytes(a.key, b.key) === 0;
}

function isSameRange(a: NameRange, b: NameRange): boolean {
  const isSameEnd = a.end && b.end ? compareBytes(a.end, b.end) === 0 : a.end === b.end;
  return isSameEnd && haveSameStart(a, b);
}

/** Whether a permission is for one method of the set that `set` names. */
function isMethodOf({ space, key }: NameRange, set: NameRange): boolean {
  if (space !== 'entities' || set.space !== space || set.end !== null) return false;
  return byteText(key).startsWith(byteText(set.key) + methodMark);
}

function without(user: User, role: string): User {
  return { ...user, roles: user.roles.filter((each) => each !== role) };
}

function userBytes(name: string, user: User | undefined): number {
  return user?.roles.reduce((sum, role) => sum + role.length, entryCost + name.length) ?? 0;
}

function roleBytes(name: string, permissions: readonly Permission[] | undefined): number {
  const add = (sum: number, { key, end }: Permission): number =>
    sum + entryCost + key.length + (end?.length ?? 0);
  return permissions?.reduce(add, entryCost + name.length) ?? 0;
}
