/**
 * All consumer groups, and the delays of records. This file decides who gets a record, and when it
 * is delivered again. It stores sequence numbers only: the records themselves stay in the log.
 *
 * Invariants: each kept record of a stream is delivered to each of its groups until it is
 * acknowledged, and never after that. At most one lease holds it at a time. No record is delivered
 * before its delay has passed.
 * Source: docs/adr/0065-deliveries-belong-to-leases.md.
 */

import type { ErrorInfo } from '../../base/errors.js';
import { type LeaseId, leaseNotFound } from '../../base/lease-id.js';
import { deliveredAtOnceMax, groupsMax, leaseTtlMillisMax } from '../../base/limits.js';
import type { Index } from '../../raft/types.js';
import type { ApplyMeta, Reply } from '../commands/commands.js';
import type { Consume, GroupCommand, GroupName, GroupState } from '../commands/group-commands.js';
import type { AcknowledgeOp } from '../commands/key-commands.js';
import { refusedWith } from '../commands/refused.js';
import { streamNameFault } from '../commands/stream-name.js';
import { Deadlines, type Timed } from '../deadlines.js';
import {
  type DelayRow,
  type GroupRow,
  type OpenRecord,
  StateRowError,
} from '../snapshot/state-rows.js';
import type { FrozenPart, StatePart, Weight } from '../state-part.js';
import { Group, type StreamEnds } from './group.js';

/** The most delayed or trimmed records that one command passes: a few milliseconds of work. */
const passedAtOnceMax = 10_000;

/** Estimated bytes of a group, an open record and a delay in V8. */
const groupCost = 1000;
const recordCost = 120;
const delayCost = 200;

/** The parts of the machine that groups use. */
interface GroupParts {
  readonly leases: { exists(lease: number): boolean };
  readonly streams: {
    find(name: string): StreamEnds | undefined;
    trim(name: string, beforeSeq: number, index: Index): void;
  };
}

/** The consumer groups of a machine. */
export class Groups implements Timed, StatePart<GroupCommand, GroupRow | DelayRow> {
  /** Delays of appends and of retries, by `delayId`. */
  readonly deadlines = new Deadlines<DelayRow>();
  readonly #parts: GroupParts;
  readonly #byStream = new Map<string, Map<string, Group>>();
  /** The records that each lease holds. */
  readonly #held = new Map<LeaseId, Map<Group, Set<number>>>();
  #groups = 0;
  #openRecords = 0;
  /** The group that is being restored. */
  #last: Group | null = null;

  constructor(parts: GroupParts) {
    this.#parts = parts;
  }

  apply(meta: ApplyMeta, command: GroupCommand): Reply {
    if (command.op === 'consume') return this.#consume(meta, command);
    const group = this.#find(command);
    if (group === undefined) return refusedWith(meta, noGroup(command));
    this.#delete(group);
    return { kind: 'groupDeleted', index: meta.index, term: meta.term };
  }

  get weight(): Weight {
    const heap =
      this.#groups * groupCost + this.#openRecords * recordCost + this.deadlines.size * delayCost;
    return { heap, total: heap };
  }

