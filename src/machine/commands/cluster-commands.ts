/**
 * What etcd's API stores about a cluster: alarms that an operator has raised, and the ids and URLs
 * under which members are listed. Ids have 64 bits without a sign, as in etcd.
 */

import type { Index, Term } from '../../raft/types.js';
import type { SessionTag } from './session-tag.js';

/** `NOSPACE` rejects new leases and writes of keys. `CORRUPT` also rejects deletions, compactions
 * and revocations. */
export interface Alarm {
  readonly type: 'NOSPACE' | 'CORRUPT';
  /** Any number; it is only shown. */
  readonly member: bigint;
}

/** Raises or clears an alarm. TOO_LARGE if too many are raised. */
export interface SetAlarm extends Alarm {
  readonly op: 'setAlarm';
  readonly tag: SessionTag | null;
  readonly isRaised: boolean;
}

/** How a member is shown to etcd's clients. It has no effect on the membership. */
export interface Listing {
  readonly id: bigint;
  /** Empty: the member was announced, and has not joined yet. */
  readonly peerId: string;
  /** Empty: the member's addresses are shown. */
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  /** It was announced as a learner, and nobody has promoted it. */
  readonly isLearner: boolean;
}

/** Most listings, most URLs of each kind in one, and the longest URL in bytes. */
export const listingLimits = { listings: 256, urls: 16, urlBytes: 300 } as const;

/** All listings. */
export interface Listings {
  /** The entry that set them; 0: none has. */
  readonly index: Index;
  readonly listings: readonly Listing[];
}

/** Replaces all listings. CONFLICT unless `index` is that of the present ones. */
export interface SetListings extends Listings {
  readonly op: 'setListings';
  readonly tag: SessionTag | null;
}

/** Replies to these commands. */
export type ClusterReply = (
  | { readonly kind: 'alarmSet'; readonly wasRaised: boolean }
  | { readonly kind: 'listingsSet' }
) & { readonly index: Index; readonly term: Term };
