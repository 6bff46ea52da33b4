/**
 * Decides who makes a request, and whether they may. Every protocol with logins asks here. Reads
 * are checked against what this server has applied. Writes go through a session of their caller, so
 * the state machine checks them again when it applies them. While authentication is off, users and
 * logins have no effect.
 *
 * Invariants: no data is read before this server has been up to date once, because authentication
 * may have been turned on while the server was down. Nothing is allowed by permissions that the
 * server's own log has replaced. Neither rule holds for a client with the cluster's secret. The
 * first does not hold for the backup of a lost cluster either (`Principal.maySaveCopy`).
 * Source: docs/adr/0028.
 */

import type { ErrorInfo } from '../../../core/base/errors.ts';
import type { Log } from '../../../core/base/log.ts';
import { StoreClosedError } from '../../../core/base/store.ts';
import type { ClientPath } from '../../../core/transport/port/client-path.ts';
import type { OperatorMethod, OperatorRequest } from '../../../core/wire/operator-methods.ts';
import type { OperatorAnswer, ReplicaApi } from '../../serving/api.ts';
import { anonymous, type Caller, type Need, root } from '../../state/commands/auth-commands.ts';
import type { LocalState } from '../common/local-state.ts';
import type { ServerSession } from '../common/server-session.ts';
import type { Audit } from './audit.ts';
import { type LoginOptions, Logins, type LoginsDeps } from './logins.ts';
import { UserLimits } from './user-limits.ts';

/** When the server holds this many sessions for the writes of users, the idle sessions are
 * dropped. */
const sessionsMax = 1000;

const invalidToken: ErrorInfo = {
  code: 'LOGIN_EXPIRED',
  message: 'the token is not valid, or has expired: log in again',
};

const noUsers: ErrorInfo = {
  code: 'PERMISSION_DENIED',
  message:
    'this client must log in, or use the secret of this cluster or a client certificate; the ' +
    'account of a proxy does not count for its clients',
};

/** The error for requests to a restarted server that does not know the current permissions yet. */
const permissionsUnknown: ErrorInfo = {
  code: 'NO_LEADER',
  message:
    'this server has not caught up since its start, so it cannot check permissions: ' +
    'use another server, or the secret (--secret-file) if the cluster has one',
};

/** The error for a user's request for data while `Principal.isCutOff`. */
const permissionsOutdated: ErrorInfo = {
  code: 'NO_LEADER',
  message:
    'this server has had no leader for too long, so it cannot check permissions: ' +
    'try again, or use another server',
};

/** The error for a backup that a server without a leader may not give to this client. */
const copyWithheld: ErrorInfo = {
  code: 'NO_LEADER',
  message:
    'this server has no leader, so it cannot check permissions for a backup: use the secret ' +
    '(--secret-file) or the user root, if the cluster has them; or stop this server, and run ' +
    '"quorate snapshot save FILE --data DATA_DIR" on its machine',
};

/** The codes of the denials that are written to the audit log, also for reads. */
const auditedDenials = new Set(['UNAUTHENTICATED', 'LOGIN_EXPIRED', 'PERMISSION_DENIED']);

/** The error for a login with a wrong name or password. */
export const wrongPassword: ErrorInfo = {
  code: 'UNAUTHENTICATED',
  message: 'wrong name or password',
};

/** The user that stands for a client with the secret of the cluster. */
const secretHolder: Caller = { name: root, passwordIndex: 0 };

/** What a request shows of its sender: its token and its connection. `Call` implements this
 * interface. */
export interface Credentials {
  /** The value of the header `authorization`, with or without `Bearer`. */
  readonly token: string | undefined;
  readonly client: Partial<ClientPath>;
}

/** The protocols by which clients reach a server. `etcd` and `quorate.v1` are served by gRPC and as
 * JSON. */
export type Protocol = 'quorate.v1' | 'etcd' | 'zookeeper' | 'console' | 'metrics';

/** Continues a request after its server has caught up with the cluster, or has failed to. */
export type Resume = (error: ErrorInfo | null) => void;

/** A request that asks `Authorizer.admit` whether it may begin. */
export interface Admission {
  readonly principal: Principal;
  /** The request's name in its protocol, such as `Put`. */
  readonly operation: string;
  /** Returns the permissions that the request needs. May throw if the request is invalid. */
  readonly need: (caller: Caller) => Need;
  /**
   * Which data the request touches:
   * - `none`: no keys or records, so a login is enough, also while there is no leader.
   * - `stale`: it reads the local state, and must not wait for an election.
   * - `local`: it reads the local state.
   * - `current`: it writes, or reads through the leader.
   */
  readonly data: 'none' | 'stale' | 'local' | 'current';
  /** True if the server must catch up even where the local permissions allow the request. */
  readonly mustCatchUp: boolean;
  /** True if the request asks for a backup of this server's copy, for which no leader is needed.
   * @default false */
  readonly savesCopy?: boolean;
  /** True if the handler itself rejects what is not allowed, for each part of the request. */
  readonly checksItself: boolean;
  /** Called if the request must wait. @returns the callback that runs `decide`, in a turn and with
   * the handling of errors that suit the request's connection */
  waitFor(decide: Resume): Resume;
}

