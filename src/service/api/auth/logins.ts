/**
 * Exchanges passwords for tokens, and finds the callers of tokens. A token is signed with a key in
 * the replicated state. So every server accepts it, and logins stay out of the log.
 *
 * A server goes on accepting a token as long as it is used there, as etcd does by default. Many
 * clients log in only once.
 *
 * Invariant: a password or a token that the network can read is not accepted, unless the operator
 * allows that.
 */

import { compareBytes } from '../../../core/base/byte-order.ts';
import type { Clock } from '../../../core/base/clock.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import type { ClientPath } from '../../../core/transport/port/client-path.ts';
import type { Outcome, ReplicaApi } from '../../serving/api.ts';
import { type Caller, root } from '../../state/commands/auth-commands.ts';
import type { LocalState } from '../common/local-state.ts';

/** The most tokens whose last use a server remembers. A forgotten token is only accepted until the
 * expiry time that it contains. */
const knownMax = 10_000;

/** The error for a password or a token that has crossed the network unprotected. */
export const inCleartext: ErrorInfo = {
  code: 'UNAUTHENTICATED',
  message:
    'this server takes passwords and tokens from other machines only over TLS: start it with ' +
    '--tls, or on a network that you trust with --cleartext-passwords',
};

/** The signed contents of a login token. */
export interface Claims {
  readonly username: string;
  /** The id of the cluster that issued the token. The signature alone does not show that: a cluster
   * that was restored from a backup has the same key. */
  readonly iss: string;
  /** When the token expires, seconds since 1970. */
  readonly exp: number;
  /** The index of the last log entry that the issuing server had applied. */
  readonly index: number;
}

/** An attempt to log in with a name and a password. */
export interface Attempt {
  readonly name: string;
  readonly password: string;
  /** The IP address of the client. */
  readonly host: string | undefined;
}

/** The cryptography of logins, and their settings. */
export interface LoginOptions {
  /** Time after which a token that is not used expires, milliseconds. */
  readonly tokenTtlMillis: number;
  /** True if passwords and tokens are accepted from other machines without TLS. */
  readonly cleartextPasswords: boolean;
  /** Makes a random key for signing tokens. */
  newKey(): Uint8Array;
  sign(claims: Claims, key: Uint8Array): string;
  /** The contents of a token; null: the token is malformed, or has a wrong signature.
   * @param key null: does not check the signature */
  read(token: string, key: Uint8Array | null): Claims | null;
  /** Hashes a new password of at most 72 bytes. Fails with OVERLOADED. */
  hash(password: string, answer: (outcome: Outcome<string>) => void): void;
  /** Checks a password. Fails with OVERLOADED, also after too many wrong passwords.
   * @param hash the stored hash; empty: no password matches */
  verify(attempt: Attempt, hash: string, answer: (outcome: Outcome<boolean>) => void): void;
  /** Counts a login whose password was checked elsewhere, for the limit on wrong passwords.
   * @returns whether the password is right and that limit lets the login pass */
  count(attempt: Omit<Attempt, 'password'>, isRight: boolean): boolean;
}

/** The result of a login: a token, or why there is none. Authentication is off, the name or the
 * password is wrong, or the user has no password. */
export type LoginResult =
  { readonly token: string } | { readonly error: 'off' | 'wrong' | 'noPassword' };

export interface LoginsDeps {
  readonly replica: ReplicaApi;
  readonly local: LocalState;
  readonly clock: Clock;
}

interface VerifiedToken {
  readonly caller: Caller;
  readonly key: Uint8Array;
}

interface KnownToken extends VerifiedToken {
  /** When the token was last used at this server, monotonic milliseconds. */
  readonly usedAt: number;
}

/** Issues signed tokens for passwords, and verifies them. */
export class Logins {
  readonly options: LoginOptions;
  readonly #replica: ReplicaApi;
  readonly #local: LocalState;
  readonly #clock: Clock;
  /** The verified tokens by their text, the least recently used first. */
  readonly #known = new Map<string, KnownToken>();

  constructor({ replica, local, clock }: LoginsDeps, options: LoginOptions) {
    this.#local = local;
    this.#replica = replica;
    this.#clock = clock;
    this.options = options;
  }

  /** The key that signs tokens; null: authentication is off. */
  get key(): Uint8Array | null {
    return this.#replica.auth?.state.tokenKey ?? null;
  }

  /** Whether `key` is still this one. The bytes are compared: after a snapshot is installed, the
   * same key is another object. */
  hasKey(old: Uint8Array | null): boolean {
    const { key } = this;
    return key === old || (key !== null && old !== null && compareBytes(key, old) === 0);
  }