  /** The groups of a stream, by name. */
  list(stream: string): readonly GroupState[] {
    const ends = this.#endsOf(stream);
    return inOrder(this.#byStream.get(stream)).map((group) => group.state(ends));
  }

  /** The state of a group; null: it does not exist. */
  state(name: GroupName): GroupState | null {
    return this.#find(name)?.state(this.#endsOf(name.stream)) ?? null;
  }

  /** The groups in which a lease holds records. */
  heldBy(lease: LeaseId): readonly GroupName[] {
    const groups = this.#held.get(lease)?.keys() ?? [];
    return Array.from(groups, ({ stream, name }) => ({ stream, group: name }));
  }

  /** Keeps a new record from all groups, also future ones, for this time. */
  delay(stream: string, seq: number, ttlMillis: number): void {
    this.#setDelay({ stream, group: '' }, seq, ttlMillis);
  }

  /** Returns why a consumer cannot acknowledge a record; null: it holds the record. */
  holderFault(op: Omit<AcknowledgeOp, 'op'>): ErrorInfo | null {
    if (op.lease !== 0 && this.#find(op)?.get(op.seq)?.lease === op.lease) return null;
    const message = `this consumer does not hold record ${op.seq} any more: nothing was written`;
    return { code: 'FENCED', message };
  }

  /** Marks a record as done. The caller must have checked `holderFault`. */
  acknowledge(name: GroupName, seq: number): void {
    const group = this.#find(name) as Group;
    const record = group.get(seq);
    if (record !== undefined) this.#close(group, record);
  }

  /** A lease has ended: its records can be delivered again. */
  release(lease: LeaseId): void {
    for (const [group, seqs] of this.#held.get(lease) ?? []) {
      for (const seq of seqs) {
        const record = group.get(seq) as OpenRecord;
        group.set({ ...record, lease: 0 }, record);
      }
    }
    this.#held.delete(lease);
  }

  /** The records below `firstSeq` were deleted: their delays end, to free the memory. */
  trimmed(stream: string, firstSeq: number): void {
    if (this.deadlines.size === 0) return;
    const end = delayId({ stream, group: '' }, firstSeq);
    for (;;) {
      const [id] = this.deadlines.idsFrom(`${stream}\n`);
      if (id === undefined || id >= end) return;
      this.#endDelay(this.deadlines.get(id) as DelayRow);
    }
  }

  expire(uptimeMillis: number): void {
    for (const delay of this.deadlines.expire(uptimeMillis)) this.#endDelay(delay);
  }

  freeze(): FrozenPart {
    const groups = inOrder(this.#byStream).flatMap((ofStream) => inOrder(ofStream));
    const parts = [...groups.map((group) => group.freeze()), this.deadlines.freeze()];
    return { rows: chained<GroupRow | DelayRow>(parts) };
  }

  restore(row: GroupRow | DelayRow): void {
    if (row.kind === 'delay') {
      if (this.deadlines.restore(row)) return;
      throw new StateRowError('a delay out of order');
    }
    if (row.kind === 'group') {
      if (this.#find(row) !== undefined) throw new StateRowError('a group that exists already');
      this.#last = this.#create(row, row.nextSeq);
      this.#last.trimmed = row.trimmed;
      return;
    }
    const { seq, deliveries, lease, isDelayed } = row;
    const group = this.#last;
    if (group === null || seq >= group.nextSeq || group.get(seq) !== undefined) {
      throw new StateRowError('an open record that its group has not reached');
    }
    if (lease !== 0 && !this.#parts.leases.exists(lease)) {
      throw new StateRowError('a record of a lease that does not exist');
    }
    this.#set(group, { seq, deliveries, lease, isDelayed }, undefined);
  }

  restored(): void {
    this.#last = null;
  }

  #consume(meta: ApplyMeta, command: Consume): Reply {
    const fault = this.#consumeFault(command);
    if (fault !== null) return refusedWith(meta, fault);
    const { stream, lease, createAt, limit } = command;
    const { firstSeq, nextSeq } = this.#endsOf(stream);
    const start = Math.min(Math.max(createAt ?? 0, firstSeq), nextSeq);
    const group = this.#find(command) ?? this.#create(command, start);
    for (const seq of command.acknowledged) this.acknowledge(command, seq);
    for (const seq of command.returned) {
      const record = group.get(seq);
      if (record?.lease !== lease) continue;
      this.#set(group, { ...record, lease: 0, deliveries: record.deliveries - 1 }, record);
    }
    for (const { seq, delayMillis } of command.retries) {
      const record = group.get(seq);
      if (record?.lease !== lease) continue;
      this.#set(group, { ...record, lease: 0, isDelayed: delayMillis > 0 }, record);
      if (delayMillis > 0) this.#setDelay(command, seq, delayMillis);
    }
    const delivered = this.#deliver(group, lease, Math.min(limit, deliveredAtOnceMax));
    if (command.trims) this.#trim(stream, meta.index);
    return { kind: 'delivered', ...delivered, index: meta.index, term: meta.term };
  }

  #consumeFault(command: Consume): ErrorInfo | null {
    const { stream, group, lease, createAt, acknowledged, retries } = command;
    if (!this.#parts.leases.exists(lease)) {
      return leaseNotFound(lease);
    }
    if (retries.some(({ delayMillis }) => delayMillis > leaseTtlMillisMax)) {
      return { code: 'TOO_LARGE', message: `a delay is at most ${leaseTtlMillisMax} ms` };
    }
    for (const seq of acknowledged) {
      const fault = this.holderFault({ stream, group, lease, seq });
      if (fault !== null) return fault;
    }
    if (this.#find(command) !== undefined) return null;
    if (createAt === null) return noGroup(command);
    const message = streamNameFault(stream) ?? streamNameFault(group)?.replace('stream', 'group');
    if (message !== undefined) return { code: 'BAD_REQUEST', message };
    if (this.#groups < groupsMax) return null;
    return { code: 'TOO_LARGE', message: `there are already ${groupsMax} groups: delete one` };
  }

  /** Delivers open records first, then new ones. A record that was delivered before comes alone: if
   * it makes its consumer crash, no other record is blamed for that. */
  #deliver(group: Group, lease: number, limit: number) {
    const { firstSeq, nextSeq } = this.#endsOf(group.stream);
    group.trimmed += Math.max(0, firstSeq - group.nextSeq);
    group.nextSeq = Math.max(group.nextSeq, firstSeq);
    const seqs: number[] = [];
    for (let passed = 0; seqs.length < limit && passed < passedAtOnceMax; passed++) {
      const ready = group.firstReady;
      if (ready === undefined) {
        if (group.nextSeq === nextSeq) break;
        const seq = group.nextSeq++;
        const isDelayed = this.#isDelayed(group.stream, seq);
        const state = isDelayed ? { deliveries: 0, lease: 0 } : { deliveries: 1, lease };
        this.#set(group, { seq, ...state, isDelayed }, undefined);
        if (!isDelayed) seqs.push(seq);
      } else if (ready.seq < firstSeq) {
        group.trimmed += 1;
        this.#close(group, ready);
      } else {
        const deliveries = ready.deliveries + 1;
        if (deliveries > 1 && seqs.length > 0) break;
        this.#set(group, { ...ready, lease, deliveries }, ready);
        seqs.push(ready.seq);
        if (deliveries > 1) return { seqs, deliveries };
      }
    }
    return { seqs, deliveries: 1 };
  }

  #trim(stream: string, index: Index): void {
    let seq = Number.POSITIVE_INFINITY;
    for (const group of this.#byStream.get(stream)?.values() ?? []) {
      seq = Math.min(seq, group.firstOpenSeq);
    }
    this.#parts.streams.trim(stream, seq, index);
  }

  #set(group: Group, record: OpenRecord, old: OpenRecord | undefined): void {
    if (old === undefined) this.#openRecords += 1;
    else this.#unhold(group, old);
    group.set(record, old);
    if (record.lease === 0) return;
    const groups = this.#held.get(record.lease) ?? new Map<Group, Set<number>>();
    this.#held.set(record.lease, groups);
    groups.set(group, (groups.get(group) ?? new Set<number>()).add(record.seq));
  }

  #close(group: Group, record: OpenRecord): void {
    this.#openRecords -= 1;
    this.#unhold(group, record);
    group.close(record);
  }