export interface AuthorizerDeps extends LoginsDeps {
  readonly session: ServerSession;
  readonly log: Log;
  /** The audit log, for changes and rejected requests. @default there is no audit log */
  readonly audit?: Audit | undefined;
}

/** Authenticates and authorizes the requests of all protocols. */
export class Authorizer {
  readonly replica: ReplicaApi;
  readonly logins: Logins;
  readonly local: LocalState;
  readonly limits: UserLimits;
  readonly audit: Audit | undefined;
  readonly #log: Log;
  readonly #session: ServerSession;
  /** The sessions in which this server makes the writes of users, by password index and user
   * name. */
  readonly #sessions = new Map<string, ServerSession>();
  readonly #anonymous: ServerSession;

  constructor(deps: AuthorizerDeps, options: LoginOptions) {
    this.replica = deps.replica;
    this.local = deps.local;
    this.#log = deps.log;
    this.limits = new UserLimits(deps.replica, deps.clock);
    this.audit = deps.audit;
    this.logins = new Logins(deps, deps.audit?.logins(options) ?? options);
    this.#session = deps.session;
    this.#anonymous = deps.session.forCaller(anonymous);
  }

  /** Whether authentication is on, as far as this server knows. */
  get hasUsers(): boolean {
    return this.logins.key !== null;
  }

  /** Whether the applied permissions are the newest that this server has ever had. Such permissions
   * are enough for the status and for metrics, which matter most while there is no leader. */
  get knowsPermissions(): boolean {
    return this.local.hasCaughtUp || !this.replica.isAuthPending();
  }

  /** Whether authentication is on, or may be for all that this server knows. If so,
   * clients that need a login may connect. Each of their requests is still checked. */
  get mayHaveUsers(): boolean {
    return this.hasUsers || !this.knowsPermissions;
  }

  /** The session in which this server makes the writes of a user. Do not keep the result: idle
   * sessions are dropped. */
  sessionOf(caller: Caller): ServerSession {
    if (caller === anonymous) return this.#anonymous;
    const id = `${caller.passwordIndex} ${caller.name}`;
    let session = this.#sessions.get(id);
    if (session !== undefined) return session;
    if (this.#sessions.size >= sessionsMax) {
      for (const [other, { isIdle }] of this.#sessions) if (isIdle) this.#sessions.delete(other);
    }
    session = this.#session.forCaller(caller);
    this.#sessions.set(id, session);
    return session;
  }

  /** Executes the request of an operator, and records it in the audit log. The permission must have
   * been checked before. */
  operate<Method extends OperatorMethod>(
    principal: Principal,
    request: OperatorRequest<Method>,
    answer: OperatorAnswer<Method>,
  ): void {
    const audited = this.audit?.operation(principal, request as OperatorRequest, answer);
    this.replica.operate(request, audited ?? answer);
  }

  /**
   * Admits a request: catches up with the cluster unless the local state allows the request, checks
   * its permissions, and counts it against its user's rate.
   * @param begin gets why the request is rejected, or null. It is called at once if there is no
   * need to catch up
   */
  admit(request: Admission, begin: (rejection: ErrorInfo | null) => void): void {
    const { principal, operation, data } = request;
    if (isAllowedLocally(request)) return begin(this.decide(principal, operation, null));
    const decide: Resume = (error) => {
      const obstacle = this.#obstacleOf(request, error);
      const denial = request.checksItself ? null : (obstacle ?? principal.denial(request.need));
      begin(this.decide(principal, operation, denial));
    };
    // A stale read must not wait for an election. If the server cannot know the permissions, the
    // read fails at once with an error that says so. After a long outage, so does every request.
    const { local, replica } = this;
    const isLeaderless = (data === 'stale' || local.isCutOff) && replica.leaderless() !== null;
    if (isLeaderless && data === 'stale' && !local.hasCaughtUp) decide(permissionsUnknown);
    else if (isLeaderless && data !== 'none' && principal.isCutOff) decide(permissionsOutdated);
    else local.catchUp(request.waitFor(decide));
  }

  /** What keeps a request from being checked by the local permissions; null: nothing.
   * @param error why this server could not catch up; null: it has */
  #obstacleOf({ principal, savesCopy }: Admission, error: ErrorInfo | null): ErrorInfo | null {
    if (error === null || !savesCopy || this.replica.leaderless() === null) return error;
    return principal.maySaveCopy ? null : copyWithheld;
  }

