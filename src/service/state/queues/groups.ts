/**
 * All consumer groups, and the delays of records. This file decides who gets a record, and when a
 * record is delivered again. Groups store sequence numbers only: the records themselves stay in the
 * log.
 *
 * Invariants: each kept record of a stream is delivered to each of its groups until it is
 * acknowledged, and never after that. At most one lease holds a record at a time. No record is
 * delivered before its delay has passed, or while its group is paused.
 * Source: docs/adr/0022.
 */

import type { ErrorInfo } from '../../../core/base/errors.ts';
import { rejectedWith } from '../../../core/machine/rejected.ts';
import { StateRowError } from '../../../core/machine/row-chunks.ts';
import type { Index } from '../../../core/raft/types.ts';
import type { GroupName, GroupState } from '../../model/data.ts';
import { type LeaseId, leaseNotFound } from '../../model/lease-id.ts';
import { deliveredAtOnceMax, groupsMax, leaseTtlMillisMax } from '../../model/limits.ts';
import type { ApplyMeta, Reply } from '../commands/commands.ts';
import type { Consume, GroupCommand } from '../commands/group-commands.ts';
import type { AcknowledgeOp } from '../commands/key-commands.ts';
import { validateStreamName } from '../commands/stream-name.ts';
import type { HeldRecord, RowsOf } from '../snapshots/state-rows.ts';
import {
  chained,
  type FrozenPart,
  type StatePart,
  type Timed,
  type Weight,
} from '../state-part.ts';
import type { Hold } from '../streams/stream-holds.ts';
import type { StreamTable } from '../streams/stream-table.ts';
import { type Delay, Delays, type EndDelay } from './delays.ts';
import { Group, type StreamEnds } from './group.ts';
import { Holders } from './holders.ts';
import { StreamGroups } from './stream-groups.ts';

/** The most records that one `consume` command examines, including delayed and trimmed records that
 * it skips: some milliseconds of work. */
const passedAtOnceMax = 2000;

/** The most unacknowledged records that a group may track while the cluster's quota or the user's
 * limit of stored bytes is reached. So a queue can still be emptied, but its size cannot be
 * multiplied by the number of groups. */
export const openAtLimitMax = 100;

/** The parts of the machine that groups use. */
interface GroupParts {
  readonly streamTable: StreamTable;
  readonly leases: { exists(lease: number): boolean };
  readonly streams: {
    find(name: string): (StreamEnds & { readonly owner: number }) | undefined;
    trimAcknowledged(name: string, index: Index): void;
    released(name: string, index: Index): void;
  };
}

/** The part of the state machine that delivers the records of streams to consumer groups. */
export class Groups implements Timed, StatePart<GroupCommand, RowsOf<'groups'>> {
  /** Called before a group is created, changed or deleted. */
  beforeChange: ((id: string) => void) | null = null;
  /** The delivery delays that appends and retries have asked for. */
  readonly deadlines: Delays;
  readonly #parts: GroupParts;
  readonly #byStream = new Map<string, StreamGroups>();
  /** The result of the next `takeChanged`, by id. It is no part of the replicated state. */
  readonly #changed = new Map<string, GroupName>();
  readonly #holders = new Holders();
  #groups = 0;
  /** The estimated bytes of all groups together, on the heap and in the disk store. */
  #heapBytes = 0;
  #rowBytes = 0;
  /** During a restore: the group of the last `group` row, to which the following rows belong. */
  #last: Group | null = null;

  constructor(parts: GroupParts) {
    this.#parts = parts;
    this.deadlines = new Delays(parts.streamTable.rows);
  }

  /** Applies a command about a group. @param isAtLimit the user has reached the limit of stored
   * bytes */
  apply(meta: ApplyMeta, command: GroupCommand, isAtLimit = false): Reply {
    if (command.op === 'consume') {
      return this.#consume(meta, command, isAtLimit || command.isFull === true);
    }
    const group = this.#find(command);
    if (group === undefined) return rejectedWith(meta, noGroup(command));
    if (command.op !== 'deleteGroup') {
      this.#willChange(group);
      group.isPaused = command.op === 'pauseGroup';
      return { kind: 'groupChanged', index: meta.index, term: meta.term };
    }
    this.#delete(group);
    this.#parts.streams.released(group.stream, meta.index);
    this.#parts.streamTable.collect();
    return { kind: 'groupDeleted', index: meta.index, term: meta.term };
  }

