/**
 * The inputs of the core: events (`tick`, `message`, `persisted` …) and requests (`propose`,
 * `read`, `change`, `transfer`). A closed union; `core.step` takes one and returns effects.
 */

import type { Message } from './messages.ts';
import type { Entry, Index, LogBase, MemberChange, MemberId, Term } from './types.ts';

/** A proposed command. `accepted` or `rejected` repeats its `ref`. */
export interface Proposal {
  readonly ref: number;
  readonly timeMillis: number;
  readonly data: Uint8Array;
  /** The follower that forwarded the command to this leader, and waits for its entry. @default this
   * server */
  readonly from?: MemberId | undefined;
}

/** Every input of the core. */
export type Input =
  /** One tick of time has passed. */
  | { readonly type: 'tick' }
  /** The round trip to the most distant voter now takes this many ticks. */
  | { readonly type: 'roundTrip'; readonly ticks: number }
  /** Whether clients of this server wait for changes, such as watches do. */
  | { readonly type: 'listeners'; readonly hasListeners: boolean }
  /** A message arrived from an authenticated peer. */
  | { readonly type: 'message'; readonly message: Message }
  /** Commands to append, in order: all that arrived in one turn of the event loop. For `isThrifty`
   * see replication/thrifty.ts; by default all followers get the entries at once. */
  | {
      readonly type: 'propose';
      readonly proposals: readonly Proposal[];
      readonly isThrifty?: boolean;
    }
  /** The commit of the entry at `index` takes much longer than usual. */
  | { readonly type: 'overdue'; readonly index: Index }
  /** Requests a read index. One `ref` may cover many reads. */
  | { readonly type: 'read'; readonly ref: number }
  /** Requests a membership change, planned from the configuration at index `expected`. */
  | {
      readonly type: 'change';
      readonly ref: number;
      readonly expected: Index;
      readonly timeMillis: number;
      readonly reason: string;
      readonly changes: readonly MemberChange[];
    }
  /** Makes a leader append a no-op. Whoever stores that entry has been running since. */
  | { readonly type: 'probe' }
  /** Requests a transfer of leadership to `to` (`noMember`: to the best voter). With `isForced`, a
   * target that does not catch up in time campaigns without the entries that are not committed. */
  | {
      readonly type: 'transfer';
      readonly ref: number;
      readonly to: MemberId;
      readonly isForced?: boolean;
    }
  /** All `persist` effects up to the one that ended at (index, term) are on disk. For a persist
   * without entries: the last index and its term at that time. */
  | { readonly type: 'persisted'; readonly index: Index; readonly term: Term }
  /** The state machine has applied up to `index`. */
  | { readonly type: 'applied'; readonly index: Index }
  /** Another member, or this one before its restart, has applied the entry (index, term), so it is
   * committed. This may arrive before the leader's append with that entry. */
  | { readonly type: 'committed'; readonly index: Index; readonly term: Term }
  /** Answers a `fetch` with the entries read from disk; empty if they no longer exist. */
  | { readonly type: 'fetched'; readonly to: MemberId; readonly entries: readonly Entry[] }
  /** A snapshot up to `base.index` is on disk; the log up to there may be removed. */
  | { readonly type: 'snapshotTaken'; readonly base: LogBase }
  /** Sending a snapshot to `to` failed. */
  | { readonly type: 'snapshotFailed'; readonly to: MemberId }
  /** The link to `peer` broke, or a frame for it was dropped. Only a hint: it may be alive. */
  | { readonly type: 'unreachable'; readonly peer: MemberId };
