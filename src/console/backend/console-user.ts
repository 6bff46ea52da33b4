/**
 * Decides whether the sender of a request may use the console:
 *  - A session from a link of `quorate console` may. Only a server with a secret makes such links.
 *  - While authentication is on, a user with the role root may.
 *  - While it is off, anyone may if the cluster has no secret. Its other APIs are open then, too.
 *
 * Invariant: access is checked again for each answer, so it ends for open pages too.
 */

import { type Credentials, type Gate, Pass, type Writer } from '../../api/base/authorizer.js';
import type { LoginOptions } from '../../api/base/logins.js';
import type { ServerSession } from '../../api/base/server-session.js';
import { QuorateError } from '../../base/errors.js';
import type { ReplicaApi } from '../../replica/api.js';
import type { Tickets } from './tickets.js';

/** What the access depends on. */
export interface Door {
  readonly gate: Gate;
  readonly hasSecret: boolean;
  readonly sessions: Tickets<true>;
  /** For the writes of those who have the secret. */
  readonly session: ServerSession;
}

const root = (): 'root' => 'root';

export class Visitor {
  readonly #door: Door;
  readonly #credentials: Credentials;
  /** The value of the header `x-console-session`. */
  readonly #ticket: string;

  constructor(door: Door, credentials: Credentials, ticket: string) {
    this.#door = door;
    this.#credentials = credentials;
    this.#ticket = ticket;
  }

  /** Whether an admitted visitor has proved to be an operator. */
  get isSignedIn(): boolean {
    return this.#door.hasSecret || this.#hasUsers;
  }

  /** For the writes of an admitted visitor. The machine checks those of a user again. */
  get session(): Writer {
    const { gate, session } = this.#door;
    return gate.writerOf(this.#pass(), this.#hasTicket ? session : undefined);
  }

  /** Hashes the passwords that the visitor sets. */
  get logins(): LoginOptions {
    return this.#door.gate.logins.options;
  }

  /** See `Gate.operate`. */
  readonly operate: ReplicaApi['operate'] = (...words) => {
    this.#door.gate.operate(this.#pass(), ...words);
  };

  /** Why the visitor may not use the console; null: they may. The message tells the page what is
   * needed: a `link`, a `login`, or the role `root`. */
  denial(): QuorateError | null {
    if (this.#hasTicket) return null;
    // A new pass each time, because a token lasts only while it is used.
    const error = new Pass(this.#door.gate, 'console', this.#credentials).denial(root);
    if (error?.code === 'NO_LEADER') return new QuorateError(error.code, error.message);
    if (this.#door.hasSecret && !this.#hasUsers) return new QuorateError('UNAUTHENTICATED', 'link');
    if (error === null) return null;
    return new QuorateError(
      'UNAUTHENTICATED',
      error.code === 'PERMISSION_DENIED' ? 'root' : 'login',
    );
  }

  /** The same for a new request. See `Gate.decide`. */
  decide(operation: string): QuorateError | null {
    const refusal = this.#door.gate.decide(this.#pass(), operation, this.denial());
    return refusal && new QuorateError(refusal.code, refusal.message);
  }

  /** Whether the visitor may see data. After a start, this server may not know yet that
   * authentication is on. */
  get maySeeData(): boolean {
    return this.#hasTicket || this.#door.gate.local.hasCaughtUp;
  }

  /** Resolves when the visitor may see data, or when no leader has answered in time. */
  async untilCaughtUp(): Promise<void> {
    if (!this.maySeeData) await new Promise((done) => this.#door.gate.local.catchUp(done));
  }

  #pass(): Pass {
    const { client, token } = this.#credentials;
    const credentials = { client: { ...client, isRoot: this.#hasTicket }, token };
    const pass = new Pass(this.#door.gate, 'console', credentials);
    // This finds the user of the token.
    pass.denial(root);
    return pass;
  }

  get #hasTicket(): boolean {
    return this.#ticket !== '' && this.#door.sessions.find(this.#ticket) === true;
  }

  get #hasUsers(): boolean {
    return this.#door.gate.replica.auth?.state.tokenKey != null;
  }
}
