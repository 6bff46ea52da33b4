/**
 * Decides which records of a stream its consumer groups, or a program's state machine, still need.
 * Every deletion of old records asks here first, unless its caller has asked for `force`.
 * Source: docs/adr/0022.
 *
 * Invariant: from version 2 of the state machine on, neither a retention nor a trim deletes a
 * record that a group has not acknowledged. From version 3 on, they delete no record of a program's
 * machine: only its next snapshot does.
 */

import type { ErrorInfo } from '../../../core/base/errors.ts';
import type { GroupName } from '../../model/data.ts';
import type { StreamChange } from '../commands/commands.ts';
import { isMachineStream } from './machine-streams.ts';
import type { Stream } from './stream.ts';

/** A consumer group, and the first record that it has not acknowledged. */
export interface Hold extends GroupName {
  readonly firstOpenSeq: number;
}

/** The parts of the machine that know the holds. */
export interface HoldParts {
  readonly version: { readonly version: number };
  readonly groups: { slowest(stream: string): Hold | undefined };
}

/** The holds of consumer groups on the records of their streams. */
export class StreamHolds {
  readonly #parts: HoldParts;
  /** The streams that may have more records than their retention allows. The set only saves a
   * search, and is no part of the replicated state. */
  readonly #suspected = new Set<string>();

  constructor(parts: HoldParts) {
    this.#parts = parts;
  }

  /** Whether groups hold records. In version 1 they do not, and its entries are applied again. */
  get areActive(): boolean {
    return this.#parts.version.version >= 2;
  }

  /** Whether a stream belongs to a program's machine, which holds all its records. */
  isOfMachine(name: string): boolean {
    return this.#parts.version.version >= 3 && isMachineStream(name);
  }

  /** Returns why a trim or a retention is refused; null: it is not. */
  validate(name: string, stream: Stream | undefined, change: StreamChange): ErrorInfo | null {
    if (change.kind === 'seal' || change.kind === 'openView' || change.force) return null;
    const { firstSeq = 1 } = stream ?? {};
    const isTrim = change.kind === 'trim';
    const error = isTrim ? this.#validateTrim(stream as Stream, change.beforeSeq) : null;
    const deletes = isTrim
      ? change.beforeSeq > firstSeq
      : (change.recordsMax ?? change.bytesMax ?? change.ageMillisMax) !== null;
    if (error !== null || !deletes || !this.isOfMachine(name)) return error;
    const message =
      'a state machine needs all records of this stream, and trims it by itself, so nothing was ' +
      'changed: force (--force) would destroy the machine';
    return { code: 'CONFLICT', message, expected: firstSeq };
  }

  /** Returns why a group forbids trimming the records below `beforeSeq`; null: none does. */
  #validateTrim(stream: Stream, beforeSeq: number): ErrorInfo | null {
    const hold = this.#holdBelow(stream, beforeSeq);
    if (hold === null) return null;
    const expected = Math.max(hold.firstOpenSeq, stream.firstSeq);
    const message =
      `the group "${hold.group}" has not acknowledged record ${expected}, so nothing was ` +
      'deleted: trim only the records before it, or use force (--force)';
    return { code: 'CONFLICT', message, expected };
  }

  /** The record before which a retention may delete, if its limit is exceeded below `wantedSeq`. */
  deletableBefore(stream: Stream, wantedSeq: number): number {
    if (!stream.retention.force && this.isOfMachine(stream.name)) return stream.firstSeq;
    const hold = stream.retention.force ? null : this.#holdBelow(stream, wantedSeq);
    if (hold === null) return wantedSeq;
    this.suspect(stream.name);
    return hold.firstOpenSeq;
  }

  /** Makes `exceeding` look at a stream. */
  suspect(name: string): void {
    this.#suspected.add(name);
  }

  /** Makes `exceeding` skip a stream that was deleted. */
  forget(name: string): void {
    this.#suspected.delete(name);
  }

  /**
   * Finds up to `limit` streams that exceed their retention, with the group that each waits for.
   * @param wantedOf returns a stream, and the first record that its retention allows to keep
   */
  exceeding(limit: number, wantedOf: (name: string) => [Stream, number]): readonly Hold[] {
    const holds: Hold[] = [];
    for (const name of this.#suspected) {
      const [stream, wantedSeq] = wantedOf(name);
      const hold = stream.retention.force ? null : this.#holdBelow(stream, wantedSeq);
      if (hold === null) this.forget(name);
      else if (holds.push(hold) === limit) break;
    }
    return holds;
  }

  /** The hold of the slowest group, if that group needs a kept record below `seq`. */
  #holdBelow({ name, firstSeq, nextSeq }: Stream, seq: number): Hold | null {
    const hold = seq > firstSeq && this.areActive ? this.#parts.groups.slowest(name) : undefined;
    if (hold === undefined) return null;
    return Math.max(hold.firstOpenSeq, firstSeq) < Math.min(seq, nextSeq) ? hold : null;
  }
}
