/**
 * What a state machine learns about an entry beside its command.
 */

import type { Index, Term } from '../raft/types.ts';

/** The position and time of a log entry. */
export interface EntryMeta {
  readonly index: Index;
  readonly term: Term;
  /** The leader's timestamp, milliseconds since 1970. It goes back when a clock is corrected. */
  readonly timeMillis: number;
}
