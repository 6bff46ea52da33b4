/**
 * A model of users and roles, for the changes that the workloads and scenarios make. The
 * user `guest` has access to its key, its stream or its znode while authentication is off, or while
 * it has its role and that role has that permission. The model keeps every period of access, so any
 * answer can be checked.
 */

import type { Index } from '../../../src/core/raft/types.ts';
import type { AuthChange, AuthError } from '../../../src/service/state/commands/auth-commands.ts';
import { guest } from '../env/sim-client-stream.ts';

/** What the guest has a permission for. */
export const guarded = ['keys', 'streams', 'znodes'] as const;

/** One of `guarded`. */
export type Guarded = (typeof guarded)[number];

/** The model of users and roles. */
export class AuthModel {
  /** What is true now: `user root`, `role guest`, `root has root`, `permission keys`, `on`. */
  readonly facts = new Set<string>();
  /** The entries from which the guest has access, and has none, in turn. */
  readonly #turns: Readonly<Record<Guarded, Index[]>> = { keys: [0], streams: [0], znodes: [0] };

  /** Whether the guest has access now. */
  admitsGuest(what: Guarded): boolean {
    const { facts } = this;
    const hasRole = facts.has(`${guest} has ${guest}`);
    return !facts.has('on') || (hasRole && facts.has(`permission ${what}`));
  }

  /** Whether the guest's access was so after some entry from `first` to `last`. */
  was(what: Guarded, hasAccess: boolean, first: Index, last = Number.POSITIVE_INFINITY): boolean {
    return this.#turns[what].some((from, at, turns) => {
      const end = turns[at + 1] ?? Number.POSITIVE_INFINITY;
      return hasAccess === (at % 2 === 0) && Math.max(from, first) <= Math.min(end - 1, last);
    });
  }

  change(index: Index, change: AuthChange): AuthError | null {
    const fault = this.#change(change);
    for (const what of guarded) {
      const turns = this.#turns[what];
      if (this.admitsGuest(what) !== (turns.length % 2 === 1)) turns.push(index);
    }
    return fault;
  }

  #change(change: AuthChange): AuthError | null {
    switch (change.kind) {
      case 'addUser':
        return this.#add(`user ${change.user}`, 'userExists');
      case 'addRole':
        return this.#add(`role ${change.role}`, 'roleExists');
      case 'enable':
        return this.#add('on', null);
      case 'disable':
        this.facts.delete('on');
        return null;
      case 'setPassword':
        return this.facts.has(`user ${change.user}`) ? null : 'userNotFound';
      case 'grantRole':
        return this.#add(`${change.user} has ${change.role}`, null);
      case 'revokeRole':
        return this.facts.delete(`${change.user} has ${change.role}`) ? null : 'roleNotGranted';
      case 'grantPermission':
        return this.#add(`permission ${change.permission.space ?? 'keys'}`, null);
      case 'revokePermission':
        return this.facts.delete(`permission ${change.range.space ?? 'keys'}`)
          ? null
          : 'permissionNotGranted';
      default:
        throw new Error(`the model has no change ${change.kind}`);
    }
  }

  /** @param fault the result if the fact is true already */
  #add(fact: string, fault: AuthError | null): AuthError | null {
    if (this.facts.has(fact)) return fault;
    this.facts.add(fact);
    return null;
  }
}
