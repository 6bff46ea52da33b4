/**
 * The user of one connection, while authentication is on. It is the name in the client's
 * certificate, or the last name that the client has proved by `digest` or SASL. A request needs the
 * permission of that user, and that of the ACL. A write is checked before it is proposed, and
 * again by the machine. Source: docs/adr/0094.
 *
 * Invariant: a digest is accepted for ACLs with any password, but proves a user only with the
 * password of that user.
 */

import { znodeTarget } from '../../api/base/audit.js';
import { type Gate, Pass } from '../../api/base/authorizer.js';
import type { OpenWatches } from '../../api/base/user-limits.js';
import type { ErrorInfo } from '../../base/errors.js';
import { decodeUtf8 } from '../../base/utf8.js';
import {
  anonymous,
  type Caller,
  named,
  toRead,
  toWrite,
} from '../../machine/commands/auth-commands.js';
import type { ZnodeRequest } from '../../machine/commands/znode-commands.js';
import { needOf } from '../../machine/znodes/znode-ops.js';
import { configPath } from '../../machine/znodes/znode-path.js';
import type { Proof } from './requests.js';
import type { ZooKeeperClient } from './zookeeper-ports.js';

/** What a client that needs a login may do before it. Clients restore their watches before SASL. */
const beforeLogin = new Set(['auth', 'sasl', 'setWatches', 'setWatches2', 'closeSession']);

/** Knows the user of one connection, and checks that user's permissions. */
export class ZooKeeperAccess {
  readonly #gate: Gate;
  readonly #pass: Pass;
  readonly #needsLogin: boolean;

  constructor(gate: Gate, client: ZooKeeperClient) {
    this.#gate = gate;
    this.#needsLogin = client.needsLogin === true;
    this.#pass = new Pass(gate, 'zookeeper', { client, token: undefined });
  }

  /** For the session in the log; undefined: the client has proved no name. */
  get caller(): Caller | undefined {
    const { caller } = this.#pass;
    return caller === anonymous ? undefined : caller;
  }

  /** Whether this server may know too little to decide: it has not heard from a leader yet. */
  get isUnsure(): boolean {
    return !this.#gate.local.hasCaughtUp;
  }

  /** Whether the user may read a node, or get its events. Any user may see the members. */
  mayRead(path: string): boolean {
    const need = () => (path === configPath ? [] : [toRead(named('znodes', path))]);
    return this.#pass.denial(need) === null;
  }

  /** Whether the client has proved a name, or needs none. */
  get isLoggedIn(): boolean {
    return this.#pass.isLoggedIn;
  }

  /** The first operation of a write that the user may not do; −1: the write may be proposed. */
  firstDenied(request: ZnodeRequest): number {
    const { op } = request;
    if (!this.#gate.hasUsers || op === 'auth' || op === 'close') return -1;
    if (!this.isLoggedIn) return 0;
    const ops = op === 'multi' ? request.ops : 'path' in request ? [request] : [];
    return ops.findIndex((one) => this.#pass.denial(() => needOf(one)) !== null);
  }

  /** See `UserLimits.sessionDelay`. */
  sessionDelay(bytes: number): number | null {
    const isLimited = this.#gate.hasUsers && !this.isLoggedIn;
    return isLimited ? this.#gate.limits.sessionDelay(this.#pass.host ?? '', bytes) : 0;
  }

  /** See `Gate.decide`. The permission for a node is checked when the request has its turn. */
  decide(operation: string): ErrorInfo | null {
    // The machine would apply a stranger's write if authentication is turned off before.
    const isChecked = this.#needsLogin && !beforeLogin.has(operation);
    return this.#gate.decide(this.#pass, operation, isChecked ? this.#pass.denial(() => []) : null);
  }

  /** See `UserLimits.delay`. */
  delay(): number {
    return this.#gate.limits.delay(this.#pass);
  }

  /** Whether the user may add one more to these watches. */
  mayWatch(own: OpenWatches): boolean {
    return this.#gate.limits.watchFault(this.#pass, own) === null;
  }

  /** Returns the function that puts the result of a request into the audit log; undefined: it is
   * no change, or there is no such log. */
  audited(operation: string, request: ZnodeRequest): ((result: string) => void) | undefined {
    const { audit } = this.#gate;
    if (audit === undefined) return undefined;
    const ops = request.op === 'multi' ? request.ops : [request];
    const paths = ops.flatMap((op) => ('path' in op && op.op !== 'check' ? [op.path] : []));
    if (paths.length === 0) return undefined;
    // The client may log in as another user before the result comes.
    const { protocol, host, caller, isRoot } = this.#pass;
    const actor = { protocol, host, caller, isRoot };
    const { isLoggedIn } = this;
    return (result) => {
      const need = () => paths.map((path) => toWrite(named('znodes', path)));
      // Otherwise a stranger who does not wait for its refusals could crowd out the changes.
      const isRefused = result === 'noAuth' || (result === 'unknown' && !isLoggedIn);
      if (isRefused) audit.refused(actor, operation, need(), result);
      else audit.record(actor, operation, paths.map(znodeTarget), result);
    };
  }

  /** See `Pass.claim`. */
  claim(name: string, isRight: boolean): boolean {
    return this.#pass.claim(name, isRight);
  }

  /**
   * Checks whether a digest has the password of a user.
   * @param done gets an error if the password could not be checked now; else null
   * @returns false: there is nothing to check, and `done` is not called
   */
  logIn(proof: Proof, done: (error: ErrorInfo | null) => void): boolean {
    const gate = this.#gate;
    if (!gate.hasUsers || proof.kind !== 'auth' || proof.scheme !== 'digest') return false;
    const [, name, password = ''] =
      /^([^:]*):(.*)$/s.exec(decodeUtf8(proof.bytes ?? new Uint8Array(0)) ?? '') ?? [];
    if (name === undefined) return false;
    gate.local.catchUpIfLed(() => {
      // Other names are only for ACLs, and must not count as failed logins.
      if (!gate.replica.auth?.state.users.get(name)?.hash) return done(null);
      this.#pass.logIn(name, password, (error) => {
        done(error?.code === 'UNAUTHENTICATED' ? null : error);
      });
    });
    return true;
  }
}
