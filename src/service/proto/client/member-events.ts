/**
 * Turns lists of members into events. An event is the difference between what a reader was told and
 * the present list. So a reader that falls behind needs no queue, and a client that moves to
 * another server gets only what has changed.
 *
 * Invariant: once `next` returns null, the reader's events add up to the list.
 */

import type { Tags } from '../../../core/wire/status/tags.ts';

/** A server of the cluster, or a program that has joined it. */
export interface ClusterMember {
  /** A server's setting `id`, or a program's `client.name`. */
  readonly name: string;
  /** A `program` has 0, empty texts and null for what only servers have. */
  readonly kind: 'server' | 'program';
  /** The name of the server that a program uses; a server's own. A move is no event. */
  readonly server: string;
  /** The user that a program has proved to its server, or `root` for the secret and for a server.
   * Null: it has proved none, or the upgrade from 0.3.0 is not finished. Unlike its label and its
   * tags, a program cannot choose it. */
  readonly user: string | null;
  readonly memberId: number;
  readonly peerId: string;
  /** The addresses at which the server is reached, `host:port`. */
  readonly addresses: readonly string[];
  readonly zone: string | null;
  readonly tags: Tags;
  /** When the member started, by its own clock, milliseconds since 1970. */
  readonly startedAt: number;
  /** A member that is only suspected counts as `alive`. No event has `unknown`. */
  readonly health: 'alive' | 'dead' | 'left' | 'unknown';
}

/** A change of a member. */
export interface MemberEvent {
  /**
   * - `join`: the member runs, and is new to this reader or has left before.
   * - `update`: it has other tags or another user, or has restarted before a failure was noticed.
   * - `fail`: it does not answer.
   * - `recover`: it answers again after `fail`. For the reader's own member, also without `fail`:
   *   the reader may have missed broadcasts.
   * - `leave`: it has stopped in order, or is no longer a member.
   */
  readonly type: 'join' | 'update' | 'fail' | 'recover' | 'leave';
  readonly member: ClusterMember;
}

/** A response of WatchMembers. @internal */
export interface MemberChanges {
  /** All servers. */
  readonly members: readonly ClusterMember[];
  /** The programs that have changed, or with `isWhole` all. */
  readonly programs: readonly ClusterMember[];
  readonly isWhole: boolean;
}

/** The present members, and what one reader was told about them. @internal */
export class ToldMembers {
  readonly #present = new Map<string, ClusterMember>();
  #servers: readonly ClusterMember[] = [];
  /** The members that have joined and not left, by name. */
  readonly #told = new Map<string, ClusterMember>();
  /** The names for which an event may be due. */
  readonly #changed = new Set<string>();
  /** The reader's own name, if it has missed broadcasts since its last `recover`. */
  #missed: string | null = null;

  /** The present members, for a reader that begins now. */
  get whole(): MemberChanges {
    const programs = [...this.#present.values()].filter(({ kind }) => kind === 'program');
    return { members: this.#servers, programs, isWhole: true };
  }

  update({ members, programs, isWhole }: MemberChanges): void {
    for (const { name } of isWhole ? [...this.#present.values()] : this.#servers) this.#set(name);
    this.#servers = members.map((one) => ({ ...one, kind: 'server', server: one.name }));
    for (const one of this.#servers) this.#set(one.name, one);
    for (const one of programs) this.#set(one.name, one.health === 'left' ? undefined : one);
  }

  /** Makes a `recover` of the reader's own member due. */
  missed(name: string): void {
    this.#missed = name;
  }

  /** The next event that brings the reader closer to the present; null: it knows all. */
  next(): MemberEvent | null {
    for (const name of this.#changed) {
      this.#changed.delete(name);
      const told = this.#told.get(name);
      const member = this.#present.get(name) ?? (told && { ...told, health: 'left' });
      const type = member && changeOf(told, member);
      if (!type) continue;
      if (type === 'leave') this.#told.delete(name);
      else this.#told.set(name, member);
      return { type, member };
    }
    const own = this.#missed === null ? undefined : this.#told.get(this.#missed);
    if (own?.health !== 'alive') return null;
    this.#missed = null;
    return { type: 'recover', member: own };
  }

  #set(name: string, member?: ClusterMember): void {
    if (member === undefined) this.#present.delete(name);
    else this.#present.set(name, member);
    if (member !== undefined || this.#told.has(name)) this.#changed.add(name);
    else this.#changed.delete(name);
  }
}

function changeOf(told: ClusterMember | undefined, now: ClusterMember): MemberEvent['type'] | null {
  if (told === undefined) return now.health === 'alive' ? 'join' : null;
  if (now.health === 'unknown') return null;
  if (now.health === 'left') return 'leave';
  if (now.health === 'dead') return told.health === 'alive' ? 'fail' : null;
  if (told.health === 'dead') return 'recover';
  const isSameRun = told.memberId === now.memberId && told.startedAt === now.startedAt;
  return isSameRun && told.user === now.user && areEqual(told.tags, now.tags) ? null : 'update';
}

function areEqual(some: Tags, others: Tags): boolean {
  const names = Object.keys(some);
  return (
    names.length === Object.keys(others).length &&
    names.every((name) => some[name] === others[name])
  );
}
