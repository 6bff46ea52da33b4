/**
 * The users and roles of a machine, and the check of permissions. The machine checks commands here,
 * and protocol handlers check reads. Source: etcd's file `auth/range_perm_cache.go`; docs/adr/0028.
 *
 * Invariant: a range is allowed only if each possible name in the range is in a permission of the
 * user.
 */

import type { ErrorInfo } from '../../../core/base/errors.ts';
import { type ByteText, byteText } from '../../../core/base/text/byte-text.ts';
import { StateRowError } from '../../../core/machine/row-chunks.ts';
import type { GroupName } from '../../model/data.ts';
import { leasesMax } from '../../model/limits.ts';
import {
  type Access,
  type AuthState,
  type AuthView,
  type Caller,
  type ChangeAuth,
  type Need,
  type Permission,
  root,
  type Space,
  type User,
} from '../commands/auth-commands.ts';
import { toConsume } from '../commands/built-commands.ts';
import type { ApplyMeta, Reply } from '../commands/commands.ts';
import { type KeySpan, SpanSet, spanOf } from '../keys/key-span.ts';
import type { LeaseView } from '../leases/leases.ts';
import type { Groups } from '../queues/groups.ts';
import type { RowsOf } from '../snapshots/state-rows.ts';
import type { FrozenPart, StatePart, Weight } from '../state-part.ts';
import type { ZnodeView } from '../zookeeper/znodes.ts';
import { AuthDraft, copyOf } from './auth-draft.ts';
import { isAllowedSend, withImplied } from './entity-grants.ts';
import { entityRefusal } from './entity-refusals.ts';

const noLogin: ErrorInfo = {
  code: 'UNAUTHENTICATED',
  message: 'authentication is on: log in, or use a client certificate',
};

const oldLogin: ErrorInfo = {
  code: 'LOGIN_EXPIRED',
  message: 'the password has changed, or the user was deleted: log in again',
};

const noUser: ErrorInfo = {
  code: 'PERMISSION_DENIED',
  message: 'there is no user with the name of this client: add one with quorate user add',
};

const notRoot: ErrorInfo = { code: 'PERMISSION_DENIED', message: 'this needs the role root' };

const noTopic: ErrorInfo = {
  code: 'PERMISSION_DENIED',
  message: 'no role of this user has a permission for any topics or entities',
};

/** The merged permissions of all roles of one user, with cached results of expensive checks. */
class Rights {
  /** Caches the groups from which the user may consume. One lease may hold records of thousands. */
  readonly groups = new WeakSet<GroupName>();
  /** Caches whether the user may access the keys of all leases. The result stays valid until the
   * store's revision changes. */
  allLeases: { readonly revision: number; readonly access: string; readonly ok: boolean } | null =
    null;
  readonly permissions: readonly Permission[];
  readonly #spans = { read: new Map<unknown, SpanSet>(), write: new Map<unknown, SpanSet>() };

  constructor(permissions: readonly Permission[]) {
    this.permissions = withImplied(permissions);
  }

  /** Whether the user may read or write any name of a namespace. */
  hasAny(space: Space): boolean {
    return this.spans('read', space).spans.length + this.spans('write', space).spans.length > 0;
  }

  /** The ranges of names that the user may read, or write. @param space the namespace. @default
   * keys */
  spans(access: Access['access'], space?: Space): SpanSet {
    let spans = this.#spans[access].get(space);
    if (spans === undefined) {
      const fits = (one: Permission): boolean =>
        one.space === space && (one.access === access || one.access === 'readWrite');
      spans = new SpanSet(this.permissions.filter(fits).map(spanOf));
      this.#spans[access].set(space, spans);
    }
    return spans;
  }
}

/** The parts of the machine that know what depends on a lease or on a user. */
interface AuthParts {
  readonly store: { readonly revision: number };
  readonly leases: LeaseView;
  readonly groups: Pick<Groups, 'heldBy'>;
  readonly znodes: Pick<ZnodeView, 'sessions'>;
  readonly idempotency: { forget(user: string): void };
  readonly rates: { forget(user: string): void };
  readonly stored: { forget(user: string): void };
}