  /**
   * Makes the final decision on a request: logs a denial, or applies the user's rate limit. Every
   * protocol calls this once for each request, before it begins. A write that passes may still be
   * rejected by the state machine.
   * @param operation the request's name in the protocol, such as `Put` or `setData`
   * @param denial the result of the check of permissions; null: allowed
   * @returns why the request is rejected; null: it may begin
   */
  decide(principal: Principal, operation: string, denial: ErrorInfo | null): ErrorInfo | null {
    if (denial !== null) return this.reject(principal, operation, denial);
    // ZooKeeper's protocol has no error for a rate limit, so its clients are slowed down by
    // `UserLimits.delay` instead.
    return principal.protocol === 'zookeeper' ? null : this.limits.admit(principal, operation);
  }

  /** Logs that a request is denied. @returns the denial */
  reject(principal: Principal, operation: string, denial: ErrorInfo): ErrorInfo {
    if (auditedDenials.has(denial.code))
      this.audit?.rejected(principal, operation, principal.need, denial.code);
    const { protocol, caller, host = '' } = principal;
    this.#log.debug({ protocol, operation, user: caller.name, host }, 'a request was rejected');
    return denial;
  }

  /** Stops the sessions of all users, which fails their open writes. */
  stop(): void {
    for (const session of [this.#anonymous, ...this.#sessions.values()]) session.stop();
  }
}

/** Whether the local state is enough to allow a request, so that the server need not catch up. */
function isAllowedLocally(request: Admission): boolean {
  const { principal, data, need } = request;
  if (principal.isRoot) return true;
  if (data === 'none') return principal.denial(need) === null;
  return !(request.mustCatchUp || principal.isCutOff) && principal.mayBegin(need);
}

/** The identity and the permissions behind one request or connection. A token is verified only
 * once. So a long call outlasts the token's expiry, but ends when the key that signed the token
 * changes. */
export class Principal {
  readonly protocol: Protocol;
  /** True if the client has the secret of the cluster, and so may do everything. */
  readonly isRoot: boolean;
  /** The permissions that the last check has asked for. The audit log shows them for a denial. */
  need: Need = 'root';
  readonly #authorizer: Authorizer;
  readonly #client: Credentials['client'];
  readonly #token: string | undefined;
  /** The user that a token or a password has proved; null: none. */
  #authenticated: Caller | null = null;
  /** The signing key with which the token was last verified; null: it is not valid, or was not
   * verified yet. */
  #tokenKey: Uint8Array | null = null;

  constructor(authorizer: Authorizer, protocol: Protocol, { client, token }: Credentials) {
    this.protocol = client.isConsole ? 'console' : protocol;
    this.isRoot = client.isRoot === true;
    this.#authorizer = authorizer;
    this.#client = client;
    this.#token = token?.startsWith('Bearer ') ? token.slice('Bearer '.length) : token;
  }

  /** The IP address of the client. */
  get host(): string | undefined {
    return this.#client.host;
  }

  /** Why the client may not send a password or a token on its connection; null: it may. */
  get exposure(): ErrorInfo | null {
    return this.#authorizer.logins.validatePath(this.#client);
  }

  /** The user who makes the request, as of the last check. A token or a password takes precedence
   * over a client certificate. */
  get caller(): Caller {
    if (this.isRoot) return secretHolder;
    const name = this.#client.certifiedName;
    return this.#authenticated ?? (name === undefined ? anonymous : { name, passwordIndex: 0 });
  }

  /** The user that other programs see for this client, as of the last check. While authentication
   * is off, only the secret proves a user. Undefined: the client has proved none. */
  get provenUser(): string | undefined {
    return this.isRoot || this.isChecked ? this.caller.name || undefined : undefined;
  }

  /** Whether the client has authenticated as a user, or needs no login. */
  get isLoggedIn(): boolean {
    return this.denial(() => []) === null;
  }

  /** Whether the client is limited to the permissions of a user. */
  get isChecked(): boolean {
    return this.#authorizer.hasUsers && !this.isRoot;
  }

  /** Whether the client may get no data now, because its user may have lost permissions while this
   * server had no leader. The user root cannot lose any, but others can lose the role root. */
  get isCutOff(): boolean {
    if (!this.#authorizer.local.isCutOff || !this.isChecked) return false;
    return this.#validateToken() !== null || this.caller.name !== root;
  }

  /**
   * Whether the permissions of a server that cannot catch up are enough to decide on a backup for
   * this client. That holds if no change that the server has missed could keep its data from the
   * client: for the user root, and, while authentication is off, for a client that is served
   * without credentials. Such a client could join as a server, or has an account that the operator
   * trusts. A certificate is not enough, because it may have been made for a limited user since.
   */
  get maySaveCopy(): boolean {
    const { knowsPermissions, hasUsers } = this.#authorizer;
    if (!knowsPermissions) return false;
    if (hasUsers) return this.#validateToken() === null && this.caller.name === root;
    return !this.#client.needsLogin && !this.#client.isCertified;
  }

  /** Checks a password, for protocols without tokens. No effect while authentication is off.
   * @param answer gets null, UNAUTHENTICATED, or OVERLOADED if the password was not checked */
  logIn(name: string, password: string, answer: (error: ErrorInfo | null) => void): void {
    const { replica, logins, hasUsers } = this.#authorizer;
    // ZooKeeper's clients get this far without TLS only if the operator has set `zookeeper-open`.
    const exposure = this.protocol === 'zookeeper' ? null : this.exposure;
    if (exposure !== null || !hasUsers) return answer(exposure);
    // The index is read before the slow check. If the password changes meanwhile, the login has the
    // old index, and so is not valid.
    const { hash, passwordIndex = 0 } = replica.auth?.state.users.get(name) ?? {};
    logins.options.verify({ name, password, host: this.host }, hash ?? '', (outcome) => {
      if (!outcome.ok) return answer(outcome.error);
      if (outcome.value) this.#authenticated = { name, passwordIndex };
      answer(outcome.value ? null : wrongPassword);
    });
  }

  /** Logs in as a user whose password the protocol has checked by itself.
   * @param isRight the result of that check
   * @returns false: the password was wrong, or too many passwords were wrong before */
  claim(name: string, isRight: boolean): boolean {
    const { logins, hasUsers } = this.#authorizer;
    const attempt = { name, host: this.host };
    const counts = hasUsers ? logins.options.count(attempt, isRight) : isRight;
    if (counts) this.#authenticated = { name, passwordIndex: 0 };
    return counts;
  }

  /** Why the request is not allowed now; null: it is allowed.
   * @param need returns the permissions that the request needs. Only called if `isChecked` */
  denial(need: (caller: Caller) => Need): ErrorInfo | null {
    if (this.isRoot) return null;
    if (!this.#authorizer.knowsPermissions) return permissionsUnknown;
    const { auth } = this.#authorizer.replica;
    if (auth === null || !this.isChecked) return this.#client.needsLogin ? noUsers : null;
    const invalid = this.#validateToken();
    if (invalid !== null) return invalid;
    const { caller } = this;
    this.need = need(caller);
    try {
      return auth.denial(caller, this.need);
    } catch (error) {
      // The check of a lease reads its keys from the store, which is closed while a snapshot is
      // installed.
      if (!(error instanceof StoreClosedError)) throw error;
      return { code: error.code, message: error.message };
    }
  }

  /** Finds the user of the client's token, if it has one.
   * @returns why the token is not accepted; null: it is, or there is none */
  #validateToken(): ErrorInfo | null {
    const { logins } = this.#authorizer;
    if (this.#token === undefined) return null;
    if (this.#tokenKey !== null && logins.hasKey(this.#tokenKey)) return null;
    const { exposure } = this;
    const verified = exposure === null ? logins.verify(this.#token) : null;
    this.#authenticated = verified?.caller ?? null;
    this.#tokenKey = verified?.key ?? null;
    return verified === null ? (exposure ?? invalidToken) : null;
  }

  /** Checks the permissions of a request, and passes the result to `Authorizer.decide`.
   * @returns why the request is rejected; null: it may begin */
  decide(operation: string, need: Need): ErrorInfo | null {
    const denial = this.denial(() => need);
    return this.#authorizer.decide(this, operation, denial);
  }

  /** Whether the local state is enough to allow the request. If not, the server must catch up with
   * the cluster before it decides. */
  mayBegin(need: (caller: Caller) => Need): boolean {
    const authorizer = this.#authorizer;
    if (this.isRoot) return true;
    if (!authorizer.local.hasCaughtUp || this.denial(need) !== null) return false;
    // An unverified token means that authentication is off as far as this server knows. But the
    // token may come from a server that has applied more, where authentication is on.
    const token = this.#authenticated === null ? this.#token : undefined;
    return token === undefined || !authorizer.logins.isAhead(token);
  }
}
