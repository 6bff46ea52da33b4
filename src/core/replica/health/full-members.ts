/**
 * Brings back a member whose disk is full while a majority has space. Such a member stores no
 * commands, so no deletion reaches it by itself. The member and its leader gossip their states'
 * sizes. Once the leader's state is smaller, the member uses its reserves to catch up. If the
 * entries in between do not fit, or a snapshot that it needs, the member reports that it is
 * stranded. The leader may then evict it (cluster/membership/planner/eviction.ts).
 *
 * Invariant: a member that stores entries, or has no reason to expect room, is never stranded.
 * Source: docs/adr/0016.
 */

import type { StoreRoom } from '../../base/store.ts';
import type { StateMachine } from '../../machine/state-machine.ts';
import type { RaftCore } from '../../raft/core.ts';
import type { Index, MemberId } from '../../raft/types.ts';
import type { LogStore } from '../../storage/log/log-store.ts';
import type { MemberRecord } from '../../transport/messages/member-record.ts';
import { deletionStepBytes } from '../checkpoints/store-reserve.ts';
import type { PartDeps } from '../part-deps.ts';
import type { DiskAlarm } from './disk-alarm.ts';

/** A state counts as smaller below this share of another. Reported sizes are rounded by less. */
const smallerShare = 63 / 64;

/** A member that has applied nothing for this long has failed to catch up, milliseconds. The time
 * covers gossip, and several checkpoints that wait for space. */
const strandedMillis = 10_000;

/** The files of records are a little larger than the records. */
const recordsFactor = 9 / 8;

/** A join takes this many times its store or its snapshot, whichever is larger. The snapshot gives
 * its space to the store while it is loaded (server/data-directory/consumed-snapshot.ts), and the
 * rest is for the beginning of the load, and later for the store's reserve. */
const rowsFactor = 5 / 4;

/** A new store takes at most this many times the size of the state (docs/adr/0029). The leader's
 * own store may be larger, because deletions leave pages partly empty. */
const storeFactorMax = 2;

/** What a member gossips about its space. */
export type SpaceReport = Pick<MemberRecord, 'stateBytes' | 'freeableBytes' | 'isStranded'>;

type Report = SpaceReport & Pick<MemberRecord, 'memberId' | 'disk'>;

export interface FullMembersDeps extends PartDeps<'clock' | 'diskSpace'> {
  readonly core: Pick<RaftCore, 'leader'>;
  readonly self: MemberId;
  readonly machine: Pick<StateMachine, 'appliedIndex' | 'weight' | 'recordBytes'>;
  readonly room: StoreRoom;
  readonly wal: Pick<LogStore, 'freeableBytes'>;
  readonly alarm: Pick<DiskAlarm, 'isFull' | 'isMajorityFull'>;
  /** Whether this member needs a snapshot that does not fit beside its data. */
  readonly lacksSnapshotSpace: () => boolean;
  /** What the members report about themselves, with their ids. */
  readonly reports: () => readonly Report[];
}

/** The part of one member, as a follower or as the leader, in bringing back full members. */
export class FullMembers {
  readonly #deps: FullMembersDeps;
  #expectsRoom = false;
  /** The reports of the other members that lack space, while this member leads. */
  #full: readonly Report[] = [];
  #appliedIndex: Index = 0;
  /** When this member last applied an entry or had no reason to, monotonic milliseconds. */
  #movedAt = 0;

  constructor(deps: FullMembersDeps) {
    this.#deps = deps;
  }

  /** Whether this member's disk is full, and the entries that it lacks would make its state
   * smaller. */
  get expectsRoom(): boolean {
    return this.#expectsRoom;
  }

  /** Whether this member leads, and another member lacks space. */
  get leadsSome(): boolean {
    return this.#full.length > 0;
  }

  /** Whether a full disk would get room if the state were smaller by `bytes`. */
  wouldGetRoom(bytes: number): boolean {
    const { alarm, machine } = this.#deps;
    if (alarm.isFull) return true;
    const { total } = machine.weight;
    return this.#full.some(({ isStranded, freeableBytes = 0, stateBytes = 0 }) => {
      // A stranded member needs a join that fits. Any other needs a smaller state than its own.
      const fitBytes = isStranded
        ? (total * freeableBytes) / this.joinBytes
        : smallerShare * stateBytes;
      return total >= fitBytes && total - bytes < fitBytes;
    });
  }

  /** The disk space that a new server needs for this member's state beside an empty log, bytes. */
  get joinBytes(): number {
    const { machine, room } = this.#deps;
    const { total } = machine.weight;
    const { recordBytes } = machine;
    const storeBytes = Math.min(room.usedBytes, storeFactorMax * total);
    const rowsBytes = rowsFactor * Math.max(storeBytes, total - recordBytes);
    return recordsFactor * recordBytes + rowsBytes + Math.min(storeBytes, deletionStepBytes);
  }

  /** Compares the members' states. Call it about once a second.
   * @returns what this member gossips from now on */
  sample(): SpaceReport {
    const { self, clock, core, machine, alarm, reports } = this.#deps;
    const { total } = machine.weight;
    const others = reports().filter(({ memberId }) => memberId !== self);
    const full = others.filter(({ disk, isStranded }) => disk === 'full' || isStranded);
    this.#full = core.leader === self ? full : [];
    const { stateBytes = total } = others.find(({ memberId }) => memberId === core.leader) ?? {};
    this.#expectsRoom = alarm.isFull && stateBytes < smallerShare * total;
    const now = clock.monotonicMillis();
    if (!this.#expectsRoom || machine.appliedIndex > this.#appliedIndex) this.#movedAt = now;
    this.#appliedIndex = machine.appliedIndex;
    const isSizeWanted = alarm.isFull || this.#full.length > 0;
    return { stateBytes: isSizeWanted ? rounded(total) : undefined, ...this.#offer(now) };
  }

  /** Offers the space of this member's data, unless deletions can reach the member anyway. */
  #offer(now: number): Omit<SpaceReport, 'stateBytes'> {
    const { alarm, room, wal, diskSpace } = this.#deps;
    const lacksSnapshotSpace = this.#deps.lacksSnapshotSpace();
    if (alarm.isMajorityFull || !(alarm.isFull || lacksSnapshotSpace)) {
      return { freeableBytes: undefined, isStranded: undefined };
    }
    const ownBytes = room.usedBytes + room.freeBytes + wal.freeableBytes();
    return {
      freeableBytes: rounded(Math.max(0, ownBytes + (diskSpace?.()?.freeBytes ?? 0))),
      isStranded: lacksSnapshotSpace || now - this.#movedAt >= strandedMillis,
    };
  }
}

/** Rounds to three digits, because gossip sends each new value to all members. */
function rounded(bytes: number): number {
  return Math.round(Number(bytes.toPrecision(3)));
}
