/**
 * What a leader knows about one follower, and what it may send next. A follower has one of four
 * states:
 *  - probe      it is not known where the logs match: one append at a time,
 *  - replicate  it is known: appends are pipelined within the window, `next` runs ahead of `match`,
 *  - fetching   paused while the driver reads old entries from disk,
 *  - snapshot   paused while it receives a snapshot instead of entries.
 * Invariant: match < next; `match` decreases only when the follower is proved to have lost data.
 * Rejections up to number `floor` are stale: a duplicate never starts a second chain of
 * replication. After a loss the pipeline starts with one append and doubles with each
 * acknowledgement, like TCP's slow start. Otherwise a follower behind a slow link would receive the
 * same full window again every round trip, and might never catch up.
 */

import { assert } from '../../base/assert.ts';
import type { Index, MemberId } from '../types.ts';

/** The four states of a follower. */
export type ProgressState = 'probe' | 'replicate' | 'fetching' | 'snapshot';

/** Limits on what is in flight to one follower. */
export interface Window {
  readonly messagesMax: number;
  readonly bytesMax: number;
}

/** One follower, as its leader sees it. */
export class Progress {
  readonly id: MemberId;
  /** Last index known to match and to be on the follower's disk. */
  match: Index = 0;
  /** First index not sent yet (probe: the next to try). */
  next: Index;
  state: ProgressState = 'probe';
  /** Index of the snapshot being sent to the follower; 0 when none is. */
  pendingSnapshot: Index = 0;
  /** The sequence number of the last append sent to the follower. */
  sequence = 0;
  /** The sequence number of the last append sent before the current `state` began. Rejections up to
   * this number are stale. */
  floor = 0;
  /** A probe is in flight; the next waits for its reply, or for a heartbeat reply. */
  probeSent = false;
  /** The tick from which the follower counts as silent: that of its last message, or the end of the
   * leader's idle pause if that is later. */
  lastContactTick: number;
  /** The newest round of read-index heartbeats that the follower has acknowledged. */
  ackedRound = 0;
  /** The highest commit index sent to the follower. */
  sentCommit: Index = 0;
  /** True if the follower's last `appendReply` said that its clients wait for changes. */
  hasListeners = false;
  /** True while new entries for this follower wait for the next tick (thrifty.ts). */
  isDeferred = false;
  /** The last entry that a thrifty leader did not send to the follower at once. */
  deferredIndex: Index = 0;
  /** How many commits in a row were made without the follower, although all got the entry at
   * once. */
  lostRaces = 0;
  /** The tick at which the last append, with or without entries, was sent to the follower. */
  sentTick = -1;
  /**
   * The sequence number of the empty append that checks whether the follower still has the entry at
   * `match`; 0 when no such check is in flight.
   */
  lossCheckSequence = 0;
  lossCheckTick = 0;
  /** The sequence number of the last append sent before the follower was found to have lost data.
   * Replies up to this number are stale. */
  forgottenSequence = 0;

  readonly #window: Window;
  // Appends in flight, as a ring: last index and bytes of each, the oldest at #head.
  readonly #lastIndexes: Index[] = [];
  readonly #bytes: number[] = [];
  #head = 0;
  #count = 0;
  #bytesTotal = 0;
  /** How many appends may be in flight now. Falls to 1 after a lost append, and doubles with each
   * acknowledgement up to the window's limit. */
  #allowed: number;

  constructor(id: MemberId, next: Index, lastContactTick: number, window: Window) {
    this.id = id;
    this.next = next;
    this.lastContactTick = lastContactTick;
    this.#window = window;
    this.#allowed = window.messagesMax;
  }

  /** True while another append may be sent. */
  get windowOpen(): boolean {
    return this.#count < this.#allowed && this.#bytesTotal < this.#window.bytesMax;
  }

  /**
   * Enters the state `probe`, to test whether the logs match at `next` − 1. Appends in flight count
   * as lost.
   */
  becomeProbe(next: Index): void {
    if (this.state !== 'probe') this.#allowed = 1;
    this.#become('probe');
    this.next = Math.max(next, this.match + 1);
  }

  /** Enters the state `replicate`: the logs match up to `match`, and appends are pipelined from
   * there. */
  becomeReplicate(): void {
    this.#become('replicate');
    this.next = this.match + 1;
  }

  /** Enters the state `replicate` on the guess that the logs match before `next`. If they do not,
   * the follower rejects the appends, and is probed. */
  assumeMatch(): void {
    this.#become('replicate');
  }

  /** Pauses replication while old entries are read from disk. Appends in flight still count towards
   * the window. */
  pauseForFetch(): void {
    assert(this.state === 'replicate', 'only a pipeline fetches');
    this.state = 'fetching';
  }

  /** The read from disk has ended, with or without entries: continues the pipeline. */
  resumeFromFetch(): void {
    assert(this.state === 'fetching', 'nothing was being fetched');
    this.state = 'replicate';
  }

  /** Waits for a snapshot up to `index` to be installed. */
  becomeSnapshot(index: Index): void {
    this.#become('snapshot');
    this.pendingSnapshot = index;
  }

  /** Resets `match`, because the follower has lost entries that it had acknowledged. */
  forget(): void {
    this.match = 0;
    this.forgottenSequence = this.sequence;
  }

  #become(state: ProgressState): void {
    this.state = state;
    this.floor = this.sequence;
    this.probeSent = false;
    this.pendingSnapshot = 0;
    this.lossCheckSequence = 0;
    this.#head = 0;
    this.#count = 0;
    this.#bytesTotal = 0;
  }

  /** Counts a pipelined append that ends at `lastIndex`. */
  sent(lastIndex: Index, bytes: number): void {
    assert(lastIndex >= this.next, 'the pipeline sends each entry once');
    const at = (this.#head + this.#count) % this.#window.messagesMax;
    this.#lastIndexes[at] = lastIndex;
    this.#bytes[at] = bytes;
    this.#count++;
    this.#bytesTotal += bytes;
    this.next = lastIndex + 1;
  }

  /**
   * Records that the follower has the leader's log up to `index` on disk. Returns true when `match`
   * advanced.
   */
  acknowledged(index: Index): boolean {
    while (this.#count > 0 && (this.#lastIndexes[this.#head] as Index) <= index) {
      this.#bytesTotal -= this.#bytes[this.#head] as number;
      this.#head = (this.#head + 1) % this.#window.messagesMax;
      this.#count--;
    }
    if (index <= this.match) return false;
    this.match = index;
    this.#allowed = Math.min(this.#allowed * 2, this.#window.messagesMax);
    if (this.next <= index) this.next = index + 1;
    return true;
  }
}
