/**
 * What a member does while its disk is full. The member still answers heartbeats and reads. Terms,
 * votes and configurations go to disk space that the log has reserved. It writes no commands: as a
 * leader it rejects writes until the membership planner has moved the leadership to a voter with
 * space. As a follower it drops appends with commands, as if the network had lost them, and catches
 * up later. A leader with disk space also rejects writes when no majority has space.
 *
 * Commands that only free space (trims, deletions) are an exception, or the disks would stay full.
 * A leader that rejects writes accepts such commands. When no majority has space, the full
 * followers accept appends again: the appends hold only the commands in flight when the disks
 * filled up, and those that free space. So does a follower that expects room from the appends.
 *
 * Invariants: the ordering rules (raft/effects.ts) hold unchanged, because the core only sees lost
 * appends. While the disk is full, commands go only into segments that exist: the reserve is for
 * terms, votes and a restart, which rewrites the last segment. Source: docs/adr/0016.
 */

import type { ErrorInfo } from '../../base/errors.ts';
import type { StateMachine } from '../../machine/state-machine.ts';
import { isVoter, quorumIndex } from '../../raft/configuration/quorum.ts';
import type { Message } from '../../raft/messages.ts';
import { entryBytes } from '../../raft/replication/log.ts';
import type { CoreStatus } from '../../raft/status.ts';
import type { Index, MemberId, MemberInfo } from '../../raft/types.ts';
import type { LogStore, Shortage } from '../../storage/log/log-store.ts';
import type { DiskFitness } from '../../wire/status/problems.ts';
import type { Requests } from '../consensus/requests.ts';
import type { PartDeps } from '../part-deps.ts';

/** How often the disks of all members are checked, milliseconds. */
const checkMillis = 500;

/** When a client may retry, milliseconds: an election and a leadership transfer take less. */
const retryAfterMillis = 500;

/** A full follower accepts commands again after no majority has had disk space for this time,
 * milliseconds. By then the leader has noticed too, and accepts only commands that free space. */
const stableMillis = 1500;

/** On a full disk, this share of the log's current segment is kept free for terms and votes: 64 KiB
 * of the smallest segment. */
const keptShare = 1 / 64;

/** Commands that only keep clients connected are accepted on a full disk while this share of a
 * segment is left, which is then kept for deletions. */
const sustainingShare = 1 / 4;

/** After an append that did not fit, a follower with a full disk also drops empty appends for this
 * time, milliseconds. Each reply would make the leader send the same commands again. */
const pauseMillis = 1500;

/** What a write of the log takes besides its entries, bytes: two sectors. */
const overheadBytes = 1024;

/** While disks are full, a leader whose commit index has not moved for this time rejects even
 * commands that free space, milliseconds. The members with full disks have then used up the rest of
 * their log segments. */
const stalledMillis = 5000;

/** The part of gossip through which members tell each other that their disks are full. */
export interface DiskNews {
  /** Reports the state of this server's own disk. */
  disk(fitness: DiskFitness): void;
  /** Whether a member reports that its disk is full. */
  isDiskFull(peerId: string): boolean;
}

export interface DiskAlarmDeps extends PartDeps<'clock' | 'log' | 'core'> {
  readonly self: MemberId;
  readonly requests: Pick<Requests, 'rejectCommands'>;
  readonly machine: Pick<StateMachine, 'reliefOf'>;
  /** Whether the entries that this member lacks would give it room (full-members.ts). */
  readonly expectsRoom: () => boolean;
  readonly store: Pick<LogStore, 'segmentLeft'>;
  readonly gossip: DiskNews;
}

/** Handles the full disk of one member. */
export class DiskAlarm {
  readonly #deps: DiskAlarmDeps;
  #shortage: Shortage | null = null;
  #since = 0;
  #leads = false;
  #checkAt = Number.NEGATIVE_INFINITY;
  /** Since when no majority of the voters has disk space, monotonic milliseconds; null while a
   * majority has space. */
  #blockedAt: number | null = null;
  /** The commit index at the last check, and when it last advanced or was at the end of the log
   * (monotonic milliseconds). */
  #commit: Index = 0;
  #committedAt = 0;
  /** Bytes of commands accepted on a full disk since the last tick. The log may not count these
   * bytes yet. */
  #acceptedBytes = 0;
  #pausedUntil = Number.NEGATIVE_INFINITY;