  get weight(): Weight {
    const heap = this.#heapBytes + this.#holders.heapBytes;
    return { heap, total: heap + this.#rowBytes };
  }

  /** Estimated bytes of the groups with the wanted names, in all streams. */
  bytesOfAll(isWanted: (name: string) => boolean): number {
    let bytes = 0;
    for (const { byName } of this.#byStream.values()) {
      for (const [name, group] of byName)
        if (isWanted(name)) bytes += group.heapBytes + group.rowBytes;
    }
    return bytes;
  }

  /** Estimated bytes that a group takes; 0: the group does not exist.
   * @param id the group's name, a line break, and the name of its stream */
  bytesOf(id: string): number {
    const [name = '', stream = ''] = id.split('\n');
    const group = this.#find({ stream, group: name });
    return group === undefined ? 0 : group.heapBytes + group.rowBytes;
  }

  /** The states of all consumer groups of a stream, sorted by name. */
  list(stream: string): readonly GroupState[] {
    const ends = this.#endsOf(stream);
    return inOrder(this.#byStream.get(stream)?.byName).map((group) => group.state(ends));
  }

  /** The state of a group; null: it does not exist. */
  state(name: GroupName): GroupState | null {
    return this.#find(name)?.state(this.#endsOf(name.stream)) ?? null;
  }

  /** The group of a stream that has the oldest unacknowledged record; undefined: it has no
   * group. */
  slowest(stream: string): Hold | undefined {
    return this.#byStream.get(stream)?.slowest;
  }

  /** The groups that were created, changed or deleted since the last call. */
  takeChanged(): readonly GroupName[] {
    const names = [...this.#changed.values()];
    this.#changed.clear();
    return names;
  }

  /** The groups in which a lease holds records. */
  heldBy(lease: LeaseId): readonly GroupName[] {
    return [...this.#holders.of(lease).keys()];
  }

  /** The number of records that a lease holds, which its end would release. */
  heldCount(lease: LeaseId): number {
    return this.#holders.countOf(lease);
  }

  /** Returns why a consumer cannot acknowledge a record; null: it holds the record. */
  validateHolder(op: Omit<AcknowledgeOp, 'op'>): ErrorInfo | null {
    if (this.#find(op)?.held.get(op.seq)?.lease === op.lease) return null;
    const message = `this consumer does not hold record ${op.seq} any more: nothing was written`;
    return { code: 'FENCED', message };
  }

  /** Marks a record as done. The caller must have checked `validateHolder`. */
  acknowledge(name: GroupName, seq: number, index: Index): void {
    const group = this.#find(name) as Group;
    this.#change(group, () => this.#unhold(group, seq));
    this.#parts.streams.released(name.stream, index);
  }

  /** Releases the records held by a lease that has ended, so that they can be delivered again. */
  release(lease: LeaseId): void {
    for (const [group, seqs] of this.#holders.of(lease)) {
      this.#change(group, () => {
        for (const seq of seqs) group.ready.add(seq, this.#unhold(group, seq));
      });
    }
    this.#holders.deleteLost(lease);
  }

  /** Deletes all groups of a stream. @returns their number */
  deleteAll(stream: string): number {
    const groups = inOrder(this.#byStream.get(stream)?.byName);
    for (const group of groups) this.#delete(group);
    return groups.length;
  }

  expire(uptimeMillis: number): void {
    this.deadlines.expire(uptimeMillis, this.#endDelay);
  }

  freeze(): FrozenPart {
    const groups = inOrder(this.#byStream).flatMap(({ byName }) => inOrder(byName));
    const parts = [...groups.map((group) => group.freeze()), this.#holders.freeze()];
    const paused = groups
      .filter(({ isPaused }) => isPaused)
      .map(({ stream, group }) => ({ kind: 'pausedGroup', stream, group }) as const);
    return { rows: chained([...parts, paused]) };
  }

  restore(row: RowsOf<'groups'>): void {
    if (row.kind === 'group') {
      if (this.#find(row) !== undefined) throw new StateRowError('a group that exists already');
      this.#parts.streamTable.validateOwner(row.owner);
      const group = this.#create(row, row.owner, row.nextSeq);
      group.trimmed = row.trimmed;
      this.#change(group, () => {
        group.ready.restore(row.ready);
        group.delayed.restore(row.delayed);
      });
      this.#last = group;
      return;
    }
    if (row.kind === 'pausedGroup') {
      const group = this.#find(row);
      if (group === undefined) throw new StateRowError('a paused group that does not exist');
      group.isPaused = true;
      return;
    }
    if (!this.#parts.leases.exists(row.lease)) {
      throw new StateRowError('a record of a lease that does not exist');
    }
    if (row.kind === 'lostGroup') return this.#holders.addLost(row);
    const { seq, deliveries, lease } = row;
    const group = this.#last;
    if (group === null || seq >= group.nextSeq || group.held.has(seq)) {
      throw new StateRowError('an open record that its group has not reached');
    }
    this.#change(group, () => this.#hold(group, { seq, deliveries, lease }));
  }

  restored(): void {
    this.#last = null;
    this.deadlines.restored();
  }

  #consume(meta: ApplyMeta, command: Consume, isAtLimit: boolean): Reply {
    const error = this.#validateConsume(command) ?? this.#validateLimits(command, isAtLimit);
    if (error !== null) return rejectedWith(meta, error);
    const { streamTable, streams } = this.#parts;
    const { stream, lease, createAt } = command;
    const { firstSeq, nextSeq } = this.#endsOf(stream);
    const start = Math.min(Math.max(createAt ?? 0, firstSeq), nextSeq);
    const group = this.#find(command) ?? this.#create(command, streamTable.newOwner(), start);
    const cursor = Math.max(group.nextSeq, firstSeq);
    const delivered = this.#change(group, () => {
      this.#takeResults(group, command);
      const limit = Math.min(command.limit, deliveredAtOnceMax, this.#holders.roomOf(lease));
      const openMax = isAtLimit ? openAtLimitMax : Number.POSITIVE_INFINITY;
      return this.#deliver(group, command, group.isPaused ? 0 : limit, openMax);
    });
    if (command.trims) streams.trimAcknowledged(stream, meta.index);
    streams.released(stream, meta.index);
    // Each record that the cursor has passed may get two rows: its own, and one for a delay.
    // Deleting as many obsolete rows here keeps garbage from piling up.
    streamTable.collect(2 * (group.nextSeq - cursor));
    return { kind: 'delivered', ...delivered, index: meta.index, term: meta.term };
  }

  #validateConsume(command: Consume): ErrorInfo | null {
    const { stream, group, lease, createAt, acknowledged, retries } = command;
    if (!this.#parts.leases.exists(lease)) {
      return leaseNotFound(lease);
    }
    if (retries.some(({ delayMillis }) => delayMillis > leaseTtlMillisMax)) {
      return { code: 'TOO_LARGE', message: `a delay is at most ${leaseTtlMillisMax} ms` };
    }
    for (const seq of acknowledged) {
      const error = this.validateHolder({ stream, group, lease, seq });
      if (error !== null) return error;
    }
    if (this.#holders.hasLost(lease, { stream, group })) {
      const message = `the group "${group}" was deleted while in use: take a new lease`;
      return { code: 'NOT_FOUND', message };
    }
    if (this.#find(command) !== undefined) return null;
    if (createAt === null) return noGroup(command);
    const message =
      validateStreamName(stream) ?? validateStreamName(group)?.replace('stream', 'group');
    if (message !== undefined) return { code: 'BAD_REQUEST', message };
    if (this.#groups < groupsMax) return null;
    return { code: 'TOO_LARGE', message: `there are already ${groupsMax} groups: delete one` };
  }

  /** Rejects a command that only asks for records, and would get none because of a limit. An empty
   * reply would make the consumer ask again at once. A command that acknowledges or releases
   * records is not rejected, because it makes room. */
  #validateLimits(command: Consume, isAtLimit: boolean): ErrorInfo | null {
    const { stream, lease, limit, acknowledged, returned, retries } = command;
    const group = this.#find(command);
    if (isAtLimit && group === undefined) {
      const isFirst = !this.#byStream.has(stream) && this.#parts.streams.find(stream) !== undefined;
      if (!isFirst) return atLimit(command, 'no further group');
    }
    if (limit === 0 || acknowledged.length + returned.length + retries.length > 0) return null;
    if (this.#holders.roomOf(lease) === 0) {
      const message = 'consumers hold too many records: acknowledge some, then ask for more';
      return { code: 'TOO_LARGE', message };
    }
    if (!isAtLimit || group === undefined || group.openCount < openAtLimitMax) return null;
    const canProceed = group.ready.size > 0 || group.delayed.first < this.#endsOf(stream).firstSeq;
    return canProceed
      ? null
      : atLimit(command, `at most ${openAtLimitMax} open records in a group`);
  }

  #takeResults(group: Group, { lease, acknowledged, returned, retries }: Consume): void {
    const holds = (seq: number): boolean => group.held.get(seq)?.lease === lease;
    for (const seq of acknowledged) this.#unhold(group, seq);
    for (const seq of returned) {
      if (holds(seq)) group.ready.add(seq, this.#unhold(group, seq) - 1);
    }
    for (const { seq, delayMillis: ttlMillis } of retries) {
      if (!holds(seq)) continue;
      (ttlMillis > 0 ? group.delayed : group.ready).add(seq, this.#unhold(group, seq));
      if (ttlMillis === 0) continue;
      const { stream, group: name, owner } = group;
      this.deadlines.add({ stream, group: name, owner, firstSeq: seq, lastSeq: seq, ttlMillis });
    }
  }

  /** Delivers the records that are ready again first, then new records. A record that was delivered
   * before comes alone: if it makes its consumer crash, no other record is blamed for that. */
  #deliver(group: Group, { lease, loneDelivery }: Consume, limit: number, openMax: number) {
    const { firstSeq, nextSeq } = this.#endsOf(group.stream);
    group.trimmed += Math.max(0, firstSeq - group.nextSeq);
    group.nextSeq = Math.max(group.nextSeq, firstSeq);
    const isDelayed = this.#delayTest(group.stream);
    const seqs: number[] = [];
    for (let passed = 0; seqs.length < limit && passed < passedAtOnceMax; passed++) {
      if (this.#closeTrimmed(group, firstSeq)) continue;
      if (group.ready.size > 0) {
        const seq = group.ready.first;
        const deliveries = (group.ready.get(seq) as number) + 1;
        if (deliveries > 1 && seqs.length > 0) break;
        if (deliveries > 1 && deliveries === loneDelivery) return { seqs, deliveries };
        group.ready.delete(seq);
        seqs.push(this.#hold(group, { seq, deliveries, lease }));
        if (deliveries > 1) return { seqs, deliveries };
      } else if (group.nextSeq < nextSeq && group.openCount < openMax) {
        const seq = group.nextSeq++;
        if (isDelayed(seq)) group.delayed.add(seq, 0);
        else seqs.push(this.#hold(group, { seq, deliveries: 1, lease }));
      } else break;
    }
    return { seqs, deliveries: 1 };
  }

  /** Drops one ready or delayed record that the stream has trimmed. @returns false if there is
   * none. */
  #closeTrimmed(group: Group, firstSeq: number): boolean {
    const { ready, delayed } = group;
    if (ready.first < firstSeq) ready.delete(ready.first);
    else if (delayed.first < firstSeq) {
      this.deadlines.remove(group.owner, delayed.first);
      delayed.delete(delayed.first);
    } else return false;
    group.trimmed += 1;
    return true;
  }

  /** Returns a function that tells whether a record of a stream is still delayed by its append. The
   * function must be called with ascending sequence numbers. */
  #delayTest(name: string): (seq: number) => boolean {
    let next: Delay | null | undefined;
    return (seq) => {
      if (next === undefined || (next !== null && next.lastSeq < seq)) {
        const { owner } = this.#parts.streams.find(name) as { readonly owner: number };
        next = this.deadlines.from(owner, seq);
      }
      return next !== null && next.firstSeq <= seq;
    };
  }

  /** Assigns a record to the lease of a consumer. @returns the record's sequence number */
  #hold(group: Group, record: HeldRecord): number {
    group.held.set(record.seq, record);
    this.#holders.add(record.lease, group, record.seq);
    return record.seq;
  }

  /** Takes a record away from the consumer that holds it, if any. @returns how often the record was
   * delivered */
  #unhold(group: Group, seq: number): number {
    const record = group.held.get(seq);
    if (record === undefined) return 0;
    group.held.delete(seq);
    this.#holders.delete(record.lease, group, seq);
    return record.deliveries;
  }

  readonly #endDelay: EndDelay = (delay, workMax) => {
    const { stream, group: name, owner, firstSeq, lastSeq } = delay;
    // The timer of a deleted stream or group stays until garbage collection removes it. The owner
    // ids are compared, so that such a timer does not affect a new stream or group of the same
    // name.
    const found = name === '' ? this.#parts.streams.find(stream) : this.#find(delay);
    const all = found?.owner === owner ? this.#groupsOf(delay) : [];
    const groups = all.filter(({ delayed }) => delayed.first <= lastSeq);
    const ended = Math.min(lastSeq - firstSeq + 1, Math.ceil(workMax / groups.length));
    for (const group of groups) {
      this.#change(group, () => {
        for (let seq = firstSeq; seq < firstSeq + ended; seq++) {
          const deliveries = group.delayed.get(seq);
          if (deliveries === null) continue;
          group.delayed.delete(seq);
          group.ready.add(seq, deliveries);
        }
      });
    }
    return { ended, work: Math.max(1, all.length, ended * groups.length) };
  };

  /** The groups that a delay applies to. */
  #groupsOf(delay: Delay): readonly Group[] {
    if (delay.group !== '') return [this.#find(delay) as Group];
    return [...(this.#byStream.get(delay.stream)?.byName.values() ?? [])];
  }

  #create(name: GroupName, owner: number, nextSeq: number): Group {
    const group = new Group(this.#parts.streamTable.rows, name, owner, nextSeq);
    this.#willChange(group);
    const groups = this.#byStream.getOrInsertComputed(name.stream, () => new StreamGroups());
    groups.set(group);
    this.#groups += 1;
    this.#count(group, 1);
    return group;
  }

  #delete(group: Group): void {
    const { stream, group: name } = group;
    this.#willChange(group);
    this.#count(group, -1);
    for (const { seq, lease } of group.held.values()) {
      this.#holders.delete(lease, group, seq);
      this.#holders.addLost({ kind: 'lostGroup', lease, stream, group: name });
    }
    if (group.rowBytes > 0) this.#parts.streamTable.discardOwner(group.owner);
    const groups = this.#byStream.get(stream) as StreamGroups;
    groups.delete(name);
    if (groups.byName.size === 0) this.#byStream.delete(stream);
    this.#groups -= 1;
  }

  /** Runs a change of a group's records. Every change must go through here, or the size estimates
   * and the slowest group of its stream would be wrong. */
  #change<Result>(group: Group, change: () => Result): Result {
    this.#willChange(group);
    this.#count(group, -1);
    const result = change();
    this.#count(group, 1);
    this.#byStream.get(group.stream)?.set(group);
    return result;
  }

  #willChange({ stream, group }: GroupName): void {
    const name = { stream, group };
    const id = idOf(name);
    this.beforeChange?.(id);
    this.#changed.set(id, name);
  }

