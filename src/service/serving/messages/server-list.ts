/**
 * The servers of the roster as programs see them: as members of the kind `server`.
 */

import type { Outcome } from '../../../core/base/outcome.ts';
import type {
  Roster,
  RosterMember,
  Members as RosterMembers,
} from '../../../core/cluster/gossip/roster.ts';
import type { ClusterMember } from '../../proto/client/member-events.ts';
import { root } from '../../state/commands/auth-commands.ts';

/** The servers, each name once, or why programs cannot use them now. */
export type Members = Outcome<readonly ClusterMember[]>;

export class ServerList {
  readonly #roster: Pick<Roster, 'members' | 'onChanged'>;
  /** Readers compare lists by identity, so each list of the roster is converted only once. */
  #last: { readonly from: RosterMembers; readonly members: Members } | null = null;

  constructor(roster: Pick<Roster, 'members' | 'onChanged'>) {
    this.#roster = roster;
  }

  get members(): Members {
    const from = this.#roster.members;
    if (this.#last?.from === from) return this.#last.members;
    const members: Members = from.ok ? { ok: true, value: from.value.map(asServer) } : from;
    this.#last = { from, members };
    return members;
  }

  /** As `Roster.onChanged`. */
  onChanged(listener: () => void): () => void {
    return this.#roster.onChanged(listener);
  }
}

function asServer({ name, ...rest }: RosterMember): ClusterMember {
  return { name, kind: 'server', server: name, user: root, ...rest };
}
