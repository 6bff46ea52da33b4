/**
 * The user of one ZooKeeper connection, where logins are checked. The user is the name in the
 * client's certificate, or the last name that the client has proved by `digest` or SASL. A request
 * must be allowed by both the user's permissions and the node's ACL. A write is checked before it
 * is proposed, and again by the state machine. Source: docs/adr/0028.
 *
 * Invariant: a digest is accepted for ACLs with any password, but proves a user only with the
 * password of that user.
 */

import type { ErrorInfo } from '../../../core/base/errors.ts';
import { decodeUtf8 } from '../../../core/base/text/utf8.ts';
import type { ZooKeeperPath } from '../../../core/transport/port/client-path.ts';
import { znodeTarget } from '../../../service/api/auth/audit.ts';
import { type Authorizer, Principal } from '../../../service/api/auth/authorizer.ts';
import type { OpenWatches } from '../../../service/api/auth/user-limits.ts';
import {
  anonymous,
  type Caller,
  named,
  toRead,
  toWrite,
} from '../../../service/state/commands/auth-commands.ts';
import type { ZnodeRequest } from '../../../service/state/zookeeper/znode-commands.ts';
import { needOf } from '../../../service/state/zookeeper/znode-ops.ts';
import { configPath } from '../../../service/state/zookeeper/znode-path.ts';
import type { Proof, Read, Write } from './requests.ts';

/** The operations that a client may send before a required login. `setWatches` is among them,
 * because clients ignore its errors. */
const beforeLogin = new Set(['auth', 'sasl', 'setWatches', 'setWatches2', 'closeSession']);

/** Whether a write is about nodes, and not about the client's own session. */
function isForNodes({ op }: ZnodeRequest): boolean {
  return op !== 'auth' && op !== 'close';
}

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

  /** The user that is stored with the session in the log; undefined if the client has proved no
   * name. */
  get caller(): Caller | undefined {
    const { caller } = this.principal;
    return caller === anonymous ? undefined : caller;
  }

  /** Whether the user may read a node, or get its events. Any user may read `/zookeeper/config`,
   * which lists the members. */
  mayRead(path: string): boolean {
    // The permission is not built for an anonymous client, for whom the path does not matter. That
    // saves time, because this check runs for every watcher of every event.
    const need = (caller: Caller) =>
      caller === anonymous || path === configPath ? [] : [toRead(named('znodes', path))];
    return this.principal.denial(need) === null;
  }

  /** Whether the client has proved a user name, or needs no login. */
  get isLoggedIn(): boolean {
    return this.principal.isLoggedIn;
  }

  /** The index of the first operation of a write that the user may not do; −1 if the write may be
   * proposed. */
  firstDenied(request: ZnodeRequest): number {
    if (!this.principal.isChecked || !isForNodes(request)) return -1;
    if (!this.isLoggedIn) return 0;
    const ops = request.op === 'multi' ? request.ops : 'path' in request ? [request] : [];
    return ops.findIndex((one) => this.principal.denial(() => needOf(one)) !== null);
  }

  /** Whether this server must catch up with the cluster before it decides on a request, because
   * the user's permissions may have changed in entries that are not applied here yet. */
  mustCatchUp(request: Read | Write): boolean {
    if (request.kind !== 'write') return request.kind !== 'known' && this.principal.isCutOff;
    return this.firstDenied(request.request) >= 0;
  }

  /** Applies the rate limit for session writes of clients without a login
   * (`UserLimits.sessionDelay`).
   * @returns how long the write must wait, milliseconds; null if the wait would be too long */
  sessionDelay(bytes: number): number | null {
    const isLimited = this.#authorizer.hasUsers && !this.isLoggedIn;
    return isLimited ? this.#authorizer.limits.sessionDelay(this.principal.host ?? '', bytes) : 0;
  }

  /** Returns an error if the operation needs a login that the client lacks, else null. See
   * `Authorizer.decide`. The permission for a node is checked later, when the request is served. */
  decide(operation: string): ErrorInfo | null {
    // The write of a client without a login must be rejected here: the state machine would apply it
    // if authentication were turned off in the meantime.
    const isChecked = this.#needsLogin && !beforeLogin.has(operation);
    return isChecked ? this.principal.decide(operation, []) : null;
  }

  /** Whether the user's limit of watches allows one more watch, besides this connection's watches
   * `own`. */
  mayWatch(own: OpenWatches): boolean {
    return this.#authorizer.limits.validateWatch(this.principal, own) === null;
  }

  /** Returns a function that writes the result of a request to the audit log; undefined if the
   * request changes no node, or there is no audit log. */
  audited(operation: string, request: ZnodeRequest): ((result: string) => void) | undefined {
    const { audit } = this.#authorizer;
    if (audit === undefined) return undefined;
    const ops = request.op === 'multi' ? request.ops : [request];
    const paths = ops.flatMap((op) => ('path' in op && op.op !== 'check' ? [op.path] : []));
    if (paths.length === 0) return undefined;
    // The user is copied now, because the client may log in as another user before the result
    // comes.
    const { protocol, host, caller, isRoot } = this.principal;
    const actor = { protocol, host, caller, isRoot };
    const { isLoggedIn } = this;
    return (result) => {
      const need = () => paths.map((path) => toWrite(named('znodes', path)));
      // A write with an unknown outcome counts as rejected if its client had no login. Otherwise
      // such a client could disconnect early, and crowd the real changes out of the audit log.
      const isRejected = result === 'noAuth' || (result === 'unknown' && !isLoggedIn);
      if (isRejected) audit.rejected(actor, operation, need(), result);
      else audit.record(actor, operation, paths.map(znodeTarget), result);
    };
  }

  /**
   * Logs the client in if its `digest` credentials are the name and password of a Quorate user.
   * @param done gets an error if the password could not be checked now; else null
   * @returns false if there is nothing to check; `done` is then not called
   */
  logIn(proof: Proof, done: (error: ErrorInfo | null) => void): boolean {
    const authorizer = this.#authorizer;
    if (!authorizer.hasUsers || proof.kind !== 'auth' || proof.scheme !== 'digest') return false;
    const [, name, password = ''] =
      /^([^:]*):(.*)$/s.exec(decodeUtf8(proof.bytes ?? new Uint8Array(0)) ?? '') ?? [];
    if (name === undefined) return false;
    authorizer.local.catchUpIfLed(() => {
      // A name that belongs to no user is only an identity for ACLs. If the user has no password,
      // the login fails, but must not count towards the limit of wrong passwords.
      const user = authorizer.replica.auth?.state.users.get(name);
      if (!user?.hash) return done(null);
      this.principal.logIn(name, password, (error) => {
        done(error?.code === 'UNAUTHENTICATED' ? null : error);
      });
    });
    return true;
  }
}
