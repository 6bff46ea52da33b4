/**
 * Measures on the leader how long each member has been active, silent, or without progress. It
 * decides nothing: the planner receives these values as views.
 *
 * Invariant: a pause of the leader does not count as silence of the others. Each look adds at most
 * a short step, however long ago the last one was. So a leader that was paused for a minute does
 * not find all members dead.
 */

import type { Log } from '../../base/log.js';
import { sharedNames } from '../../membership/planner/healing.js';
import { isDead, isUp, symptomsOf, whyPaused } from '../../membership/planner/member-health.js';
import {
  type GossipStatus,
  type MemberView,
  nameOf,
  type PlannerInput,
} from '../../membership/planner/plan.js';
import type { CoreStatus } from '../../raft/core.js';
import type { MemberId } from '../../raft/types.js';

/** The most time that one look adds, milliseconds: five times the interval between looks. */
const stepMillisMax = 500;

interface Seen {
  match: number;
  alive: boolean;
  aliveForMillis: number;
  silentForMillis: number;
  stalledForMillis: number;
  snapshotBytes: number;
}

/** What this server observes of the members while it leads. */
export class MemberTracker {
  readonly #seen = new Map<MemberId, Seen>();
  #lookedAt: number | null = null;

  /** Forgets everything: this server begins a new term as leader. */
  restart(): void {
    this.#seen.clear();
    this.#lookedAt = null;
  }

  /**
   * Takes in the core's view.
   * @param lagEntriesMax a member that is further behind has not caught up.
   * @param snapshotBytes a count that grows while a member receives a snapshot but no entries.
   */
  look(
    status: CoreStatus,
    lagEntriesMax: number,
    nowMillis: number,
    snapshotBytes: (id: MemberId) => number = () => 0,
  ): void {
    const { progress, lastIndex } = status;
    const step = Math.min(stepMillisMax, nowMillis - (this.#lookedAt ?? nowMillis));
    this.#lookedAt = nowMillis;
    for (const [id, { match, recentlyActive }] of progress) {
      const seen = this.#of(id, match);
      const wasAlive = seen.alive;
      seen.alive = recentlyActive;
      seen.aliveForMillis = recentlyActive && wasAlive ? seen.aliveForMillis + step : 0;
      seen.silentForMillis = recentlyActive ? 0 : seen.silentForMillis + step;
      const hasCaughtUp = match >= id && lastIndex - match <= lagEntriesMax;
      const sign = snapshotBytes(id);
      // Silence counts by itself: a member that has just returned is not stuck.
      const isStalled =
        recentlyActive && !hasCaughtUp && match === seen.match && sign === seen.snapshotBytes;
      seen.snapshotBytes = sign;
      seen.stalledForMillis = isStalled ? seen.stalledForMillis + step : 0;
      seen.match = match;
    }
    for (const id of this.#seen.keys()) if (!progress.has(id)) this.#seen.delete(id);
  }

  /** A member has a known reason to make no progress, so it is not stuck. */
  excuse(id: MemberId): void {
    const seen = this.#seen.get(id);
    if (seen !== undefined) seen.stalledForMillis = 0;
  }

  /** The view of one member at the last look. */
  view(id: MemberId, matchIndex: number, gossipStatus: GossipStatus): MemberView {
    const seen = this.#of(id, matchIndex);
    // Field by field: ten times a second for each member, and a spread costs ten times as much.
    return {
      update: gossipStatus.update,
      deadForMillis: gossipStatus.deadForMillis,
      matchIndex,
      alive: seen.alive,
      aliveForMillis: seen.aliveForMillis,
      silentForMillis: seen.silentForMillis,
      stalledForMillis: seen.stalledForMillis,
    };
  }

  #of(id: MemberId, match: number): Seen {
    let seen = this.#seen.get(id);
    if (seen === undefined) {
      const none = {
        aliveForMillis: 0,
        silentForMillis: 0,
        stalledForMillis: 0,
        snapshotBytes: 0,
      };
      seen = { match, alive: false, ...none };
      this.#seen.set(id, seen);
    }
    return seen;
  }
}

/**
 * Logs changes in the members' health: a member is declared dead or is alive again, failure
 * detection is paused, two members have the same name. Only the leader does so, at its own pace.
 */
export class HealthReporter {
  readonly #log: Log;
  readonly #dead = new Set<MemberId>();
  #frozen: string | null = null;
  #shared: readonly string[] = [];

  constructor(log: Log) {
    this.#log = log;
  }

  /** Logs what has changed. */
  report(input: PlannerInput): void {
    const { configuration } = input;
    for (const { id } of configuration.members) {
      if (isDead(input, id) && !this.#dead.has(id)) {
        this.#dead.add(id);
        const evidence = symptomsOf(input, id);
        this.#log.warn({ member: nameOf(configuration, id), evidence }, 'member declared dead');
      } else if (this.#dead.has(id) && isUp(input, id)) {
        this.#dead.delete(id);
        this.#log.info({ member: nameOf(configuration, id) }, 'member is alive again');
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
