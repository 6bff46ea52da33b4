/**
 * The options and the result of `watchMembers`, which clients and embedded servers share.
 */

import type { MemberEvent } from '../../proto/client/member-events.ts';

/** Options of `watchMembers`. */
export interface WatchMembersOptions {
  /** Ends the loop, which then throws the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** The events of members. Leaving the loop ends the watch. */
export interface MemberWatch extends AsyncIterableIterator<MemberEvent>, AsyncDisposable {
  /** Ends the watch, and its loop without an error. */
  close(): void;
}
