/**
 * The ids and URLs under which etcd's clients see the members. The machine only stores them. A
 * change is a compare-and-set: the writer reads the list first, and tries again if another change
 * came first.
 */

import { rejected } from '../../../core/machine/rejected.ts';
import type { Listings, SetListings } from '../commands/cluster-commands.ts';
import type { ApplyMeta, Reply } from '../commands/commands.ts';
import type { RowOf } from '../snapshots/state-rows.ts';
import type { FrozenPart, StatePart } from '../state-part.ts';

/** The part of the state machine that stores the member list for etcd's clients. */
export class MemberListings implements StatePart<SetListings, RowOf<'listings'>> {
  #state: Listings = { index: 0, listings: [] };

  /** The present member list for etcd's clients; a new object after every change. */
  get state(): Listings {
    return this.#state;
  }

  apply(meta: ApplyMeta, { index: expected, listings }: SetListings): Reply {
    if (expected !== this.#state.index) {
      return rejected(meta, 'CONFLICT', 'the list of members has changed meanwhile');
    }
    const { index, term } = meta;
    this.#state = { index, listings };
    return { kind: 'listingsSet', index, term };
  }

  freeze(): FrozenPart {
    return { rows: this.#state.index === 0 ? [] : [{ kind: 'listings', ...this.#state }] };
  }

  restore({ index, listings }: RowOf<'listings'>): void {
    this.#state = { index, listings };
  }
}