  constructor(deps: DiskAlarmDeps) {
    this.#deps = deps;
  }

  /**
   * For operators: a message that the disk is full, and what to do; null while the disk has space.
   */
  get line(): string | null {
    if (this.#shortage === null) return null;
    const { code, directory } = this.#shortage;
    const others = this.#mayFree() ? ' except those that free space (trim, delete)' : '';
    return (
      `the disk is full (${code}): there is no space for the log in ${directory}; until ` +
      `you free some, this server accepts no writes${others}`
    );
  }

  /**
   * Whether writes are blocked by full disks: this server's own disk, or so many voters' disks that
   * no majority can write.
   */
  get blocksWrites(): boolean {
    return this.#shortage !== null || this.#blockedAt !== null;
  }

  /** The last index that this server can apply while its disk is full; Infinity while the disk has
   * space. */
  get reach(): Index {
    if (this.#shortage === null) return Number.POSITIVE_INFINITY;
    return this.#deps.core.status().lastIndex;
  }

  get isFull(): boolean {
    return this.#shortage !== null;
  }

  /** Whether so many voters have full disks that no majority can write. */
  get isMajorityFull(): boolean {
    return this.#blockedAt !== null;
  }

  /** Whether this leader has entries, and has committed none for `stalledMillis`. */
  get isStalled(): boolean {
    const isLong = this.#deps.clock.monotonicMillis() - this.#committedAt >= stalledMillis;
    return isLong && this.#isStuckAt(this.#deps.core.status());
  }

  #isStuckAt({ commit, lastIndex }: CoreStatus): boolean {
    return commit <= this.#commit && commit < lastIndex;
  }

  // ---- events ----

  /** The log has run out of disk space, or has space again (null). */
  changed(shortage: Shortage | null): void {
    const { clock, log, gossip } = this.#deps;
    const now = clock.monotonicMillis();
    if (shortage !== null) {
      this.#since = now;
      const { code, directory, message: error } = shortage;
      const todo = 'free some space; until then this server accepts no writes';
      log.error({ code, directory, error, todo }, 'the disk is full');
    } else {
      log.info({ fullForMillis: Math.round(now - this.#since) }, 'the disk has space again');
    }
    this.#shortage = shortage;
    gossip.disk(shortage === null ? 'well' : 'full');
    this.#checkDisks();
  }

  roleChanged(leads: boolean): void {
    if (leads === this.#leads) return;
    this.#leads = leads;
    this.#committedAt = this.#deps.clock.monotonicMillis();
    if (leads) this.#checkDisks();
    else this.#deps.requests.rejectCommands(null);
  }

  /** Checks the members' disks when that is due. Call it once a tick. */
  ticked(): void {
    this.#acceptedBytes = 0;
    if (this.#deps.clock.monotonicMillis() >= this.#checkAt) this.#checkDisks();
  }

  /**
   * Whether the core may receive this message now. Appends with only the leader's own entries (the
   * first of a term, configurations) pass: they are small, and without them a cluster with full
   * disks could neither serve reads nor add servers. Empty appends are dropped with those that
   * carry commands: an answer would make the leader send the commands again.
   */
  admits(message: Message): boolean {
    if (this.#shortage === null || message.type !== 'append') return true;
    const { entries } = message;
    const isOwn = entries.length > 0 && entries.every(({ kind }) => kind !== 'command');
    return isOwn || this.#acceptsAppend(message);
  }

  /** Whether this follower accepts an append although its disk is full. While no majority has
   * space, all entries that it lacks must fit into its log's segments, or it would fill them in
   * vain. A follower that expects room goes as far as it can, and reuses its segments meanwhile. */
  #acceptsAppend({ entries, commit }: Extract<Message, { type: 'append' }>): boolean {
    const { clock, core } = this.#deps;
    const now = clock.monotonicMillis();
    const expectsRoom = this.#deps.expectsRoom();
    const isBlocked = this.#blockedAt !== null && now - this.#blockedAt >= stableMillis;
    if (!(isBlocked || expectsRoom) || now < this.#pausedUntil) return false;
    const missing = expectsRoom
      ? 0
      : Math.max(0, commit - core.status().lastIndex - entries.length);
    const bytes = entries.reduce((sum, entry) => sum + entryBytes(entry), 0);
    if (this.#accept(bytes, missing)) return true;
    this.#pausedUntil = now + pauseMillis;
    return false;
  }

  /** Whether `bytes`, and `entries` further entries of average length, fit into the log's
   * segments. Always true while the disk has space. */
  #fits(bytes: number, entries = 0): boolean {
    if (this.#shortage === null) return true;
    const more = { entries, bytes: this.#acceptedBytes + overheadBytes + bytes };
    return this.#deps.store.segmentLeft(more) > keptShare;
  }

  /**
   * Reserves `bytes` in the log's segments if they fit, along with `entries` further entries
   * of average length. Returns whether they fit.
   */
  #accept(bytes: number, entries = 0): boolean {
    if (!this.#fits(bytes, entries)) return false;
    this.#acceptedBytes += overheadBytes + bytes;
    return true;
  }

  #checkDisks(): void {
    const { clock, core } = this.#deps;
    const now = clock.monotonicMillis();
    this.#checkAt = now + checkMillis;
    const status = core.status();
    const { full, isBlocking } = this.#fullVoters(status);
    if (isBlocking) this.#blockedAt ??= now;
    else this.#blockedAt = null;
    if (this.#leads) this.#limitCommands(status, full);
  }

  /** The voters with full disks, and whether they keep every majority from writing. */
  #fullVoters({ configuration }: CoreStatus) {
    const full = configuration.members.filter(
      (member) => isVoter(configuration, member.id) && this.#isFull(member),
    );
    const hasSpace = (voter: MemberId): number => Number(!full.some(({ id }) => id === voter));
    return { full, isBlocking: quorumIndex(configuration, { indexOf: hasSpace }) === 0 };
  }

  // ---- as a leader ----

  #limitCommands(status: CoreStatus, full: readonly MemberInfo[]): void {
    const { clock, core, requests } = this.#deps;
    if (!this.#isStuckAt(status)) {
      this.#commit = status.commit;
      this.#committedAt = clock.monotonicMillis();
    }
    requests.rejectCommands(this.#error(full), (command) => {
      // The status shows at once that the others have space again. Until the next check, a client
      // that has waited for that would be rejected.
      if (this.#shortage === null && !this.#fullVoters(core.status()).isBlocking) return true;
      return this.#mayFree() && this.#helpsToFree(command) && this.#accept(command.length);
    });
  }

  /** Whether a command frees space, or keeps a client connected that may free some. */
  #helpsToFree(encoded: Uint8Array): boolean {
    const { machine, store } = this.#deps;
    const relief = machine.reliefOf(encoded);
    if (relief !== 'sustains') return relief === 'frees';
    const hasRoom = store.segmentLeft({ entries: 0, bytes: 0 }) > sustainingShare;
    // A leader with space does not know what the full followers have left.
    return this.#shortage !== null && hasRoom;
  }

  /** Why this leader rejects commands now; null when it accepts them. */
  #error(full: readonly MemberInfo[]): ErrorInfo | null {
    const code = 'DISK_FAILED';
    if (this.line !== null) return { code, message: this.line, retryAfterMillis };
    if (this.#blockedAt === null) return null;
    const names = full.map(({ name }) => name).join(', ');
    const others = this.#mayFree() ? ', trim streams or delete keys' : '';
    const why = `the disks of ${names} are full, so no majority can write`;
    return { code, message: `${why}; free some space there${others}`, retryAfterMillis };
  }

  /** Whether a short command that frees space can still be written. */
  #mayFree(): boolean {
    if (!this.#fits(0)) return false;
    if (!this.#leads) return this.#blockedAt !== null;
    return this.#deps.clock.monotonicMillis() - this.#committedAt < stalledMillis;
  }

  #isFull({ id, peerId }: MemberInfo): boolean {
    if (id === this.#deps.self) return this.#shortage !== null;
    return this.#deps.gossip.isDiskFull(peerId);
  }
}
