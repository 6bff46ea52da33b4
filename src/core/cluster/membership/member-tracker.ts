/**
 * Measures on the leader how long each member has been healthy, silent, behind, without a link, or
 * without progress. The tracker decides nothing: the membership planner receives the values as
 * `MemberView`s.
 *
 * Invariant: a pause of the leader does not count as silence of the others. Each observation adds
 * at most a short step, however long ago the last observation was. So a leader that was paused for
 * a minute does not find all members dead.
 */

import type { Log } from '../../base/log.ts';
import type { CoreStatus } from '../../raft/core.ts';
import type { Index, MemberId, MemberInfo } from '../../raft/types.ts';
import type { MemberRecord } from '../../transport/messages/member-record.ts';
import { RecentEvents } from '../gossip/recent-events.ts';
import { stallingLinks } from '../gossip/stalling-links.ts';
import { areMostAtEase } from './planner/leadership.ts';
import {
  goneWord,
  isDead,
  isLagging,
  isUp,
  problemOf,
  sharedNames,
  symptomsOf,
  whyPaused,
} from './planner/member-health.ts';
import {
  type GossipStatus,
  type MemberReport,
  type MemberView,
  nameOf,
  type PlannerInput,
} from './planner/plan.ts';
import type { MembershipPolicy } from './planner/policy.ts';

/** The most time that one observation adds to a member's durations, milliseconds: five times the
 * interval between observations. */
const stepMillisMax = 500;

/** The members' health as gossip reports it. A member counts as dead only if gossip agrees with the
 * leader's own Raft contact. */
export interface HealthSource {
  health(peerId: string): GossipStatus;
  /** Whether this server runs on time and reaches others. If not, it declares no member dead. */
  localHealthGood(): boolean;
  /** What a member, or this server, reports about itself; null: nothing was received. */
  record(peerId: string): (MemberReport & Partial<Pick<MemberRecord, 'standbys'>>) | null;
  /** How long ago each of the last crashes of a member was noticed, milliseconds. */
  crashesAgoMillis(peerId: string): readonly number[];
}

export interface MemberTrackerDeps {
  readonly gossip: HealthSource;
  readonly policy: () => MembershipPolicy;
  /** Whether this server has a link to a peer. */
  readonly isLinked: (peerId: string) => boolean;
  /**
   * A byte count that changes while a member receives a snapshot; 0: the member needs no snapshot.
   * @default always 0
   */
  readonly snapshotBytes?: (id: MemberId) => number;
}

interface Observation {
  match: Index;
  alive: boolean;
  healthyForMillis: number;
  silentForMillis: number;
  stalledForMillis: number;
  snapshotBytes: number;
  /** The commit index at the last observation at which the member had kept up. The member is behind
   * until it has stored this entry. */
  awaited: Index;
  behindForMillis: number;
  unlinkedForMillis: number;
  stallsWith: readonly MemberId[];
  /** Whether the member is dead or unhealthy, and this failure has already been counted. */
  isFailing: boolean;
}

const unseen: Readonly<Observation> = {
  match: 0,
  alive: false,
  healthyForMillis: 0,
  silentForMillis: 0,
  stalledForMillis: 0,
  snapshotBytes: 0,
  awaited: 0,
  behindForMillis: 0,
  unlinkedForMillis: 0,
  stallsWith: [],
  isFailing: false,
};

type Progress = { readonly match: Index; readonly recentlyActive: boolean };

/** What this server observes of the members, and of itself, while it leads. */
export class MemberTracker {
  readonly #self: MemberId;
  readonly #deps: MemberTrackerDeps;
  readonly #seen = new Map<MemberId, Observation>();
  /** When each member recently failed or stopped leading. The times outlast a Raft term, because a
   * server that fails whenever it leads must wait longer each time. */
  readonly #failures = new RecentEvents<MemberId>();
  #observedAt: number | null = null;
  #unwellForMillis = 0;

  constructor(self: MemberId, deps: MemberTrackerDeps) {
    this.#self = self;
    this.#deps = deps;
  }

  /** How much longer this leader has lately been unwell alone than not, milliseconds. */
  get unwellForMillis(): number {
    return this.#unwellForMillis;
  }

