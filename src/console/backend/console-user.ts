/**
 * Decides whether the sender of a request may use the console:
 *  - A session from a link of `quorate console` may. Only a server with a secret makes such links.
 *  - While authentication is on, a user with the role root may.
 *  - While it is off, anyone may if the cluster has no secret. Its other APIs are open then, too.
 *
 * Invariant: access is checked again for each answer, so it ends for open pages too.
 */

import {
  type Authorizer,
  type Credentials,
  Principal,
  type Writer,
} from '../../api/base/authorizer.js';
import type { LoginOptions } from '../../api/base/logins.js';
import type { ServerSession } from '../../api/base/server-session.js';
import { QuorateError } from '../../base/errors.js';
import type { ReplicaApi } from '../../replica/api.js';
import type { Tickets } from './tickets.js';

/** What the access depends on. */
export interface ConsoleAccess {
  readonly authorizer: Authorizer;
  readonly hasSecret: boolean;
  readonly sessions: Tickets<true>;
  /** For the writes of those who have the secret. */
  readonly session: ServerSession;
}

const root = (): 'root' => 'root';

export class ConsoleUser {
  readonly #access: ConsoleAccess;
  readonly #credentials: Credentials;
  /** The value of the header `x-console-session`. */
  readonly #ticket: string;

  constructor(access: ConsoleAccess, credentials: Credentials, ticket: string) {
    this.#access = access;
    this.#credentials = credentials;
    this.#ticket = ticket;
  }

  /** Whether an admitted user has proved to be an operator. */
  get isSignedIn(): boolean {
    return this.#access.hasSecret || this.#hasUsers;
  }

  /** For the writes of an admitted user. The machine checks those of a user again. */
  get session(): Writer {
    const { authorizer, session } = this.#access;
    return authorizer.writerOf(this.#principal(), this.#hasTicket ? session : undefined);
  }

  /** Hashes the passwords that the user sets. */
  get logins(): LoginOptions {
    return this.#access.authorizer.logins.options;
  }

  /** See `Authorizer.operate`. */
  readonly operate: ReplicaApi['operate'] = (...args) => {
    this.#access.authorizer.operate(this.#principal(), ...args);
  };

  /** Why the user may not use the console; null: they may. The message tells the page what is
   * needed: a `link`, a `login`, or the role `root`. */
  denial(): QuorateError | null {
    if (this.#hasTicket) return null;
    // A new principal each time, because a token lasts only while it is used.
    const error = new Principal(this.#access.authorizer, 'console', this.#credentials).denial(root);
    if (error?.code === 'NO_LEADER') return new QuorateError(error.code, error.message);
    if (this.#access.hasSecret && !this.#hasUsers)
      return new QuorateError('UNAUTHENTICATED', 'link');
    if (error === null) return null;
    return new QuorateError(
      'UNAUTHENTICATED',
      error.code === 'PERMISSION_DENIED' ? 'root' : 'login',
    );
  }

  /** The same for a new request. See `Authorizer.decide`. */
  decide(operation: string): QuorateError | null {
    const rejection = this.#access.authorizer.decide(this.#principal(), operation, this.denial());
    return rejection && new QuorateError(rejection.code, rejection.message);
  }

  /** Whether the user may see data. After a start, this server may not know yet that
   * authentication is on. */
  get maySeeData(): boolean {
    return this.#hasTicket || this.#access.authorizer.local.hasCaughtUp;
  }

  /** Resolves when the user may see data, or when no leader has answered in time. */
  async untilCaughtUp(): Promise<void> {
    if (!this.maySeeData) await new Promise((done) => this.#access.authorizer.local.catchUp(done));
  }

  #principal(): Principal {
    const { client, token } = this.#credentials;
    const credentials = { client: { ...client, isRoot: this.#hasTicket }, token };
    const principal = new Principal(this.#access.authorizer, 'console', credentials);
    // This finds the user of the token.
    principal.denial(root);
    return principal;
  }

  get #hasTicket(): boolean {
    return this.#ticket !== '' && this.#access.sessions.find(this.#ticket) === true;
  }

  get #hasUsers(): boolean {
    return this.#access.authorizer.replica.auth?.state.tokenKey != null;
  }
}
