/**
 * A model of consumer groups, as simple as possible: a group keeps the state of every record for
 * ever, and each command looks at all of them. A record is held for as long as the lease of its
 * last delivery exists, so the end of a lease needs no step of its own.
 */

import type { Index } from '../../../src/core/raft/types.ts';
import type { GroupName } from '../../../src/service/model/data.ts';
import type { Consume } from '../../../src/service/state/commands/group-commands.ts';
import type { AcknowledgeOp } from '../../../src/service/state/commands/key-commands.ts';
import { DeadlineModel } from './deadline-model.ts';
import type { StreamModel } from './stream-model.ts';

/** A record as one group sees it. */
export interface ModelJob {
  deliveries: number;
  /** The lease of the last delivery; 0: there was none, or the record was given back. */
  lease: number;
  isDone: boolean;
}

interface ModelGroup extends GroupName {
  /** The first record that the group gets. */
  readonly fromSeq: number;
  readonly jobs: Map<number, ModelJob>;
  isPaused: boolean;
}

/** The start of a delay. */
interface Delay {
  readonly index: Index;
  readonly delayMillis: number;
}

/** A delivery of a record. */
export interface ModelDelivery {
  readonly seq: number;
  /** The delays that the record had. */
  readonly delays: readonly Delay[];
  /** Whether the lease of the delivery before has ended while it held the record. */
  readonly wasLost: boolean;
}

/** The model of consumer groups. */
export class GroupModel {
  /** The deliveries of the last entry. */
  delivered: ModelDelivery[] = [];
  readonly #groups: ModelGroup[] = [];
  readonly #leases: { has(lease: number): boolean };
  readonly #streams: ReadonlyMap<string, StreamModel>;
  /** The delays that have not passed, and the last delay of each record, by `delayName`. */
  readonly #waiting = new DeadlineModel<true>();
  readonly #delays = new Map<string, Delay>();

  constructor(leases: { has(lease: number): boolean }, streams: ReadonlyMap<string, StreamModel>) {
    this.#leases = leases;
    this.#streams = streams;
  }

  /** The state of a record; undefined: it was never delivered. */
  job(name: GroupName, seq: number): ModelJob | undefined {
    return this.#find(name)?.jobs.get(seq);
  }

  isHeld(job: ModelJob | undefined): job is ModelJob {
    return job !== undefined && !job.isDone && this.#leases.has(job.lease);
  }

  /** The records that a group has still to acknowledge. One that does not exist would get all that
   * are kept. */
  open(name: GroupName): number[] {
    const { firstSeq = 1, nextSeq = 1 } = this.#streams.get(name.stream) ?? {};
    const group = this.#find(name);
    const seqs: number[] = [];
    for (let seq = Math.max(firstSeq, group?.fromSeq ?? 1); seq < nextSeq; seq++) {
      if (group?.jobs.get(seq)?.isDone !== true) seqs.push(seq);
    }
    return seqs;
  }

  /** The first record of a stream that some group has not acknowledged; infinite: there is none. */
  firstOpen(stream: string): number {
    const groups = this.#groups.filter((group) => group.stream === stream);
    return Math.min(...groups.map((group) => this.open(group)[0] ?? Number.POSITIVE_INFINITY));
  }

  isPaused(name: GroupName): boolean {
    return this.#find(name)?.isPaused === true;
  }

  /** @returns false: the group does not exist */
  setPaused(name: GroupName, isPaused: boolean): boolean {
    const group = this.#find(name);
    if (group !== undefined) group.isPaused = isPaused;
    return group !== undefined;
  }

  /** The first record that a group gets. */
  fromSeq(name: GroupName): number {
    return this.#find(name)?.fromSeq ?? this.#streams.get(name.stream)?.firstSeq ?? 1;
  }

  /** The record of an acknowledgement; null: the lease does not hold it. */
  heldBy(op: Omit<AcknowledgeOp, 'op'>): ModelJob | null {
    const job = this.job(op, op.seq);
    return this.isHeld(job) && job.lease === op.lease ? job : null;
  }

  /** Delays a record for one group, or with the group '' for all. */
  delay(name: GroupName, seq: number, delay: Delay): void {
    this.#waiting.set(delayName(name, seq), true, delay.delayMillis);
    this.#delays.set(delayName(name, seq), delay);
  }

  expire(millis: number): void {
    this.#waiting.expire(millis);
  }

  /** Executes a command. @returns the reply without index and term, or an error code. */
  consume(index: Index, command: Consume): { done: string } | { rejected: string } {
    const { stream, group: name, lease, createAt } = command;
    const held = (seq: number) => this.heldBy({ stream, group: name, lease, seq });
    if (!this.#leases.has(lease)) return { rejected: 'LEASE_NOT_FOUND' };
    if (command.acknowledged.some((seq) => held(seq) === null)) return { rejected: 'FENCED' };
    let group = this.#find(command);
    if (group === undefined) {
      if (createAt === null) return { rejected: 'NOT_FOUND' };
      const { firstSeq = 1, nextSeq = 1 } = this.#streams.get(stream) ?? {};
      const fromSeq = Math.min(Math.max(createAt, firstSeq), nextSeq);
      group = { stream, group: name, fromSeq, jobs: new Map(), isPaused: false };
      this.#groups.push(group);
    }
    for (const job of command.acknowledged.map(held)) if (job !== null) job.isDone = true;
    for (const seq of command.returned) {
      const job = held(seq);
      if (job !== null) Object.assign(job, { lease: 0, deliveries: job.deliveries - 1 });
    }
    for (const { seq, delayMillis } of command.retries) {
      const job = held(seq);
      if (job === null) continue;
      job.lease = 0;
      if (delayMillis > 0) this.delay(group, seq, { index, delayMillis });
    }
    const deliveries = group.isPaused ? 1 : this.#deliver(group, command);
    if (command.trims) this.#trim(index, stream);
    return { done: `delivered ${this.delivered.map(({ seq }) => seq)} ${deliveries}` };
  }

  /** Delivers the oldest free records. One that was delivered before comes alone.
   * @returns how often they were delivered. */
  #deliver(group: ModelGroup, { stream, lease, limit, loneDelivery }: Consume): number {
    for (const seq of this.open(group)) {
      if (this.delivered.length >= limit) break;
      const job = group.jobs.get(seq);
      const { deliveries = 0, lease: before = 0 } = job ?? {};
      const names = [delayName({ stream, group: '' }, seq), delayName(group, seq)];
      if (this.isHeld(job) || names.some((name) => this.#waiting.get(name))) continue;
      if (deliveries > 0 && this.delivered.length > 0) break;
      if (deliveries > 0 && deliveries + 1 === loneDelivery) return loneDelivery;
      group.jobs.set(seq, { deliveries: deliveries + 1, lease, isDone: false });
      const delays = names.flatMap((name) => this.#delays.get(name) ?? []);
      this.delivered.push({ seq, delays, wasLost: before !== 0 });
      if (deliveries > 0) return deliveries + 1;
    }
    return 1;
  }

  #trim(index: Index, name: string): void {
    const stream = this.#streams.get(name);
    if (stream === undefined) return;
    stream.change(index, {
      kind: 'trim',
      beforeSeq: Math.min(stream.nextSeq, this.firstOpen(name)),
    });
  }

  #find({ stream, group }: GroupName): ModelGroup | undefined {
    return this.#groups.find((one) => one.stream === stream && one.group === group);
  }
}

function delayName({ stream, group }: GroupName, seq: number): string {
  return JSON.stringify([stream, group, seq]);
}
