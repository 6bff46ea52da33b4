/**
 * Finds out whether the log of a member has newer permissions than its state machine. A member
 * starts from a checkpoint, and applies later entries only when its notes or a leader say that
 * they are committed. The member may already have enforced the newer permissions before it
 * restarted.
 * Source: docs/adr/0028.
 *
 * Invariant: `isPending` is true until the machine has passed each change of permissions that was
 * in the log at the start, while that is not known yet, and while the servers have yet to turn
 * authentication on for older data.
 */

import type { Entry, Index } from '../../../core/raft/types.ts';
import type { LogStore, RecoveredLog } from '../../../core/storage/log/log-store.ts';
import type { AuthChange } from '../../state/commands/auth-commands.ts';
import { authChangeIn } from '../../state/commands/command-codec.ts';
import type { Machine } from '../../state/machine.ts';
import type { AuthUpgrade } from './auth-upgrade.ts';

/** The most bytes per read of the log on disk. */
const readBytesMax = 1024 * 1024;

export interface PendingAuthDeps {
  readonly machine: Pick<Machine, 'appliedIndex' | 'auth'>;
  readonly authUpgrade: Pick<AuthUpgrade, 'isPossible' | 'isDue'>;
  readonly store: Pick<LogStore, 'read'>;
  readonly recovered: Pick<RecoveredLog, 'lastIndex' | 'tail'>;
}

/** Searches the entries that a member has not applied at its start for changes of permissions. */
export class PendingAuth {
  readonly #deps: PendingAuthDeps;
  /** Whether authentication was on at the start. While it is off, the only changes that matter are
   * those that turn it on. */
  readonly #wasOn: boolean;
  /** Whether a user in the log leads to authentication, because the data may be old. */
  readonly #mayTurnOnForUsers: boolean;
  /** The index of the last change of permissions found so far, and of the last entry that is still
   * to be searched (0: none). */
  #foundIndex: Index;
  #unreadIndex: Index;
  #isStopped = false;

  /** @param joinIndex the entry that added this member. A log that ends before that entry may lack
   * any change of permissions. */
  constructor(joinIndex: Index, deps: PendingAuthDeps) {
    const { lastIndex, tail } = deps.recovered;
    this.#deps = deps;
    this.#wasOn = deps.machine.auth.state.tokenKey !== null;
    this.#mayTurnOnForUsers = deps.authUpgrade.isPossible;
    this.#foundIndex = lastIndex < joinIndex ? joinIndex : 0;
    this.#unreadIndex = lastIndex - tail.length;
    this.#search(tail);
    this.#readFrom(deps.machine.appliedIndex + 1);
  }

  get isPending(): boolean {
    return this.#isBehind || this.#deps.authUpgrade.isDue;
  }

  get #isBehind(): boolean {
    return this.#deps.machine.appliedIndex < Math.max(this.#foundIndex, this.#unreadIndex);
  }

  stop(): void {
    this.#isStopped = true;
  }

  #readFrom(first: Index): void {
    if (first > this.#unreadIndex) this.#unreadIndex = 0;
    if (!this.#isBehind || this.#unreadIndex <= this.#foundIndex) return;
    this.#deps.store.read(first, this.#unreadIndex, readBytesMax, (error, entries) => {
      // A read error needs no handling here, because the applier will meet and report the damage.
      // An empty result means that a leader has replaced the entries.
      if (this.#isStopped || error !== null || entries.length === 0) return;
      this.#search(entries);
      this.#readFrom(first + entries.length);
    });
  }

  #search(entries: readonly Entry[]): void {
    for (const { kind, data, index } of entries) {
      const change = kind === 'command' ? authChangeIn(data) : null;
      if (change === null || !this.#matters(change)) continue;
      this.#foundIndex = Math.max(this.#foundIndex, index);
    }
  }

  #matters({ kind }: AuthChange): boolean {
    return this.#wasOn || kind === 'enable' || (kind === 'addUser' && this.#mayTurnOnForUsers);
  }
}
