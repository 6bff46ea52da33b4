/**
 * The user of one connection, while authentication is on. It is the name in the client's
 * certificate, or the last name that the client has proved by `digest` or SASL. A request needs the
 * permission of that user, and that of the ACL. A write is checked before it is proposed, and
 * again by the machine. Source: docs/adr/0028.
 *
 * Invariant: a digest is accepted for ACLs with any password, but proves a user only with the
 * password of that user.
 */

import type { ErrorInfo } from '../../base/errors.js';
import { decodeUtf8 } from '../../base/text/utf8.js';
import type { ZooKeeperPath } from '../../proto/client/client-path.js';
import {
  anonymous,
  type Caller,
  named,
  toRead,
  toWrite,
} from '../../state/commands/auth-commands.js';
import type { ZnodeRequest } from '../../state/zookeeper/znode-commands.js';
import { needOf } from '../../state/zookeeper/znode-ops.js';
import { configPath } from '../../state/zookeeper/znode-path.js';
import { znodeTarget } from '../auth/audit.js';
import { type Authorizer, Principal } from '../auth/authorizer.js';
import type { OpenWatches } from '../auth/user-limits.js';
import type { Proof } from './requests.js';

/** What a client that needs a login may do before it. Clients ignore errors of `setWatches`. */
const beforeLogin = new Set(['auth', 'sasl', 'setWatches', 'setWatches2', 'closeSession']);

/** Knows the user of one connection, and checks that user's permissions. */
export class ZooKeeperAccess {
  readonly principal: Principal;
  readonly #authorizer: Authorizer;
  readonly #needsLogin: boolean;

  constructor(authorizer: Authorizer, client: ZooKeeperPath) {
    this.#authorizer = authorizer;
    this.#needsLogin = client.needsLogin === true;
    this.principal = new Principal(authorizer, 'zookeeper', { client, token: undefined });
  }

  /** For the session in the log; undefined: the client has proved no name. */
  get caller(): Caller | undefined {
    const { caller } = this.principal;
    return caller === anonymous ? undefined : caller;
  }

  /** Whether the user may read a node, or get its events. Any user may see the members. */
  mayRead(path: string): boolean {
    // Without a login the path does not matter, and each event asks for each watcher.
    const need = (caller: Caller) =>
      caller === anonymous || path === configPath ? [] : [toRead(named('znodes', path))];
    return this.principal.denial(need) === null;
  }

  /** Whether the client has proved a name, or needs none. */
  get isLoggedIn(): boolean {
    return this.principal.isLoggedIn;
  }

  /** The first operation of a write that the user may not do; −1: the write may be proposed. */
  firstDenied(request: ZnodeRequest): number {
    const { op } = request;
    if (!this.#authorizer.hasUsers || op === 'auth' || op === 'close') return -1;
    if (!this.isLoggedIn) return 0;
    const ops = op === 'multi' ? request.ops : 'path' in request ? [request] : [];
    return ops.findIndex((one) => this.principal.denial(() => needOf(one)) !== null);
  }

  /** See `UserLimits.sessionDelay`. */
  sessionDelay(bytes: number): number | null {
    const isLimited = this.#authorizer.hasUsers && !this.isLoggedIn;
    return isLimited ? this.#authorizer.limits.sessionDelay(this.principal.host ?? '', bytes) : 0;
  }

  /** See `Authorizer.decide`. The permission for a node is checked when the request has its
   * turn. */
  decide(operation: string): ErrorInfo | null {
    // The machine would apply an unauthenticated client's write if authentication is turned off
    // before.
    const isChecked = this.#needsLogin && !beforeLogin.has(operation);
    return isChecked ? this.principal.decide(operation, []) : null;
  }

  /** Whether the user may add one more to these watches. */
  mayWatch(own: OpenWatches): boolean {
    return this.#authorizer.limits.validateWatch(this.principal, own) === null;
  }

  /** Returns the function that puts the result of a request into the audit log; undefined: it is
   * no change, or there is no such log. */
  audited(operation: string, request: ZnodeRequest): ((result: string) => void) | undefined {
    const { audit } = this.#authorizer;
    if (audit === undefined) return undefined;
    const ops = request.op === 'multi' ? request.ops : [request];
    const paths = ops.flatMap((op) => ('path' in op && op.op !== 'check' ? [op.path] : []));
    if (paths.length === 0) return undefined;
    // The client may log in as another user before the result comes.
    const { protocol, host, caller, isRoot } = this.principal;
    const actor = { protocol, host, caller, isRoot };
    const { isLoggedIn } = this;
    return (result) => {
      const need = () => paths.map((path) => toWrite(named('znodes', path)));
      // Otherwise an unauthenticated client who does not wait for its rejections could crowd out
      // the changes.
      const isRejected = result === 'noAuth' || (result === 'unknown' && !isLoggedIn);
      if (isRejected) audit.rejected(actor, operation, need(), result);
      else audit.record(actor, operation, paths.map(znodeTarget), result);
    };
  }

  /**
   * Checks whether a digest has the password of a user.
   * @param done gets an error if the password could not be checked now; else null
   * @returns false: there is nothing to check, and `done` is not called
   */
  logIn(proof: Proof, done: (error: ErrorInfo | null) => void): boolean {
    const authorizer = this.#authorizer;
    if (!authorizer.hasUsers || proof.kind !== 'auth' || proof.scheme !== 'digest') return false;
    const [, name, password = ''] =
      /^([^:]*):(.*)$/s.exec(decodeUtf8(proof.bytes ?? new Uint8Array(0)) ?? '') ?? [];
    if (name === undefined) return false;
    authorizer.local.catchUpIfLed(() => {
      // Other names are only for ACLs, and must not count as failed logins.
      if (!authorizer.replica.auth?.state.users.get(name)?.hash) return done(null);
      this.principal.logIn(name, password, (error) => {
        done(error?.code === 'UNAUTHENTICATED' ? null : error);
      });
    });
    return true;
  }
}
