/**
 * The status of a core for operators, metrics and the membership planner: a copy as plain data,
 * made on request and never on the hot path.
 */

import { isJoint } from './configuration/quorum.ts';
import type { Role } from './effects.ts';
import type { Leading } from './replication/leading.ts';
import type { ProgressState } from './replication/progress.ts';
import type { CoreState } from './state.ts';
import type { Configuration, Index, MemberId, Term } from './types.ts';

/** A follower, as its leader sees it. */
interface FollowerStatus {
  readonly match: Index;
  readonly next: Index;
  readonly state: ProgressState;
  /** True if the follower has answered within an election timeout. */
  readonly recentlyActive: boolean;
  /** Ticks since the leader last heard from the follower; Infinity if it never has. */
  readonly ticksSinceContact: number;
  /** Index of the snapshot being sent; 0 when none is. */
  readonly pendingSnapshot: Index;
}

/** The status of a core at one moment. */
export interface CoreStatus {
  readonly role: Role;
  readonly term: Term;
  readonly leader: MemberId;
  readonly commit: Index;
  readonly applied: Index;
  /** The index just before the log's first entry. Entries up to here were compacted away. */
  readonly baseIndex: Index;
  readonly lastIndex: Index;
  /** Term of the entry at `lastIndex`. */
  readonly lastTerm: Term;
  /** Last index on this server's disk. */
  readonly persisted: Index;
  readonly configuration: Configuration;
  readonly configurationIndex: Index;
  /** The old voters of a membership change, until its final configuration is committed; otherwise
   * empty. Servers that lack the final configuration still need a majority of the old voters to
   * elect a leader (thesis 4.3). */
  readonly votersOutgoing: readonly MemberId[];
  /** This leader has committed an entry of its term: it may serve reads and change members. */
  readonly committedInTerm: boolean;
  /** The target of the leadership transfer in progress; null when there is none. */
  readonly transferTo: MemberId | null;
  /** Ticks for which this server has led; 0 when it does not. */
  readonly ticksLeading: number;
  /** Bytes of uncommitted entries on the leader; 0 elsewhere. */
  readonly uncommittedBytes: number;
  /** On the leader, every other member by id; empty elsewhere. */
  readonly progress: ReadonlyMap<MemberId, FollowerStatus>;
}

/** Copies the status of a core. */
export function statusOf(state: CoreState): CoreStatus {
  const { leading, log } = state;
  return {
    role: state.role,
    term: state.term,
    leader: state.leader,
    commit: state.commit,
    applied: state.applied,
    baseIndex: log.base.index,
    lastIndex: log.lastIndex,
    lastTerm: log.lastTerm,
    persisted: log.persisted,
    configuration: log.configuration,
    configurationIndex: log.configurationIndex,
    votersOutgoing: votersOutgoingOf(state),
    committedInTerm: leading?.ownTermCommitted ?? false,
    transferTo: leading?.transfer?.to ?? null,
    ticksLeading: leading === null ? 0 : state.now - leading.sinceTick,
    uncommittedBytes: leading?.uncommittedBytes ?? 0,
    progress: leading === null ? new Map() : followersOf(state, leading),
  };
}

function votersOutgoingOf({ log, commit }: CoreState): readonly MemberId[] {
  if (isJoint(log.configuration)) return log.configuration.votersOutgoing;
  return log.configurationIndex > commit ? log.previousConfiguration.votersOutgoing : [];
}

function followersOf(state: CoreState, leading: Leading): ReadonlyMap<MemberId, FollowerStatus> {
  const followers = new Map<MemberId, FollowerStatus>();
  for (const progress of leading.followers.values()) {
    followers.set(progress.id, {
      match: progress.match,
      next: progress.next,
      state: progress.state,
      recentlyActive: leading.isActive(progress),
      ticksSinceContact: Math.max(0, state.now - progress.lastContactTick),
      pendingSnapshot: progress.pendingSnapshot,
    });
  }
  return followers;
}