  /** Why a client may not send a password or a token on its connection; null: it may. */
  validatePath({ isOnThisHost, usesTls, usesOpenKey }: Partial<ClientPath>): ErrorInfo | null {
    const isPrivate = isOnThisHost || (usesTls && !usesOpenKey);
    return isPrivate || this.options.cleartextPasswords ? null : inCleartext;
  }

  /** Hashes a new password that a client has sent. */
  hash(password: string, client: ClientPath, answer: (outcome: Outcome<string>) => void): void {
    const error = this.validatePath(client);
    if (error === null) this.options.hash(password, answer);
    else answer({ ok: false, error });
  }

  /** Catches up with the cluster, checks a password, and issues a token. */
  logIn(
    login: Omit<Attempt, 'host'>,
    client: Partial<ClientPath>,
    answer: (outcome: Outcome<LoginResult>) => void,
  ): void {
    const exposure = this.validatePath(client);
    if (exposure !== null) return answer({ ok: false, error: exposure });
    const attempt = { ...login, host: client.host };
    const replica = this.#replica;
    const done = (value: LoginResult): void => answer({ ok: true, value });
    const userNow = () => replica.auth?.state.users.get(attempt.name);
    this.#catchUpFor(login.name, (error) => {
      if (error !== null) return answer({ ok: false, error });
      const { key } = this;
      if (key === null) return done({ error: 'off' });
      const user = userNow();
      if (user?.hash === null) return done({ error: 'noPassword' });
      this.options.verify(attempt, user?.hash ?? '', (outcome) => {
        if (!outcome.ok) return answer(outcome);
        if (!outcome.value) return done({ error: 'wrong' });
        // Checking a password takes long. If the password or the signing key has changed meanwhile,
        // the login begins again, or an old password would get a token.
        const isUnchanged = userNow()?.passwordIndex === user?.passwordIndex;
        if (!isUnchanged || !this.hasKey(key)) return this.logIn(login, client, answer);
        const exp = Math.ceil((this.#clock.wallMillis() + this.options.tokenTtlMillis) / 1000);
        const origin = { iss: replica.clusterId ?? '', index: replica.appliedIndex };
        done({ token: this.options.sign({ username: attempt.name, exp, ...origin }, key) });
      });
    });
  }

  /** Catches up before a login. In a long outage, the user root logs in by the local state, because
   * etcdctl and the console need a token to save a backup. If root's password has changed since,
   * no server that knows of the change accepts that token. */
  #catchUpFor(name: string, answer: (error: ErrorInfo | null) => void): void {
    const replica = this.#replica;
    const isLost = this.#local.isCutOff && replica.leaderless() !== null;
    if (name === root && isLost && this.key !== null && !replica.isAuthPending()) answer(null);
    else this.#local.catchUp(answer);
  }

  /** Whether a token claims to come from a server that had applied more of the log than this server
   * has. The signature is not checked. */
  isAhead(token: string): boolean {
    const claims = this.options.read(token, null);
    return claims?.iss === this.#replica.clusterId && claims.index > this.#replica.appliedIndex;
  }

  /** The user of a token and the key that signed it; null: the token is not valid.
   * `AuthView.denial` checks later whether the password has changed since. */
  verify(token: string): VerifiedToken | null {
    const now = this.#clock.monotonicMillis();
    const known = this.#known.get(token);
    this.#known.delete(token);
    const isInUse = known !== undefined && now - known.usedAt < this.options.tokenTtlMillis;
    const verified = isInUse && this.hasKey(known.key) ? known : this.#read(token);
    if (verified === null) return null;
    this.#known.set(token, { caller: verified.caller, key: verified.key, usedAt: now });
    if (this.#known.size > knownMax) this.#known.delete(this.#known.keys().next().value ?? '');
    return verified;
  }

  #read(token: string): VerifiedToken | null {
    const { clusterId, appliedIndex, auth } = this.#replica;
    const { key } = this;
    if (key === null) return null;
    const claims = this.options.read(token, key);
    if (claims?.iss !== clusterId || claims.exp * 1000 <= this.#clock.wallMillis()) return null;
    const { username: name, index } = claims;
    const passwordIndex = auth?.state.users.get(name)?.passwordIndex ?? Number.POSITIVE_INFINITY;
    const caller = { name, passwordIndex };
    return passwordIndex <= index && index <= appliedIndex ? { caller, key } : null;
  }
}