  /**
   * Resets the measurements when this server begins a new term as leader.
   * @param former the previous leader, whose loss of the leadership counts as a failure
   */
  restart(former: MemberId, nowMillis: number): void {
    this.#seen.clear();
    this.#observedAt = null;
    this.#unwellForMillis = 0;
    this.#failures.add(former, nowMillis);
  }

  /** Updates each member's durations from the Raft core's replication progress. */
  observe(status: CoreStatus, nowMillis: number): void {
    const { gossip, policy } = this.#deps;
    const step = Math.min(stepMillisMax, nowMillis - (this.#observedAt ?? nowMillis));
    this.#observedAt = nowMillis;
    const unwell = this.#unwellForMillis + (this.#isUnwellAlone(status) ? step : -step);
    this.#unwellForMillis = Math.min(Math.max(0, unwell), 2 * policy().deadAfterMillis);
    const { members } = status.configuration;
    for (const { id, peerId } of members) {
      const progress = this.#progressOf(status, id, peerId);
      if (progress === undefined) continue;
      const { disk, unlinked = [] } = gossip.record(peerId) ?? {};
      const lacksLink = members.some(
        (other) => unlinked.includes(other.id) && gossip.health(other.peerId).update === 'alive',
      );
      this.#advance(id, progress, status, { step, isFull: disk === 'full', lacksLink });
    }
    const isMember = (id: MemberId): boolean => id === this.#self || status.progress.has(id);
    for (const id of this.#seen.keys()) if (!isMember(id)) this.#seen.delete(id);
    this.#failures.keep(isMember);
    this.#observeStalls(members);
  }

  /** An overload that all share does not count. Otherwise the leader would hand over at its end,
   * when the others recover a moment sooner. */
  #isUnwellAlone({ configuration: { members, voters }, progress }: CoreStatus): boolean {
    const { gossip } = this.#deps;
    if (gossip.localHealthGood()) return false;
    const others = members.filter(
      ({ id }) => id !== this.#self && voters.includes(id) && progress.get(id)?.recentlyActive,
    );
    return areMostAtEase(others.map(({ peerId }) => gossip.record(peerId)));
  }

  #observeStalls(members: readonly MemberInfo[]): void {
    const links = stallingLinks(members, this.#deps.gossip);
    for (const [id, seen] of this.#seen) {
      const others = links.flatMap(([one, other]) =>
        one.id === id ? other.id : other.id === id ? one.id : [],
      );
      seen.stallsWith =
        others.length === 0 ? others : [...new Set([...seen.stallsWith, ...others])];
    }
  }

  #advance(
    id: MemberId,
    { match, recentlyActive }: Progress,
    { lastIndex, commit }: CoreStatus,
    { step, isFull, lacksLink }: { step: number; isFull: boolean; lacksLink: boolean },
  ): void {
    const seen = this.#seen.getOrInsertComputed(id, () => ({ ...unseen, match }));
    seen.healthyForMillis = recentlyActive && seen.alive ? seen.healthyForMillis + step : 0;
    seen.alive = recentlyActive;
    seen.silentForMillis = recentlyActive ? 0 : seen.silentForMillis + step;
    seen.unlinkedForMillis = lacksLink ? seen.unlinkedForMillis + step : 0;
    // Silence is measured separately, so a member that has just returned is neither behind nor
    // stuck.
    const isBehind = recentlyActive && (isFull || match < seen.awaited);
    seen.behindForMillis = isBehind ? seen.behindForMillis + step : 0;
    if (!isBehind) seen.awaited = commit;
    const hasCaughtUp = match >= id && lastIndex - match <= this.#deps.policy().lagEntriesMax;
    const snapshotBytes = this.#deps.snapshotBytes?.(id) ?? 0;
    const hasMoved = match !== seen.match || snapshotBytes !== seen.snapshotBytes;
    // A member with a full disk is not stalled, because it continues by itself once it has space.
    const isStalled = recentlyActive && !hasCaughtUp && !hasMoved && !isFull;
    seen.stalledForMillis = isStalled ? seen.stalledForMillis + step : 0;
    seen.snapshotBytes = snapshotBytes;
    seen.match = match;
  }

  /** Counts a failure for each member that the planner's rules newly find dead or unhealthy. Also
   * restarts the healthy time of members that lag. */
  countFailures(input: PlannerInput, nowMillis: number): void {
    for (const [id, seen] of this.#seen) {
      const isFailing = isDead(input, id) || problemOf(input, id) !== null;
      if (isFailing && !seen.isFailing) this.#failures.add(id, nowMillis);
      seen.isFailing = isFailing;
      if (isLagging(input, id)) seen.healthyForMillis = 0;
    }
  }

  /** What the leader knows about each member, for the planner. The durations are as of the last
   * call of `observe`. */
  views(status: CoreStatus, nowMillis: number): ReadonlyMap<MemberId, MemberView> {
    const { gossip } = this.#deps;
    const views = new Map<MemberId, MemberView>();
    for (const { id, peerId } of status.configuration.members) {
      const progress = this.#progressOf(status, id, peerId);
      if (progress === undefined) continue;
      const seen = this.#seen.get(id) ?? unseen;
      const { update, deadForMillis } = gossip.health(peerId);
      // The fields are copied one by one: this runs ten times a second for each member, and an
      // object spread costs ten times as much.
      views.set(id, {
        update,
        deadForMillis,
        matchIndex: progress.match,
        alive: progress.recentlyActive,
        healthyForMillis: seen.healthyForMillis,
        silentForMillis: seen.silentForMillis,
        stalledForMillis: seen.stalledForMillis,
        behindForMillis: seen.behindForMillis,
        unlinkedForMillis: seen.unlinkedForMillis,
        stallsWith: seen.stallsWith,
        crashesAgoMillis: gossip.crashesAgoMillis(peerId),
        failuresAgoMillis: this.#failures.agoMillis(id, nowMillis),
        report: gossip.record(peerId),
      });
    }
    return views;
  }

  #progressOf(status: CoreStatus, id: MemberId, peerId: string): Progress | undefined {
    // The leader's own progress is what it has persisted: the followers can commit an entry that
    // the leader's disk does not have yet.
    if (id === this.#self) return { match: status.persisted, recentlyActive: true };
    const progress = status.progress.get(id);
    // The Raft core marks a member inactive only after an election timeout in ticks, which on a
    // busy leader takes many seconds. A lost link and a death in gossip show it sooner, and so does
    // the member's own word that it has stopped.
    const { update } = this.#deps.gossip.health(peerId);
    const isDown = update === 'left' || (update === 'dead' && !this.#deps.isLinked(peerId));
    return progress && isDown ? { match: progress.match, recentlyActive: false } : progress;
  }
}

/**
 * Logs changes in the members' health: a member is declared dead or unhealthy, or has recovered,
 * failure detection is paused, two members have the same name. Only the leader does so.
 */
export class HealthReporter {
  readonly #log: Log;
  readonly #dead = new Set<MemberId>();
  readonly #unhealthy = new Set<MemberId>();
  #frozen: string | null = null;
  #shared: readonly string[] = [];

  constructor(log: Log) {
    this.#log = log;
  }

  /** Logs the changes in the members' health since the last call. */
  report(input: PlannerInput): void {
    const { configuration } = input;
    for (const { id } of configuration.members) {
      if (isDead(input, id) && !this.#dead.has(id)) {
        this.#dead.add(id);
        const fields = { member: nameOf(configuration, id), evidence: symptomsOf(input, id) };
        if (goneWord(input, id) === 'dead') this.#log.warn(fields, 'member declared dead');
        else this.#log.warn(fields, 'a stopped member has not come back');
      } else if (this.#dead.has(id) && isUp(input, id)) {
        this.#dead.delete(id);
        this.#log.info({ member: nameOf(configuration, id) }, 'member is alive again');
      }
      const isUnhealthy = problemOf(input, id) !== null;
      if (isUnhealthy && !this.#unhealthy.has(id)) {
        this.#unhealthy.add(id);
        const evidence = symptomsOf(input, id);
        this.#log.warn({ member: nameOf(configuration, id), evidence }, 'member is unhealthy');
      } else if (!isUnhealthy && isUp(input, id) && this.#unhealthy.delete(id)) {
        this.#log.info({ member: nameOf(configuration, id) }, 'member is healthy again');
      }
    }
    const frozen = whyPaused(input);
    if (frozen !== null && frozen !== this.#frozen) {
      this.#log.warn({ rule: frozen }, 'failure detection paused');
    }
    this.#frozen = frozen;
    const shared = sharedNames(input);
    for (const line of shared) {
      if (!this.#shared.includes(line))
        this.#log.warn({ finding: line }, 'two members have the same name');
    }
    this.#shared = shared;
  }
}
