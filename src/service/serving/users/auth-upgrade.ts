/**
 * Turns authentication on for data of 0.2.0 that has users. With a secret, that release limited
 * them even while authentication was off. Now they count only while it is on, so their certificates
 * would get all rights. The secret is not in the state, so a server decides, and writes ordinary
 * changes of users to the log. Any member does that, also under a leader of 0.3.0.
 * Source: docs/adr/0028.
 *
 * Invariants: the version of such data is raised only after authentication is on, because only the
 * version tells that the change is due. Until then, the server serves only clients with the secret.
 */

import type { Outcome } from '../../../core/base/outcome.ts';
import type { Reads } from '../../../core/replica/consensus/reads.ts';
import type { PartDeps } from '../../../core/replica/part-deps.ts';
import { type AuthChange, type AuthState, root } from '../../state/commands/auth-commands.ts';
import { encodeCommand } from '../../state/commands/command-codec.ts';
import type { Reply } from '../../state/commands/commands.ts';
import type { Machine } from '../../state/machine.ts';

/** The first version of the state machine whose users have never counted without authentication. */
const usersNeedAuthSince = 3;

/** The pause after a change has failed, milliseconds. */
const pauseMillis = 200;

/** The hash that no password matches. */
const noPassword = '';

export interface AuthUpgradeDeps extends PartDeps<'clock' | 'log' | 'core'> {
  /** Brings a command into the log, here or through the leader. */
  readonly execute: (command: Uint8Array, answer: (outcome: Outcome<Reply>) => void) => void;
  readonly machine: Pick<Machine, 'version' | 'auth' | 'appliedIndex' | 'appliedTerm'>;
  readonly reads: Pick<Reads, 'barrier'>;
  /** Makes a random key for signing tokens. @default the cluster has no secret. 0.2.0 ignored its
   * users, and authentication would lock its operator out */
  readonly newTokenKey?: (() => Uint8Array) | undefined;
}

/** Keeps the users of older data limited. */
export class AuthUpgrade {
  readonly #deps: AuthUpgradeDeps;
  /** When the next attempt may begin, monotonic milliseconds; infinity while one runs. */
  #attemptAt = Number.NEGATIVE_INFINITY;

  constructor(deps: AuthUpgradeDeps) {
    this.#deps = deps;
  }

  /** Whether users would make the change due: the data is old, and the cluster has a secret. */
  get isPossible(): boolean {
    const { machine, newTokenKey } = this.#deps;
    return newTokenKey !== undefined && machine.version < usersNeedAuthSince;
  }

  /** Whether the applied state has users for whom authentication must still be turned on. */
  get isDue(): boolean {
    if (!this.isPossible) return false;
    const { tokenKey, users } = this.#deps.machine.auth.state;
    return tokenKey === null && users.size > 0;
  }

  /** Whether this server, as the leader, must not raise the version yet. Its users may be in
   * entries of earlier leaders that it has not applied. */
  get delaysRaise(): boolean {
    if (!this.isPossible) return false;
    const { core, machine } = this.#deps;
    const { term, lastTerm, lastIndex } = core.status();
    // A new leader's own first entry is empty.
    const inheritedIndex = lastTerm === term ? lastIndex - 1 : lastIndex;
    return this.isDue || (machine.appliedTerm < term && machine.appliedIndex < inheritedIndex);
  }

  /** Begins the change if it is due. Called once per Raft tick. */
  ticked(): void {
    if (!this.isDue || this.#deps.clock.monotonicMillis() < this.#attemptAt) return;
    this.#attemptAt = Number.POSITIVE_INFINITY;
    this.#takeStep();
  }

  #takeStep(): void {
    const { reads, machine, execute, log, newTokenKey } = this.#deps;
    // A server that applies its log again passes through old states. Without the barrier, it would
    // turn authentication on after an operator has turned it off.
    reads.barrier((error) => {
      if (error !== null || newTokenKey === undefined || !this.isDue) return this.#pause();
      const change = nextChange(machine.auth.state, newTokenKey);
      execute(encodeCommand({ op: 'changeAuth', tag: null, change }), (outcome) => {
        if (!outcome.ok || outcome.value.kind !== 'authChanged') return this.#pause();
        if (change.kind === 'enable' && outcome.value.error === null) log.warn({}, turnedOn);
        this.#takeStep();
      });
    });
  }

  #pause(): void {
    this.#attemptAt = this.#deps.clock.monotonicMillis() + pauseMillis;
  }
}

/** The next change on the way to authentication, which needs the user root with its role. */
function nextChange({ users }: AuthState, newTokenKey: () => Uint8Array): AuthChange {
  const user = users.get(root);
  if (user === undefined) return { kind: 'addUser', user: root, hash: noPassword };
  if (user.roles.includes(root)) return { kind: 'enable', tokenKey: newTokenKey() };
  // This password has given only the user's present roles, and must not gain all rights.
  if (user.hash) return { kind: 'setPassword', user: root, hash: noPassword };
  return { kind: 'grantRole', user: root, role: root };
}

const turnedOn =
  'authentication is on now, so that the users from before the upgrade stay limited. Clients ' +
  'without the secret must log in; "quorate user password root" gives root a password';