/** The replicated users and roles. This class checks permissions for commands and reads. */
export class Auth implements AuthView, StatePart<ChangeAuth, RowsOf<'auth'>> {
  readonly storedBytesOf: AuthView['storedBytesOf'];
  readonly #parts: AuthParts;
  #state = new AuthDraft();
  /** The merged permissions of each user who was checked since a role last changed. A change of a
   * user replaces its object, and so its entry. */
  #rights = new WeakMap<User, Rights>();

  constructor(parts: AuthParts, storedBytesOf: AuthView['storedBytesOf']) {
    this.storedBytesOf = storedBytesOf;
    this.#parts = parts;
  }

  get state(): AuthState {
    return this.#state;
  }

  get weight(): Weight {
    return { heap: this.#state.bytes, total: this.#state.bytes };
  }

  apply({ index, term }: ApplyMeta, { change }: ChangeAuth): Reply {
    const draft = new AuthDraft(this.#state);
    const error = draft.change(change, index);
    if (error === null) {
      this.#state = draft;
      if (!('user' in change)) this.#rights = new WeakMap();
      if ('user' in change && !draft.limits.get(change.user)?.storedBytes) {
        this.#parts.stored.forget(change.user);
      }
      if (change.kind === 'deleteUser') {
        this.#parts.idempotency.forget(change.user);
        this.#parts.rates.forget(change.user);
      }
    }
    return { kind: 'authChanged', error, index, term };
  }

  denial({ name, passwordIndex }: Caller, need: Need): ErrorInfo | null {
    if (this.#state.tokenKey === null) return null;
    if (name === '') return noLogin;
    const user = this.#state.users.get(name);
    if (passwordIndex !== 0 && passwordIndex !== user?.passwordIndex) return oldLogin;
    // A client certificate stays valid after its user was deleted, so the user may be missing here.
    if (user === undefined) return noUser;
    if (user.roles.includes(root)) return null;
    if (need === 'root') return notRoot;
    const rights = this.#rightsOf(user);
    if (need === 'anyTopic') return rights.hasAny('topics') ? null : noTopic;
    const missing = withEachLeaseOnce(need).find(
      (one) => !this.#allows(rights, one) && !isAllowedSend(rights.permissions, one),
    );
    if (missing === undefined) return null;
    const message = entityRefusal(name, this.#state, missing) ?? notPermitted(missing);
    return { code: 'PERMISSION_DENIED', message };
  }

  /** Returns the range of znode paths around `path` (in UTF-8) that a user may write; null: the
   * user may not write `path`. */
  writableZnodes(name: string, path: ByteText): KeySpan | null {
    const user = this.#state.users.get(name);
    if (user === undefined) return null;
    if (user.roles.includes(root)) return { from: '', end: null };
    return this.#rightsOf(user).spans('write', 'znodes').spanWith(path);
  }

  #allows(rights: Rights, wanted: Access): boolean {
    if ('range' in wanted) {
      const { from, end } = spanOf(wanted.range);
      // The permission for all names begins at the byte 0, so it would not cover a range that
      // begins at the empty name. No name is empty, so such a range can begin at the byte 0 too.
      const first = from === '' && wanted.range.end !== null ? '\0' : from;
      const span = rights.spans(wanted.access, wanted.range.space).spanWith(first);
      return span !== null && (span.end === null || (end !== null && end <= span.end));
    }
    const { leases, groups, znodes } = this.#parts;
    const { access, lease } = wanted;
    const spans = rights.spans(access);
    if (lease === 'all') return this.#allowsAllLeases(rights, access);
    // The lease of a ZooKeeper session is never accessible this way: revoking it would delete
    // znodes, for which the user's permissions are not checked here.
    if (znodes.sessions.has(lease)) return false;
    // Renewing a lease needs permission for the groups whose records it holds. Otherwise a consumer
    // that has lost its permission could keep these records from all other consumers.
    const toHold = access === 'write' ? groups.heldBy(lease) : [];
    return leases.isWithin(lease, spans) && toHold.every((one) => this.#mayConsume(rights, one));
  }

  #mayConsume(rights: Rights, group: GroupName): boolean {
    if (rights.groups.has(group)) return true;
    const ok = toConsume(group).every((one) => this.#allows(rights, one));
    if (ok) rights.groups.add(group);
    return ok;
  }

  #allowsAllLeases(rights: Rights, access: Access['access']): boolean {
    const { leases, store } = this.#parts;
    const last = rights.allLeases;
    if (last?.revision === store.revision && last.access === access) return last.ok;
    const spans = rights.spans(access);
    const ok = leases.list(0, leasesMax).every((id) => leases.isWithin(id, spans));
    rights.allLeases = { revision: store.revision, access, ok };
    return ok;
  }

  #rightsOf(user: User): Rights {
    let rights = this.#rights.get(user);
    if (rights === undefined) {
      rights = new Rights(user.roles.flatMap((role) => this.#state.roles.get(role) ?? []));
      this.#rights.set(user, rights);
    }
    return rights;
  }

  freeze(): FrozenPart {
    return { rows: rowsOf(this.#state) };
  }

  restore(row: RowsOf<'auth'>): void {
    const state = this.#state;
    const [lastRole = '', lastUser = ''] = [state.roles.maxKey(), state.users.maxKey()];
    const [permissions, user] = [state.roles.get(lastRole), state.users.get(lastUser)];
    if (row.kind === 'auth' && state.revision === 1 && row.revision > 1) {
      state.revision = row.revision;
      state.tokenKey = row.tokenKey && new Uint8Array(row.tokenKey);
    } else if (state.revision === 1) throw new StateRowError('users without their revision');
    else if (row.kind === 'role' && row.name > lastRole) state.setRole(row.name, []);
    else if (row.kind === 'permission' && permissions !== undefined) {
      state.setRole(lastRole, [...permissions, copyOf(row)]);
    } else if (row.kind === 'user' && row.name > lastUser && row.passwordIndex > 0) {
      state.setUser(row.name, { hash: row.hash, passwordIndex: row.passwordIndex, roles: [] });
    } else if (row.kind === 'userLimits' && user && !state.limits.has(lastUser)) {
      state.setLimits(lastUser, row);
    } else if (row.kind === 'userRole' && user && row.name > (user.roles.at(-1) ?? '')) {
      state.setUser(lastUser, { ...user, roles: [...user.roles, row.name] });
    } else throw new StateRowError(`a row of kind ${row.kind} out of order`);
  }

  restored(): void {
    if (this.#state.tokenKey !== null && this.#state.rootError !== null) {
      throw new StateRowError('authentication is on without the user root and its role');
    }
  }
}

/** The message for a missing permission. It names no key, because the keys of a lease may be
 * secret. */
function notPermitted(missing: Access): string {
  const { space = 'keys', key } = 'range' in missing ? missing.range : {};
  const what = key && space === 'actions' ? `the action ${byteText(key)}` : `these ${space}`;
  return `no role of this user has the permission ${missing.access} for ${what}`;
}

/** Removes repeated leases from a list of needed access. Each put of a transaction may name the
 * same lease, and checking a lease is expensive. */
function withEachLeaseOnce(need: readonly Access[]): readonly Access[] {
  if (need.length <= 2) return need;
  const idOf = (one: Access) => ('lease' in one ? `${one.access} ${one.lease}` : one);
  return [...new Map(need.map((one) => [idOf(one), one])).values()];
}

function* rowsOf({
  revision,
  tokenKey,
  roles,
  users,
  limits,
}: AuthState): Generator<RowsOf<'auth'>> {
  if (revision > 1) yield { kind: 'auth', revision, tokenKey };
  for (const [name, permissions] of roles.entries()) {
    yield { kind: 'role', name };
    for (const permission of permissions) yield { kind: 'permission', ...permission };
  }
  for (const [name, { hash, passwordIndex, roles: granted }] of users.entries()) {
    yield { kind: 'user', name, hash, passwordIndex };
    const own = limits.get(name);
    if (own !== undefined) yield { kind: 'userLimits', ...own };
    for (const role of granted) yield { kind: 'userRole', name: role };
  }
}
