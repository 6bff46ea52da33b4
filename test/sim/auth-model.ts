/**
 * A model of users and roles, for the changes that etcd-user-work.ts makes. The user `guest` has
 * access to its keys while authentication is off, or while it has its role and that role has its
 * one permission. The model keeps every period of access, so any answer can be checked.
 */

import type { AuthChange, AuthFault } from '../../src/machine/commands/auth-commands.js';
import type { Index } from '../../src/raft/types.js';

/** The name of the user whose access changes, and of its role. */
export const guest = 'guest';

/** The model of users and roles. */
export class AuthModel {
  /** What is true now, such as `user root`, `role guest`, `root has root`, `permission`, `on`. */
  readonly facts = new Set<string>();
  /** The entries from which the guest has access, and has none, in turn. */
  readonly #turns: Index[] = [0];

  /** Whether the guest has access now. */
  get admitsGuest(): boolean {
    const { facts } = this;
    return !facts.has('on') || (facts.has(`${guest} has ${guest}`) && facts.has('permission'));
  }

  /** Whether the guest's access was so after some entry from `first` to `last`. */
  was(hasAccess: boolean, first: Index, last: Index = Number.POSITIVE_INFINITY): boolean {
    return this.#turns.some((from, at) => {
      const end = this.#turns[at + 1] ?? Number.POSITIVE_INFINITY;
      return hasAccess === (at % 2 === 0) && Math.max(from, first) <= Math.min(end - 1, last);
    });
  }

  change(index: Index, change: AuthChange): AuthFault | null {
    const before = this.admitsGuest;
    const fault = this.#change(change);
    if (this.admitsGuest !== before) this.#turns.push(index);
    return fault;
  }

  #change(change: AuthChange): AuthFault | null {
    switch (change.kind) {
      case 'addUser':
        return this.#add(`user ${change.user}`, 'userExists');
      case 'addRole':
        return this.#add(`role ${change.role}`, 'roleExists');
      case 'enable':
        return this.#add('on', null);
      case 'grantRole':
        return this.#add(`${change.user} has ${change.role}`, null);
      case 'revokeRole':
        return this.facts.delete(`${change.user} has ${change.role}`) ? null : 'roleNotGranted';
      case 'grantPermission':
        return this.#add('permission', null);
      case 'revokePermission':
        return this.facts.delete('permission') ? null : 'permissionNotGranted';
      default:
        throw new Error(`the model has no change ${change.kind}`);
    }
  }

  /** @param fault the result if the fact is true already */
  #add(fact: string, fault: AuthFault | null): AuthFault | null {
    if (this.facts.has(fact)) return fault;
    this.facts.add(fact);
    return null;
  }
}
