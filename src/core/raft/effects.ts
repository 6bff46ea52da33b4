/**
 * The effects that the core asks the driver (replica/) to carry out: a closed union.
 *
 * ORDERING RULES (asserted by the driver)
 *  1. `persist` effects reach the disk in the order in which they were emitted.
 *  2. A `send` with after: 'persisted' leaves only when every earlier `persist` is on disk. So a
 *     promise, such as a vote or an append reply, is on disk before it is sent.
 *  3. A `send` with after: 'now' need not wait for the disk. So the leader writes its appends to
 *     disk in parallel with the followers. It counts itself only after its own `persisted`.
 *  4. `apply` effects run in order, each index once.
 *  5. A `persisted` event carries the term of its entry. If that entry was truncated since, the
 *     event is stale, and the core drops it.
 *  6. A `send` with after: 'entries' need not wait for the disk either, but travels behind the
 *     appends that were sent to its receiver. Only speed depends on this.
 * Source: Raft thesis 10.2.1 (writing to the leader's disk in parallel); etcd-io/raft's Ready.
 */

import type { ErrorCode } from '../base/errors.ts';
import type { Message } from './messages.ts';
import type { Configuration, Entry, HardState, Index, MemberId, Term } from './types.ts';

/** The role of a server in its term. */
export type Role = 'follower' | 'preCandidate' | 'candidate' | 'leader';

/** Every effect that the core may emit. */
export type Effect =
  /** Write to the log, in this order: truncate from `truncateFrom`, hard state, entries. */
  | {
      readonly type: 'persist';
      readonly hardState: HardState | null;
      readonly truncateFrom: Index | null;
      readonly entries: readonly Entry[];
      /**
       * The log's last index and its term after this write. The `persisted` input must repeat both.
       */
      readonly lastIndex: Index;
      readonly lastTerm: Term;
    }
  | {
      readonly type: 'send';
      readonly message: Message;
      readonly after: 'now' | 'entries' | 'persisted';
    }
  /** All entries up to `upTo` are committed: apply them in order, then report `applied`. */
  | { readonly type: 'apply'; readonly upTo: Index }
  /** Read entries from disk that a follower needs and memory no longer has; report `fetched`. */
  | {
      readonly type: 'fetch';
      readonly to: MemberId;
      readonly firstIndex: Index;
      readonly lastIndex: Index;
      readonly bytesMax: number;
    }
  /** The log no longer reaches back far enough for `to`: send it the newest snapshot. */
  | { readonly type: 'sendSnapshot'; readonly to: MemberId }
  /** The reads requested under `ref` may be answered once `index` is applied. */
  | { readonly type: 'answerRead'; readonly ref: number; readonly index: Index }
  /** Request `ref` was appended at (index, term); it is not committed yet. */
  | { readonly type: 'accepted'; readonly ref: number; readonly index: Index; readonly term: Term }
  /** Request `ref` was rejected. `leader` is `noMember` when unknown. */
  | {
      readonly type: 'rejected';
      readonly ref: number;
      readonly code: ErrorCode;
      readonly message: string;
      readonly leader: MemberId;
    }
  /** This configuration is now active. It is active as soon as it is in the log; truncation
   * restores the one before (thesis 4.1). */
  | { readonly type: 'configured'; readonly index: Index; readonly configuration: Configuration }
  /** Role, term or known leader changed. */
  | {
      readonly type: 'roleChanged';
      readonly role: Role;
      readonly term: Term;
      readonly leader: MemberId;
    }
  /** An event for the server's log file; fields are flat. */
  | {
      readonly type: 'note';
      readonly event: string;
      readonly fields: Readonly<Record<string, string | number | boolean>>;
    };
