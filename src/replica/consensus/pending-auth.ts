/**
 * Finds out whether the log of a member has newer permissions than its machine. A member begins at
 * a snapshot, and applies later entries only when a leader says that they are committed. It may
 * have enforced them in an earlier run. Source: docs/adr/0028.
 *
 * Invariant: `isPending` is true until the machine has passed each such entry that was in the log
 * at the start, and while that is not known yet.
 */

import type { Entry, Index } from '../../raft/types.js';
import { authChangeIn } from '../../state/commands/command-codec.js';
import type { Machine } from '../../state/machine.js';
import type { LogStore, RecoveredLog } from '../../storage/log/log-store.js';

/** The most bytes per read of the log on disk. */
const readBytesMax = 1024 * 1024;

export interface PendingAuthDeps {
  readonly machine: Pick<Machine, 'appliedIndex' | 'auth'>;
  readonly store: Pick<LogStore, 'read'>;
  readonly recovered: Pick<RecoveredLog, 'lastIndex' | 'tail'>;
}

/** Searches the entries of one member's log that are not applied at its start. */
export class PendingAuth {
  readonly #deps: PendingAuthDeps;
  /** While authentication is off, no change matters but the one that turns it on. */
  readonly #wasOn: boolean;
  /** The last entry that was found, and the last one that is still to be searched. */
  #foundIndex: Index;
  #unreadIndex: Index;
  #isStopped = false;

  /** @param joinIndex the entry that added this member. A log that lacks it may lack anything. */
  constructor(joinIndex: Index, deps: PendingAuthDeps) {
    const { lastIndex, tail } = deps.recovered;
    this.#deps = deps;
    this.#wasOn = deps.machine.auth.state.tokenKey !== null;
    this.#foundIndex = lastIndex < joinIndex ? joinIndex : 0;
    this.#unreadIndex = lastIndex - tail.length;
    this.#search(tail);
    this.#readFrom(deps.machine.appliedIndex + 1);
  }

  get isPending(): boolean {
    return this.#deps.machine.appliedIndex < Math.max(this.#foundIndex, this.#unreadIndex);
  }

  stop(): void {
    this.#isStopped = true;
  }

  #readFrom(first: Index): void {
    if (first > this.#unreadIndex) this.#unreadIndex = 0;
    if (!this.isPending || this.#unreadIndex <= this.#foundIndex) return;
    this.#deps.store.read(first, this.#unreadIndex, readBytesMax, (error, entries) => {
      // The applier reports damage. Without entries, a leader has replaced them.
      if (this.#isStopped || error !== null || entries.length === 0) return;
      this.#search(entries);
      this.#readFrom(first + entries.length);
    });
  }

  #search(entries: readonly Entry[]): void {
    for (const { kind, data, index } of entries) {
      const change = kind === 'command' ? authChangeIn(data) : null;
      if (change === null || !(this.#wasOn || change.kind === 'enable')) continue;
      this.#foundIndex = Math.max(this.#foundIndex, index);
    }
  }
}