  #unhold(group: Group, { lease, seq }: OpenRecord): void {
    const groups = this.#held.get(lease);
    const seqs = groups?.get(group);
    if (seqs?.delete(seq) === true && seqs.size === 0) groups?.delete(group);
  }

  #isDelayed(stream: string, seq: number): boolean {
    if (this.deadlines.size === 0) return false;
    return this.deadlines.get(delayId({ stream, group: '' }, seq)) !== undefined;
  }

  #setDelay({ stream, group }: GroupName, seq: number, ttlMillis: number): void {
    const id = delayId({ stream, group }, seq);
    this.deadlines.set({ kind: 'delay', id, stream, group, seq, ttlMillis, endMillis: null });
  }

  #endDelay({ id, stream, group: name, seq }: DelayRow): void {
    this.deadlines.delete(id);
    const groups = this.#byStream.get(stream);
    for (const group of name === '' ? (groups?.values() ?? []) : [groups?.get(name)]) {
      const record = group?.get(seq);
      if (record?.isDelayed === true) group?.set({ ...record, isDelayed: false }, record);
    }
  }

  #create({ stream, group: name }: GroupName, nextSeq: number): Group {
    const group = new Group(stream, name, nextSeq);
    this.#byStream.set(stream, (this.#byStream.get(stream) ?? new Map()).set(name, group));
    this.#groups += 1;
    return group;
  }

  #delete(group: Group): void {
    const { stream, name } = group;
    for (const record of group.records()) {
      if (record.isDelayed) this.deadlines.delete(delayId({ stream, group: name }, record.seq));
      this.#close(group, record);
    }
    const groups = this.#byStream.get(stream);
    if (groups?.delete(name) === true && groups.size === 0) this.#byStream.delete(stream);
    this.#groups -= 1;
  }

  #find({ stream, group }: GroupName): Group | undefined {
    return this.#byStream.get(stream)?.get(group);
  }

  #endsOf(stream: string): StreamEnds {
    return this.#parts.streams.find(stream) ?? { firstSeq: 1, nextSeq: 1 };
  }
}

/** Names have no line breaks, so each delay has its own id. The ids of a stream ascend by
 * record. */
function delayId({ stream, group }: GroupName, seq: number): string {
  return `${stream}\n${String(seq).padStart(16, '0')}\n${group}`;
}

function noGroup({ stream, group }: GroupName): ErrorInfo {
  return { code: 'NOT_FOUND', message: `the stream "${stream}" has no group "${group}"` };
}

/** The values by ascending key: the order of a Map depends on the machine's past. */
function inOrder<Value>(map: ReadonlyMap<string, Value> | undefined): Value[] {
  return [...(map?.keys() ?? [])].sort().map((key) => map?.get(key) as Value);
}

function* chained<Row>(parts: readonly Iterable<Row>[]): Generator<Row> {
  for (const part of parts) yield* part;
}