  #count({ heapBytes, rowBytes }: Group, sign: 1 | -1): void {
    this.#heapBytes += sign * heapBytes;
    this.#rowBytes += sign * rowBytes;
  }

  #find({ stream, group }: GroupName): Group | undefined {
    return this.#byStream.get(stream)?.byName.get(group);
  }

  #endsOf(stream: string): StreamEnds {
    return this.#parts.streams.find(stream) ?? { firstSeq: 1, nextSeq: 1 };
  }
}

/** A unique id for a group. The separator is a line break, which names cannot contain. */
function idOf({ stream, group }: GroupName): string {
  return `${group}\n${stream}`;
}

function noGroup({ stream, group }: GroupName): ErrorInfo {
  return { code: 'NOT_FOUND', message: `the stream "${stream}" has no group "${group}"` };
}

function atLimit({ isFull }: Consume, allowed: string): ErrorInfo {
  const message = isFull
    ? `the data has reached its limit, which allows ${allowed}: delete some data`
    : `this user has reached the limit of stored bytes, and gets ${allowed}: delete some data, ` +
      'or raise it with quorate user limit';
  return { code: 'STATE_FULL', message };
}

/** The values of a map by ascending key. The order of insertion must not be used: it differs
 * between a restored replica and the others. */
function inOrder<Value>(map: ReadonlyMap<string, Value> | undefined): Value[] {
  return [...(map?.keys() ?? [])].sort().map((key) => map?.get(key) as Value);
}
