/**
 * The state that a server has only while it leads: its followers' progress, its reads, and the
 * transfer in progress. It sends nothing; replication.ts and its neighbours do.
 * Invariant: `followers` are exactly the members of the active configuration, without this server.
 */

import type { IndexSource } from '../configuration/quorum.ts';
import type { RaftOptions } from '../options.ts';
import { LeaderReads } from '../reads/read-queue.ts';
import type { Timeouts } from '../timeouts.ts';
import type { Index, MemberId } from '../types.ts';
import type { RaftLog } from './log.ts';
import { Progress } from './progress.ts';

/** A leadership transfer in progress. */
export interface Transfer {
  readonly ref: number;
  readonly to: MemberId;
  /** The last index of the log when the transfer began. */
  readonly index: Index;
  /** The tick from which the time limit counts. It begins anew when the log is closed. */
  tick: number;
  /** True if the target may campaign without the entries that are not committed. */
  readonly isForced: boolean;
  /** `catchingUp`: the target lacks entries up to `index`, and proposals are still accepted.
   * `closed`: proposals are refused, and the target has not been sent all entries yet.
   * `electing`: the target was sent TimeoutNow. */
  phase: 'catchingUp' | 'closed' | 'electing';
}

/** The parts of the core's state that the class `Leading` reads. */
interface LedState {
  readonly options: RaftOptions;
  readonly timeouts: Timeouts;
  readonly self: MemberId;
  readonly log: RaftLog;
  readonly commit: Index;
  readonly now: number;
}

/** The state that a server keeps while it is the leader of one term. */
export class Leading {
  readonly followers = new Map<MemberId, Progress>();
  readonly reads = new LeaderReads();
  /** Index of the first entry of this leader's term. Reads and membership changes wait until this
   * entry is committed. */
  readonly firstIndex: Index;
  readonly sinceTick: number;
  /**
   * This server was elected by its own vote alone, which may not be on disk yet. Until `firstIndex`
   * is on disk, it sends no entries. Otherwise it could forget the term in a crash, lead in the
   * same term again, and send a different first entry.
   */
  readonly alone: boolean;
  transfer: Transfer | null = null;
  /**
   * True if new entries go at once only to a quorum of followers (thrifty.ts). Copied from the last
   * `propose` input.
   */
  isThrifty = false;
  /** While this is negative, all followers get new entries at once (thrifty.ts). */
  credit = 0;
  /** True from an `overdue` input until the next commit. */
  isOverdue = false;
  /** Bytes of uncommitted entries in the log. */
  uncommittedBytes = 0;
  /** The tick of the last heartbeats, and the extra ticks until the next ones that were announced
   * because the cluster is idle. */
  heartbeatTick: number;
  pauseTicks = 0;
  /** The tick of the last new entry or read, which shows whether the cluster is idle. */
  busyTick: number;
  /** The last index that each member is known to have on disk, this server included. */
  readonly matches: IndexSource;
  /** The newest round of read-index heartbeats that each member has acknowledged. */
  readonly rounds: IndexSource;
  /** The tick at which each member was last heard. */
  readonly lastContact: IndexSource;

  readonly #state: LedState;

  constructor(state: LedState, alone: boolean) {
    this.#state = state;
    this.firstIndex = state.log.lastIndex + 1;
    this.sinceTick = state.now;
    this.heartbeatTick = state.now;
    this.busyTick = state.now;
    this.alone = alone;
    const { self, log } = state;
    const { followers, reads } = this;
    this.matches = {
      indexOf: (id) => (id === self ? log.persisted : (followers.get(id)?.match ?? 0)),
    };
    this.rounds = {
      indexOf: (id) => (id === self ? reads.round : (followers.get(id)?.ackedRound ?? 0)),
    };
    this.lastContact = {
      indexOf: (id) =>
        id === self ? state.now : (followers.get(id)?.lastContactTick ?? Number.NEGATIVE_INFINITY),
    };
  }

  /** Updates `followers` to those of the active configuration. */
  syncFollowers(): void {
    const { log, self, options } = this.#state;
    const { members } = log.configuration;
    const window = {
      messagesMax: options.inflightMessagesMax,
      bytesMax: options.inflightBytesMax,
    };
    for (const { id } of members) {
      if (id === self || this.followers.has(id)) continue;
      // A new follower must count as down until it has answered, or check-quorum would count a
      // server that was never reached.
      const lastContactTick = Number.NEGATIVE_INFINITY;
      this.followers.set(id, new Progress(id, log.lastIndex + 1, lastContactTick, window));
    }
    for (const id of this.followers.keys()) {
      if (!members.some((member) => member.id === id)) this.followers.delete(id);
    }
  }

  /** The tick at which the announced idle pause ends. The next heartbeats are due one heartbeat
   * interval later. */
  get pauseEndTick(): number {
    return this.heartbeatTick + this.pauseTicks;
  }

  /** Records that there is a new entry or read, which ends the longer heartbeat interval of an idle
   * cluster. */
  endPause(): void {
    this.busyTick = this.#state.now;
    this.pauseTicks = 0;
  }

  /** True when this follower answered within an election timeout. */
  isActive(progress: Progress): boolean {
    return this.#state.now - progress.lastContactTick < this.#state.timeouts.resignTicks;
  }

  /** True while the log takes no new entries, because the successor must have all of them. */
  get isClosed(): boolean {
    return this.transfer !== null && this.transfer.phase !== 'catchingUp';
  }

  /** True once an entry of this leader's own term is committed. */
  get ownTermCommitted(): boolean {
    return this.#state.commit >= this.firstIndex;
  }

  /** The active voter with the longest matching log; null when no other voter is active. */
  bestVoter(): Progress | null {
    let best: Progress | null = null;
    for (const id of this.#state.log.configuration.voters) {
      const progress = this.followers.get(id);
      if (progress === undefined || !this.isActive(progress)) continue;
      if (best === null || progress.match > best.match) best = progress;
    }
    return best;
  }
}
