/**
 * The messages between Raft cores: a closed union of plain data, which transport/messages/ encodes.
 * `from` and `to` are member ids. The transport has authenticated `from` before the core receives a
 * message. Every message carries the sender's `term`; a pre-vote request carries the term of the
 * election that would follow. Source: Raft thesis 3.3–3.5, 6.4, 9.6; etcd-io/raft for pre-vote and
 * read index.
 */

import type { Entry, Index, MemberId, Term } from './types.ts';

interface Envelope {
  readonly from: MemberId;
  readonly to: MemberId;
  readonly term: Term;
}

/** Asks for a vote. A pre-vote asks whether a vote would be granted. */
export interface VoteRequest extends Envelope {
  readonly type: 'voteRequest';
  readonly preVote: boolean;
  readonly lastIndex: Index;
  readonly lastTerm: Term;
  /** The old leader asked this candidate to campaign: followers may vote although it is alive. */
  readonly transfer: boolean;
}

/**
 * Answers a `voteRequest`. A granted pre-vote carries the request's term, any other reply the
 * voter's.
 */
export interface VoteReply extends Envelope {
  readonly type: 'voteReply';
  readonly preVote: boolean;
  readonly granted: boolean;
}

/** The leader's entries after (prevIndex, prevTerm); may be empty. */
export interface Append extends Envelope {
  readonly type: 'append';
  /** The sequence number of this append among the leader's appends to this follower. The reply
   * repeats the number, so that a duplicated or reordered reply does not make the leader send the
   * same entries twice. */
  readonly sequence: number;
  readonly prevIndex: Index;
  readonly prevTerm: Term;
  readonly commit: Index;
  readonly entries: readonly Entry[];
}

/** Answers an `append`. */
export interface AppendReply extends Envelope {
  readonly type: 'appendReply';
  readonly sequence: number;
  readonly ok: boolean;
  /**
   * If `ok`: the last index that matches the leader's log and is on the follower's disk. Otherwise:
   * the `prevIndex` of the rejected append.
   */
  readonly index: Index;
  /** In a rejection: the follower's best guess of the last index that both logs share, and its term
   * at that index. */
  readonly hintIndex: Index;
  readonly hintTerm: Term;
  /** True if clients of the follower wait for changes, so that the follower wants a `commitNotice`
   * without delay. */
  readonly hasListeners: boolean;
}

/**
 * Tells a follower that the entry at `index`, which has the term of this message, is committed. The
 * follower does not reply.
 */
export interface CommitNotice extends Envelope {
  readonly type: 'commitNotice';
  readonly index: Index;
}

/** Shows that the leader is alive. `commit` never exceeds the follower's known match. */
export interface Heartbeat extends Envelope {
  readonly type: 'heartbeat';
  readonly commit: Index;
  /** The newest round of read-index confirmation, which the reply repeats; 0 when no read waits. A
   * leader never reuses a number. */
  readonly round: number;
  /** The cluster is idle, so the next heartbeat comes `idlePauseTicks` later than usual. */
  readonly isIdle: boolean;
}

/** Answers a `heartbeat`. */
export interface HeartbeatReply extends Envelope {
  readonly type: 'heartbeatReply';
  readonly round: number;
  /** The follower's last index on disk. Less than the leader's `match` may mean lost data. */
  readonly lastIndex: Index;
}

/** A follower asks the leader for a read index. */
export interface ReadRequest extends Envelope {
  readonly type: 'readRequest';
  /**
   * Identifies the request; the reply repeats the number. The follower's process never reuses it.
   */
  readonly ref: number;
}

/** Answers a `readRequest`. */
export interface ReadReply extends Envelope {
  readonly type: 'readReply';
  readonly ref: number;
  readonly ok: boolean;
  /** If `ok`: the read index. The reads may be answered once this index is applied. The follower
   * also learns from it that the index is committed. */
  readonly index: Index;
}

/** Transfers leadership: the receiver campaigns at once. */
export interface TimeoutNow extends Envelope {
  readonly type: 'timeoutNow';
}

/** Every message of the protocol. */
export type Message =
  | VoteRequest
  | VoteReply
  | Append
  | AppendReply
  | CommitNotice
  | Heartbeat
  | HeartbeatReply
  | ReadRequest
  | ReadReply
  | TimeoutNow;
