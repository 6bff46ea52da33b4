/**
 * The members and their health: the configuration says who is a member, and gossip says who
 * runs, and with which tags. Neither needs a majority.
 *
 * Invariant: a member is shown as dead only after it had time to refute that. A server that returns
 * from a partition reports all others as dead, and each of them would otherwise fail for a moment.
 */

import type { Clock, Timer } from '../../base/clock.ts';
import type { ErrorInfo } from '../../base/errors.ts';
import type { Outcome } from '../../base/outcome.ts';
import type { MemberInfo } from '../../raft/types.ts';
import type { Peers } from '../../replica/links/peers.ts';
import type { PeerId } from '../../transport/transport.ts';
import type { Tags } from '../../wire/status/tags.ts';
import type { Gossip } from './gossip.ts';
import { gossipTiming } from './gossip-options.ts';

/** How long a member keeps the health that is shown, although gossip doubts it, milliseconds. The
 * first is a little less than the shortest suspicion, so that a real failure is not delayed. The
 * second is for the records of running members to arrive after this server's start. */
const doubtMillis = { alive: gossipTiming.suspicionMillisMin - 100, unknown: 5000 };

const noCluster: ErrorInfo = {
  code: 'NOT_MEMBER',
  message: 'this server is not a running member of a cluster: wait until it is ready',
};

/** A server of the cluster. */
export interface RosterMember {
  readonly name: string;
  readonly memberId: number;
  readonly peerId: PeerId;
  readonly addresses: readonly string[];
  readonly zone: string | null;
  readonly tags: Tags;
  /** When the server started, by its own clock, milliseconds since 1970. */
  readonly startedAt: number;
  /** A member that is only suspected counts as `alive`. */
  readonly health: 'alive' | 'dead' | 'left' | 'unknown';
}

/** The members, each name once, or why they are not known now. */
export type Members = Outcome<readonly RosterMember[]>;

export interface RosterDeps {
  readonly clock: Clock;
  readonly self: PeerId;
  readonly gossip: Pick<Gossip, 'members' | 'health' | 'record'>;
  readonly peers: Pick<Peers, 'addressesOf'>;
}

export class Roster {
  readonly #deps: RosterDeps;
  readonly #listeners = new Set<() => void>();
  /** The health that is shown for each member, and since when gossip has not had it as alive. */
  #shown = new Map<PeerId, { health: RosterMember['health']; doubtedAt: number | null }>();
  #members: Members = { ok: false, error: noCluster };
  /** The members of the last notification. */
  #notified: Members | null = null;
  #isOutdated = false;
  #isScheduled = false;
  #timer: Timer | null = null;

  constructor(deps: RosterDeps) {
    this.#deps = deps;
  }

  get members(): Members {
    if (!this.#isOutdated) return this.#members;
    this.#isOutdated = false;
    const members = this.#build();
    // Most records change nothing that is shown, and then nobody is to be told.
    if (JSON.stringify(members) !== JSON.stringify(this.#members)) this.#members = members;
    return this.#members;
  }

  /** Whether a member is shown as dead. Unlike in gossip, that includes a member that has sent no
   * record in time, such as one that has not returned after a restart of the cluster. */
  isDead(peer: PeerId): boolean {
    return this.members.ok && this.#shown.get(peer)?.health === 'dead';
  }

  /** Calls `listener` after each turn of the event loop in which `members` has changed.
   * @returns a function that removes the listener */
  onChanged(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Called when gossip has started or stopped, or may know something new about a member. */
  changed(): void {
    this.#isOutdated = true;
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#deps.clock.afterTurn(() => {
      this.#isScheduled = false;
      if (this.members === this.#notified) return;
      this.#notified = this.members;
      for (const listener of [...this.#listeners]) listener();
    });
  }

  #build(): Members {
    const { self, gossip } = this.#deps;
    this.#timer?.cancel();
    // A new member first replays configurations that are older than its admission.
    if (!gossip.members.some(({ peerId }) => peerId === self))
      return { ok: false, error: noCluster };
    this.#judge(gossip.members);
    // A server that has lost its disk is a new member, beside a dead one of the same name.
    const byName = new Map<string, RosterMember>();
    for (const info of gossip.members.toSorted((one, other) => one.id - other.id)) {
      const member = this.#memberOf(info);
      const isReplaced = member.health === 'alive' || byName.get(info.name)?.health !== 'alive';
      if (isReplaced) byName.set(info.name, member);
    }
    return { ok: true, value: [...byName.values()] };
  }

  /** Decides which health to show for each member, and when to decide again. */
  #judge(members: readonly MemberInfo[]): void {
    const { clock, gossip } = this.#deps;
    const now = clock.monotonicMillis();
    const before = this.#shown;
    this.#shown = new Map();
    let dueMillis = Number.POSITIVE_INFINITY;
    for (const { peerId } of members) {
      const { update } = gossip.health(peerId);
      const { health: was = 'unknown', doubtedAt: since = null } = before.get(peerId) ?? {};
      const doubtedAt = update === 'alive' ? null : (since ?? now);
      let health = update === 'suspect' ? 'alive' : update;
      if (update === 'unknown' || (update === 'dead' && was === 'alive')) {
        const kept = update === 'dead' ? 'alive' : update;
        const leftMillis = (doubtedAt ?? now) + doubtMillis[kept] - now;
        health = leftMillis > 0 ? kept : 'dead';
        if (leftMillis > 0) dueMillis = Math.min(dueMillis, Math.ceil(leftMillis));
      }
      this.#shown.set(peerId, { health, doubtedAt });
    }
    if (Number.isFinite(dueMillis)) this.#timer = clock.after(dueMillis, () => this.changed());
  }

  #memberOf({ id: memberId, name, peerId }: MemberInfo): RosterMember {
    const { gossip, peers } = this.#deps;
    const { zone = null, tags = {}, startedAt = 0 } = gossip.record(peerId) ?? {};
    const health = this.#shown.get(peerId)?.health ?? 'unknown';
    const addresses = peers.addressesOf(peerId);
    return { name, memberId, peerId, addresses, zone, tags, startedAt, health };
  }
}
