/**
 * Turns lists of members into events. An event is the difference between what a reader was told and
 * the present list. So a reader that falls behind needs no queue, and a client that moves to
 * another server gets only what has changed.
 *
 * Invariant: once `next` returns null, the reader's events add up to the list.
 */

import type { Tags } from './tags.ts';

/** A member of the cluster, as gossip knows it. */
export interface ClusterMember {
  /** The server's setting `id`. */
  readonly name: string;
  readonly memberId: number;
  readonly peerId: string;
  /** The addresses at which the server is reached, `host:port`. */
  readonly addresses: readonly string[];
  readonly zone: string | null;
  readonly tags: Tags;
  /** When the server started, by its own clock, milliseconds since 1970. */
  readonly startedAt: number;
  /** A member that is only suspected counts as `alive`. No event has `unknown`. */
  readonly health: 'alive' | 'dead' | 'left' | 'unknown';
}

/** A change of a member. */
export interface MemberEvent {
  /**
   * - `join`: the member runs, and is new to this reader or has left before.
   * - `update`: its tags have changed, or it has restarted before a failure was noticed.
   * - `fail`: it does not answer.
   * - `recover`: it answers again after `fail`.
   * - `leave`: it has stopped in order, or is no longer a member.
   */
  readonly type: 'join' | 'update' | 'fail' | 'recover' | 'leave';
  readonly member: ClusterMember;
}

/** What one reader was told about the members. @internal */
export class ToldMembers {
  /** The members that have joined and not left, by name. */
  readonly #told = new Map<string, ClusterMember>();

  /** The next event that brings the reader closer to `members`; null: it knows all.
   * @param members each name at most once */
  next(members: readonly ClusterMember[]): MemberEvent | null {
    const event = this.#difference(members);
    if (event?.type === 'leave') this.#told.delete(event.member.name);
    else if (event !== null) this.#told.set(event.member.name, event.member);
    return event;
  }

  #difference(members: readonly ClusterMember[]): MemberEvent | null {
    for (const member of members) {
      const type = changeOf(this.#told.get(member.name), member);
      if (type !== null) return { type, member };
    }
    const names = new Set(members.map(({ name }) => name));
    for (const member of this.#told.values()) {
      if (!names.has(member.name)) return { type: 'leave', member: { ...member, health: 'left' } };
    }
    return null;
  }
}

function changeOf(told: ClusterMember | undefined, now: ClusterMember): MemberEvent['type'] | null {
  if (told === undefined) return now.health === 'alive' ? 'join' : null;
  if (now.health === 'unknown') return null;
  if (now.health === 'left') return 'leave';
  if (now.health === 'dead') return told.health === 'alive' ? 'fail' : null;
  if (told.health === 'dead') return 'recover';
  const isSameRun = told.memberId === now.memberId && told.startedAt === now.startedAt;
  return isSameRun && areEqual(told.tags, now.tags) ? null : 'update';
}

function areEqual(some: Tags, others: Tags): boolean {
  const names = Object.keys(some);
  return (
    names.length === Object.keys(others).length &&
    names.every((name) => some[name] === others[name])
  );
}
